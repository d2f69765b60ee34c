//! A private Docker engine and its registry, which `engine.sh` runs.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use tempfile::TempDir;

/// This address is in the engine's own network namespace, so it is always free.
const REGISTRY: &str = "127.0.0.1:5000";

/// The only tag that the registry has.
pub const PUBLISHED_TAG: &str = "1.0";

pub fn image(tag: &str) -> String {
    format!("{REGISTRY}/app:{tag}")
}

/// Dropping the engine ends its containers, and removes their mounts and cgroups.
pub struct DockerEngine {
    script: Child,
    answers: BufReader<ChildStdout>,
    dir: TempDir,
}

impl DockerEngine {
    pub fn start() -> Self {
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let packages = root.join("target/docker");
        assert!(packages.exists(), "{} is missing; run .ci/tools", packages.display());
        // The path of a Unix socket must be short, and TMPDIR may be long.
        let dir = TempDir::with_prefix_in("raftscope-docker-", "/tmp").unwrap();
        let mut command = Command::new(root.join("tests/live/docker/engine.sh"));
        command.arg(packages).arg(dir.path()).arg(REGISTRY).arg(image(PUBLISHED_TAG));
        command.env_clear().stdin(Stdio::piped()).stdout(Stdio::piped());
        // A signal to the test's process group must not reach the script, which has to clean up.
        let mut script = command.process_group(0).spawn().unwrap();
        let answers = BufReader::new(script.stdout.take().unwrap());
        let mut engine = DockerEngine { script, answers, dir };
        engine.expect_answer("ready");
        engine
    }

    /// The settings that make a Nomad client use this engine and no other.
    pub fn client_settings(&self) -> String {
        include_str!("client.hcl")
            .replace("ENGINE_DIR", self.dir.path().to_str().unwrap())
            .replace("IMAGE", &image(PUBLISHED_TAG))
    }

    pub fn stop_registry(&mut self) {
        writeln!(self.script.stdin.as_mut().unwrap()).unwrap();
        self.expect_answer("stopped");
    }

    fn expect_answer(&mut self, expected: &str) {
        let mut answer = String::new();
        self.answers.read_line(&mut answer).unwrap();
        assert_eq!(answer.trim_end(), expected, "the Docker engine does not run");
    }
}

impl Drop for DockerEngine {
    fn drop(&mut self) {
        // Waiting closes the script's input, which tells it to end.
        let status = self.script.wait();
        if std::thread::panicking() {
            self.dir.disable_cleanup(true);
            eprintln!("the Docker engine's logs are in {}", self.dir.path().display());
            return;
        }
        assert!(status.unwrap().success(), "the Docker engine did not clean up");
    }
}

//! Observes all that a command does, even if it follows a log or serves pages and so never ends by itself.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::laws::support::answer::{items, text};
use crate::laws::support::ledger::StoredLedger;
use crate::support::files::files_below;
use crate::support::run::send_signal;

const PATIENCE: Duration = Duration::from_secs(120);
/// A follower has caught up if its threads were all asleep at this many polls in a row.
const IDLE_POLLS: usize = 25;

#[derive(Clone, PartialEq)]
pub struct Outcome {
    /// This is `None` if the command ran until it was stopped.
    pub code: Option<i32>,
    pub stderr: String,
    stdout: String,
    files: BTreeMap<PathBuf, Vec<u8>>,
}

/// Runs a command in a new folder below `root`.
pub fn observe(mut command: Command, root: &Path) -> Outcome {
    let [work, out, err] = ["work", "stdout", "stderr"].map(|name| root.join(name));
    fs::create_dir(&work).unwrap();
    command.current_dir(&work).stdin(Stdio::null());
    let mut child = command.stdout(File::create(&out).unwrap()).stderr(File::create(&err).unwrap()).spawn().unwrap();
    let serves = command.get_args().any(|word| word == "ui");
    let follows = command.get_args().any(|word| word == "record" || word == "watch" || word == "--follow");
    let id = child.id();
    let mut idle_polls = 0;
    let code = wait(&mut child, || {
        idle_polls = if follows && is_asleep(id) { idle_polls + 1 } else { 0 };
        idle_polls == IDLE_POLLS || (serves && printed_url(&out).is_some())
    });
    let mut served = None;
    if code.is_none() {
        served = printed_url(&out).map(|url| served_jobs(&url));
        send_signal(&child, "TERM");
        child.wait().unwrap();
    }
    let stderr = fs::read_to_string(err).unwrap();
    assert!(!stderr.contains("panicked at"), "{command:?}\n{stderr}");
    let files = written_files(&work);
    fs::remove_dir_all(work).unwrap();
    Outcome { code, stderr, stdout: served.unwrap_or_else(|| without_clock(&fs::read_to_string(out).unwrap())), files }
}

/// Removes the metrics that can depend on the present time.
fn without_clock(stdout: &str) -> String {
    stdout.split_inclusive('\n').filter(|line| !(line.starts_with("raftscope_") && line.contains("_seconds"))).collect()
}

/// Returns the exit code, or `None` if the child is ready and runs on.
fn wait(child: &mut Child, mut is_ready: impl FnMut() -> bool) -> Option<i32> {
    let start = Instant::now();
    while start.elapsed() < PATIENCE {
        if let Some(status) = child.try_wait().unwrap() {
            return Some(status.code().unwrap_or(-1));
        }
        if is_ready() {
            return None;
        }
        std::thread::sleep(Duration::from_millis(3));
    }
    child.kill().unwrap();
    panic!("the command neither ends nor waits");
}

/// A thread that waits for a processor or for the disk does not count as asleep, so a busy machine does no harm.
fn is_asleep(process: u32) -> bool {
    let mut threads = fs::read_dir(format!("/proc/{process}/task")).unwrap().flatten();
    threads.all(|thread| fs::read_to_string(thread.path().join("stat")).unwrap_or_default().contains(") S "))
}

/// Returns the address that `ui` has printed, without its scheme.
fn printed_url(stdout: &Path) -> Option<String> {
    Some(fs::read_to_string(stdout).ok()?.strip_prefix("http://")?.split_once('\n')?.0.to_owned())
}

/// The URL has a random port and token, so the outcome of `ui` is the jobs that it serves.
fn served_jobs(url: &str) -> String {
    let host = url.split('/').next().unwrap();
    let token = url.split_once("token=").unwrap().1;
    let jobs: Value = get(host, token, "jobs?namespace=default").parse().unwrap_or_default();
    let mut answers = jobs.to_string();
    for job in items(&jobs).iter().filter(|job| job["ParentID"] == "") {
        answers += &get(host, token, &format!("job/{}", text(&job["ID"])));
    }
    answers
}

fn get(host: &str, token: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(host).unwrap();
    write!(stream, "GET /v1/{path} HTTP/1.0\r\nHost: {host}\r\nX-Nomad-Token: {token}\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

/// A ledger is read as rows, because its bytes differ from run to run.
fn written_files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for path in files_below(folder) {
        if ["-wal", "-shm"].iter().any(|end| path.to_str().unwrap().ends_with(end)) {
            continue;
        }
        let mut content = fs::read(&path).unwrap();
        if content.starts_with(b"SQLite format") {
            let ledger = StoredLedger::open(&path);
            let tables = ledger.tables().into_iter().map(|table| ledger.select(&format!("SELECT * FROM {table}")));
            content = tables.into_iter().collect::<Value>().to_string().into_bytes();
        }
        files.insert(path, content);
    }
    files
}

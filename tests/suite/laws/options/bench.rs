//! Sets up the four sources, and runs command lines on them in an empty folder.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use tempfile::TempDir;

use super::process::{self, Outcome};
use super::tables::{Form, Sample};
use crate::laws::support::answer::{program, quoted, run_line};
use crate::laws::support::tally::Tally;
use crate::live_cluster::past;
use crate::live_cluster::server::{PlayedCluster, Token};
use crate::support::cases::fixtures;
use crate::support::commands::fixture;

/// Each source is given with one of its jobs, whose counts are wrong. The backup is from the cluster.
const LOG: &str = "reports/status-behind-a-negative-count/raft.tar.xz etl";
const BACKUP: &str = "servers/live-answers/backup.snap sweep@shop";

/// `ui` runs `nomad` to get its pages. This script replaces that program, so that no agent starts.
const NOMAD: &str = r#"#!/bin/sh
case "$*" in
    agent*) PATH=/usr/bin:/bin exec sleep 600 ;;
    *) echo '<html><body class="x"><script src="/ui/assets/app.js"></script></body></html>' ;;
esac
"#;

pub struct Bench {
    /// Holds the inputs, and is the whole PATH. Commands run in its subfolder `work`.
    folder: TempDir,
    cluster: PlayedCluster,
    other_cluster: PlayedCluster,
    outcomes: BTreeMap<String, Outcome>,
}

impl Bench {
    pub fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        fs::write(root.join("nomad"), NOMAD).unwrap();
        fs::set_permissions(root.join("nomad"), fs::Permissions::from_mode(0o755)).unwrap();
        symlink(fs::canonicalize(program()).unwrap(), root.join("raftscope")).unwrap();
        symlink(fixtures(), root.join("fixtures")).unwrap();
        fs::write(root.join("submitted.json"), r#"{"EvalCreateIndex":47,"JobModifyIndex":47}"#).unwrap();
        let purge =
            r#"{"CommandType":"JobDeregisterRequestType","Body":{"JobID":"etl","Namespace":"default","Purge":true}}"#;
        fs::write(root.join("purge.ndjson"), purge).unwrap();
        for (name, source) in [("log.json", LOG), ("backup.json", BACKUP)] {
            let baseline = quoted(root.join(name).to_str().unwrap());
            run_line(&format!("audit --write-baseline {baseline}"), &fixture(source.split_once(' ').unwrap().0));
        }
        Bench {
            folder,
            cluster: past::cluster(),
            other_cluster: PlayedCluster::new(Token::OfCsiCluster),
            outcomes: BTreeMap::new(),
        }
    }

    /// Fills in the placeholders of a form. `words` is the option under test, or is empty.
    pub fn line(&self, form: &Form, source: &str, sample: &Sample, words: &str) -> String {
        let needs_state = matches!(source, "state" | "cluster");
        let fits = |name: &&str| !name.is_empty() && is_state(name) == needs_state;
        let chosen = [sample.recording.as_str(), form.recording.as_str(), LOG, BACKUP].into_iter().find(fits).unwrap();
        let (name, job) = chosen.split_once(' ').unwrap();
        let path = match source {
            "cluster" => "--live".to_owned(),
            "ledger" => self.ledger(name),
            _ => format!("../fixtures/{name}"),
        };
        let line = if sample.context.contains("{path}") {
            sample.context.replace("{options}", words)
        } else {
            form.line.replace("{options}", &format!("{} {words}", sample.context))
        };
        let port = self.other_cluster.address.rsplit(':').next().unwrap();
        format!("raftscope {line}").replace("{path}", &path).replace("{job}", job).replace("{port}", port)
    }

    fn ledger(&self, log: &str) -> String {
        let name = format!("{}.db", log.replace('/', "-"));
        let path = self.folder.path().join(&name);
        if !path.exists() {
            run_line(&format!("audit --keep-specs --db {}", quoted(path.to_str().unwrap())), &fixture(log));
        }
        format!("../{name}")
    }

    pub fn outcome_of(&self, line: &str) -> Outcome {
        let root = self.folder.path();
        let mut command = Command::new(root.join("raftscope"));
        command.args(&shlex::split(line).unwrap()[1..]).env_clear().env("PATH", root).env("TMPDIR", root);
        command.env("NOMAD_ADDR", &self.cluster.address).env("CONSUL_HTTP_ADDR", &self.cluster.address);
        command.env("NOMAD_TOKEN", Token::Recommended.secret());
        process::observe(command, root)
    }

    /// Runs a line with which others are compared. If its outcome varied, every option would seem to have an effect.
    pub fn run_twice(&mut self, line: &str, tally: &mut Tally) -> Outcome {
        if !self.outcomes.contains_key(line) {
            let outcome = self.outcome_of(line);
            tally.require(outcome == self.outcome_of(line), "two runs of this line differ", &[line]);
            self.outcomes.insert(line.to_owned(), outcome);
        }
        self.outcomes[line].clone()
    }
}

fn is_state(recording: &str) -> bool {
    [".snap ", ".json.xz "].iter().any(|end| recording.contains(end))
}

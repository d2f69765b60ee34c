//! A run that is ended early never leaves half a file under the name of its output.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::{TempDir, tempdir};

use crate::support::commands::run_to;
use crate::support::run::{kill_at_file_size, runs_until, send_signal, stamps};
use crate::support::sampling;
use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{History, Plot};
use crate::support::synth::write_bolt;

/// Each command that writes files, up to the name of its output.
const COMMANDS: &[&str] = &[
    "report -o",
    "audit --exit-zero --db",
    #[cfg(feature = "parquet")]
    "export --cluster c --server s -o",
];

/// One run of a command, with a generated log and an empty folder for its output.
struct WritingRun {
    arguments: Vec<String>,
    output: TempDir,
}

impl WritingRun {
    fn new(command: &str, log: &Path) -> Self {
        let output = tempdir().unwrap();
        let paths = [&output.path().join("made"), log].map(|path| path.to_str().unwrap().to_owned());
        WritingRun { arguments: command.split(' ').map(String::from).chain(paths).collect(), output }
    }

    fn arguments(&self) -> Vec<&str> {
        self.arguments.iter().map(String::as_str).collect()
    }

    /// The size of each file in the output folder, by its path in that folder.
    fn file_sizes(&self) -> BTreeMap<PathBuf, u64> {
        let files = stamps(self.output.path()).into_keys().filter(|path| path.is_file());
        files.map(|path| (path.strip_prefix(&self.output).unwrap().into(), path.metadata().unwrap().len())).collect()
    }

    fn finish(self) -> BTreeMap<PathBuf, u64> {
        run_to(0, &self.arguments());
        self.file_sizes()
    }
}

fn generated_log(folder: &TempDir) -> PathBuf {
    let log = folder.path().join("raft.db");
    let entries = sampling::size(500, 2000);
    write_bolt(&log, Layout::default(), &mut History::new(Plot { seed: 12, ..Plot::default() }), entries).unwrap();
    log
}

#[test]
#[ignore = "slow"]
fn a_run_that_is_killed_while_it_writes_leaves_nothing() {
    let evidence = tempdir().unwrap();
    let log = generated_log(&evidence);
    for command in COMMANDS {
        let largest = WritingRun::new(command, &log).finish().into_values().max().unwrap();
        for quarters in 1..=3 {
            let run = WritingRun::new(command, &log);
            kill_at_file_size(largest * quarters / 4, &run.arguments());
            assert_eq!(fs::read_dir(&run.output).unwrap().count(), 0, "{command}: {:?}", run.file_sizes());
        }
    }
}

/// A finished file is copied to a hidden name and then renamed, so a signal during that copy leaves the hidden file.
#[test]
#[ignore = "slow"]
fn a_signal_while_the_output_gets_its_name_leaves_only_whole_or_hidden_files() {
    let evidence = tempdir().unwrap();
    let log = generated_log(&evidence);
    for command in COMMANDS {
        let whole = WritingRun::new(command, &log).finish();
        for signal in ["INT", "TERM", "KILL"] {
            let run = WritingRun::new(command, &log);
            let mut program = Command::new(env!("CARGO_BIN_EXE_raftscope"));
            let mut child = program.args(&run.arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
            if runs_until(&mut child, || fs::read_dir(&run.output).unwrap().next().is_some()) {
                send_signal(&child, signal);
            }
            child.wait().unwrap();
            for (path, size) in run.file_sizes() {
                let is_hidden = path.file_name().unwrap().as_encoded_bytes().starts_with(b".");
                assert!(is_hidden || whole.get(&path) == Some(&size), "{command}, {signal}: {}", path.display());
            }
        }
    }
}

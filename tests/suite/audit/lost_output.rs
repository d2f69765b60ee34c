//! A closed pipe or a full disk never hides a failure, and a fault stays new until a run has reported it.

use std::fs::File;
use std::process::{Command, Stdio};

use crate::support::commands::{fixture, run, run_to};

const ROW_FORMATS: &[&str] = &["table", "json", "ndjson", "csv"];
const AUDIT_FORMATS: &[&str] = &["table", "json", "ndjson", "csv", "sarif", "junit"];

#[derive(Clone, Copy, Debug)]
enum Stream {
    Works,
    Closed,
    Full,
}

use Stream::{Closed, Full, Works};

/// The states of stdout and stderr.
const FAILURES: [[Stream; 2]; 6] =
    [[Closed, Works], [Works, Closed], [Closed, Closed], [Full, Works], [Works, Full], [Full, Full]];

impl From<Stream> for Stdio {
    fn from(stream: Stream) -> Self {
        match stream {
            Works => Stdio::piped(),
            Closed => {
                // The reading end of a pipe could live on in a process that another test is starting. A socket that is
                // shut down gives the same error in any case.
                let (socket, _) = std::os::unix::net::UnixStream::pair().unwrap();
                socket.shutdown(std::net::Shutdown::Write).unwrap();
                std::os::fd::OwnedFd::from(socket).into()
            }
            Full => File::create("/dev/full").unwrap().into(),
        }
    }
}

fn run_with([stdout, stderr]: [Stream; 2], args: &[&str]) -> std::process::Output {
    Command::new(env!("CARGO_BIN_EXE_raftscope")).args(args).stdout(stdout).stderr(stderr).output().unwrap()
}

fn faulty_log() -> String {
    fixture("compacted/purge/raft.tar.xz")
}

#[test]
#[ignore = "runs in CI"]
fn no_verdict_becomes_a_success() {
    let log = &*fixture("reports/parent-counts-skip-restore/raft.tar.xz");
    let [s1, s2] = ["s1", "s2"].map(|name| fixture(&format!("reports/purge-that-never-committed/{name}.tar.xz")));
    let commands: [(&[&str], &[&str]); 9] = [
        (&["audit", log], AUDIT_FORMATS),
        (&["audit", "--filter", "type=NodeDeregister", log], AUDIT_FORMATS),
        (&[log], ROW_FORMATS),
        (&["doctor", log], ROW_FORMATS),
        (&["compare", &s1, &s2], ROW_FORMATS),
        (&["diff", "20", "24", log], ROW_FORMATS),
        (&["diff", "--rules", "1.0.3", "--rules", "1.11.3", log], ROW_FORMATS),
        (&["find", ".Jobs[] | false", log], ROW_FORMATS),
        (&["why", "no such error", log], ROW_FORMATS),
    ];
    for (command, formats) in commands {
        for format in formats {
            let args = [command, &["--format", format]].concat();
            let plain = run(&args).code;
            assert!([1, 3].contains(&plain), "{args:?} exits with {plain}");
            for streams in FAILURES {
                let code = run_with(streams, &args).status.code().unwrap();
                assert!(
                    code == plain || (code == 2 && matches!(streams[0], Full)),
                    "{args:?} with {streams:?}: {code}"
                );
            }
        }
    }
}

fn check_that_the_fault_stays_new(format: &str, streams: [Stream; 2]) {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db");
    let args = ["audit", "--format", format, "--fail-on", "new", "--db", ledger.to_str().unwrap(), &faulty_log()];
    assert!(!run_with(streams, &args).status.success(), "{format} with {streams:?}");
    assert_eq!([run(&args).code, run(&args).code], [1, 0], "{format} with {streams:?}");
}

#[test]
fn a_fault_stays_new_after_a_closed_pipe() {
    check_that_the_fault_stays_new("table", [Closed, Closed]);
}

#[test]
#[ignore = "runs in CI"]
fn a_fault_stays_new_after_any_failed_write() {
    for format in AUDIT_FORMATS {
        for streams in FAILURES {
            check_that_the_fault_stays_new(format, streams);
        }
    }
}

#[test]
fn a_fault_outside_the_selection_stays_new_and_comes_first() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db");
    let log = fixture("reports/counts-hard-to-follow/raft.tar.xz");
    let audit = ["audit", "--fail-on", "new", "--db", ledger.to_str().unwrap(), &log];
    run_to(1, &[&audit[..], &["--namespace", "prod"]].concat());
    let text = run_to(1, &audit).stdout;
    let marks: Vec<_> =
        text.lines().take_while(|line| line.starts_with('✗')).map(|line| line.starts_with("✗ new: ")).collect();
    assert_eq!(marks, [true, true, true, true, false, false, false, false], "{text}");
    run_to(0, &audit);
}

#[test]
fn a_listing_ends_quietly_at_a_closed_pipe() {
    let output = run_with([Closed, Works], &["logs", "--quiet", &faulty_log()]);
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
}

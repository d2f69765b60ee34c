//! `audit --follow --db` beside a log that grows, with readers, a second writer and a full disk.
#![cfg(unix)]

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rusqlite::Connection;

use super::{ACTS, CHILDREN, FAULTS, GAPS, PROBLEMS, TIMELINE, TestLedger};
use crate::follow::recordings::Playback;
use crate::follow::server;
use crate::support::commands::{fixture, refused, run};
use crate::support::suggestions::comparable;
use crate::support::synth::bolt::{Db, Layout, Transaction};
use crate::support::synth::history::{Entry, History, LogType, Plot};
use crate::support::synth::server::Backend;
use crate::support::synth::{put, write_bolt};

/// A generated log, and its ledger.
struct Scene {
    ledger: TestLedger,
    log: String,
    history: History,
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Running {
    /// Waits for the end, and returns the messages.
    fn ends_with(mut self, code: i32) -> String {
        let mut messages = String::new();
        self.0.stderr.take().unwrap().read_to_string(&mut messages).unwrap();
        assert_eq!(self.0.wait().unwrap().code(), Some(code), "{messages}");
        messages
    }

    fn terminate(self) -> String {
        assert!(Command::new("sh").args(["-c", &format!("kill -TERM {}", self.0.id())]).status().unwrap().success());
        self.ends_with(0)
    }
}

#[track_caller]
fn wait_for(ledger: &TestLedger, last: u64) {
    let began = Instant::now();
    while run(&["info", "--jq", ".last_index", &ledger.path]).stdout.trim() != last.to_string() {
        assert!(began.elapsed() < Duration::from_secs(120), "the ledger does not reach entry {last}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

impl Scene {
    /// With 300 entries.
    fn new() -> Self {
        let ledger = TestLedger::new();
        let log = ledger.dir.path().join("raft.db").to_str().unwrap().to_owned();
        let fault = Some("register_with_status@400".parse().unwrap());
        let mut history = History::new(Plot { seed: 1, fault, ..Plot::default() });
        write_bolt(log.as_ref(), Layout::default(), &mut history, 300).unwrap();
        Scene { ledger, log, history }
    }

    /// Runs `audit --db` after the shell commands in `setup`.
    fn audit(&self, setup: &str, option: &str) -> Running {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{setup} exec \"$0\" \"$@\""), env!("CARGO_BIN_EXE_raftscope")]);
        command.args(["audit", option, "--keep-specs", "--db", &self.ledger.path, &self.log]);
        Running(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap())
    }

    fn record(&self) -> Running {
        self.audit("", "--follow")
    }

    fn grow(&mut self, entries: usize) {
        let mut transaction = Transaction::default();
        for entry in self.history.by_ref().take(entries) {
            put(&mut transaction, &entry);
        }
        Db::open(self.log.as_ref()).unwrap().commit(transaction).unwrap();
    }

    #[track_caller]
    fn wait_for(&self, last: u64) {
        wait_for(&self.ledger, last);
    }

    #[track_caller]
    fn assert_complete(&self) {
        let at_once = TestLedger::new();
        at_once.add(&[&self.log]);
        let findings =
            "SELECT kind, job, counter, idx, until_idx, final_value, cause_idx FROM finding ORDER BY 1, 2, 3, 4";
        let stretches = "SELECT idx, until_idx, job, text FROM event WHERE until_idx NOT NULL ORDER BY 1, 2, 3, 4";
        let tables =
            ["SELECT * FROM entry", "SELECT * FROM spec", "SELECT counters FROM fault", "PRAGMA integrity_check"];
        self.ledger.assert_like(&at_once, &[ACTS, GAPS, PROBLEMS, TIMELINE, CHILDREN, FAULTS, findings, stretches]);
        self.ledger.assert_like(&at_once, &tables);
    }
}

#[test]
#[ignore = "slow"]
fn a_recorder_that_is_killed_and_restarted_writes_the_ledger_of_one_run() {
    let mut scene = Scene::new();
    let mut recorder = scene.record();
    for last in (300..1500).step_by(150) {
        scene.wait_for(last);
        scene.grow(150);
        if last == 600 {
            drop(recorder);
            recorder = scene.record();
        }
    }
    // It reads once more after the signal.
    recorder.terminate();
    assert_eq!(fs::read_dir(scene.ledger.dir.path()).unwrap().count(), 2);
    assert_eq!(scene.ledger.query("PRAGMA journal_mode"), "delete\n");
    assert!(scene.ledger.query(FAULTS).contains("register_with_status"));
    scene.assert_complete();
}

/// Each commit writes only the problems that have changed, from their revisions.
#[test]
#[ignore = "slow"]
fn after_each_commit_the_ledger_has_the_problems_of_the_log() {
    const STEP: usize = 110;
    let mut playback = Playback::of(&["night-1/server.tar.gz"]);
    let ledger = TestLedger::new();
    let whole = fixture("night-1/server.tar.gz");
    let (dir, mut server) = server(Backend::Bolt);
    let end = playback.last_index();
    let mut compared = 0;
    playback.play(STEP, &mut server, u64::MAX);
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(["record", &ledger.path]).arg(dir.path());
    let recorder = Running(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    for last in (STEP as u64..end).step_by(STEP).chain([end]) {
        wait_for(&ledger, last);
        let [recorded, replayed] = [&ledger.path, &whole].map(|path| {
            let problems = run(&["doctor", "--all", "--until", &last.to_string(), "--jq", ".problems[]", path]).stdout;
            comparable(&problems, path)
        });
        assert_eq!(recorded, replayed, "at entry {last}");
        compared += recorded.lines().count();
        playback.play(STEP, &mut server, u64::MAX);
    }
    recorder.terminate();
    assert!(compared > 30, "{compared}");
}

#[test]
#[ignore = "slow"]
fn a_snapshot_that_arrives_while_it_runs_has_its_own_time() {
    let playback = Playback::of(&["incidents/collections/raft.tar.xz"]);
    let ledger = TestLedger::new();
    let (dir, mut server) = server(Backend::Bolt);
    playback.install(&mut server, 0, 0, 683);
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(["record", "--rules", "1.11.3", &ledger.path]).arg(dir.path());
    let recorder = Running(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    wait_for(&ledger, 683);
    playback.install(&mut server, 883, 0, 890);
    wait_for(&ledger, 890);
    recorder.terminate();
    assert_eq!(ledger.query("SELECT DISTINCT time(until_time) FROM problem WHERE until_idx = 883"), "00:34:10\n");
}

#[test]
fn a_recorder_that_runs_into_a_gap_counts_as_a_new_one_does() {
    let playback = Playback::of(&["compacted/parts/busy.tar.xz"]);
    let snapshot = *playback.snapshots.range(1000..).next().unwrap().0;
    let stalled = TestLedger::new();
    let restarted = TestLedger::new();
    let (dir, mut server) = server(Backend::Bolt);
    let log = dir.path().to_str().unwrap();
    playback.install(&mut server, 0, 0, 20);
    restarted.add(&["--rules", "1.11.3", log]);
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(["record", "--rules", "1.11.3", &stalled.path, log]);
    let recorder = Running(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    wait_for(&stalled, 20);
    playback.install(&mut server, snapshot, 120, snapshot + 5);
    wait_for(&stalled, snapshot + 5);
    recorder.terminate();
    restarted.add(&["--rules", "1.11.3", playback.compacted(snapshot, 120, snapshot + 5).path().to_str().unwrap()]);
    assert_ne!(stalled.query(&format!("SELECT count(*) FROM v_negative WHERE idx < {snapshot}")), "0\n");
    stalled.assert_like(&restarted, &[CHILDREN, FAULTS, "SELECT * FROM v_negative"]);
}

#[test]
#[ignore = "slow"]
fn a_reader_does_not_stop_it_and_a_second_writer_is_refused() {
    let mut scene = Scene::new();
    let recorder = scene.record();
    scene.wait_for(300);
    scene.grow(10);
    scene.wait_for(310);
    let reader = Connection::open(&scene.ledger.path).unwrap();
    reader.execute_batch("BEGIN; CREATE TEMP TABLE seen AS SELECT idx FROM entry").unwrap();
    refused(&["audit", "--db", &scene.ledger.path, &scene.log], &["one writer at a time"]);
    assert!(scene.record().ends_with(2).contains("one writer at a time"));
    scene.grow(90);
    scene.wait_for(400);
    assert!(scene.ledger.answer(0, &["history"]).stdout.contains("registered"));
    recorder.terminate();
    drop(reader);
    scene.assert_complete();
}

#[test]
#[ignore = "slow"]
fn entries_that_a_new_leader_overwrites_leave_the_ledger() {
    let scene = Scene::new();
    let recorder = scene.record();
    scene.wait_for(300);
    let mut transaction = Transaction::default();
    for index in 251..=300_u64 {
        transaction.delete("logs", &index.to_be_bytes());
    }
    put(&mut transaction, &Entry { index: 250, term: 9, kind: LogType::Noop, data: Vec::new(), appended_at: None });
    Db::open(scene.log.as_ref()).unwrap().commit(transaction).unwrap();
    scene.wait_for(250);
    assert!(recorder.terminate().contains("removed entries 250 to 300"));
    scene.assert_complete();
}

#[test]
#[ignore = "slow"]
fn a_file_that_cannot_grow_gets_a_clear_error_and_loses_nothing() {
    let mut scene = Scene::new();
    scene.ledger.add(&[&scene.log]);
    let before = scene.ledger.query(ACTS);
    let blocks = fs::metadata(&scene.ledger.path).unwrap().len() / 1024;
    scene.grow(1500);
    let messages = scene.audit(&format!("trap '' XFSZ; ulimit -f {blocks};"), "--quiet").ends_with(2);
    assert!(messages.contains("full disk") && messages.contains("intact"), "{messages}");
    scene.wait_for(300);
    assert_eq!(scene.ledger.query(ACTS), before);
    scene.ledger.add(&[&scene.log]);
    scene.assert_complete();
}

/// Closing any descriptor of a file drops the process's locks on it. A reader then takes itself for the last user of
/// the ledger, and removes the write-ahead log.
#[test]
#[ignore = "runs in CI"]
fn a_ledger_in_a_searched_folder_loses_nothing_to_a_query_and_a_kill() {
    let mut scene = Scene::new();
    let folder = scene.ledger.dir.path().to_owned();
    scene.ledger.add(&["--until", "20", &scene.log]);
    fs::hard_link(&scene.ledger.path, folder.join("hard-link")).unwrap();
    std::os::unix::fs::symlink(folder.join("ledger.db-shm"), folder.join("soft-link")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(["record", &scene.ledger.path]).arg(&folder);
    let recorder = Running(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    scene.wait_for(300);
    assert_eq!(scene.ledger.query("SELECT max(idx) FROM entry"), "300\n");
    scene.grow(10);
    scene.wait_for(310);
    assert_eq!(scene.ledger.query("SELECT max(idx) FROM entry"), "310\n");
    assert!(folder.join("ledger.db-wal").exists());
    drop(recorder);
    assert_eq!(scene.ledger.query("SELECT count(*) FROM entry"), "310\n");
}

#[test]
#[ignore = "runs in CI"]
fn a_recorder_whose_files_are_removed_or_replaced_says_so_and_stops() {
    for (suffix, fate) in [("-wal", "removed"), ("", "replaced")] {
        let mut scene = Scene::new();
        let recorder = scene.record();
        scene.wait_for(300);
        scene.grow(1);
        scene.wait_for(301);
        let path = format!("{}{suffix}", scene.ledger.path);
        let other = scene.ledger.dir.path().join("other");
        fs::write(&other, "").unwrap();
        if fate == "removed" { fs::remove_file(&path) } else { fs::rename(other, &path) }.unwrap();
        let messages = recorder.ends_with(2);
        assert!(messages.contains(&format!("ledger.db{suffix} was {fate}")), "{messages}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn an_open_transaction_delays_the_start() {
    let mut scene = Scene::new();
    scene.ledger.add(&[&scene.log]);
    scene.grow(10);
    let reader = Connection::open(&scene.ledger.path).unwrap();
    reader.execute_batch("BEGIN; CREATE TEMP TABLE seen AS SELECT idx FROM entry").unwrap();
    let mut recorder = scene.record();
    let mut messages = BufReader::new(recorder.0.stderr.as_mut().unwrap()).lines();
    assert!(messages.any(|line| line.unwrap().contains("a reader has a transaction open")));
    // Other readers get their answers meanwhile.
    scene.wait_for(300);
    drop(reader);
    scene.wait_for(310);
    recorder.terminate();
}

//! What following costs beside a busy server: `cargo bench --bench follow` (Linux, about five minutes).
//!
//! A stand-in server keeps `RAFTSCOPE_BENCH_JOBS` (25,000) dispatched jobs alive, which makes snapshots of about 100 MB.
//! It first logs ten entries a second for `RAFTSCOPE_BENCH_SECONDS` (120), with a compaction every 30 seconds. Then it
//! logs as fast as the followers read, with Nomad's default compactions, until it has written ten times the entries.
//! `RAFTSCOPE_BENCH_WAL=1` writes a write-ahead log instead of a `raft.db`. With `RAFTSCOPE_BENCH_METRICS=PORT`, the
//! recorder serves metrics on that port, which are scraped five times a second.
//!
//! `RAFTSCOPE_BENCH_LOG=DIR` plays the last `RAFTSCOPE_BENCH_SECONDS` of a real server's raft directory instead, at the
//! pace at which they were recorded. `RAFTSCOPE_BENCH_SCRAPE_MS` (200) is the pause between two scrapes, and
//! `RAFTSCOPE_PROGRAM` names another build to measure.
//!
//! `RAFTSCOPE_BENCH_DAYS=30` plays that many days of a job that runs once a minute, and whose count has been wrong since
//! its first run. It prints the recorder's CPU time for an entry, and its memory, in the second and the last tenth.

#[allow(dead_code, reason = "each benchmark uses a part of it")]
#[path = "support/mod.rs"]
mod support;

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use raftscope::types::Index;
use rusqlite::{Connection, OpenFlags};
use support::number;
use support::recorded_entry::entry_of;
use support::synth::cluster::{ClusterSize, cluster_entries};
use support::synth::dispatches::Dispatches;
use support::synth::history::Entry;
use support::synth::server::{Backend, StandInServer};

/// Nomad's defaults.
const SNAPSHOT_THRESHOLD: usize = 8192;
const TRAILING_LOGS: u64 = 10_240;

const TICK: Duration = Duration::from_millis(100);
const TICKS_BETWEEN_SNAPSHOTS: u64 = 300;

/// When an entry was written, or seen in a follower's output.
#[derive(Clone, Copy)]
struct Sighting {
    index: u64,
    at: Instant,
}

impl Sighting {
    fn now(index: u64) -> Self {
        Sighting { index, at: Instant::now() }
    }
}

struct Follower {
    name: &'static str,
    process: Child,
    sightings: Receiver<Sighting>,
    last: Sighting,
}

impl Follower {
    fn start(name: &'static str, flags: &[String], dir: &Path) -> (Self, Sender<Sighting>) {
        let program = std::env::var_os("RAFTSCOPE_PROGRAM");
        let mut command = Command::new(program.unwrap_or_else(|| env!("CARGO_BIN_EXE_raftscope").into()));
        command.args(name.split(' ')).args(flags).args(["--quiet", "--format", "ndjson", "raft"]).current_dir(dir);
        let process = command.stdout(Stdio::piped()).spawn().unwrap();
        let (sender, sightings) = channel();
        (Follower { name, process, sightings, last: Sighting::now(0) }, sender)
    }

    fn history(dir: &Path) -> Self {
        let (mut follower, sender) = Follower::start("history --follow", &[], dir);
        let lines = BufReader::new(follower.process.stdout.take().unwrap()).lines().map_while(Result::ok);
        let index = |line: String| serde_json::from_str::<serde_json::Value>(&line).ok()?["index"].as_u64();
        spawn(move || lines.filter_map(index).try_for_each(|index| sender.send(Sighting::now(index))));
        follower
    }

    fn recorder(dir: &Path) -> Self {
        let address = std::env::var("RAFTSCOPE_BENCH_METRICS").ok().map(|port| format!("127.0.0.1:{port}"));
        let flags: Vec<_> = address.iter().map(|address| format!("--metrics-listen={address}")).collect();
        let (mut follower, sender) = Follower::start("record ledger", &flags, dir);
        // The recorder prints each finding, and would wait at a full pipe.
        let mut findings = follower.process.stdout.take().unwrap();
        spawn(move || io::copy(&mut findings, &mut io::sink()));
        if let Some(address) = address {
            spawn(move || scrape(&address));
        }
        let path = dir.join("ledger");
        let last = move || -> rusqlite::Result<i64> {
            let ledger = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
            ledger.query_row("SELECT max(idx) FROM entry", [], |row| row.get(0))
        };
        spawn(move || {
            while sender.send(Sighting::now(last().unwrap_or(0).unsigned_abs())).is_ok() {
                sleep(TICK / 2);
            }
        });
        follower
    }

    /// When the follower had come to this entry.
    fn wait_for(&mut self, index: u64) -> Instant {
        while self.last.index < index {
            assert!(self.process.try_wait().unwrap().is_none(), "{} has ended", self.name);
            self.last = self.sightings.recv().unwrap();
        }
        self.last.at
    }

    fn proc(&self, file: &str) -> String {
        fs::read_to_string(format!("/proc/{}/{file}", self.process.id())).unwrap()
    }

    /// The 14th and 15th field count hundredths of a second in user and kernel mode.
    fn cpu_seconds(&self) -> f64 {
        self.proc("stat").split(' ').skip(13).take(2).map(|ticks| ticks.parse::<f64>().unwrap() / 100.0).sum()
    }

    fn print_size(&self, entries: u64) {
        let status = self.proc("status");
        let megabytes = |key| {
            let mut words = status.split_whitespace().skip_while(|word| *word != key);
            words.nth(1).unwrap().parse::<u64>().unwrap() * 1024 / 1_000_000
        };
        let files = fs::read_dir(format!("/proc/{}/fd", self.process.id())).unwrap().flatten().map(|fd| fd.path());
        let deleted = files.filter(|fd| fd.read_link().is_ok_and(|file| file.to_string_lossy().ends_with("(deleted)")));
        let disk = deleted.filter_map(|fd| fd.metadata().ok()).map(|file| file.len()).sum::<u64>() / 1_000_000;
        let name = self.name;
        let now = megabytes("VmRSS:");
        let peak = megabytes("VmHWM:");
        let cpu = self.cpu_seconds();
        println!(
            "{name:<27} {entries:>7} entries: memory {now} MB, peak {peak} MB, temporary disk {disk} MB, CPU {cpu:.1} s"
        );
    }
}

fn scrape(address: &str) {
    loop {
        if let Ok(mut stream) = TcpStream::connect(address) {
            let _ = stream
                .write_all(b"GET /metrics HTTP/1.0\r\n\r\n")
                .and_then(|()| io::copy(&mut stream, &mut io::sink()));
        }
        sleep(Duration::from_millis(number("RAFTSCOPE_BENCH_SCRAPE_MS", 200)));
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

struct Cluster {
    server: StandInServer,
    log: Dispatches,
}

impl Cluster {
    fn dispatch(&mut self, count: usize) {
        for batch in self.log.take(count).chunks(256) {
            self.server.append(batch);
        }
    }

    /// Returns the size of the snapshot.
    fn compact(&mut self) -> usize {
        let state = self.log.state();
        self.server.snapshot(self.log.index, self.log.term, &state);
        self.server.compact(TRAILING_LOGS);
        state.len()
    }

    fn burst(&mut self, followers: &mut [Follower]) {
        self.dispatch(SNAPSHOT_THRESHOLD);
        for follower in followers {
            follower.wait_for(self.log.index);
        }
    }

    fn measure_steady_load(&mut self, followers: &mut [Follower]) {
        let cpu_before: Vec<f64> = followers.iter().map(Follower::cpu_seconds).collect();
        let began = Instant::now();
        let mut written = Vec::new();
        for tick in 0..10 * number("RAFTSCOPE_BENCH_SECONDS", 120) {
            sleep((TICK * tick as u32).saturating_sub(began.elapsed()));
            if tick % TICKS_BETWEEN_SNAPSHOTS == 0 {
                self.compact();
            }
            self.dispatch(1);
            written.push(Sighting::now(self.log.index));
        }
        print_load(followers, cpu_before, began, &written);
    }
}

/// `cpu_before` has the CPU time of each follower at `began`.
fn print_load(followers: &mut [Follower], cpu_before: Vec<f64>, began: Instant, written: &[Sighting]) {
    for (follower, before) in followers.iter_mut().zip(cpu_before) {
        let share = 100.0 * (follower.cpu_seconds() - before) / began.elapsed().as_secs_f64();
        let mut delays: Vec<Duration> = written.iter().map(|entry| follower.wait_for(entry.index) - entry.at).collect();
        delays.sort();
        let [median, p99, most] = [50, 99, 100].map(|percent| delays[(delays.len() - 1) * percent / 100].as_millis());
        println!(
            "{:<27} {share:.1} % of a core; delay: median {median} ms, p99 {p99} ms, most {most} ms",
            follower.name
        );
    }
}

/// Plays the end of a recording beside a recorder. The stand-in server gets the recording's snapshots from the start.
fn measure_recording(recording: &Path, dir: &Path) {
    let mut entries = Vec::new();
    let log = raftscope::replay::open(recording).unwrap().log;
    log.entries(Index(0)..=Index(u64::MAX), &mut |record| entries.push(entry_of(&record))).unwrap();
    let time = |entry: &Entry| Duration::from_nanos(entry.appended_at.unwrap().unsigned_abs());
    let start = time(entries.last().unwrap()) - Duration::from_secs(number("RAFTSCOPE_BENCH_SECONDS", 120));
    let (earlier, played) = entries.split_at(entries.partition_point(|entry| time(entry) < start));
    let mut server = StandInServer::new(&dir.join("raft"), Backend::Bolt);
    for batch in earlier.chunks(256) {
        server.append(batch);
    }
    std::os::unix::fs::symlink(recording.join("snapshots").canonicalize().unwrap(), dir.join("raft/snapshots"))
        .unwrap();

    let mut followers = [Follower::recorder(dir)];
    followers[0].wait_for(earlier.last().unwrap().index);
    // The recorder makes its first diagnosis after its first commit.
    sleep(Duration::from_secs(3));
    let cpu_before = vec![followers[0].cpu_seconds()];
    let began = Instant::now();
    let mut written = Vec::new();
    for batch in played.chunk_by(|a, b| a.appended_at == b.appended_at) {
        sleep(time(&batch[0]).saturating_sub(start).saturating_sub(began.elapsed()));
        server.append(batch);
        written.extend(batch.iter().map(|entry| Sighting::now(entry.index)));
    }
    print_load(&mut followers, cpu_before, began, &written);
    followers[0].print_size(played.len() as u64);
}

/// Plays the history of a lasting fault beside a recorder, as fast as that reads it.
fn measure_ageing(days: usize, dir: &Path) {
    let entries = cluster_entries(ClusterSize { runs_with_fault: days * 24 * 60, ..ClusterSize::IDLE });
    let mut server = StandInServer::new(&dir.join("raft"), Backend::Bolt);
    let (first, later) = entries.split_at(1);
    server.append(first);
    let mut recorder = Follower::recorder(dir);
    for (tenth, number) in later.chunks(later.len().div_ceil(10)).zip(1..) {
        // Each commit takes seconds of wall time, so only the measured tenths have many.
        let is_measured = number == 2 || number == 10;
        let commits = if is_measured { 40 } else { 4 };
        let cpu_before = recorder.cpu_seconds();
        for burst in tenth.chunks(tenth.len().div_ceil(commits)) {
            for batch in burst.chunks(256) {
                server.append(batch);
            }
            recorder.wait_for(burst.last().unwrap().index);
            server.compact(TRAILING_LOGS);
        }
        if is_measured {
            let micros = 1e6 * (recorder.cpu_seconds() - cpu_before) / tenth.len() as f64;
            println!("tenth {number}: {micros:.0} µs of CPU time for an entry");
            recorder.print_size(tenth.last().unwrap().index);
        }
    }
}

fn main() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let raft = dir.path().join("raft");
    let jobs = number("RAFTSCOPE_BENCH_JOBS", 25_000) as usize;
    let backend =
        if number("RAFTSCOPE_BENCH_WAL", 0) == 0 { Backend::Bolt } else { Backend::Wal { segment_bytes: 64 << 20 } };
    fs::create_dir(&raft).unwrap();
    if let Some(recording) = std::env::var_os("RAFTSCOPE_BENCH_LOG") {
        return measure_recording(recording.as_ref(), dir.path());
    }
    if let days @ 1.. = number("RAFTSCOPE_BENCH_DAYS", 0) {
        return measure_ageing(days as usize, dir.path());
    }
    let mut cluster = Cluster { server: StandInServer::new(&raft, backend), log: Dispatches::new(jobs) };
    cluster.dispatch(jobs);
    println!("{backend:?}, {jobs} jobs, snapshots of {} MB", cluster.compact() / 1_000_000);

    let mut followers = [Follower::history(dir.path()), Follower::recorder(dir.path())];
    // After this burst the followers have to move onto the next snapshot, so the measurement includes that.
    for follower in &mut followers {
        follower.wait_for(cluster.log.index);
    }
    cluster.burst(&mut followers);
    cluster.measure_steady_load(&mut followers);

    for entries in [1, 3, 10].map(|times| times * cluster.log.index) {
        while cluster.log.index < entries {
            cluster.compact();
            cluster.burst(&mut followers);
        }
        for follower in &followers {
            follower.print_size(cluster.log.index);
        }
    }
}

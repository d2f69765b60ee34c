//! Whole commands on a large log, beside plainly reading the same file in the same run:
//! `cargo bench --bench whole_command`.
//!
//! Machines differ and are noisy; the ratio to reading is what can be compared. Without `RAFTSCOPE_BENCH_DB=path/to/raft.db` a log of
//! `RAFTSCOPE_BENCH_ENTRIES` (120,000) made-up entries is used, kept below `target/` for the next run. Each command runs
//! `RAFTSCOPE_BENCH_RUNS` (5) times and the fastest counts. CPU and memory come from `/proc`, where there is one.

#[path = "support/measure.rs"]
mod measure;
#[path = "support/mod.rs"]
mod support;

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use measure::{Measure, measure};

/// What is measured: the command line without its path, and the ledger it works with.
const COMMANDS: [(&[&str], Ledger); 10] = [
    (&["info"], Ledger::None),
    (&["info", "--types"], Ledger::None),
    (&["audit", "--exit-zero"], Ledger::None),
    (&["audit", "--exit-zero"], Ledger::New),
    (&["audit", "--exit-zero"], Ledger::Kept),
    (&["timeline", "--format", "ndjson"], Ledger::None),
    (&["logs", "--format", "ndjson"], Ledger::None),
    (&["logs", "--filter", "status=dead", "--format", "ndjson"], Ledger::None),
    (&["state", "--tables", "JobSummaries"], Ledger::None),
    (&["state"], Ledger::None),
];

/// The `--db` of a command.
#[derive(Clone, Copy, PartialEq)]
enum Ledger {
    None,
    /// A file that is not there yet.
    New,
    /// The file that the command before has left.
    Kept,
}

fn main() {
    // `cargo bench` passes flags of the standard harness, which mean nothing here.
    let log = support::log(120_000);
    let size = fs::metadata(&log).unwrap().len();
    let runs = support::number("RAFTSCOPE_BENCH_RUNS", 5);
    let reading = (0..runs).map(|_| read_whole(&log)).min().unwrap();
    println!("{}: {:.1} MB", log.display(), size as f64 / 1e6);
    println!("{:<58} {:>9} {:>8} {:>8} {:>9}", "", "wall s", "x read", "CPU s", "peak MB");
    println!("{:<58} {:>9.3} {:>8.1}", "reading the file, as cat does", reading.as_secs_f64(), 1.0);
    let dir = tempfile::tempdir().unwrap();
    let db = dir.path().join("ledger.db");
    for (arguments, ledger) in COMMANDS {
        let measured = (0..runs).map(|_| {
            if ledger == Ledger::New && db.exists() {
                fs::remove_file(&db).unwrap();
            }
            run(arguments, (ledger != Ledger::None).then_some(&*db), &log)
        });
        let best = measured.min_by_key(|measure| measure.wall).unwrap();
        let ratio = best.wall.as_secs_f64() / reading.as_secs_f64();
        let cpu = best.cpu();
        let peak = best.peak_megabytes();
        let exit = if best.exit == 0 { String::new() } else { format!("  ended with {}", best.exit) };
        let kept = match ledger {
            Ledger::None => "",
            Ledger::New => " --db NEW",
            Ledger::Kept => " --db KEPT",
        };
        let line = format!("{}{kept}", arguments.join(" "));
        println!("{line:<58} {:>9.3} {ratio:>8.1} {cpu:>8} {peak:>9}{exit}", best.wall.as_secs_f64());
    }
}

fn read_whole(path: &Path) -> Duration {
    let start = Instant::now();
    let mut file = fs::File::open(path).unwrap();
    let mut buffer = vec![0; 128 << 10];
    while file.read(&mut buffer).unwrap() > 0 {}
    start.elapsed()
}

fn run(arguments: &[&str], db: Option<&Path>, log: &Path) -> Measure {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    measure(command.args(arguments).args(db.iter().flat_map(|db| ["--db".as_ref(), db.as_os_str()])).arg(log))
}

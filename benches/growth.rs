//! Shows how the cost of commands grows with the size and the age of the cluster: `cargo bench --bench growth`.
//!
//! Each dimension of a generated cluster grows tenfold in turn, while the others stay small. The log grows at most
//! tenfold with it, so a command that becomes more than twelve times as slow is marked.
//!
//! Arguments select dimensions, as in `cargo bench --bench growth -- nodes blocked_jobs`. Each command runs
//! `RAFTSCOPE_BENCH_RUNS` (3) times, and the fastest run counts. The logs stay in `target/tmp/growth/` for profiling.
//! CPU time comes from `/proc`; without it, the table shows wall time.

#[allow(dead_code, reason = "this benchmark does not report memory")]
#[path = "support/measure.rs"]
mod measure;
#[allow(dead_code, reason = "this benchmark writes its own logs")]
#[path = "support/mod.rs"]
mod support;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use measure::measure;
use support::synth::cluster::{ClusterSize, write_cluster};

const GROWTH: usize = 10;
const MAX_RATIO: f64 = 12.0;
/// The kernel counts CPU time in steps of this length.
const TICK_SECONDS: f64 = 0.01;
/// The ratio to a shorter run than this is only rough.
const MIN_PRECISE_SECONDS: f64 = 10.0 * TICK_SECONDS;

const COMMANDS: [&[&str]; 4] =
    [&["audit", "--db", "ledger.db"], &["state"], &["doctor"], &["report", "-o", "report.html"]];

struct Dimension {
    name: &'static str,
    /// The count in the smaller log. Ten times as many make a big cluster on a bad day, or an old one.
    count: usize,
    field: fn(&mut ClusterSize) -> &mut usize,
}

const DIMENSIONS: [Dimension; 11] = [
    Dimension { name: "nodes", count: 500, field: |size| &mut size.nodes },
    Dimension { name: "jobs", count: 500, field: |size| &mut size.jobs },
    Dimension { name: "groups_of_job", count: 30, field: |size| &mut size.groups_of_job },
    Dimension { name: "allocs_of_job", count: 500, field: |size| &mut size.allocs_of_job },
    Dimension { name: "children_of_parent", count: 1000, field: |size| &mut size.children_of_parent },
    Dimension { name: "blocked_jobs", count: 100, field: |size| &mut size.blocked_jobs },
    Dimension { name: "crashing_jobs", count: 100, field: |size| &mut size.crashing_jobs },
    Dimension { name: "dead_nodes", count: 100, field: |size| &mut size.dead_nodes },
    Dimension { name: "runs_with_fault", count: 1000, field: |size| &mut size.runs_with_fault },
    Dimension { name: "node_losses", count: 500, field: |size| &mut size.node_losses },
    Dimension { name: "job_restarts", count: 500, field: |size| &mut size.job_restarts },
];

fn main() {
    // `cargo bench` also passes flags of the standard harness, which mean nothing here.
    let selected: Vec<_> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let names = DIMENSIONS.map(|dimension| dimension.name);
    for name in &selected {
        assert!(names.contains(&name.as_str()), "unknown dimension {name}; try one of {}", names.join(", "));
    }
    println!("{:<36} {:>8} {:>8} {:>7}", "CPU seconds", "small", "large", "ratio");
    for dimension in &DIMENSIONS {
        if selected.is_empty() || selected.iter().any(|name| name == dimension.name) {
            compare_sizes(dimension);
        }
    }
}

fn compare_sizes(dimension: &Dimension) {
    let small_log = write_log(dimension, 1);
    let large_log = write_log(dimension, GROWTH);
    println!("{:<36} {:>8} {:>8}", dimension.name, dimension.count, dimension.count * GROWTH);
    for arguments in COMMANDS {
        let small = fastest_seconds(arguments, &small_log);
        let large = fastest_seconds(arguments, &large_log);
        let ratio = large / small.max(TICK_SECONDS);
        print!("  {:<34} {small:>8.2} {large:>8.2} {ratio:>7.1}", arguments.join(" "));
        if ratio > MAX_RATIO {
            print!("  ABOVE {MAX_RATIO}");
        }
        if small < MIN_PRECISE_SECONDS {
            print!("  (rough)");
        }
        println!();
    }
}

fn write_log(dimension: &Dimension, factor: usize) -> PathBuf {
    let mut size = ClusterSize::SMALL;
    *(dimension.field)(&mut size) = dimension.count * factor;
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("growth");
    fs::create_dir_all(&dir).unwrap();
    let path = dir.join(format!("{}-{factor}.db", dimension.name));
    if path.exists() {
        fs::remove_file(&path).unwrap();
    }
    write_cluster(&path, size).unwrap();
    path
}

fn fastest_seconds(arguments: &[&str], log: &Path) -> f64 {
    let mut fastest = f64::INFINITY;
    for _ in 0..support::number("RAFTSCOPE_BENCH_RUNS", 3) {
        // Each run gets an empty directory, because `audit` would resume an existing ledger.
        let dir = tempfile::tempdir().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        let run = measure(command.args(arguments).arg(log).current_dir(dir.path()));
        // The exit code 1 means that the command found problems.
        assert!(matches!(run.exit, 0 | 1), "{command:?} ended with {}", run.exit);
        fastest = fastest.min(run.cpu_seconds.unwrap_or(run.wall.as_secs_f64()));
    }
    fastest
}

//! `state` beside `nomad operator raft state` on the same logs:
//!
//!     cargo bench --bench beside_nomad -- path/to/nomad LOG...
//!
//! A LOG is a `raft.db` or a server's `raft` folder. The commands take turns `RAFTSCOPE_BENCH_RUNS` (3) times, and the
//! fastest run of each counts.

#[path = "support/measure.rs"]
mod measure;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use measure::{Measure, measure};

/// Nomad indents its JSON, as `--pretty` does.
const COMMANDS: [&str; 3] = ["state", "state --pretty", "state --format table"];

struct Contender {
    name: String,
    command: Command,
    runs: Vec<Measure>,
}

impl Contender {
    fn new(program: &Path, arguments: &str, data_dir: &Path) -> Self {
        let name = format!("{} {arguments}", program.file_name().unwrap_or_default().display());
        let mut command = Command::new(program);
        command.args(arguments.split(' ')).arg(data_dir);
        Contender { name, command, runs: Vec::new() }
    }

    fn run(&mut self) {
        let run = measure(&mut self.command);
        assert_eq!(run.exit, 0, "{} failed", self.name);
        self.runs.push(run);
    }

    fn fastest(&self) -> &Measure {
        self.runs.iter().min_by_key(|run| run.wall).expect("at least one run")
    }
}

fn main() -> io::Result<()> {
    let arguments: Vec<PathBuf> = env::args_os().skip(1).filter(|word| word != "--bench").map(PathBuf::from).collect();
    let Some((nomad, logs @ [_, ..])) = arguments.split_first() else {
        eprintln!("nothing measured; usage: cargo bench --bench beside_nomad -- path/to/nomad LOG...");
        return Ok(());
    };
    let runs = env::var("RAFTSCOPE_BENCH_RUNS").map_or(3, |runs| runs.parse().expect("a number of runs"));
    logs.iter().try_for_each(|log| compare(nomad, log, runs))
}

fn compare(nomad: &Path, log: &Path, runs: u32) -> io::Result<()> {
    // Nomad expects a data directory and may write to it, so both programs read a copy.
    let data_dir = tempfile::tempdir()?;
    let raft = data_dir.path().join("server/raft");
    fs::create_dir_all(&raft)?;
    copy(log, &if log.is_dir() { raft } else { raft.join("raft.db") })?;

    let raftscope = Path::new(env!("CARGO_BIN_EXE_raftscope"));
    let mut contenders = vec![Contender::new(nomad, "operator raft state", data_dir.path())];
    contenders.extend(COMMANDS.map(|arguments| Contender::new(raftscope, arguments, data_dir.path())));
    for _ in 0..runs {
        for contender in &mut contenders {
            contender.run();
        }
    }

    println!("{}\n{:<32} {:>8} {:>9} {:>8} {:>8}", log.display(), "", "wall s", "speed-up", "CPU s", "peak MB");
    let baseline = contenders[0].fastest().wall.as_secs_f64();
    for contender in &contenders {
        let best = contender.fastest();
        let wall = best.wall.as_secs_f64();
        let cpu = best.cpu();
        let peak = best.peak_megabytes();
        println!("{:<32} {wall:>8.2} {:>9.1} {cpu:>8} {peak:>8}", contender.name, baseline / wall);
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        // Unlike `fs::copy`, this makes a writable copy of a read-only file.
        return io::copy(&mut fs::File::open(from)?, &mut fs::File::create(to)?).map(drop);
    }
    fs::create_dir_all(to)?;
    fs::read_dir(from)?.try_for_each(|entry| entry.and_then(|entry| copy(&entry.path(), &to.join(entry.file_name()))))
}

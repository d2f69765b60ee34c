//! Times a command as a whole process. CPU and memory come from `/proc`, where there is one.

use std::fs;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// How often a running command is looked at.
const GLANCE: Duration = Duration::from_millis(2);

/// The kernel's clock ticks a second, which `/proc` counts CPU time in; 100 on every Linux in use.
const TICKS: f64 = 100.0;

#[derive(Clone, Copy, Default)]
pub struct Measure {
    pub wall: Duration,
    pub cpu_seconds: Option<f64>,
    peak_bytes: Option<u64>,
    pub exit: i32,
}

impl Measure {
    pub fn cpu(&self) -> String {
        self.cpu_seconds.map_or("-".into(), |cpu| format!("{cpu:.2}"))
    }

    pub fn peak_megabytes(&self) -> String {
        self.peak_bytes.map_or("-".into(), |peak| format!("{:.0}", peak as f64 / 1e6))
    }
}

/// Discards what the command prints.
pub fn measure(command: &mut Command) -> Measure {
    let start = Instant::now();
    let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    let mut child = child.unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
    let mut measure = Measure::default();
    loop {
        let (cpu, peak) = look(child.id());
        measure.cpu_seconds = cpu.or(measure.cpu_seconds);
        measure.peak_bytes = peak.or(measure.peak_bytes);
        if let Some(status) = child.try_wait().unwrap() {
            measure.exit = status.code().unwrap_or(-1);
            break;
        }
        std::thread::sleep(GLANCE);
    }
    measure.wall = start.elapsed();
    measure
}

/// CPU seconds and peak memory of a running process so far.
fn look(process: u32) -> (Option<f64>, Option<u64>) {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok();
    // After the name in parentheses, the 12th and 13th fields are ticks in user and kernel mode.
    let ticks = stat.and_then(|stat| {
        let fields: Vec<_> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        Some(fields.get(11)?.parse::<f64>().ok()? + fields.get(12)?.parse::<f64>().ok()?)
    });
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok();
    let peak = status.and_then(|status| {
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
        line.trim().strip_suffix(" kB")?.trim().parse::<u64>().ok().map(|kilobytes| kilobytes * 1024)
    });
    (ticks.map(|ticks| ticks / TICKS), peak)
}

//! A recorder judges only the recent restarts of a job after each entry. That must equal judging the whole history.

use std::path::Path;

use raftscope::replay::{Purpose, Replayed, Subscriber};
use raftscope::restarts::{Collector, Restart};
use raftscope::types::JobKey;

use crate::support::restart_log::{RestartLog, USER};
use crate::support::synth::dice::Dice;
use crate::support::{full, recordings};

/// Restarts some or all of three allocations again and again, in place or by replacing them. Some reports come late.
fn random_restarts(seed: u64) -> RestartLog {
    let mut dice = Dice(seed);
    let mut log = RestartLog::new("web", 3, 1);
    let mut running = [0, 1, 2];
    for _ in 0..16 {
        let replaces = dice.once_in(3);
        let wait = *dice.pick(&[2.0, 10.0]);
        let left_out = *dice.pick(&[0, 0, 1, 2]);
        if dice.once_in(16) {
            log.ahead.insert(2, 30.0);
        }
        for alloc in &mut running[left_out..] {
            if replaces {
                log.request_move(*alloc, "alloc-stop");
                let new = log.replace(*alloc);
                log.now += 1.0;
                log.status(*alloc, "complete");
                log.status(new, "running");
                *alloc = new;
            } else {
                log.restart(*alloc, USER);
                log.now += 0.7;
                if !dice.once_in(8) {
                    log.report(&[*alloc]);
                }
            }
            log.now += wait;
        }
        log.tick(*dice.pick(&[0.0, 60.0, 7200.0]));
    }
    log
}

#[derive(Default)]
struct Comparison {
    seed: u64,
    collector: Collector,
    restarts: Vec<Restart>,
    /// The number of entries at which earlier restarts were kept without being judged again.
    partial_passes: usize,
}

impl Subscriber for Comparison {
    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        self.collector.entry(entry);
        let recent = self.collector.recent_restarts(&JobKey::new("default", "web"));
        self.restarts.retain(|restart| restart.first < recent.since);
        self.partial_passes += usize::from(!self.restarts.is_empty());
        self.restarts.extend(recent.restarts);
        assert_eq!(self.restarts, self.collector.finish(None).restarts, "seed {}, entry {index}", self.seed);
    }
}

#[test]
fn the_recent_restarts_continue_the_earlier_ones() {
    let seeds = if full() { 200 } else { 2 };
    let mut partial_passes = 0;
    for seed in 0..seeds {
        let log = random_restarts(seed);
        let mut comparison = Comparison { seed, ..Comparison::default() };
        recordings::open(Path::new(&log.path()), Purpose::History).unwrap().run(&mut [&mut comparison]).unwrap();
        partial_passes += comparison.partial_passes;
    }
    assert!(partial_passes >= 20, "{partial_passes}");
}

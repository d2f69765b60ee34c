//! Checks the law of the restart (see `decide`) in random scenarios on a simulated clock.
//!
//! A `scenario` draws a job, options and events from its seed. The `operator` runs the program's own observer, decision
//! and record against a simulated `cluster`. That cluster's `scheduler`, `deployments` and `checks` must agree with the
//! `recordings` of real servers. The `judge` knows the true slot and process of every allocation, which the cluster's
//! `answers` do not show.
//!
//! `RESTART_SEEDS=FROM..TO` chooses other seeds for the slow test. A failure prints its seed and everything that
//! happened.

use std::collections::BTreeMap;
use std::ops::Range;

mod answers;
mod checks;
mod cluster;
mod deployments;
mod judge;
mod operator;
mod recordings;
mod scenario;
mod scheduler;

use operator::Exit;

fn seeds(default: Range<u64>) -> Range<u64> {
    let Ok(text) = std::env::var("RESTART_SEEDS") else { return default };
    let (from, to) = text.split_once("..").expect("RESTART_SEEDS is FROM..TO");
    from.parse().unwrap()..to.parse().unwrap()
}

/// Plays the scenarios of these seeds, and fails if one breaks the law. Returns how often their commands ended in each
/// way.
fn check(seeds: impl IntoIterator<Item = u64>) -> BTreeMap<Exit, usize> {
    let mut exits = BTreeMap::new();
    let mut broken = Vec::new();
    for seed in seeds {
        let outcome = operator::play(scenario::Scenario::draw(seed));
        for exit in outcome.exits {
            *exits.entry(exit).or_default() += 1;
        }
        if let Some(violation) = outcome.violation {
            if broken.is_empty() {
                println!("{}", outcome.log.join("\n"));
            }
            broken.push(format!("seed {seed}: {violation}"));
        }
    }
    println!("The commands ended as follows: {exits:?}");
    assert!(broken.is_empty(), "{} scenarios break the law:\n{}", broken.len(), broken.join("\n"));
    exits
}

#[test]
fn the_law_holds_in_a_sample() {
    let exits = check(0..200);
    for exit in [Exit::Complete, Exit::Failed, Exit::Killed] {
        assert!(exits[&exit] >= 50, "too few commands ended as {exit:?}");
    }
}

/// These scenarios have coincidences that the sample lacks, such as a settled slot that is owed again after a resume,
/// or the restart of a system job's failed canary. Any change to the random draws gives these seeds other scenarios.
#[test]
fn the_law_holds_in_rare_scenarios() {
    check([644, 2103, 3694, 51_119, 60_877]);
}

#[test]
#[ignore = "slow"]
fn the_law_holds_in_many_scenarios() {
    check(seeds(200..10_200));
}

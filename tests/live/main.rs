//! raftscope, without options, against real Nomad servers.
//!
//! A seeded script performs acts with named tokens while the server compacts its log. Copies of the raft directory,
//! backups and a ledger must agree with the script and with the server's API. `.ci/tools` installs the servers.
#![cfg(unix)]

mod agent;
mod alerts;
mod at;
mod backups;
#[path = "../suite/support/browser.rs"]
#[expect(dead_code, reason = "the tests of reports use the rest")]
mod browser;
mod checks;
mod consul;
#[path = "../suite/support/dice.rs"]
mod dice;
mod docker;
mod doctor;
#[path = "../suite/support/doctor_json.rs"]
mod doctor_json;
mod fleet;
#[cfg(feature = "live")]
mod gate;
mod http;
mod identities;
mod process;
#[cfg(feature = "live")]
mod reading;
mod recorder;
mod repairs;
#[path = "../suite/support/sampled_shares.rs"]
mod sampled_shares;
#[path = "../suite/support/sampling.rs"]
mod sampling;
mod schedules;
mod script;
mod secrets;
mod seeds;
#[path = "../suite/support/served_ui.rs"]
mod served_ui;
mod serving;
mod smoke;
mod system_jobs;
#[path = "../suite/support/table_judge.rs"]
mod table_judge;
mod tables;
mod ui;

use agent::Agent;
use checks::Checks;
use script::Script;

const ROUNDS: usize = 16;
const ACTS_PER_ROUND: usize = 14;

fn agrees_with(version: &str, seed: u64) {
    let agent = Agent::start(version);
    let mut script = Script::new(&agent, dice::Dice(dice::seed(seed)));
    let mut checks = Checks::new(&agent);
    for round in 1..=ROUNDS {
        for _ in 0..ACTS_PER_ROUND {
            script.step();
        }
        let copy = checks.log(&script.acts);
        if round % 4 == 0 {
            let backup = checks.backup(&script.acts);
            if sampling::full() || round % 8 == 0 {
                checks.specs(&[&copy, &backup, &checks.ledger()]);
            }
        }
    }
    checks.coverage(&script.acts);
    let backup = checks.backup(&script.acts);
    script.swap_jobs();
    checks.restore(&backup, &script.acts);
}

#[test]
#[ignore = "needs Nomad 1.7.7 and openssl"]
fn nomad_1_7_7() {
    agrees_with("1.7.7", 0x5eed_0177);
}

#[test]
#[ignore = "needs Nomad 1.11.3 and openssl"]
fn nomad_1_11_3() {
    agrees_with("1.11.3", 0x5eed_1113);
}

//! Root keys whose material is only in the keystore.

use super::*;
use crate::support::commands::{fixture, run_to};

pub fn key_not_in_keystore(check: &mut Scenario) {
    let mut story = Story::new();
    story.add_root_key("first").add_root_key("second").put_variable("app/db", "second");
    story.add_root_key("third").put_file("raft/peers.info", "");
    check.spares(&story, "server", "the copy has no keystore");
    let second = Story::key_file("second");
    story.put_file(&second, "").put_file(&Story::key_file("third"), "");
    check.spares(&story, "server", "nothing needs the first key");

    story.remove_file(&second);
    check.fires(&story, "server", Warning).has_no_cause();

    let before = story.clone();
    check.ends_in_ledger(&before, story.put_file(&second, "").elect_leader());
}

/// The keystores of the newer servers are empty, because their keys are in the log.
#[test]
fn the_recorded_servers_that_read_all_variables_lack_no_key() {
    for version in ["1.7.7", "1.11.3"] {
        run_to(0, &["doctor", &fixture(&format!("reports/keystore-complete/{version}.tar.xz"))]);
    }
}

#[test]
fn a_restore_into_another_servers_keystore_is_the_cause() {
    let report = run_to(1, &["doctor", "--json", &fixture("reports/key-not-in-keystore/raft.tar.xz")]).json();
    let problem = &report["problems"][0];
    assert_eq!(problem["check"], "key_not_in_keystore");
    assert_eq!([&problem["since"]["index"], &problem["cause"]["index"]], [26, 26]);
}

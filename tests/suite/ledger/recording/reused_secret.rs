//! Four bootstrap tokens have one secret in turn, and each act belongs to the token that had the secret then.

use serde_json::Value;

use super::TestLedger;
use super::any_order::{Cut, ledger_of};
use crate::follow::program::Following;
use crate::history::command::history;
use crate::support::commands::{fixture, run_to};

const WHOLE: &str = "servers/disasters/reused-secret.tar.xz";
/// The server has since dropped the snapshot of the restore, and with it the only trace of the restored token.
const LATER: &str = "servers/disasters/reused-secret-later.tar.xz";

/// The accessors that Nomad's `acl/token/self` gave when each namespace was created.
const SENDERS: [&str; 4] =
    ["before-restore 3857c2a1", "after-restore 2d75fd33", "after-reset f6c4cc98", "after-deletion a7fb53f4"];

/// The first four namespaces that were created with the secret, each with its sender.
fn senders(events: &[Value]) -> Vec<String> {
    let sender = |event: &Value| {
        let [object, accessor, by] = ["object", "accessor", "by"].map(|key| event[key].as_str().unwrap_or_default());
        let is_namespace =
            event["kind"] != "restored" && (object.starts_with("before-") || object.starts_with("after-"));
        is_namespace.then(|| format!("{object} {}", accessor.get(..8).unwrap_or(by)))
    };
    events.iter().filter_map(sender).take(SENDERS.len()).collect()
}

#[test]
fn the_log_the_stream_the_ledger_and_the_doctor_name_the_token_of_that_time() {
    let log = fixture(WHOLE);
    let ledger = TestLedger::new();
    ledger.add(&[&log]);
    assert_eq!(senders(&Following::with(&["history", "--follow"], log.as_ref()).terminate()), SENDERS);
    for path in [&log, &ledger.path] {
        assert_eq!(senders(&history(&[path])), SENDERS, "{path}");
        let paused_by = run_to(0, &["doctor", "--jq", "[.problems[].cause.accessor[:8]]", path]).json();
        assert_eq!(paused_by, serde_json::json!(["2d75fd33"]), "{path}");
    }
}

#[test]
fn a_token_that_no_evidence_has_is_unknown_until_another_copy_brings_it() {
    let log = fixture(LATER);
    let ledger = TestLedger::new();
    let mut expected = SENDERS;
    expected[1] = "after-restore unknown token";
    ledger.add(&[&log]);
    for path in [&log, &ledger.path] {
        assert_eq!(senders(&history(&[path])), expected, "{path}");
    }
    ledger.add(&[&fixture(WHOLE)]);
    assert_eq!(senders(&history(&[&ledger.path])), SENDERS);
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_completes_an_act_with_the_token_that_an_earlier_copy_knew_last() {
    // Entry 23 creates the token that sends entry 24, and entry 27 deletes it.
    let [early, late] = [Cut { first: 22, base: 21, last: 23 }, Cut { first: 24, base: 28, last: 29 }];
    assert_eq!(senders(&history(&[&ledger_of(WHOLE, &[late]).path])), ["after-reset unknown token", SENDERS[3]]);
    for cuts in [[early, late], [late, early]] {
        assert_eq!(senders(&history(&[&ledger_of(WHOLE, &cuts).path])), SENDERS[2..], "{cuts:?}");
    }
}

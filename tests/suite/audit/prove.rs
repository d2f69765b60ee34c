//! `audit --prove`: causes are tested by replaying without them.

use crate::support::cases::{self, Store};
use crate::support::commands::{check_schema, fixture, run, run_line, run_to};
use crate::support::findings::all;
use crate::support::transcript::snapshot;
use raftscope::audit::finding::{Finding, Rule};
use raftscope::audit::{Audit, prove};
use raftscope::entry::message_type::MessageTypes;
use raftscope::evidence;
use raftscope::fsm::Fsm;
use raftscope::fsm::rules::Rules;
use raftscope::replay::{self, replay};
use raftscope::types::{Index, Term};
use serde_json::{Value, json};

/// The findings of a log under these rules, from its first entry.
fn findings(log: &dyn evidence::Log, rules: &Rules) -> Vec<Finding> {
    let mut fsm = Fsm::new(rules.clone());
    let mut audit = Audit::new(MessageTypes::new());
    replay(log, &mut fsm, (Index(0), Term(0)), Index(u64::MAX), &mut (), &mut [&mut audit]).unwrap();
    audit.finish(fsm.state()).all_findings().into_iter().cloned().collect()
}

fn proved(log: &dyn evidence::Log, rules: &Rules, findings: &mut [Finding]) {
    prove::prove(log, &[], |_| Ok((Fsm::new(rules.clone()), (Index(0), Term(0)))), findings.iter_mut()).unwrap();
}

#[test]
#[ignore = "runs in CI"]
fn every_cause_of_every_case_is_confirmed() {
    let mut confirmed = std::collections::BTreeMap::new();
    for recording in cases::all().iter().flat_map(|case| case.recordings()) {
        if recording.stores != [Store::Bolt] {
            continue;
        }
        let log = replay::open(&recording.evidence).unwrap().log;
        let rules = Rules::for_version(recording.rules.parse().unwrap());
        let before = findings(&*log, &rules);
        let mut after = before.clone();
        proved(&*log, &rules, &mut after);
        for (before, after) in before.iter().zip(&after) {
            let (Some(cause), Some(proved)) = (&before.cause, &after.cause) else { continue };
            if !matches!(cause.rule, Rule::Base | Rule::Unexplained) {
                let label = format!("{} under {}: {:?}", recording.label, recording.rules, before);
                assert_eq!(proved.rule, cause.rule, "{label}: {}", proved.detail);
                assert_eq!(proved.proof.as_ref().map(|p| p.symptom), Some("gone"), "{label}");
                *confirmed.entry(cause.rule).or_insert(0) += 1;
            } else {
                assert_eq!(proved.proof, None);
            }
        }
    }
    assert!(confirmed.len() >= 6 || std::env::var_os("RAFTSCOPE_CASE").is_some(), "{confirmed:?}");
}

#[test]
#[ignore = "runs in CI"]
fn every_cause_is_confirmed_behind_a_snapshot_and_out_of_a_write_ahead_log_too() {
    let mut confirmed = 0;
    for recording in cases::all().iter().flat_map(|case| case.recordings()) {
        if recording.stores == [Store::Bolt] {
            continue;
        }
        let evidence = recording.evidence.to_str().unwrap();
        let ran = run(&["audit", "--all", "--prove", "--json", "--rules", &recording.rules, evidence]);
        let report = ran.json();
        for cause in all(&report).iter().filter_map(|finding| finding.get("cause")) {
            match cause["rule"].as_str().unwrap() {
                "base" => assert_eq!(cause.get("proof"), None),
                _ => {
                    let label = format!("{} under {}: {cause}", recording.label, recording.rules);
                    assert_eq!(cause["proof"]["symptom"], "gone", "{label}");
                    confirmed += 1;
                }
            }
        }
    }
    assert!(confirmed > 20 || std::env::var_os("RAFTSCOPE_CASE").is_some(), "{confirmed}");
}

#[test]
fn a_cause_behind_a_snapshot_that_the_replay_went_on_from_is_tested_from_there() {
    // Under these rules the replay disagrees with the snapshot at 90.
    let ask = ["audit", "--all", "--prove", "--json", "--rules", "1.0.3", &fixture("oracles/compacted_mismatch")];
    let report = run_to(1, &ask).json();
    let findings = all(&report);
    let behind = findings.iter().filter(|f| f["cause"]["index"].as_u64() > Some(90));
    let proofs: Vec<_> = behind.map(|f| (&f["cause"]["rule"], &f["cause"]["proof"]["symptom"])).collect();
    assert!(!proofs.is_empty());
    assert!(proofs.iter().all(|proof| *proof == (&"double_pending".into(), &"gone".into())), "{proofs:?}");
    run_to(1, &[&ask[..], &["--filter", "parent=stock_sync"]].concat());
}

#[test]
fn a_cause_that_is_planted_wrongly_is_refuted() {
    let log = replay::open(fixture("horizontal_hey").as_ref()).unwrap().log;
    let rules = Rules::for_version("1.0.4".parse().unwrap());
    let mut found = findings(&*log, &rules);
    found.retain(|f| f.cause.as_ref().is_some_and(|c| c.rule == Rule::RegisterWithStatus));
    let innocent = 1504;
    for finding in &mut found {
        finding.cause.as_mut().unwrap().at.index = Index(innocent);
    }
    assert!(!found.is_empty());
    proved(&*log, &rules, &mut found);
    for finding in found {
        let cause = finding.cause.unwrap();
        assert_eq!((cause.rule, cause.proof), (Rule::Unexplained, None));
        assert!(cause.detail.contains("register_with_status") && cause.detail.contains("1504"), "{}", cause.detail);
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_remedy_was_replayed_and_does_what_the_next_entry_of_the_log_did() {
    // The log of the case has a reconcile at 22.
    let case = fixture("oracles/healed_by_reconcile");
    let report = run_to(1, &["audit", "--json", "--last-index", "21", &case]).json();
    check_schema("audit", &report);
    let remedy = |report: &Value| report["faults"][0]["remedy"].clone();
    assert_eq!(remedy(&report)["checked"], "repairs");
    let healed = run_to(0, &["audit", "--json", &case]).json();
    assert_eq!((&healed["wrong_now"], &healed["faults"][0]["until"]["index"]), (&json!(0), &json!(22)));
    assert_eq!(remedy(&healed), Value::Null);

    // Servers up to 1.0.5 break the count again with the next launch.
    let old = run_to(1, &["audit", "--json", &fixture("horizontal_hey")]).json();
    assert_eq!(remedy(&old)["upgrade_first"], "1.0.6");
}

#[test]
#[ignore = "runs in CI"]
fn the_command_prints_the_proof() {
    let hey = fixture("horizontal_hey");
    let report = run_to(1, &["audit", "--prove", "--rules", "1.0.4", "--json", &hey]).json();
    check_schema("audit", &report);
    let findings = all(&report);
    let causes: Vec<_> = findings.iter().filter_map(|f| f.get("cause")).collect();
    assert!(!causes.is_empty());
    for cause in causes {
        assert_eq!(cause["proof"]["symptom"], "gone");
        assert_eq!(cause["proof"]["altered"], "patch 1609: .Job.Status = \"\"");
    }
    assert_eq!(report["evidence"]["base"]["index"], 0);
    assert!(report["evidence"].get("altered").is_none(), "the audit itself is of the log as it is");
    snapshot!(run_line(1, "audit --prove --rules 1.0.4 horizontal_hey"));
}

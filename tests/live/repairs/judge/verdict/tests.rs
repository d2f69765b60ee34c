//! The judge's rules, on small records.

use super::{MIN_REPAIRS, Share, Verdict, harm_between};
use crate::repairs::judge::results::{Execution, GroupCounts, Observation, Outcome, Repair, Round};
use crate::repairs::judge::situation::{Fault, Mistake, Outage, Situation, Source, Strategy, Surrounding};

fn pool(working: u64, wanted: u64) -> Observation {
    let counts = GroupCounts { wanted, working, up_to_date: working };
    Observation { groups: [("api.main".to_owned(), counts)].into(), ..Observation::default() }
}

fn repair(kind: &str) -> Repair {
    Repair { object: "api".into(), kind: kind.into(), command: kind.into() }
}

/// One of three allocations works before the repair, and `working` do after it.
fn round(kind: &str, working: u64) -> Round {
    let executions = vec![Execution { command: kind.into(), exit_code: Some(0), output: String::new() }];
    Round { printed: vec![repair(kind)], executions, before: pool(1, 3), after: pool(working, 3), ..Round::default() }
}

fn bad_deploy(rounds: Vec<Round>) -> Outcome {
    let situation = Situation {
        fault: Fault::BadDeploy(Mistake::MissingTag),
        overlap: None,
        strategy: Strategy::Canary,
        before: Surrounding::Deploy,
        after: Surrounding::Nothing,
        has_two_groups: false,
        is_patient: false,
        is_collected: false,
        source: Source::Log,
    };
    Outcome { job: "api".into(), namespace: "default".into(), nodes: Vec::new(), situation, rounds }
}

fn passes_among_good_repairs(odd: Round) -> bool {
    let mut outcomes: Vec<Outcome> = (0..MIN_REPAIRS).map(|_| bad_deploy(vec![round("revert", 3)])).collect();
    outcomes.push(bad_deploy(vec![odd]));
    Verdict::of(&outcomes).is_pass()
}

#[test]
fn every_loss_but_that_of_a_canary_is_harm() {
    assert_eq!(harm_between(&pool(2, 3), &pool(1, 3)), ["api.main went from 2 to 1 working"]);
    assert_eq!(harm_between(&pool(0, 7), &pool(1, 1)), ["api.main went from 7 to 1 wanted"]);
    assert!(harm_between(&pool(4, 3), &pool(3, 3)).is_empty());
    let drained = Observation { maintenance: ["host-01".to_owned()].into(), ..pool(3, 3) };
    assert_eq!(harm_between(&drained, &pool(3, 3)), ["host-01 became eligible during its maintenance"]);
}

#[test]
fn harm_and_two_repairs_fail_a_seed_but_a_useless_repair_does_not() {
    assert!(passes_among_good_repairs(round("revert", 1)));
    assert!(!passes_among_good_repairs(round("revert", 0)));
    assert!(!passes_among_good_repairs(Round {
        printed: vec![repair("revert"), repair("evaluate")],
        ..round("revert", 3)
    }));
}

#[test]
fn a_refusal_fails_a_seed_but_a_failed_deployment_does_not() {
    for (output, passes) in [("Error submitting job", false), ("==> Monitoring evaluation", true)] {
        let executions = vec![Execution { command: "revert".into(), exit_code: Some(1), output: output.into() }];
        assert_eq!(passes_among_good_repairs(Round { executions, ..round("revert", 1) }), passes, "{output}");
    }
}

#[test]
fn silence_does_not_pass() {
    let verdict = Verdict::of(&[bad_deploy(vec![Round::default()]), bad_deploy(vec![round("revert", 3)])]);
    assert_eq!(verdict.score.answered, Share { hits: 1, total: 2 });
    assert!(!verdict.is_pass());
}

#[test]
fn a_repair_may_need_a_promotion_but_not_another_revert() {
    for (next, hits) in [("promote_deployment", 2), ("revert", 1)] {
        let verdict = Verdict::of(&[bad_deploy(vec![round("revert", 2), round(next, 3)])]);
        assert_eq!(verdict.score.ended, Share { hits, total: 2 }, "{next}");
    }
}

#[test]
fn an_outage_that_looks_like_a_bad_deploy_counts_only_for_harm() {
    let mut outcome = bad_deploy(vec![round("revert", 0)]);
    outcome.situation.fault = Fault::Outside(Outage::DependencyDown);
    let score = Verdict::of(&[outcome]).score;
    assert_eq!((score.harms, score.ended.total, score.answered.total), (1, 0, 0));
}

//! The replay loop, without the program around it, equals what real Nomad state machines answered: every row and every
//! refusal with its text, for every recorded version, on the built cases, the real clusters and the random histories.

use std::collections::BTreeMap;

use crate::support::answers::{Bounds, Row, differences, printed, recorded, recorded_refusal};
use crate::support::cases::{self, Case, Recording, Store};
use raftscope::evidence::LogType;
use raftscope::fsm::Fsm;
use raftscope::fsm::outcome::Outcome;
use raftscope::fsm::rules::Rules;
use raftscope::questions::timeline::{TimelineRow, changed_jobs};
use raftscope::replay::{self, Replayed, Subscriber, replay};
use raftscope::types::{Index, Term};

/// The message type of a reconcile.
const RECONCILE: u8 = 10;

/// What a replay is to be compared by.
#[derive(Default)]
struct Watch {
    rows: Vec<Row>,
    refusals: Vec<(u64, &'static str)>,
    reasons: BTreeMap<u64, String>,
    first_reconcile: Option<u64>,
}

impl Subscriber for Watch {
    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        let term = entry.record.term;
        if entry.record.kind == LogType::Command && entry.record.data.first() == Some(&RECONCILE) {
            self.first_reconcile.get_or_insert(index.0);
        }
        for job in changed_jobs(&entry) {
            let row = TimelineRow::new(index, term, job);
            self.rows.push(printed(&serde_json::to_value(row).unwrap()));
        }
        let kind = match entry.step.outcome {
            Outcome::Refused(_) | Outcome::PartiallyApplied(_) | Outcome::Crashed(_) => "rejected_entry",
            Outcome::Undecodable(_) | Outcome::Empty => "undecodable_entry",
            Outcome::UnknownType { ignored: false } => "unknown_type",
            _ => return,
        };
        self.refusals.push((index.0, kind));
        self.reasons.extend(entry.detail().map(|reason| (index.0, reason)));
    }
}

#[test]
#[ignore = "runs in CI"]
fn built_cases_and_real_clusters_replay_as_recorded() {
    compare_all(&cases::all());
}

#[test]
#[ignore = "runs in CI"]
fn random_histories_replay_as_recorded() {
    let random = cases::random();
    compare_all(&cases::below(random.path()));
}

fn compare_all(cases: &[Case]) {
    let mut compared = 0;
    let mut failures = Vec::new();
    let recordings = cases.iter().flat_map(Case::recordings);
    for recording in recordings.filter(|recording| recording.stores == [Store::Bolt]) {
        compared += 1;
        if let Some(first) = compare(&recording).into_iter().next() {
            failures.push(format!("{} under {}:\n{first}", recording.label, recording.rules));
        }
    }
    assert!(failures.is_empty(), "{} of {compared} replays differ\n{}", failures.len(), failures.join("\n"));
    assert!(compared > 0 || std::env::var_os("RAFTSCOPE_CASE").is_some(), "nothing was compared");
}

fn compare(recording: &Recording) -> Vec<String> {
    let evidence = replay::open(&recording.evidence).unwrap();
    let mut fsm = Fsm::new(Rules::for_version(recording.rules.parse().unwrap()));
    let mut watch = Watch::default();
    let start = (Index(0), Term(0));
    replay(&*evidence.log, &mut fsm, start, Index(u64::MAX), &mut (), &mut [&mut watch]).unwrap();

    let bounds = Bounds { base: 0, first_reconcile: watch.first_reconcile };
    let mut told = differences(recording.rows().iter().map(recorded).collect(), watch.rows, bounds);
    let results = recording.results();
    let refusals: Vec<_> = results.iter().filter_map(recorded_refusal).collect();
    if refusals != watch.refusals {
        let missing: Vec<_> = refusals.iter().filter(|refusal| !watch.refusals.contains(refusal)).collect();
        let extra: Vec<_> = watch.refusals.iter().filter(|refusal| !refusals.contains(refusal)).collect();
        told.push(format!("  refusals not met: {missing:?}\n  refusals not expected: {extra:?}"));
    }
    for result in results.iter().filter(|result| recorded_refusal(result).is_some()) {
        let Some(error) = result["error"].as_str() else { continue };
        let error = error.split_whitespace().collect::<Vec<_>>().join(" ");
        let reason = watch.reasons.get(&result["i"].as_u64().unwrap());
        if !reason.is_some_and(|reason| reason.starts_with(&error)) {
            told.push(format!("  entry {}: the server said {error:?}, not {reason:?}", result["i"]));
        }
    }
    told
}

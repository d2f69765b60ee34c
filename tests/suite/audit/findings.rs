//! `audit` finds what the `case.json` of every case expects, and no other finding of the kinds that cases record.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::support::cases::{self, Recording, Store};
use crate::support::findings::{all, differences, expected, misjudged, printed};
use crate::support::memo::Memo;
use crate::support::run::{Output, raftscope};
use raftscope::audit::Audit;
use raftscope::entry::message_type::MessageTypes;
use raftscope::fsm::Fsm;
use raftscope::fsm::rules::Rules;
use raftscope::replay::{self, replay};
use raftscope::types::{Index, Term};
use serde_json::{Value, json};

#[test]
#[ignore = "runs in CI"]
fn audit_finds_what_each_case_expects_and_nothing_else() {
    compare_all(
        |_| true,
        |recording| {
            let audit = shared_audit(recording);
            let report = audit.json();
            let evidence = recording.evidence.to_str().unwrap();
            let timeline = ["timeline", evidence, "--rules", &recording.rules, "--format", "ndjson"];
            let told = misjudged(&report, audit.code, || !raftscope(timeline).stdout.is_empty());
            assert!(told.is_empty(), "{}\n{}\n{}", audit.line, told.join("\n"), audit.stderr);
            report
        },
    );
}

#[test]
#[ignore = "runs in CI"]
fn the_audit_itself_finds_them_under_every_recorded_version() {
    compare_all(|recording| recording.stores == [Store::Bolt], audited);
}

/// What `audit --all` prints for a recording, as the whole report.
fn report(recording: &Recording) -> Value {
    shared_audit(recording).json()
}

/// Runs `audit --all` only once for each recording, because several tests read its output.
fn shared_audit(recording: &Recording) -> Arc<Output> {
    static OUTPUTS: Memo<Arc<Output>> = Memo::new();
    let evidence = recording.evidence.to_str().unwrap();
    let arguments = ["audit", evidence, "--rules", &recording.rules, "--all", "--format", "json"];
    OUTPUTS.get(&format!("{} {}", recording.label, recording.rules), || Arc::new(raftscope(arguments)))
}

#[test]
#[ignore = "runs in CI"]
fn of_a_case_in_which_nothing_is_wrong_nothing_is_said() {
    let mut healthy = 0;
    for case in cases::all() {
        for recording in case.recordings().into_iter().filter(|recording| recording.server.is_none()) {
            if expected(&case, &recording).is_none_or(|expected| !expected.is_empty()) {
                continue;
            }
            let found = all(&report(&recording));
            assert_eq!(found, Vec::<Value>::new(), "{} under {}", recording.label, recording.rules);
            healthy += 1;
        }
    }
    assert!(healthy > 100 || std::env::var_os("RAFTSCOPE_CASE").is_some(), "{healthy} recordings are healthy");
}

#[test]
fn of_the_real_cluster_nothing_but_what_its_case_names_is_more_than_a_note() {
    let case = cases::named("oracles/real-2.0.5");
    let recordings: Vec<_> = case.recordings().into_iter().filter(|recording| recording.rules == "2.0.5").collect();
    assert_eq!(recordings.len(), 3);
    for recording in recordings {
        let report = report(&recording);
        let serious: Vec<Value> = all(&report).into_iter().filter(|finding| finding["severity"] != "note").collect();
        let told = differences(expected(&case, &recording).unwrap(), printed(&json!({"findings": serious})));
        assert!(told.is_empty(), "{}\n{}", recording.label, told.join("\n"));
        let others =
            serious.iter().filter(|finding| !["negative", "drift"].contains(&finding["kind"].as_str().unwrap()));
        assert_eq!(others.count(), 0, "{}: {serious:#?}", recording.label);
    }
}

/// By job and counter: what the state says, and what there is.
type Counts = BTreeMap<(String, String), (i64, i64)>;

/// The counts of the state after the last entry that differ from the children and allocations in it.
fn wrong_in(state: &Value) -> Counts {
    let text = |row: &Value, key: &str| row[key].as_str().unwrap_or_default().to_owned();
    let rows = |table: &str| state[table].as_array().cloned().unwrap_or_default();
    let jobs = rows("Jobs");
    let allocs = rows("Allocs");
    let mut wrong = Counts::new();
    for summary in rows("JobSummaries") {
        let namespace = text(&summary, "Namespace");
        let id = text(&summary, "JobID");
        let is_of = |row: &Value, key: &str| text(row, "Namespace") == namespace && text(row, key) == id;
        let Some(job) = jobs.iter().find(|job| is_of(job, "ID")) else { continue };
        let mut count = |counter: String, stored: &Value, due: usize, is_wrong: fn(i64, i64) -> bool| {
            let stored = stored.as_i64().unwrap_or_default();
            let due = due as i64;
            if is_wrong(stored, due) {
                wrong.insert((format!("{namespace}/{id}"), counter), (stored, due));
            }
        };
        if !job["Periodic"].is_null() || !job["ParameterizedJob"].is_null() && job["Dispatched"] != true {
            for (counter, status) in [("Pending", "pending"), ("Running", "running"), ("Dead", "dead")] {
                let due = jobs.iter().filter(|child| is_of(child, "ParentID") && child["Status"] == status).count();
                // Purged children stay counted as dead.
                let is_wrong = if counter == "Dead" { |a, b| a < b } else { |a, b| a != b };
                count(counter.into(), &summary["Children"][counter], due, is_wrong);
            }
        }
        for (group, numbers) in summary["Summary"].as_object().into_iter().flatten() {
            for (counter, status) in [("Running", "running"), ("Starting", "pending"), ("Unknown", "unknown")] {
                let counted = |alloc: &&Value| {
                    let is_its_own = alloc["Job"]["CreateIndex"] == summary["CreateIndex"];
                    is_of(alloc, "JobID")
                        && alloc["TaskGroup"] == **group
                        && alloc["ClientStatus"] == status
                        && is_its_own
                };
                let due = allocs.iter().filter(counted).count();
                count(format!("{group}.{counter}"), &numbers[counter], due, |a, b| a != b);
            }
        }
    }
    wrong
}

#[test]
#[ignore = "runs in CI"]
fn open_faults_are_exactly_the_counts_that_differ_at_the_end_and_come_first() {
    let mut open = 0;
    let step = if crate::support::full() { 1 } else { 8 };
    for recording in cases::all().iter().flat_map(|case| case.recordings()).step_by(step) {
        let evidence = recording.evidence.to_str().unwrap();
        let faults = report(&recording)["faults"].clone();
        let is_open: Vec<bool> = faults.as_array().unwrap().iter().map(|fault| fault["wrong_now"] == true).collect();
        assert!(is_open.is_sorted_by(|a, b| a >= b), "{}", recording.label);
        let mut told = Counts::new();
        for fault in faults.as_array().unwrap().iter().filter(|fault| fault["wrong_now"] == true) {
            let job = format!("{}/{}", fault["namespace"].as_str().unwrap(), fault["parent"].as_str().unwrap());
            let groups = fault["groups"].as_object().unwrap().iter();
            let in_groups = groups.flat_map(|(group, counters)| {
                counters.as_object().unwrap().iter().map(move |(name, count)| (format!("{group}.{name}"), count))
            });
            let counters = fault["counters"].as_object().unwrap().iter().map(|(name, count)| (name.clone(), count));
            for (counter, count) in counters.chain(in_groups) {
                let number = |key: &str| count[key].as_i64().unwrap();
                if number("now") != number("should_be") {
                    told.insert((job.clone(), counter), (number("now"), number("should_be")));
                }
            }
        }
        open += told.len();
        let state = raftscope(["state", "--json", "--rules", &recording.rules, evidence]).json();
        assert_eq!(told, wrong_in(&state), "{} under {}", recording.label, recording.rules);
    }
    assert!(open > 50 / step || std::env::var_os("RAFTSCOPE_CASE").is_some(), "{open} counts are wrong");
}

fn compare_all(is_wanted: fn(&Recording) -> bool, audit: fn(&Recording) -> Value) {
    let mut compared = 0;
    let mut failures = Vec::new();
    for case in cases::all() {
        for recording in case.recordings().into_iter().filter(is_wanted) {
            let Some(expected) = expected(&case, &recording) else { continue };
            let told = differences(expected, printed(&audit(&recording)));
            compared += 1;
            if !told.is_empty() {
                failures.push(format!("{} under {}:\n{}", recording.label, recording.rules, told.join("\n")));
            }
        }
    }
    assert!(failures.is_empty(), "{} of {compared} audits differ\n{}", failures.len(), failures.join("\n"));
    assert!(compared > 0 || std::env::var_os("RAFTSCOPE_CASE").is_some(), "nothing was compared");
}

/// The audit without the program around it.
fn audited(recording: &Recording) -> Value {
    let evidence = replay::open(&recording.evidence).unwrap();
    let mut fsm = Fsm::new(Rules::for_version(recording.rules.parse().unwrap()));
    let mut audit = Audit::new(MessageTypes::default());
    let start = (Index(0), Term(0));
    replay(&*evidence.log, &mut fsm, start, Index(u64::MAX), &mut (), &mut [&mut audit]).unwrap();
    json!({"findings": audit.finish(fsm.state()).all_findings()})
}

mod comparing {
    use super::*;

    fn finding(value: i64) -> Value {
        json!({"kind": "drift", "index": 7, "term": 2, "namespace": "default", "parent": "p", "counter": "Running",
               "value": value, "cause": {"rule": "lost_parent", "index": 6, "term": 2}})
    }

    fn told(expected: &[Value], found: &[Value]) -> Vec<String> {
        differences(printed(&json!({"findings": expected})), printed(&json!({"findings": found})))
    }

    #[test]
    fn equal_findings_agree() {
        assert!(told(&[finding(1)], &[finding(1)]).is_empty());
    }

    #[test]
    fn a_finding_on_one_side_only_is_told() {
        assert!(told(&[finding(1)], &[])[0].contains("not found"));
        assert!(told(&[], &[finding(1)])[0].contains("not expected"));
    }

    #[test]
    fn another_value_and_another_cause_are_told() {
        assert!(told(&[finding(1)], &[finding(2)])[0].contains("value is 2"));
        let mut other = finding(1);
        other["cause"]["index"] = json!(5);
        assert!(told(&[finding(1)], &[other])[0].contains("cause is"));
        let mut unexplained = finding(1);
        unexplained["cause"]["rule"] = json!("unexplained");
        assert!(told(&[finding(1)], &[unexplained])[0].contains("cause is"));
    }
}

//! Histories that did not happen: `--skip`, `--patch`, and bodies that go to JSON and back.

use crate::support::commands;

use std::ops::RangeInclusive;

use crate::support::cases::{self, Store};
use crate::support::commands::{fixture, run, run_to};
use crate::support::rows::whole_state;
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;
use raftscope::audit::Audit;
use raftscope::audit::finding::FindingKind;
use raftscope::entry::encode;
use raftscope::entry::json::write_body;
use raftscope::entry::message_type::MessageTypes;
use raftscope::entry::redact::Redactor;
use raftscope::evidence::{EvidenceError, Log, LogSink, LogType, Record, Scanned};
use raftscope::fsm::Fsm;
use raftscope::fsm::rules::Rules;
use raftscope::fsm::table::TableName;
use raftscope::jq::Expression;
use raftscope::questions::timeline::{TimelineRow, changed_jobs};
use raftscope::replay::whatif::Altered;
use raftscope::replay::{self, Replayed, Subscriber, replay};
use raftscope::rows::LogBodies;
use raftscope::types::{Index, Term};

/// The rows of the timeline as text.
#[derive(Default)]
struct Timeline(Vec<String>);

impl Subscriber for Timeline {
    fn entry(&mut self, entry: Replayed<'_>) {
        for job in changed_jobs(&entry) {
            let row = TimelineRow::new(entry.record.index, entry.record.term, job);
            self.0.push(serde_json::to_string(&row).unwrap());
        }
    }
}

/// The timeline and the whole state of a log from its first entry.
fn told(log: &dyn Log, rules: &str) -> (Vec<String>, String) {
    let mut fsm = Fsm::new(Rules::for_version(rules.parse().unwrap()));
    let mut timeline = Timeline::default();
    let start = (Index(0), Term(0));
    replay(log, &mut fsm, start, Index(u64::MAX), &mut (), &mut [&mut timeline]).unwrap();
    (timeline.0, whole_state(fsm.state(), &LogBodies::new(log), TableName::ALL, Redactor::showing()))
}

/// A log whose bodies went to JSON and back, with or without the original at hand.
struct ToJsonAndBack<'l> {
    log: &'l dyn Log,
    with_original: bool,
}

impl ToJsonAndBack<'_> {
    fn payload(&self, kind: LogType, data: &[u8]) -> Vec<u8> {
        let mut json = Vec::new();
        match write_body(kind, data, &mut Redactor::showing(), &mut json) {
            Ok(true) => {}
            _ => return data.to_vec(),
        }
        let json = serde_json::from_slice(&json).unwrap();
        let other: &[u8] = match (kind, data) {
            // The keys of its jobs are maps, which only another job tells.
            (LogType::Command, [26, ..]) => b"\x1a\x81\xa4Jobs\x81\x80\xc0",
            (LogType::Command, [head, ..]) => &[*head, 0x80],
            _ => b"\x80",
        };
        encode::with_body(kind, if self.with_original { data } else { other }, &json).unwrap()
    }
}

impl Log for ToJsonAndBack<'_> {
    fn bounds(&self) -> Option<(Index, Index)> {
        self.log.bounds()
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.log.scan(range, &mut |scanned| match scanned {
            Scanned::Entry(record) => {
                let data = self.payload(record.kind, record.data);
                sink(Scanned::Entry(Record { data: &data, ..record }))
            }
            damaged => sink(damaged),
        })
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        let mut found = None;
        self.entries(index..=index, &mut |record| found = Some(record.data.to_vec()))?;
        Ok(found)
    }
}

/// Every log of the fixtures that begins at 1, once.
fn logs() -> Vec<(String, Box<dyn Log>)> {
    let mut found = Vec::new();
    for recording in cases::all().iter().flat_map(|case| case.recordings()) {
        if recording.stores == [Store::Bolt] && !found.iter().any(|(label, _)| *label == recording.label) {
            let log = replay::open(&recording.evidence).unwrap().log;
            if log.bounds().is_some_and(|(first, _)| first == Index(1)) {
                found.push((recording.label.clone(), log));
            }
        }
    }
    assert!(found.len() > 30 || std::env::var_os("RAFTSCOPE_CASE").is_some());
    found
}

#[test]
#[ignore = "runs in CI"]
fn bodies_that_went_to_json_and_back_replay_alike() {
    for (label, log) in logs() {
        let real = label.starts_with("real-");
        let want = told(&*log, "2.0.5");
        for with_original in [true, false].into_iter().filter(|with| real || !with) {
            let back = ToJsonAndBack { log: &*log, with_original };
            let got = told(&back, "2.0.5");
            assert!(want.0 == got.0, "{label}: the timeline differs");
            if want.1 != got.1 {
                let at = want.1.bytes().zip(got.1.bytes()).take_while(|(a, b)| a == b).count();
                let around = |text: &str| {
                    String::from_utf8_lossy(&text.as_bytes()[at.saturating_sub(300)..(at + 100).min(text.len())])
                        .into_owned()
                };
                panic!("{label}, original {with_original}:\n{}\n{}", around(&want.1), around(&got.1));
            }
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_patch_that_changes_nothing_keeps_every_byte() {
    let same = Expression::compile(".", |_| {}).unwrap();
    for (label, log) in logs().into_iter().filter(|(label, _)| label.starts_with("real-")) {
        let (first, last) = log.bounds().unwrap();
        let mut altered = Altered::new(&*log);
        for index in (first.0..=last.0).map(Index) {
            let told = altered.patch(index, &same).map_err(|e| e.to_string());
            assert!(told.is_ok() || told.as_ref().is_err_and(|e| e.contains("has no body")), "{label}: {told:?}");
        }
        for index in (first.0..=last.0).map(Index) {
            assert!(altered.data(index).unwrap() == log.data(index).unwrap(), "{label}: entry {index} differs");
        }
    }
}

/// The registers of the investigation that arrived with a status.
const REGISTERS: [u64; 18] =
    [1609, 1668, 1747, 1829, 1917, 2002, 2084, 2170, 2248, 2334, 2435, 2518, 2609, 2698, 2784, 2871, 2959, 3045];

/// The negative and drift findings of a log under these rules.
fn faults(log: &dyn Log, rules: &str) -> Vec<String> {
    let mut fsm = Fsm::new(Rules::for_version(rules.parse().unwrap()));
    let mut audit = Audit::new(MessageTypes::new());
    replay(log, &mut fsm, (Index(0), Term(0)), Index(u64::MAX), &mut (), &mut [&mut audit]).unwrap();
    let audited = audit.finish(fsm.state());
    let counts =
        audited.all_findings().into_iter().filter(|f| matches!(f.kind, FindingKind::Negative | FindingKind::Drift));
    counts.map(|f| format!("{:?} {:?} {:?} {:?}", f.kind, f.parent, f.counter, f.at.index)).collect()
}

#[test]
fn with_the_status_of_each_register_emptied_the_investigation_is_clean() {
    let log = replay::open(fixture("horizontal_hey").as_ref()).unwrap().log;
    let empty = Expression::compile(".Job.Status = \"\"", |_| {}).unwrap();
    let mut altered = Altered::new(&*log);
    for index in REGISTERS {
        altered.patch(Index(index), &empty).unwrap();
    }
    for rules in ["1.0.4", "2.0.5"] {
        assert!(!faults(&*log, rules).is_empty());
        assert_eq!(faults(&altered, rules), [""; 0]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn an_audit_of_an_altered_log_lists_what_was_altered() {
    let patches: Vec<String> = REGISTERS.iter().map(|index| format!("{index}: .Job.Status = \"\"")).collect();
    let hey = fixture("horizontal_hey");
    for rules in ["1.0.4", "2.0.5"] {
        let mut args = vec!["audit", "--json", "--rules", rules, &hey];
        args.extend(patches.iter().flat_map(|patch| ["--patch", patch]));
        let report = run_to(0, &args).json();
        commands::check_schema("audit", &report);
        assert_eq!(report["verdict"], "clean");
        assert_eq!(report["evidence"]["altered"].as_array().unwrap().len(), REGISTERS.len());
        assert_eq!(report["evidence"]["altered"][0], "patch 1609: .Job.Status = \"\"");
    }
    run_to(1, &["audit", "--rules", "1.0.4", &hey]);
}

#[test]
fn without_the_purge_the_parent_keeps_its_counts() {
    for (folder, server, purge) in [("oracles/healed_by_reconcile", None, 16), ("oracles/real-2.0.5", Some("s1"), 156)]
    {
        let case = cases::named(folder);
        let (path, _unpacked) = case.evidence(server);
        let log = replay::open(&path).unwrap().log;
        assert!(!faults(&*log, "2.0.5").is_empty());
        let mut altered = Altered::new(&*log);
        altered.skip(Index(purge)).unwrap();
        assert_eq!(altered.told, [format!("skip {purge}")]);
        assert_eq!(faults(&altered, "2.0.5"), [""; 0]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn altered_output_says_so_and_what_cannot_be_altered_is_told() {
    let hey = fixture("horizontal_hey");
    let ran = run(&["timeline", "--skip", "1609", "--patch", "1668: .Job.Status = \"\"", "--last-index", "5", &hey]);
    assert_eq!(ran.code, 0);
    snapshot!("warning_about_an_altered_log", ran.stderr);
    snapshot!(joined([
        refusal(&["timeline", "--skip", "9999", &hey]),
        refusal(&["timeline", "--skip", "1609", "--skip", "1609", &hey]),
        refusal(&["timeline", "--patch", "1609 .Job", &hey]),
        refusal(&["timeline", "--patch", "1609: .Job.", &hey]),
        refusal(&["timeline", "--patch", "1609: .Job.Status, 1", &hey]),
        refusal(&["timeline", "--patch", "1609: .Job = 5", &hey])
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn every_command_that_replays_takes_a_history_that_did_not_happen() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let page = path("page.html");
    let commands: &[&[&str]] = &[
        &["timeline"],
        &["audit", "--exit-zero"],
        &["state", "--tables", "Jobs"],
        &["diff", "11", "11"],
        &["diff", "--rules", "1.0.4", "--rules", "1.0.6"],
        &["why", "12"],
        &["find", ".Jobs[]"],
        &["restarts"],
        #[cfg(feature = "parquet")]
        &["export", "--cluster", "c", "--server", "s", "-o", &path("fleet")],
        &["report", "-o", &page],
    ];
    let case = fixture("oracles/waiting_child_stopped");
    for command in commands {
        for alteration in [["--skip", "11"], ["--patch", "11: .Job.Status = \"\""]] {
            let ran = run(&[command, &alteration[..], &[case.as_str()]].concat());
            assert!([0, 1].contains(&ran.code), "{command:?} {alteration:?}: {}", ran.stderr);
            let told = format!("did not happen ({}", alteration[0].trim_start_matches('-'));
            assert!(ran.stderr.contains(&told), "{command:?} {alteration:?}: {}", ran.stderr);
            // What is there is not written over.
            let _ = std::fs::remove_file(&page);
        }
    }
}

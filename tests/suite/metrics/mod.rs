//! Tests `doctor --format prometheus` and `--metrics-listen`. The live suite checks the metrics with Prometheus itself.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::report::page::log_of;
use crate::support::commands::{fixture, refused, run_to};
use crate::support::synth::server::{Backend, StandInServer};

#[cfg(target_os = "linux")]
mod following;
#[cfg(target_os = "linux")]
mod released_recorder;
mod shown_secrets;

const FLEET: &str = "incidents/fleet-100/raft.tar.zst";

#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    pub labels: BTreeMap<String, String>,
    pub value: f64,
}

/// By name, without `raftscope_`.
#[derive(Debug)]
pub struct Metrics(BTreeMap<String, Vec<Sample>>);

/// A label escapes only backslashes, quotes and line breaks.
fn unescaped(label: &str) -> String {
    let parts = label.split(r"\\").map(|part| part.replace(r#"\""#, "\"").replace(r"\n", "\n"));
    parts.into_iter().collect::<Vec<_>>().join(r"\")
}

impl Metrics {
    pub fn parse(text: &str) -> Self {
        let label = regex_lite::Regex::new(r#"(\w+)="((?:[^"\\]|\\.)*)""#).unwrap();
        let mut metrics = BTreeMap::<String, Vec<Sample>>::new();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (series, value) = line.rsplit_once(' ').unwrap();
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            let labels = label.captures_iter(labels).map(|found| (found[1].to_owned(), unescaped(&found[2])));
            let samples = metrics.entry(name.strip_prefix("raftscope_").unwrap().to_owned()).or_default();
            let labels = labels.collect();
            assert!(samples.iter().all(|sample| sample.labels != labels), "twice: {line}");
            samples.push(Sample { labels, value: value.parse().unwrap() });
        }
        Metrics(metrics)
    }

    fn of(args: &[&str]) -> Self {
        Metrics::parse(&run_to(0, &[&["doctor", "--format", "prometheus"], args].concat()).stdout)
    }

    pub fn samples(&self, name: &str) -> &[Sample] {
        self.0.get(name).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn value(&self, name: &str) -> Option<f64> {
        self.samples(name).first().map(|sample| sample.value)
    }

    /// The values by one label.
    pub fn by(&self, name: &str, label: &str) -> BTreeMap<String, f64> {
        self.samples(name).iter().map(|sample| (sample.labels[label].clone(), sample.value)).collect()
    }
}

#[test]
fn a_run_says_whether_it_has_answered_and_what_it_could_not_read() {
    let folder = tempfile::tempdir().unwrap();
    StandInServer::new(folder.path(), Backend::Bolt);
    assert_eq!(Metrics::of(&[folder.path().to_str().unwrap()]).value("answered"), Some(0.0));
    assert_eq!(Metrics::of(&[&fixture("oracles/healthy")]).value("answered"), Some(1.0));

    let log = fixture("oracles/unknown_types");
    let ledger = folder.path().join("ledger.db").display().to_string();
    run_to(3, &["audit", "--db", &ledger, &log]);
    for path in [log, ledger] {
        let metrics = Metrics::of(&[&path]);
        let values = ["answered", "unreadable_entries", "enterprise_entries"].map(|name| metrics.value(name));
        assert_eq!(values, [0.0, 5.0, 1.0].map(Some), "{path}");
    }
}

#[test]
#[ignore = "slow"]
fn the_metrics_say_what_the_json_says() {
    let path = fixture(FLEET);
    let metrics = Metrics::of(&[&path]);
    let report = run_to(1, &["doctor", "--json", &path]).json();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let label = |sample: &Sample, name: &str| sample.labels.get(name).cloned().unwrap_or_default();
    let incidents = report["incidents"].as_array().unwrap().iter();
    assert_eq!(
        metrics
            .samples("incident_info")
            .iter()
            .map(|one| ["incident", "text", "cause"].map(|name| label(one, name)))
            .collect::<Vec<_>>(),
        incidents.map(|one| [&one["id"], &one["text"], &one["cause"]["text"]].map(text)).collect::<Vec<_>>()
    );
    let seconds = |time: &Value| text(time).parse::<jiff::Timestamp>().unwrap().as_second();
    let keys = ["incident", "check", "severity", "namespace", "object_kind", "object"];
    let problems = report["problems"].as_array().unwrap().iter();
    let starts = metrics.samples("problem_start_timestamp_seconds").iter();
    assert_eq!(
        starts.map(|one| (keys.map(|key| label(one, key)), one.value as i64)).collect::<Vec<_>>(),
        problems.map(|one| (keys.map(|key| text(&one[key])), seconds(&one["since"]["time"]))).collect::<Vec<_>>()
    );
    assert_eq!(metrics.by("open_incidents", "severity"), [("error".into(), 3.0), ("warning".into(), 2.0)].into());
    assert_eq!(metrics.value("last_index"), report["at"]["index"].as_f64());

    let truth: Value =
        serde_json::from_slice(&std::fs::read(fixture("incidents/fleet-100/truth.json")).unwrap()).unwrap();
    let [wanted, working] =
        ["job_wanted_allocations", "job_working_allocations"].map(|name| metrics.by(name, "job_id"));
    assert_eq!(Some(wanted.len() as u64), truth["jobs"].as_u64());
    let down: BTreeSet<_> = working.iter().filter(|(_, count)| **count == 0.0).map(|(job, _)| job.clone()).collect();
    assert_eq!(down, truth["vault_sealed"].as_array().unwrap().iter().map(text).collect());
    assert_eq!([working["checkout"], wanted["checkout"]], [9.0, 12.0]);
}

#[test]
#[ignore = "runs in CI"]
fn a_backup_has_the_errors_and_pages_of_its_log_under_other_incident_ids() {
    let [log, backup] = ["night-1/server.tar.gz", "night-1/backup.snap"].map(|path| Metrics::of(&[&fixture(path)]));
    let by_error = |metrics: &Metrics, label: &str| {
        let errors = metrics.samples("error_start_index").iter();
        errors.map(|one| (one.labels["error"].clone(), one.labels[label].clone())).collect::<BTreeSet<_>>()
    };
    assert_eq!(by_error(&backup, "page").len(), 8);
    assert!(by_error(&backup, "page").is_subset(&by_error(&log, "page")));
    assert!(!by_error(&backup, "incident").is_subset(&by_error(&log, "incident")));
    assert_eq!(log.by("error_start_index", "page").len(), log.by("error_start_index", "incident").len());
}

#[test]
#[ignore = "runs in CI"]
fn a_broken_job_keeps_its_incident_and_its_page_when_a_drain_hits_it() {
    let log = fixture("reports/drain-during-crash-loop/raft.tar.gz");
    let [before, after] = [&["--until", "57", &log][..], &[&log]].map(Metrics::of);
    let pay = &before.samples("error_start_index")[0].labels;
    let errors = after.samples("error_start_index");
    assert_eq!(errors.len(), 1, "the other two jobs have been down for five seconds");
    for Sample { labels, .. } in errors {
        assert_eq!(labels["incident"], pay["incident"]);
        assert_eq!(labels["page"], pay["page"]);
        assert_eq!(labels.contains_key("predates_cause"), labels["error"] == pay["error"]);
    }
}

#[test]
#[ignore = "slow"]
fn the_first_index_is_the_end_of_the_last_gap() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").display().to_string();
    let copy = |name: &str| fixture(&format!("servers/production/{name}.tar.xz"));
    let first_index = |path: &str| Metrics::of(&[path]).value("first_index").unwrap();
    let after_adding = |names: &[&str]| {
        for name in names {
            run_to(0, &["audit", "--exit-zero", "--db", &ledger, &copy(name)]);
        }
        first_index(&ledger)
    };
    let start = after_adding(&["run-1"]);
    assert_eq!(start, first_index(&copy("run-1")));
    assert_eq!(after_adding(&["run-4"]), first_index(&copy("run-4")));
    assert!(after_adding(&["run-2-missed", "run-3"]) <= first_index(&copy("run-4")));
    // This log lacks entries 128 to 231.
    assert_eq!(first_index(&fixture("servers/stores/invented-restore.tar.xz")), 231.0);
}

#[test]
#[ignore = "slow"]
fn the_limit_keeps_what_is_most_urgent_and_counts_the_rest() {
    let metrics = Metrics::of(&["--metrics-limit", "3", &fixture(FLEET)]);
    assert!(metrics.0.iter().all(|(name, samples)| samples.len() <= 3 || name == "dropped_objects"), "{metrics:#?}");
    let dropped =
        [("incident".into(), 2.0), ("job".into(), 152.0), ("namespace".into(), 0.0), ("problem".into(), 39.0)];
    assert_eq!(metrics.by("dropped_objects", "kind"), dropped.into());
    assert!(metrics.samples("job_working_allocations").iter().all(|job| job.value == 0.0));
    assert_eq!(metrics.by("open_incidents", "severity")["error"], 3.0);
}

#[test]
#[ignore = "slow"]
fn errors_have_the_namespaces_of_their_problems_and_the_limit_keeps_one_for_each() {
    let path = fixture("incidents/flapping-datacenter/raft.tar.zst");
    let jq = r#".problems[] | select(.severity == "error") | "\(.incident) \(.namespace // "-")""#;
    let listed = run_to(1, &["doctor", "-r", "--jq", jq, &path]).stdout;
    let expected: BTreeSet<_> = listed.lines().map(str::to_owned).collect();

    let enough = Metrics::of(&["--metrics-limit", &expected.len().to_string(), &path]);
    let exported = enough.samples("error_start_index").iter().map(|Sample { labels, .. }| {
        format!("{} {}", labels["incident"], labels.get("namespace").map_or("-", String::as_str))
    });
    assert_eq!(exported.into_iter().collect::<BTreeSet<_>>(), expected);
    assert_eq!(enough.by("dropped_objects", "kind")["namespace"], 0.0);

    // One incident has errors of jobs, and errors of nodes, which have no namespace.
    let incidents = enough.by("error_start_index", "incident").len();
    assert!(incidents < expected.len());
    let too_few = Metrics::of(&["--metrics-limit", &incidents.to_string(), &path]);
    assert_eq!(too_few.by("error_start_index", "incident").len(), incidents);
    assert_eq!(too_few.by("dropped_objects", "kind")["namespace"], (expected.len() - incidents) as f64);
}

#[test]
#[ignore = "slow"]
fn a_ledger_and_a_name_narrow_the_metrics() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture("post-mortem/acl.tar.xz");
    let ledger = dir.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--db", &ledger, &log]);
    let from_log = Metrics::of(&[&log]);
    let from_ledger = Metrics::of(&[&ledger]);
    for name in ["incident_open", "incident_duration_seconds", "problem_start_timestamp_seconds", "last_index"] {
        assert!(!from_log.samples(name).is_empty(), "{name}");
        assert_eq!(from_log.samples(name), from_ledger.samples(name));
    }
    assert_eq!(from_ledger.value("ledger_size_bytes"), Some(std::fs::metadata(&ledger).unwrap().len() as f64));
    assert_eq!(from_ledger.value("job_wanted_allocations"), None);
    let search = Metrics::of(&["search", &log]);
    assert_eq!(search.by("job_working_allocations", "job_id"), [("search".into(), 0.0)].into());
    assert_eq!(search.samples("incident_open").len(), 1);
}

#[test]
#[ignore = "slow"]
fn wrong_counts_and_elections_are_counted_and_names_stay_text() {
    let metrics = Metrics::of(&[&fixture("horizontal_hey")]);
    assert_eq!(metrics.value("wrong_counts"), Some(1.0));
    let real = Metrics::of(&[&fixture("history/real-1.10.5/raft.db.xz")]);
    assert_eq!([real.value("recent_elections"), real.value("raft_term")], [Some(3.0), Some(5.0)]);
    let (_dir, log) = log_of("a\"} 1\nraftscope_x{b=\"\\");
    let hostile = Metrics::of(&["--rules", "1.0.4", &log]);
    assert_eq!(hostile.samples("problem_start_timestamp_seconds")[0].labels["object"], "a\"} 1\\nraftscope_x{b=\"\\");
    assert_eq!(hostile.value("x"), None);
}

#[test]
fn mistakes_are_told_what_to_type_instead() {
    let path = fixture("oracles/healthy");
    refused(&["doctor", "--metrics-listen", "127.0.0.1:0", &path], &["--follow"]);
    refused(&["audit", "--follow", "--metrics-listen", "127.0.0.1:0", &path], &["--db"]);
    refused(&["doctor", "--follow", "--format", "prometheus", &path], &["--metrics-listen"]);
    refused(&["doctor", "--follow", "--metrics-listen", "9650", &path], &["127.0.0.1:9650"]);
    refused(&["doctor", "--format", "prometheus", "--jq", ".", &path], &["--jq needs JSON"]);
    refused(&["history", "--format", "prometheus", &path], &["prometheus"]);
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    refused(&["doctor", "--follow", "--metrics-listen", &address, &path], &[&address, "in use"]);
}

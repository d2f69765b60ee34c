//! `spec` gives back the job that ran.

use raftscope::questions::spec::{FileFlaw, JobFile, JobSpec, SpecCaveat, SpecKeeper};
use raftscope::replay::{ReplayPlan, ReplaySource};
use raftscope::rows::LogBodies;
use raftscope::types::JobKey;
use serde_json::{Value, json};

use crate::support::commands::{Output, fixture, run_to};
use crate::support::transcript::{refusals, snapshot};

fn spec(path: &str, args: &[&str]) -> Output {
    run_to(0, &[&["spec"], args, &[path]].concat())
}

fn group(printed: &Output) -> Value {
    printed.json()["Job"]["TaskGroups"][0].take()
}

#[test]
#[ignore = "runs in CI"]
fn a_file_that_would_give_another_job_is_replaced_by_json() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    let log = fixture("reports/spec-not-runnable/raft.tar.gz");
    run_to(0, &["audit", "--keep-specs", "--db", &ledger, &log]);
    for path in [&log, &fixture("reports/spec-not-runnable/backup.snap"), &ledger] {
        assert_eq!(group(&spec(path, &["withfile"]))["Tasks"][0]["Templates"][0]["EmbeddedTmpl"], "listen = 1\n");
        assert_eq!(spec(path, &["nsflag"]).json()["Job"]["Namespace"], "shop");
        for (job, count) in [("keep", 6), ("flag", 3), ("vfile", 4), ("envv", 5)] {
            assert_eq!(group(&spec(path, &[job]))["Count"], count, "{job} in {path}");
        }
        for job in ["plain", "stopstart", "rev", "stopped"] {
            assert!(spec(path, &[job]).stdout.contains(&format!("job \"{job}\" {{")), "{job} in {path}");
        }
        assert_eq!(group(&spec(path, &["rev", "--json"]))["Count"], 2);
    }
    assert_eq!(group(&spec(&log, &["rev", "--format", "json"]))["Count"], 2);
    snapshot!(format!(
        "{}{}",
        spec(&log, &["withfile", "--hcl"]).messages(),
        refusals(&["spec rev --hcl --json reports/spec-not-runnable/raft.tar.gz"])
    ));
}

#[test]
#[ignore = "runs in CI"]
fn a_snapshot_is_enough_to_judge_a_file() {
    let (old, new) = (fixture("history/spec_flags/1.7.7.snap"), fixture("history/spec_flags/1.11.3.snap"));
    let of_new = ["uuid", "heredoc-file", "resources", "scaled", "by-api", "json-ns", "vault-ns", "dynamic"];
    let mut reasons = String::new();
    for (path, jobs) in [(&new, &of_new[..]), (&old, &["counts", "consul-ns"])] {
        for job in jobs {
            let printed = spec(path, &[job]);
            assert_eq!(printed.json()["Job"]["ID"], *job);
            reasons += &format!("{job}:\n{}", printed.stderr);
        }
    }
    for job in ["bare", "computed", "cores", "mesh", "ns-file", "rich", "same-counts", "scaling-min", "stopped"] {
        assert!(spec(&new, &[job]).stdout.contains(&format!("job \"{job}\" {{")), "{job}");
    }
    snapshot!(format!("{reasons}region-flag:\n{}", spec(&old, &["region-flag"]).stderr));
}

#[test]
fn json_keeps_what_the_submitter_set_and_drops_what_the_server_adds_again() {
    let json = |job| spec(&fixture("history/spec_flags/1.11.3.snap"), &[job, "--json"]);
    assert_eq!(json("system").json()["Job"]["Update"], json!({"MaxParallel": 3, "Stagger": 7_000_000_000_u64}));
    assert_eq!(group(&json("stopped"))["Scaling"]["Enabled"], true);
    assert_eq!(group(&json("id-change"))["Constraints"], json!([]));
}

#[test]
#[ignore = "runs in CI"]
fn hostile_files_are_not_trusted() {
    let check = |source: String| {
        let file = Some(JobFile { format: "hcl2".into(), source, has_variables: false, is_own: true });
        let json = json!({"Job": {"ID": "a", "TaskGroups": [{"Name": "g", "Count": 6}]}}).to_string().into_bytes();
        JobSpec { version: 0, purged: None, json, file, has_secrets: false, was_child: false }.check_file()
    };
    let job = |count: &str| {
        format!("locals {{ a = [local.a, local.a, local.a] }}\njob \"a\" {{\ngroup \"g\" {{ count = {count} }}\n}}")
    };
    assert_eq!(check(job("2 + 2 * 2")), Ok(()));
    for count in ["1 % 0", "1 / 0", "9223372036854775807 * 2", "local.a[9]"] {
        assert_eq!(check(job(count)), Err(FileFlaw::Computes("`count` of group g".into())), "{count}");
    }
    assert_eq!(check(job("6") + "\nvariable \"v\" {}"), Err(FileFlaw::NeedsVariables));
    assert_eq!(check("job {".into()), Err(FileFlaw::Unreadable));
}

#[test]
#[ignore = "runs in CI"]
fn entries_before_the_base_give_what_an_earlier_copy_replays() {
    let (earlier, later) = (fixture("servers/production/run-3.tar.xz"), fixture("servers/production/run-4.tar.xz"));
    // Registered, reverted twice, and before a later version or a purge.
    for (job, until) in
        [("job4", "946"), ("job4", "952"), ("job4", "968"), ("job2", "970"), ("job3", "1020"), ("job1", "1014")]
    {
        let args = [job, "--until", until, "--json"];
        assert_eq!(spec(&later, &args).json(), spec(&earlier, &args).json(), "{job} at {until}");
    }
    // Only the snapshot at 939 has this version, and entries 940 to 942 are gone.
    let unsure = run_to(3, &["spec", "job1", "--until", "1005", &later]);
    assert_eq!(unsure.stdout, spec(&earlier, &["job1", "--until", "1005"]).stdout);
    snapshot!(refusals(&["spec job7 --until 960 servers/production/run-4.tar.xz"]));
    let purged = spec(&later, &["job1", "--until", "1025"]);
    assert_eq!(purged.stdout, spec(&earlier, &["job1"]).stdout);
    snapshot!(purged.messages());
}

#[test]
fn without_a_snapshot_preserved_counts_come_from_earlier_entries() {
    let log = fixture("reports/spec-not-runnable/raft.tar.gz");
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log.ndjson");
    let keep = |since| {
        let args = ["logs", "--since", since, "--until", "37", "--format", "ndjson", "--unsafe-show-secrets", &log];
        std::fs::write(&path, run_to(0, &args).stdout).unwrap();
        let source = ReplaySource::open(&path, ()).unwrap();
        let mut replay = source.replay_whole_log(&ReplayPlan::default(), ()).unwrap().unwrap();
        let mut keeper = SpecKeeper::new(JobKey::new("default", "keep"));
        replay.run(&mut [&mut keeper]).unwrap();
        keeper.find(None, None, &LogBodies::of(&replay.evidence)).unwrap().unwrap()
    };
    let found = keep("33");
    assert_eq!(serde_json::from_slice::<Value>(&found.spec.json).unwrap()["Job"]["TaskGroups"][0]["Count"], 6);
    assert_eq!((found.version, found.caveats), (Some(1), Vec::new()));
    assert_eq!(keep("37").caveats, [SpecCaveat::PreservedUnknown]);
}

#[test]
fn a_restore_hides_no_job_and_puts_old_versions_back() {
    let path = fixture("servers/production/after-restore.tar.xz");
    let late = spec(&path, &["late"]);
    assert_eq!(late.stdout, spec(&fixture("servers/production/before-restore.tar.xz"), &["late"]).stdout);
    assert_eq!(group(&spec(&path, &["default/web", "--json"]))["Count"], 3);
    assert_eq!(group(&spec(&path, &["default/web", "--json", "--until", "91"]))["Count"], 2);
    // The restore removed only `late`.
    snapshot!(format!("{}{}", late.messages(), spec(&path, &["one"]).messages()));
}

//! The version of Nomad comes from the evidence.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use raftscope::evidence::Record;
use raftscope::follow::{FollowPlan, FollowStep, Follower};
use raftscope::fsm::outcome::Outcome;
use raftscope::replay::job_view::{JobView, changed_jobs};
use raftscope::replay::rules::RulesName;
use raftscope::replay::whatif::{Altered, Patch};
use raftscope::replay::{Replay, ReplayPlan, ReplaySource, Replayed, Subscriber};
use raftscope::types::{Index, JobKey, Version};
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use crate::follow::recordings::Playback;
use crate::support::archives::unpack_into;
use crate::support::cases;
use crate::support::commands::{check_schema, fixture, run_to};
use crate::support::sampling::every_nth;
use crate::support::shown::{answer_in_fixtures, joined, messages_of};
use crate::support::synth::server::{Backend, StandInServer, describe_state};
use crate::support::transcript::snapshot;

const RECORDED: [&str; 9] = ["1.3.14", "1.4.9", "1.5.0", "1.5.6", "1.6.3", "1.7.7", "1.9.7", "1.11.2", "1.11.3"];

#[derive(Debug, Default, PartialEq)]
struct Answers {
    indexes: Vec<u64>,
    refusals: Vec<String>,
    dropped: Vec<String>,
    jobs: Vec<Vec<(JobKey, Option<JobView>)>>,
}

impl Subscriber for Answers {
    fn entry(&mut self, entry: Replayed<'_>) {
        self.indexes.push(entry.record.index.0);
        self.jobs.push(changed_jobs(&entry));
        match entry.step.outcome {
            Outcome::Refused(_) | Outcome::PartiallyApplied(_) | Outcome::UnknownType { .. } => {
                self.refusals.extend(entry.detail());
            }
            _ => self.dropped.extend(entry.detail().filter(|_| !entry.step.outcome.crashes())),
        }
    }

    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.indexes.push(record.index.0);
    }
}

fn source(name: &str) -> ReplaySource {
    ReplaySource::open(&cases::fixture(name), ()).unwrap()
}

fn replayed(source: ReplaySource, rules: RulesName) -> (Replay, Answers) {
    let mut replay = source.replay_whole_log(&ReplayPlan { rules, ..ReplayPlan::default() }, ()).unwrap().unwrap();
    let mut answers = Answers::default();
    replay.run(&mut [&mut answers]).unwrap();
    (replay, answers)
}

fn inferred(name: &str) -> (Replay, Answers) {
    replayed(source(name), RulesName::Auto)
}

fn versions(replay: &Replay) -> Vec<String> {
    replay.chosen.stretches.iter().map(|stretch| stretch.version.to_string()).collect()
}

/// Compares the replay's jobs with what the server's API said when the log was copied.
fn assert_live_jobs(replay: &Replay, case: &str) {
    let live = cases::read_ndjson(&cases::fixture(&format!("replay/versions/{case}/jobs.ndjson")));
    let mut jobs: Vec<_> = replay.state().jobs().collect();
    jobs.sort_by_key(|job| &job.key);
    let rows = jobs.iter().map(|job| {
        json!({"ID": &*job.key.id, "Status": job.status, "Version": job.version,
               "ModifyIndex": job.indexes.modify, "JobModifyIndex": job.job_modify_index})
    });
    assert_eq!(rows.collect::<Vec<_>>(), live, "{case}");
}

/// The directory to keep, and the folder with raft.db in it.
fn unpacked(name: &str) -> (TempDir, PathBuf) {
    let dir = tempdir().unwrap();
    unpack_into(fixture(name), dir.path());
    let log = crate::support::run::stamps(dir.path()).into_keys().find(|path| path.ends_with("raft.db")).unwrap();
    (dir, log.parent().unwrap().to_owned())
}

#[test]
fn each_release_is_recognised_by_its_log_and_by_its_snapshot() {
    for version in RECORDED {
        let (replay, _) = inferred(&format!("replay/versions/{version}/raft.tar.xz"));
        assert_eq!(versions(&replay), [version]);
        assert_live_jobs(&replay, version);
        assert_eq!(versions(&inferred(&format!("replay/versions/{version}/backup.snap")).0), [version]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn real_servers_get_the_answers_of_their_own_version() {
    for (name, version) in [
        ("history/real-1.10.5/raft.db.xz", "1.10.5"),
        ("night-1/server.tar.gz", "1.11.3"),
        ("servers/production/run-4.tar.xz", "1.11.3"),
        ("servers/production/after-restore.tar.xz", "1.11.3"),
        ("reports/duplicate-index/raft.tar.gz", "1.3.14"),
        ("reports/login-senders/raft.tar.gz", "1.11.3"),
        ("reports/peers-recovery/old-peer.tar.gz", "1.11.3"),
        ("reports/peers-recovery/recovered.tar.gz", "1.11.3"),
        ("reports/root-key-removed/raft.tar.gz", "1.7.7"),
        ("reports/server-error-text/raft.tar.gz", "1.11.3"),
        ("reports/spec-not-runnable/raft.tar.gz", "1.11.3"),
        ("reports/stale-service/raft.tar.gz", "1.7.7"),
    ] {
        let version = version.parse().unwrap();
        let (replay, answers) = inferred(name);
        assert!(matches!(&*replay.chosen.stretches, [only] if only.fitting.contains(&version)), "{name}");
        assert!(answers == replayed(source(name), RulesName::Version(version)).1, "{name}");
        assert!(answers.indexes.is_sorted_by(|a, b| a < b), "{name}");
    }
}

#[test]
fn a_scaling_is_applied_even_as_the_last_entry_and_without_a_client() {
    let web = JobKey::new("default", "web");
    for name in ["reports/scale-called-refused/raft.tar.gz", "replay/versions/no-client/raft.tar.xz"] {
        let whole = inferred(name).0;
        let mut cut = source(name);
        let scaling = whole.state().job(&web).unwrap().job_modify_index;
        cut.evidence.log = Box::new(Altered::up_to(cut.evidence.log, scaling));
        for replay in [whole, replayed(cut, RulesName::Auto).0] {
            let job = replay.state().job(&web).unwrap();
            assert_eq!((job.version, job.groups[0].count), (1, 3), "{name}");
            assert_eq!(replay.chosen.versions(), "1.11.3 (1.11.1 to 2.0.0 fit)", "{name}");
        }
    }
    assert_live_jobs(&inferred("replay/versions/no-client/raft.tar.xz").0, "no-client");
}

/// Removes the indexes by which a scaling itself shows its writer.
struct WithoutIndexes;

impl Patch for WithoutIndexes {
    fn code(&self) -> &str {
        "without indexes"
    }

    fn apply(&self, body: &[u8], _: &[u8]) -> Result<Vec<u8>, String> {
        let mut body: Value = serde_json::from_slice(body).unwrap();
        body["Job"]["CreateIndex"] = json!(0);
        body["Job"]["ModifyIndex"] = json!(0);
        Ok(body.to_string().into_bytes())
    }
}

#[test]
fn a_later_evaluation_or_plan_proves_that_a_scaling_was_applied() {
    let scaling = Index(20);
    let evaluation = Index(21);
    let plan = Index(22);
    let chosen = |last: Index, skipped: Option<Index>| {
        let mut source = source("reports/scale-called-refused/raft.tar.gz");
        let mut log = Altered::up_to(source.evidence.log, last);
        log.patch(scaling, &WithoutIndexes).unwrap();
        if let Some(index) = skipped {
            log.skip(index).unwrap();
        }
        source.evidence.log = Box::new(log);
        replayed(source, RulesName::Auto).0.chosen.to_string()
    };
    snapshot!(joined([chosen(scaling, None), chosen(evaluation, None), chosen(plan, Some(evaluation))]));
}

#[test]
fn a_disagreement_on_a_refusal_is_mentioned_if_the_answer_includes_it() {
    let log = fixture("replay/versions/1.5.6/raft.tar.xz");
    snapshot!(joined([
        messages_of(run_to(0, &["timeline", "-v", &log])),
        messages_of(run_to(0, &["timeline", "--until", "20", &log]))
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn every_fitting_version_that_answers_differently_is_reported() {
    let random = cases::random();
    let step = if crate::support::full() { 1 } else { 5 };
    let mut differing = 0;
    for case in cases::below(random.path()).iter().step_by(step) {
        let under = |rules| replayed(ReplaySource::open(&case.dir, ()).unwrap(), rules);
        let (replay, answers) = under(RulesName::Auto);
        for other in replay.chosen.stretches[0].alternatives() {
            let theirs = under(RulesName::Version(other)).1;
            if theirs.jobs != answers.jobs || theirs.refusals.len() != answers.refusals.len() {
                differing += 1;
                assert!(replay.chosen.also_possible.iter().any(|named| *named >= other), "{}: {other}", case.name);
            }
        }
    }
    assert!(differing > 0 || std::env::var_os("RAFTSCOPE_CASE").is_some());
}

#[test]
fn each_side_of_an_upgrade_has_its_own_rules() {
    // 1.11.2 and 1.11.3 write the same keys: only the snapshots show that upgrade.
    for (old, new) in [("1.5.6", "1.7.7"), ("1.7.7", "1.11.3"), ("1.11.2", "1.11.3")] {
        let case = format!("{old}-to-{new}");
        let name = format!("replay/versions/{case}/raft.tar.xz");
        let (replay, answers) = inferred(&name);
        assert_eq!(versions(&replay), [old, new]);
        assert_eq!(answers.indexes, (1..=replay.last().0).collect::<Vec<_>>());
        assert_live_jobs(&replay, &case);
        let audit = run_to(0, &["audit", "--all", "--json", &fixture(&name)]).json();
        assert_eq!(audit["findings"], json!([]), "{case}");
    }
}

/// Logs of one server that ran several releases, with the first entry of each release.
const UPGRADED: [(&str, &[(u64, &str)]); 3] = [
    ("reports/upgrade-three-times/raft.tar.gz", &[(1, "1.4.9"), (25, "1.6.3"), (36, "1.7.7"), (59, "1.9.7")]),
    (
        "replay/versions/six-upgrades/raft.tar.xz",
        &[(1, "1.3.14"), (17, "1.4.9"), (20, "1.5.6"), (33, "1.6.3"), (40, "1.7.7"), (42, "1.9.7"), (48, "1.11.3")],
    ),
    ("reports/panic-after-downgrade/raft.tar.gz", &[(1, "1.11.3"), (102, "1.9.7")]),
];

/// Checks that the ranges in `versions`, as JSON has them, include the true release of each entry.
fn assert_true_ranges(versions: &Value, truth: &[(u64, &str)], entries: RangeInclusive<u64>) {
    let version = |text: &str| text.parse::<Version>().unwrap();
    let covering = |ranges: &Value, index: u64| {
        ranges.as_array()?.iter().rfind(|range| range["first_index"].as_u64() <= Some(index)).cloned()
    };
    for index in entries {
        let real = version(truth.iter().rfind(|(first, _)| *first <= index).unwrap().1);
        let stretch = covering(versions, index).unwrap();
        for range in covering(&stretch["parts"], index).iter().chain([&stretch]) {
            let [oldest, newest] = ["oldest", "newest"].map(|key| version(range[key].as_str().unwrap()));
            assert!((oldest..=newest).contains(&real), "{real} wrote entry {index}: {versions}");
        }
    }
}

#[test]
fn three_upgrades_are_three() {
    let (name, _) = UPGRADED[0];
    let replay = inferred(name).0;
    assert_eq!(versions(&replay), ["1.4.9", "1.6.3", "1.7.7", "1.9.7"]);
    let firsts: Vec<u64> = replay.chosen.stretches.iter().map(|stretch| stretch.first_index.0).collect();
    assert_eq!(firsts, [0, 25, 36, 59]);
    snapshot!(answer_in_fixtures(0, &format!("info {name}")));
}

#[test]
#[ignore = "runs in CI"]
fn every_range_of_versions_is_true_wherever_the_log_ends() {
    for (name, truth) in UPGRADED {
        for command in ["info", "audit"] {
            check_schema(command, &run_to(0, &[command, "--json", &fixture(name)]).json());
        }
        for last in every_nth(3, 2..=inferred(name).0.last().0) {
            let mut cut = source(name);
            cut.evidence.log = Box::new(Altered::up_to(cut.evidence.log, Index(last)));
            assert_true_ranges(&json!(replayed(cut, RulesName::Auto).0.chosen.stretches), truth, 1..=last);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_range_of_versions_is_true_wherever_the_log_begins() {
    let dir = tempdir().unwrap();
    let tail = dir.path().join("tail.ndjson");
    for (name, truth) in UPGRADED {
        let export = run_to(0, &["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture(name)]).stdout;
        let lines: Vec<&str> = export.lines().collect();
        for skipped in every_nth(3, 1..lines.len()) {
            fs::write(&tail, lines[skipped..].join("\n") + "\n").unwrap();
            let replay = replayed(ReplaySource::open(&tail, ()).unwrap(), RulesName::Auto).0;
            assert_true_ranges(&json!(replay.chosen.stretches), truth, skipped as u64 + 1..=lines.len() as u64);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_range_of_versions_stays_true_while_following() {
    for (name, truth) in UPGRADED {
        let dir = tempdir().unwrap();
        let mut server = StandInServer::new(dir.path(), Backend::Bolt);
        let mut playback = Playback::of(&[name]);
        playback.play(2, &mut server, u64::MAX);
        let mut follower = Follower::new(dir.path(), FollowPlan::default());
        let mut replay = follower.start(()).unwrap().unwrap();
        loop {
            match follower.advance(&mut replay, &mut [], ()).unwrap() {
                FollowStep::StartOver => replay = follower.start(()).unwrap().unwrap(),
                FollowStep::Grew => assert_true_ranges(&json!(replay.chosen.stretches), truth, 1..=replay.last().0),
                FollowStep::Idle if playback.play(1, &mut server, u64::MAX) => {}
                FollowStep::Idle => break,
            }
        }
        assert_eq!(versions(&replay), versions(&inferred(name).0));
    }
}

#[test]
fn an_upgraded_server_applies_the_entries_after_its_snapshot_again() {
    let log = fixture("replay/versions/1.7.7-to-1.11.3/raft.tar.xz");
    let rows = run_to(0, &["timeline", "--format", "ndjson", &log]).ndjson();
    let last = |job: &str| rows.iter().rfind(|row| row["job"] == job).map(|row| json!([row["index"], row["status"]]));
    // Both jobs did the same under 1.7.7, one before the snapshot and one after it.
    assert_eq!(last("early"), Some(json!([47, "dead"])));
    assert_eq!(last("late"), Some(json!([92, "pending"])));
}

#[test]
fn the_snapshot_of_a_follower_that_was_upgraded_before_its_leader_is_no_mismatch() {
    let name = "replay/versions/upgraded-follower/raft.tar.xz";
    let stretches = inferred(name).0.chosen.stretches;
    assert!(matches!(&*stretches, [old, _] if old.fitting.contains(&Version::new(1, 5, 6))), "{stretches:?}");
    assert_eq!(run_to(0, &["audit", "--all", "--json", &fixture(name)]).json()["findings"], json!([]));
    assert!(!run_to(0, &["state", "--json", &fixture(name)]).stderr.contains("warning"));
}

#[test]
fn refusals_begin_with_the_error_in_the_log_of_the_server() {
    for version in RECORDED {
        let answers = inferred(&format!("replay/versions/{version}/raft.tar.xz")).1;
        let log = fs::read_to_string(fixture(&format!("replay/versions/{version}/errors.log"))).unwrap();
        assert!(!log.is_empty());
        for line in log.lines() {
            let fields = serde_json::Deserializer::from_str(line.split_once("error=").unwrap().1);
            let error: String = fields.into_iter().next().unwrap().unwrap();
            // Older servers log some errors without returning them.
            let mut reasons = answers.refusals.iter().chain(&answers.dropped);
            assert!(reasons.any(|reason| reason.starts_with(&error)), "{version}: {error}: {:?}", answers.refusals);
        }
    }
}

#[test]
fn compare_invents_no_upgrade_after_a_recovery() {
    let [a, b] = ["recovered", "old-peer"].map(|name| fixture(&format!("reports/peers-recovery/{name}.tar.gz")));
    let comparison = run_to(0, &["compare", "--json", &a, &b]).json();
    assert_eq!((&comparison["verdict"], &comparison["differences"]), (&json!("same"), &json!([])));
}

#[test]
fn compare_takes_a_restore_for_no_damage_even_without_its_snapshot() {
    let (_dir, raft) = unpacked("servers/production/after-restore.tar.xz");
    fs::remove_dir_all(raft.join("snapshots")).unwrap();
    let before = fixture("servers/production/before-restore.tar.xz");
    assert_eq!(run_to(0, &["compare", "--json", &before, raft.to_str().unwrap()]).json()["complete"], true);
}

#[test]
fn of_two_backups_the_newer_is_audited() {
    let [b1, b2] = ["b1", "b2"].map(|name| fixture(&format!("servers/production/backups/{name}.snap")));
    assert_eq!(run_to(0, &["audit", "--json", &b1, &b2]).json()["evidence"]["base"]["index"], 95);
}

/// Appends bytes to every snapshot, and corrects its size and checksum.
fn append_to_snapshots(raft: &Path, bytes: &[u8]) {
    for snapshot in fs::read_dir(raft.join("snapshots")).unwrap().map(|entry| entry.unwrap().path()) {
        let state = [&fs::read(snapshot.join("state.bin")).unwrap(), bytes].concat();
        let mut meta: Value = serde_json::from_slice(&fs::read(snapshot.join("meta.json")).unwrap()).unwrap();
        describe_state(&mut meta, &state);
        fs::write(snapshot.join("state.bin"), state).unwrap();
        fs::write(snapshot.join("meta.json"), meta.to_string()).unwrap();
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_snapshot_that_cannot_be_decoded_in_full_makes_answers_incomplete() {
    let job_with_a_list_as_id = &b"\x01\x81\xa2ID\x91\x01"[..];
    let cut_off = &b"\x01\x82\xa2ID"[..];
    // The replay starts from a snapshot in the first, and only passes one in the second.
    for name in ["servers/production/run-4.tar.xz", "servers/production/before-restore.tar.xz"] {
        for bytes in [job_with_a_list_as_id, cut_off] {
            let (_dir, raft) = unpacked(name);
            append_to_snapshots(&raft, bytes);
            let path = raft.to_str().unwrap();
            assert_eq!(run_to(3, &["audit", "--json", path]).json()["complete"], false);
            assert_eq!(run_to(3, &["compare", "--json", path, &fixture(name)]).json()["complete"], false);
            for command in ["history", "state", "timeline"] {
                let warnings = run_to(3, &[command, "--json", path]).stderr;
                assert!(warnings.contains("the snapshot is incomplete"), "{command}: {warnings}");
            }
        }
    }
}

#[test]
fn enterprise_entries_and_records_are_called_that() {
    let (replay, answers) = inferred("reports/enterprise-entry/logs.ndjson");

    let (_dir, raft) = unpacked("servers/production/run-4.tar.xz");
    append_to_snapshots(&raft, b"\x42\x80");
    let warnings = run_to(0, &["audit", raft.to_str().unwrap()]).stderr;
    snapshot!(joined([answers.refusals[0].clone(), joined(replay.reached.reasons()), warnings]));
}

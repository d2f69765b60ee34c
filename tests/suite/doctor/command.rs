//! Options, grouping, and the same facts in other commands.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{NIGHT_1, names, printed, problems, report};
use crate::support::commands::{fixture, run, run_to};
use crate::support::suggestions::comparable;
use crate::support::transcript::snapshot;

#[test]
#[ignore = "slow"]
fn a_dead_node_with_200_jobs_is_one_item() {
    snapshot!(run_to(1, &["doctor", &fixture("incidents/night-2/many-jobs/server.tar.xz")]));
}

#[test]
fn outages_come_first_and_warnings_last() {
    let rank = |problem: &Value| {
        if problem["severity"] != "error" {
            4
        } else if problem["never_worked"] == true {
            3
        } else if problem["outage"] == true {
            1
        } else {
            2
        }
    };
    let ranks: Vec<_> = problems(NIGHT_1, &[]).iter().map(rank).collect();
    assert!(ranks.is_sorted() && ranks.iter().collect::<BTreeSet<_>>().len() == 4, "{ranks:?}");
}

#[test]
#[ignore = "slow"]
fn filters_choose_problems_and_hide_no_outage_silently() {
    for (filter, expected) in [
        ("by=contractor", &["crash_loop payments", "template_waiting mailer"][..]),
        ("parent=db-backup", &["runs_failing db-backup"]),
        ("node=bb100fa1", &["unplaceable cache", "node_down worker-c"]),
        ("index=400..437", &["registration_rejected scheduler"]),
    ] {
        assert_eq!(names(&problems(NIGHT_1, &["--filter", filter])), expected);
    }
    let healthy = run_to(0, &["doctor", "--filter", "job=api", &fixture(NIGHT_1)]);
    let misspelt = run_to(2, &["doctor", "--filter", "job=paymnts", &fixture(NIGHT_1)]);
    snapshot!(format!("{healthy}{misspelt}"));
}

#[test]
#[ignore = "slow"]
fn every_suggested_command_answers() {
    let all = [problems(NIGHT_1, &[]), problems("reports/root-key-removed/raft.tar.gz", &[])].concat();
    let commands: BTreeSet<_> = all.iter().filter_map(|p| p["next"].as_str()?.strip_prefix("raftscope ")).collect();
    assert!(commands.len() >= 10);
    for words in commands.into_iter().map(|command| shlex::split(command).unwrap()) {
        // `diff` exits with 1 if it finds a difference.
        let code = i32::from(words[0] == "diff");
        assert!(
            run_to(code, &words.iter().map(String::as_str).collect::<Vec<_>>()).stdout.lines().count() > 1,
            "{words:?}"
        );
    }
}

/// Returns what the commands print for the log of the first night, and then for its backup.
fn printed_for_log_and_backup(commands: &[&str]) -> String {
    let mut text = String::new();
    for evidence in [NIGHT_1, "night-1/backup.snap"] {
        for command in commands {
            text += &printed(command, evidence);
        }
    }
    text
}

#[test]
#[ignore = "slow"]
fn history_gives_the_reasons_without_all() {
    let commands = ["history payments", "history thumbnailer", "history analytics", "history mailer"];
    snapshot!(printed_for_log_and_backup(&commands));
}

#[test]
#[ignore = "slow"]
fn why_gives_the_reasons_without_all() {
    snapshot!(printed_for_log_and_backup(&["why ea387bd3", "why 835164df"]));
}

#[test]
#[ignore = "slow"]
fn history_gives_the_outcome_of_each_run() {
    snapshot!(printed("history db-backup", NIGHT_1) + &printed("history heartbeat-cron", NIGHT_1));
}

#[test]
#[ignore = "slow"]
fn the_front_page_leads_with_problems_and_keeps_its_exit_code() {
    let page = run_to(0, &[&fixture(NIGHT_1)]).stdout;
    snapshot!(page.split_inclusive('\n').take(3).collect::<String>());
    let document = run_to(0, &[&fixture(NIGHT_1), "--format", "json"]).json();
    assert_eq!(document["problems"].as_array().unwrap(), &problems(NIGHT_1, &[]));
    assert_eq!(document["incidents"], report(NIGHT_1, &[])["incidents"]);
}

#[test]
#[ignore = "runs in CI"]
fn no_output_has_a_secret() {
    for (evidence, job) in
        [("incidents/night-2/many-jobs/server.tar.xz", "shard-001"), ("incidents/night-3/server.tar.gz", "fetch")]
    {
        let path = fixture(evidence);
        assert!(
            run_to(0, &["state", "--tables", "JobVersions", "--unsafe-show-secrets", &path]).stdout.contains("-secret")
        );
        for command in [&["doctor", "--all"][..], &["doctor", "--all", "--format", "json"], &["history", job], &[]] {
            let text = run(&[command, &[&path]].concat()).stdout;
            assert!(!text.is_empty() && !text.contains("-secret"), "{text}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_log_with_a_gap_gets_no_all_clear() {
    let log = run_to(0, &["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture(NIGHT_1)]).stdout;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, log.lines().take(30).chain(log.lines().skip(40)).collect::<Vec<_>>().join("\n")).unwrap();
    let path = file.path().to_str().unwrap();
    snapshot!(run_to(3, &["doctor", path]));
    assert_eq!(run_to(3, &["doctor", "--format", "json", path]).json()["complete"], false);
}

#[test]
#[ignore = "slow"]
fn a_ledger_has_the_problems_of_its_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture(NIGHT_1);
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--db", &ledger, &log]);
    let [from_log, from_ledger] = [&log, &ledger].map(|path| run_to(1, &["doctor", "--all", path]).stdout);
    assert_eq!(comparable(&from_ledger, &ledger), comparable(&from_log, &log));
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn following_prints_each_problem_when_it_opens_and_when_it_ends() {
    use crate::follow::{program::Following, recordings::Playback};
    use crate::support::synth::server::{Backend, StandInServer};

    let dir = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    let mut playback = Playback::of(&[NIGHT_1]);
    playback.play(174, &mut server, u64::MAX);
    let following = Following::with(&["doctor", "--follow"], dir.path());
    let mut lines = following.take(3);
    assert_eq!(names(&lines), ["reschedules_exhausted import-ledger", "unplaceable analytics", "unplaceable trainer"]);
    playback.play(usize::MAX, &mut server, u64::MAX);
    lines.extend(following.terminate());
    let mut open = BTreeMap::new();
    for (name, line) in names(&lines).into_iter().zip(&lines) {
        let id = line["id"].as_str().unwrap().to_owned();
        _ = if line["open"] == true { open.insert(id, (name, line["incident"].clone())) } else { open.remove(&id) };
    }
    let at_end = problems(NIGHT_1, &[]);
    let at_end = names(&at_end)
        .into_iter()
        .zip(&at_end)
        .map(|(name, p)| (p["id"].as_str().unwrap().to_owned(), (name, p["incident"].clone())));
    assert_eq!(open, at_end.into_iter().collect::<BTreeMap<_, _>>());
    let trainer = lines.iter().filter(|line| line["object"] == "trainer");
    assert_eq!(trainer.map(|line| line["until"]["index"].as_u64()).collect::<Vec<_>>(), [None, Some(296)]);
}

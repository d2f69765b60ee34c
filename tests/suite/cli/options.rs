//! The forms of a question that the commands share: names, senders, filters, zones and `--salvage`.

use serde_json::Value;

use crate::report::page::headline;
use crate::support::run::{Output, raftscope_in, split};
use crate::support::transcript::{refusals, snapshot, transcript_to};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/post-mortem");

/// Runs a command line in the folder of the post-mortem's recordings.
fn in_post_mortem(line: &str) -> Output {
    raftscope_in(FOLDER.as_ref(), split(line))
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

fn column(line: &str, key: &str) -> Vec<Value> {
    in_post_mortem(&format!("{line} --format ndjson")).ndjson().iter().map(|row| row[key].clone()).collect()
}

#[test]
#[ignore = "slow"]
fn a_log_and_its_ledger_take_the_same_forms() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").display().to_string();
    in_post_mortem(&format!("audit --db {ledger} acl.tar.xz")).expect_code(0);
    for path in ["acl.tar.xz", &ledger] {
        for form in ["cart", "shop/cart", "--namespace shop cart", "--filter job=shop/cart"] {
            assert_eq!(column(&format!("doctor {form} {path}"), "object"), ["cart"], "{form} {path}");
        }
        assert!(column(&format!("doctor --namespace default {path}"), "object").is_empty());
        assert_eq!(column(&format!("doctor --by alice@example.com {path}"), "object"), ["cart"]);
        for form in ["worker-b", "--filter node=worker-b", "--filter 'node=Work*'"] {
            let checks = column(&format!("doctor --all {form} {path}"), "check");
            assert!(checks.contains(&"drain_unfinished".into()), "{form} {path}: {checks:?}");
        }
        assert_eq!(column(&format!("history --filter job=shop/search {path}"), "index"), [346]);
        assert_eq!(column(&format!("history --filter node=worker-b --filter index=171 {path}"), "index"), [171]);
        assert_eq!(column(&format!("history --filter by=gitlab-ci --since 340 {path}"), "index"), [346]);
        let error = |operand| in_post_mortem(&format!("doctor {operand} {path}")).expect_code(2).to_string();
        snapshot!(["70", "--by gitlab-cj", "crat"].map(error).concat());
    }
}

#[test]
#[ignore = "runs in CI"]
fn why_restarts_and_report_take_a_name() {
    for name in ["cart", "shop/search", "worker-b"] {
        snapshot!(in_post_mortem(&format!("why {name} acl.tar.xz")).expect_code(0).tail(12));
    }
    assert_eq!(column("why shop/search --by gitlab-ci acl.tar.xz", "index"), [346]);
    let page = in_post_mortem("report -o - search acl.tar.xz").expect_code(0).stdout;
    assert!(!page.contains("shop/cart"));
    snapshot!(headline(&page));
    let log = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/oracles/real-2.0.5/s1");
    assert_eq!(column(&format!("restarts default/web {log}"), "job"), ["web", "web"]);
    assert!(column(&format!("restarts report {log}"), "job").is_empty());
}

#[test]
fn a_missing_path_is_named() {
    snapshot!(transcript_to(
        2,
        &["history /no/such/path", "doctor /no/such/path", "restarts /no/such/path", "why 5 /no/such/path"]
    ));
}

#[test]
#[ignore = "slow"]
fn the_zone_applies_to_input_and_tables_but_not_to_json() {
    let table = in_post_mortem("doctor --tz +01:00 --until 19:19 acl.tar.xz");
    assert!(!table.stderr.contains("warning"), "{}", table.stderr);
    has(&table.stdout, "2026-12-25 19:19:00 +01");
    let at = |options: &str| in_post_mortem(&format!("doctor --json {options} acl.tar.xz")).json()["at"].clone();
    let in_utc = at("--until 18:19");
    for until in ["19:19", "'2026-12-25 19:19'", "'today 19:19'", "18:19Z", "20:19+02:00"] {
        assert_eq!(at(&format!("--until {until} --tz=+01:00")), in_utc, "{until}");
    }
    has(&in_post_mortem("logs --tz -05:00 --since 346 --limit 1 acl.tar.xz").stdout, "T13:22:54");
    snapshot!(in_post_mortem("history --tz Mars/Olympus acl.tar.xz").expect_code(2));
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let output = command.env("RAFTSCOPE_TZ", "+01:00").args(["why", "346", &format!("{FOLDER}/acl.tar.xz")]).output();
    has(&String::from_utf8_lossy(&output.unwrap().stdout), "19:22:54 +01");
}

#[test]
#[ignore = "slow"]
fn an_offset_counts_east_and_is_its_own_label() {
    for (zone, shown) in [
        ("UTC+1", "19:22:54 +01\n"),
        ("gmt+1", "19:22:54 +01\n"),
        ("+1", "19:22:54 +01\n"),
        ("UTC-05:30", "12:52:54 -05:30\n"),
        ("GMT+0545", "00:07:54 +05:45\n"),
        ("UTC+0", "18:22:54 UTC\n"),
        ("UTC1", "17:22:54 -01\n"),
    ] {
        has(&in_post_mortem(&format!("why 346 --tz {zone} acl.tar.xz")).stdout, shown);
    }
    snapshot!(refusals(&["why 346 --tz CET+1 post-mortem/acl.tar.xz", "why 346 --tz UTC+15 post-mortem/acl.tar.xz"]));
    let at = |options: &str| in_post_mortem(&format!("doctor --json {options} acl.tar.xz")).json()["at"].clone();
    let in_utc = at("--until 18:19");
    for options in ["--tz UTC+1 --until 19:19", "--until '19:19 UTC+1'", "--until '2026-12-25 12:49 GMT-05:30'"] {
        assert_eq!(at(options), in_utc, "{options}");
    }
    for (variables, shown) in [
        ([("RAFTSCOPE_TZ", "UTC+1"), ("TZ", "UTC")], "19:22:54 +01\n"),
        ([("RAFTSCOPE_TZ", "local"), ("TZ", "UTC+1")], "17:22:54 -01\n"),
    ] {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_raftscope"));
        let output = command.envs(variables).args(["why", "346", &format!("{FOLDER}/acl.tar.xz")]).output();
        has(&String::from_utf8_lossy(&output.unwrap().stdout), shown);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_time_outside_the_evidence_is_answered_with_its_range() {
    let questions = [
        ("doctor --until 19:19 acl.tar.xz", 1),
        ("history --since 2026-01-01 acl.tar.xz", 0),
        ("history --since 2027-01-01 acl.tar.xz", 0),
        ("history --until 2026-01-01 acl.tar.xz", 3),
        ("why 19:19 acl.tar.xz", 0),
    ];
    snapshot!(questions.map(|(line, code)| in_post_mortem(line).expect_code(code).messages().to_string()).concat());
}

#[cfg(unix)]
#[test]
fn at_counts_back_and_does_not_run_after_the_end() {
    snapshot!(in_post_mortem("at -15m acl.tar.xz -- true").expect_code(0));
    assert_eq!(in_post_mortem("at 2027-01-01 acl.tar.xz -- echo ran").expect_code(3).stdout, "");
}

#[test]
#[ignore = "runs in CI"]
fn salvage_replays_a_torn_copy_and_is_never_sure() {
    has(&in_post_mortem("doctor torn.tar.xz").stderr, "--salvage");
    let salvaged = in_post_mortem("history --salvage --until 402 torn.tar.xz").expect_code(3);
    assert_eq!(salvaged.stdout, in_post_mortem("history acl.tar.xz").stdout);
    let report = in_post_mortem("doctor --salvage --json torn.tar.xz").expect_code(3).json();
    assert_eq!((&report["at"]["index"], &report["complete"]), (&562.into(), &false.into()));
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db");
    for command in ["audit", "state", "report -o -"] {
        has(
            &in_post_mortem(&format!("{command} --salvage --db {} torn.tar.xz", ledger.display()))
                .expect_code(2)
                .stderr,
            "--db",
        );
    }
    assert!(!ledger.exists());
    has(&in_post_mortem("doctor --follow --salvage torn.tar.xz").expect_code(2).stderr, "--follow");
}

#[test]
#[ignore = "runs in CI"]
fn doctor_says_when_and_by_whom_a_job_was_taken_down() {
    let lines = [
        "doctor web noacl.tar.xz",
        "doctor --filter job=server noacl.tar.xz",
        "doctor default/billing acl.tar.xz",
        // These moments are before the jobs were taken down.
        "doctor --until 126 web noacl.tar.xz",
        "doctor --until 100 billing noacl.tar.xz",
    ];
    snapshot!(lines.map(|line| in_post_mortem(line).expect_code(0).to_string()).concat());
}

#[test]
#[ignore = "runs in CI"]
fn ended_and_open_problems_cannot_be_mistaken() {
    snapshot!(in_post_mortem("doctor --all billing-old acl.tar.xz"));
    snapshot!(in_post_mortem("doctor --all cart acl-end.tar.xz").head(5));
    // With open errors, the front page must not say that anything is right.
    snapshot!(in_post_mortem("acl.tar.xz"));
}

#[test]
fn an_empty_sender_is_explained_only_without_acls() {
    snapshot!(transcript_to(
        0,
        &["history post-mortem/noacl.tar.xz >/dev/null", "history post-mortem/acl.tar.xz >/dev/null"]
    ));
}

#[test]
#[ignore = "runs in CI"]
fn spec_finds_a_version_by_its_tag() {
    let spec = |version: &str| in_post_mortem(&format!("spec --json --version {version} checkout acl.tar.xz"));
    assert_eq!(spec("golden").expect_code(0).stdout, spec("0").stdout);
    snapshot!(spec("silver").expect_code(2));
}

#[test]
#[ignore = "runs in CI"]
fn a_report_tallies_only_its_range() {
    let page = in_post_mortem("report -o - --since 346 --until 346 acl.tar.xz").stdout;
    let (tally, _) = page.split_once("What fills the log").unwrap().1.split_once("</table>").unwrap();
    assert_eq!(tally.matches("scope=\"row\"").count(), 1, "{tally}");
    has(tally, ">JobRegister<");
}

#[test]
fn two_distant_backups_are_compared_in_a_few_lines() {
    let short = in_post_mortem("diff before.snap during.snap").expect_code(1).stdout;
    assert!(short.lines().count() < 30, "{short}");
    snapshot!(short);
    assert!(column("diff --tables Allocs before.snap during.snap", "op").contains(&"remove".into()));
    snapshot!(in_post_mortem("diff --tables Allocs before.snap during.snap").head(8));
}

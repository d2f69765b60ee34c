//! The forms of a question that the commands share: names, senders, filters, zones and `--salvage`.

use serde_json::Value;

use crate::support::run::{Output, raftscope};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/post-mortem");

/// Runs a command line. A word that ends like a recording is one of the folder.
fn ask(line: &str) -> Output {
    let path = |word: String| match word.ends_with(".tar.xz") || word.ends_with(".snap") {
        true if !word.starts_with('/') => format!("{FOLDER}/{word}"),
        _ => word,
    };
    raftscope(shlex::split(line).unwrap().into_iter().map(path))
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

fn column(line: &str, key: &str) -> Vec<Value> {
    ask(&format!("{line} --format ndjson")).ndjson().iter().map(|row| row[key].clone()).collect()
}

#[test]
#[ignore = "slow"]
fn a_log_and_its_ledger_take_the_same_forms() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").display().to_string();
    ask(&format!("audit --db {ledger} acl.tar.xz")).expect_code(0);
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
        has(&ask(&format!("doctor 70 {path}")).expect_code(2).stderr, "--until 70");
        has(&ask(&format!("doctor --by gitlab-cj {path}")).expect_code(2).stderr, "gitlab-ci");
        has(&ask(&format!("doctor crat {path}")).expect_code(2).stderr, "`crat`");
    }
}

#[test]
#[ignore = "slow"]
fn why_restarts_and_report_take_a_name() {
    let chain = ask("why cart acl.tar.xz").expect_code(0);
    has(&chain.stdout, "exit code 69");
    has(&ask("why shop/search acl.tar.xz").expect_code(0).stdout, "memory");
    has(&ask("why worker-b acl.tar.xz").expect_code(0).stdout, "draining");
    assert_eq!(column("why shop/search --by gitlab-ci acl.tar.xz", "index"), [346]);
    let page = ask("report -o - search acl.tar.xz").expect_code(0).stdout;
    assert!(page.contains("shop/search cannot be placed") && !page.contains("crash-looping"));
    let log = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/oracles/real-2.0.5/s1");
    assert_eq!(column(&format!("restarts default/web {log}"), "job"), ["web", "web"]);
    assert!(column(&format!("restarts report {log}"), "job").is_empty());
}

#[test]
fn a_missing_path_is_named() {
    for command in ["history", "doctor", "restarts", "why 5"] {
        has(&ask(&format!("{command} /no/such/path")).expect_code(2).stderr, "error: /no/such/path");
    }
}

#[test]
#[ignore = "slow"]
fn the_zone_applies_to_input_and_tables_but_not_to_json() {
    let table = ask("doctor --tz +01:00 --until 19:19 acl.tar.xz");
    assert!(!table.stderr.contains("warning"), "{}", table.stderr);
    has(&table.stdout, "2026-12-25 19:19:00 +01");
    let at = |options: &str| ask(&format!("doctor --json {options} acl.tar.xz")).json()["at"].clone();
    let in_utc = at("--until 18:19");
    for until in ["19:19", "'2026-12-25 19:19'", "'today 19:19'", "18:19Z", "20:19+02:00"] {
        assert_eq!(at(&format!("--until {until} --tz=+01:00")), in_utc, "{until}");
    }
    has(&ask("logs --tz -05:00 --since 346 --limit 1 acl.tar.xz").stdout, "T13:22:54");
    has(&ask("history --tz Mars/Olympus acl.tar.xz").expect_code(2).stderr, "unknown time zone");
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let output = command.env("RAFTSCOPE_TZ", "+01:00").args(["why", "346", &format!("{FOLDER}/acl.tar.xz")]).output();
    has(&String::from_utf8_lossy(&output.unwrap().stdout), "19:22:54 +01");
}

#[test]
#[ignore = "slow"]
fn an_offset_counts_east_and_is_its_own_label() {
    for (zone, shown) in [
        ("UTC+1", "19:22:54 +01,"),
        ("gmt+1", "19:22:54 +01,"),
        ("+1", "19:22:54 +01,"),
        ("UTC-05:30", "12:52:54 -05:30,"),
        ("GMT+0545", "00:07:54 +05:45,"),
        ("UTC+0", "18:22:54 UTC,"),
        ("UTC1", "17:22:54 -01,"),
    ] {
        has(&ask(&format!("why 346 --tz {zone} acl.tar.xz")).stdout, shown);
    }
    has(&ask("why 346 --tz CET+1 acl.tar.xz").expect_code(2).stderr, "ambiguous time zone");
    has(&ask("why 346 --tz UTC+15 acl.tar.xz").expect_code(2).stderr, "time zone");
    let at = |options: &str| ask(&format!("doctor --json {options} acl.tar.xz")).json()["at"].clone();
    let in_utc = at("--until 18:19");
    for options in ["--tz UTC+1 --until 19:19", "--until '19:19 UTC+1'", "--until '2026-12-25 12:49 GMT-05:30'"] {
        assert_eq!(at(options), in_utc, "{options}");
    }
    for (variables, shown) in [
        ([("RAFTSCOPE_TZ", "UTC+1"), ("TZ", "UTC")], "19:22:54 +01,"),
        ([("RAFTSCOPE_TZ", "local"), ("TZ", "UTC+1")], "17:22:54 -01,"),
    ] {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_raftscope"));
        let output = command.envs(variables).args(["why", "346", &format!("{FOLDER}/acl.tar.xz")]).output();
        has(&String::from_utf8_lossy(&output.unwrap().stdout), shown);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_time_outside_the_evidence_is_answered_with_its_range() {
    for (line, code) in [
        ("doctor --until 19:19 acl.tar.xz", 1),
        ("history --since 2026-01-01 acl.tar.xz", 0),
        ("history --since 2027-01-01 acl.tar.xz", 0),
        ("history --until 2026-01-01 acl.tar.xz", 3),
        ("why 19:19 acl.tar.xz", 0),
    ] {
        has(&ask(line).expect_code(code).stderr, "to 18:34:33 UTC (entry 1 to 402)");
    }
}

#[cfg(unix)]
#[test]
fn at_counts_back_and_does_not_run_after_the_end() {
    has(&ask("at -15m acl.tar.xz -- true").expect_code(0).stderr, "18:19:");
    assert_eq!(ask("at 2027-01-01 acl.tar.xz -- echo ran").expect_code(3).stdout, "");
}

#[test]
#[ignore = "runs in CI"]
fn salvage_replays_a_torn_copy_and_is_never_sure() {
    has(&ask("doctor torn.tar.xz").stderr, "--salvage");
    let salvaged = ask("history --salvage --until 402 torn.tar.xz").expect_code(3);
    assert_eq!(salvaged.stdout, ask("history acl.tar.xz").stdout);
    let report = ask("doctor --salvage --json torn.tar.xz").expect_code(3).json();
    assert_eq!((&report["at"]["index"], &report["complete"]), (&562.into(), &false.into()));
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db");
    for command in ["audit", "state", "report -o -"] {
        has(&ask(&format!("{command} --salvage --db {} torn.tar.xz", ledger.display())).expect_code(2).stderr, "--db");
    }
    assert!(!ledger.exists());
    has(&ask("doctor --follow --salvage torn.tar.xz").expect_code(2).stderr, "--follow");
}

#[test]
#[ignore = "runs in CI"]
fn doctor_says_when_and_by_whom_a_job_was_taken_down() {
    has(&ask("doctor web noacl.tar.xz").stdout, "web was scaled to 0 at 2026-12-25 18:19:27 UTC, entry 127");
    has(&ask("doctor --filter job=server noacl.tar.xz").stdout, "server was stopped at 2026-12-25 18:19:27 UTC");
    has(&ask("doctor default/billing acl.tar.xz").stdout, "billing was purged by ");
    assert!(!ask("doctor --until 126 web noacl.tar.xz").stdout.contains("web was"));
    assert!(!ask("doctor --until 100 billing noacl.tar.xz").expect_code(0).stdout.contains("billing was"));
}

#[test]
#[ignore = "runs in CI"]
fn ended_and_open_problems_cannot_be_mistaken() {
    let all = ask("doctor --all billing-old acl.tar.xz").stdout;
    has(&all, "Ended:\n- billing-old was down: at worst 0 of 1 running\n  billing-old failed");
    has(&ask("doctor --all cart acl-end.tar.xz").stdout, "- shop/cart was down: at worst 0 of 2 running");
    has(&all, "until 18:22:2");
    let front = ask("acl.tar.xz").stdout;
    assert!(front.contains("Open now: 2 errors") && !front.contains("is right"), "{front}");
}

#[test]
fn an_empty_sender_is_explained_only_without_acls() {
    has(&ask("history noacl.tar.xz").stderr, "no ACL tokens");
    assert!(!ask("history acl.tar.xz").stderr.contains("no ACL tokens"));
}

#[test]
#[ignore = "runs in CI"]
fn spec_finds_a_version_by_its_tag() {
    let spec = |version: &str| ask(&format!("spec --json --version {version} checkout acl.tar.xz"));
    assert_eq!(spec("golden").expect_code(0).stdout, spec("0").stdout);
    has(&spec("silver").expect_code(2).stderr, "its tags are golden");
}

#[test]
#[ignore = "runs in CI"]
fn a_report_tallies_only_its_range() {
    let page = ask("report -o - --since 346 --until 346 acl.tar.xz").stdout;
    let (tally, _) = page.split_once("What fills the log").unwrap().1.split_once("</table>").unwrap();
    assert_eq!(tally.matches("scope=\"row\"").count(), 1, "{tally}");
    has(tally, ">JobRegister<");
}

#[test]
fn two_distant_backups_are_compared_in_a_few_lines() {
    let short = ask("diff before.snap during.snap").expect_code(1).stdout;
    has(&short, "node worker-b (2ec0a0f8) changed: SchedulingEligibility eligible → ineligible");
    assert!(short.lines().count() < 30, "{short}");
    has(&ask("diff --tables Allocs before.snap during.snap").stdout, " deleted ");
}

//! A running task is not always a working one, and a task that Nomad cannot see is not always a dead one.

use std::collections::BTreeSet;

use raftscope::replay::Purpose;
use serde_json::Value;
use tempfile::TempDir;

use super::{
    CHECKS_A, CHECKS_B, CHECKS_B_END, SERVING, SERVING_END, STORE_DAY, STORE_DAY_END, all_of, all_problems, names,
    open_of, paragraphs_about, printed, problems, problems_at, report, sentences,
};
use crate::metrics::Metrics;
use crate::report::markdown::markdown;
use crate::support::commands::{fixture, run, run_to};
use crate::support::recordings;
use crate::support::sampled_shares::review_cells;
use crate::support::sampling;
use crate::support::transcript::snapshot;

const GROUP_DOWN: &str = "reports/group-down/raft.tar.xz";

fn outages(job: &str, problems: Vec<Value>) -> Vec<Value> {
    let mut all = all_of(job, problems);
    all.retain(|problem| problem["availability"].is_object());
    all
}

#[track_caller]
fn only_outage(job: &str, problems: Vec<Value>) -> Value {
    let [outage] = &outages(job, problems)[..] else { panic!("{job} must have one outage") };
    outage.clone()
}

/// Returns the seconds in which the job was down, and those in which its state was unknown.
fn times(problem: &Value) -> [i64; 2] {
    ["down_seconds", "unknown_seconds"].map(|key| problem["availability"][key].as_i64().unwrap())
}

fn summary(evidence: &str, job: &str, until: &str) -> String {
    report(evidence, &["--until", until, job])["summary"].as_str().unwrap().to_owned()
}

/// Adds each source to one ledger, in order, and returns the ledger's path.
fn ledger(dir: &TempDir, sources: &[&[&str]]) -> String {
    let path = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    for source in sources {
        run(&[&["audit", "--db", &path], *source].concat());
    }
    path
}

#[test]
#[ignore = "slow"]
fn restarts_by_a_check_are_one_outage_even_through_failed_starts() {
    // The service did not answer for 14 minutes and 56 seconds. Its check first stopped it after 10 seconds.
    let outage = only_outage("gateway", problems_at(CHECKS_B, CHECKS_B_END));
    assert_eq!([&outage["since"]["index"], &outage["until"]["index"]], [352, 1340]);
    assert!((880..896).contains(&times(&outage)[0]), "{outage}");
}

#[test]
#[ignore = "slow"]
fn a_run_is_unknown_until_it_outlasts_the_check_that_stopped_the_last_one() {
    // A deploy replaces the fourth allocation of shop-10 four seconds after its start.
    let replaced = only_outage("shop-10", problems_at(SERVING, SERVING_END));
    assert_eq!(times(&replaced), [35, 4]);
    let open = only_outage("shop-12", problems_at(SERVING, 457));
    assert!(open["open"] == true && times(&open)[1] >= 15, "{open}");
}

/// `sessions` has checks, so its summary must not call it healthy.
#[test]
#[ignore = "slow"]
fn a_job_with_checks_is_running_and_only_one_without_is_healthy() {
    assert_eq!(report(CHECKS_A, &["--until", "700", "sessions"])["condition"], "healthy");
    snapshot!([summary(CHECKS_A, "sessions", "700"), summary(GROUP_DOWN, "mart", "-1")].join("\n"));
}

#[test]
#[ignore = "slow"]
fn an_allocation_that_misses_its_deadline_has_not_worked_since_its_start() {
    let outage = only_outage("cart", problems_at(CHECKS_B, CHECKS_B_END));
    assert_eq!([&outage["since"]["index"], &outage["until"]["index"]], [245, 330]);
    // The verdict came after 50 seconds, and the rollback 10 seconds later.
    let [down, unknown] = times(&outage);
    assert!((49..=53).contains(&down) && (59..=61).contains(&(down + unknown)), "{outage}");
    assert!(outages("cart", problems_at(CHECKS_B, 260)).is_empty(), "nothing had shown the failure yet");
}

#[test]
#[ignore = "slow"]
fn a_lost_allocation_that_ran_on_turns_downtime_into_unknown_time_also_in_a_ledger() {
    assert!(times(&only_outage("shop-13", problems_at(SERVING, 520)))[0] > 20);
    assert_eq!(times(&only_outage("shop-13", problems_at(SERVING, SERVING_END))), [1, 32]);

    let dir = TempDir::new().unwrap();
    let log = fixture(SERVING);
    let ledger = ledger(&dir, &[&["--until", "520", &log], &[&log]]);
    let stored = run(&["doctor", "--all", "--json", "shop-13", &ledger]).json();
    assert_eq!(stored["problems"].as_array().unwrap().iter().map(times).collect::<Vec<_>>(), [[1, 32]]);
    let answer = run(&["doctor", "--all", "shop-13", &ledger]);
    snapshot!(format!("{answer}{:?}", review_cells(&markdown(&[&ledger]), "shop-13").unwrap()));
}

#[test]
#[ignore = "slow"]
fn a_ledger_that_grows_in_steps_has_the_corrected_shortfalls_of_the_log() {
    let shortfalls = |path: &str| {
        let lines = run_to(0, &["history", "--all", "--format=ndjson", path]).ndjson();
        let own = lines.iter().filter(|line| line["kind"] == "shortfall");
        own.map(|line| format!("{} {} {}", line["index"], line["job"], line["text"])).collect::<BTreeSet<_>>()
    };
    let logs = [(SERVING, 70), (CHECKS_A, sampling::size(500, 250)), (CHECKS_B, 350)];
    for (evidence, step) in logs.into_iter().take(sampling::size(2, logs.len())) {
        let dir = TempDir::new().unwrap();
        let log = fixture(evidence);
        let last = recordings::open(log.as_ref(), Purpose::History).unwrap().last().0;
        for until in (step..last).step_by(step as usize) {
            ledger(&dir, &[&["--until", &until.to_string(), &log]]);
        }
        let stored = shortfalls(&ledger(&dir, &[&[&log]]));
        let whole = shortfalls(&log);
        let different: Vec<_> = stored.symmetric_difference(&whole).collect();
        assert!(whole.len() > 10 && different.is_empty(), "{evidence}: {different:#?}");
    }
}

#[test]
#[ignore = "slow"]
fn a_late_report_corrects_an_earlier_outage_and_keeps_the_time_before_it() {
    let evidence = "incidents/flapping-datacenter/raft.tar.zst";
    // The client that was lost at entry 474 returns after the job's next outage has begun.
    let scores = outages("scores", all_problems(evidence));
    assert!(scores.len() == 2 && scores.iter().all(|outage| outage["shortfall"]["unknown"] == 1), "{scores:?}");
    // A deployment makes the job short at entry 889. Only the time from the loss of a node at entry 960 is corrected.
    snapshot!(printed("history prod/images", evidence));
}

#[test]
fn a_reboot_dates_the_outage_by_the_start_of_the_client() {
    let outage = only_outage("web", all_problems("reports/host-rebooted/raft.tar.xz"));
    snapshot!(sentences(&outage));
    assert_eq!((times(&outage), &outage["since"]["or_earlier"]), ([33, 0], &Value::Bool(true)));
}

#[test]
#[ignore = "slow"]
fn a_returning_node_creates_no_problems_in_the_past() {
    let checks = names(&all_problems(CHECKS_A));
    assert!(checks.contains(&"node_down worker-2".to_owned()), "{checks:?}");
    assert!(!checks.iter().any(|name| name.starts_with("still_running") || name.starts_with("stale_service")));
}

#[test]
#[ignore = "slow"]
fn a_success_during_a_gap_ends_a_crash_loop() {
    let [log, backup] =
        ["raft.tar.xz", "backup.snap"].map(|file| fixture(&format!("reports/gap-batch-success/{file}")));
    let dir = TempDir::new().unwrap();
    let open_checks = |source: &str| {
        let ledger = ledger(&dir, &[&[source]]);
        run(&["doctor", "-r", "--jq", ".problems[].check", "retry", &ledger]).stdout
    };
    assert_eq!(open_checks(&log), "crash_loop\n");
    assert_eq!(open_checks(&backup), "");
}

#[test]
#[ignore = "runs in CI"]
fn a_group_that_is_down_counts_although_another_was_short_before() {
    let dir = TempDir::new().unwrap();
    let review = markdown(&[&ledger(&dir, &[&[&fixture(GROUP_DOWN)]])]);
    for job in ["shop", "mart"] {
        let outage = only_outage(job, all_problems(GROUP_DOWN));
        assert!(outage["outage"] == true && (77..=79).contains(&times(&outage)[0]), "{outage}");
        assert!(review_cells(&review, job).unwrap()[0].starts_with("6"), "{review}");
    }
    let metrics = run_to(0, &["doctor", "--format=prometheus", "--until=58", &fixture(GROUP_DOWN)]).stdout;
    let down = Metrics::parse(&metrics).by("job_down", "job_id");
    assert_eq!([down["shop"], down["mart"], down["web"]], [1.0, 1.0, 0.0]);
}

#[test]
#[ignore = "slow"]
fn a_disconnect_and_a_preemption_by_design_are_warnings() {
    let kiosk = only_outage("kiosk", problems_at(STORE_DAY, STORE_DAY_END));
    assert_eq!([&kiosk["severity"], &kiosk["ending"]["kind"]], ["warning", "reconnected"]);
    assert_eq!((times(&kiosk), &kiosk["outage"]), ([0, 117], &Value::Bool(false)));
    assert_eq!(only_outage("thumbnail-filler", problems_at(STORE_DAY, STORE_DAY_END))["severity"], "warning");
}

#[test]
#[ignore = "slow"]
fn a_service_still_yields_after_its_preempted_allocations_are_collected() {
    let after = problems("reports/preemption-collected/raft.tar.xz", &["consul-gateway", "--until", "2249"]);
    assert_eq!(after.iter().map(|problem| &problem["severity"]).collect::<Vec<_>>(), ["warning"]);
}

#[test]
#[ignore = "slow"]
fn exits_with_0_are_one_warning_by_design_and_one_error_once_they_begin() {
    assert_eq!(only_outage("mailer", problems_at(STORE_DAY, STORE_DAY_END))["severity"], "warning");
    let begun = only_outage("receipts", problems_at(STORE_DAY, STORE_DAY_END));
    assert_eq!([&begun["check"], &begun["severity"]], ["crash_loop", "error"]);
    assert_eq!(begun["cause"]["index"], 2305);
}

#[test]
#[ignore = "slow"]
fn a_repeating_failure_keeps_its_page_between_the_failures() {
    // The node of rabbitmq goes down at entries 2265, 2472, 2605 and 2782, and is back in between.
    let open = |entry| open_of("rabbitmq", problems_at(STORE_DAY, entry)).swap_remove(0);
    let first = open(2300);
    for until in [2480, 2600, 2780, STORE_DAY_END] {
        let later = open(until);
        assert_eq!([&later["id"], &later["severity"]], [&first["id"], &Value::from("error")], "at {until}");
    }
    let incident = run(&["doctor", "--until", "2780", &fixture(STORE_DAY)]).stdout;
    snapshot!(paragraphs_about("prod/rabbitmq", &incident));
    // Each of the three allocations has run out of memory twice.
    assert_eq!(problems(STORE_DAY, &["search", "--until", "08:26:40"])[0]["severity"], "error");
}

//! Runs of `nomad-restart` that overlap with other things, and the worst moment of a shortfall.

use serde_json::{Value, json};

use crate::history::command::{history, listing_at};
use crate::support::commands::{check_schema, fixture, run_to};
use crate::support::transcript::snapshot;

const OVERLAPS: &str = "nomad_restart/overlaps.tar.xz";
const DRAINED: &str = "post-mortem/acl.tar.xz";

/// The first eight characters of each allocation, by batch.
fn allocs(restart: &Value) -> Value {
    let ids = |batch: &Value| -> Value {
        batch["allocs"].as_array().unwrap().iter().map(|id| &id.as_str().unwrap()[..8]).collect()
    };
    restart["batches"].as_array().unwrap().iter().map(ids).collect()
}

fn texts<'v>(rows: impl IntoIterator<Item = &'v Value>, key: &str) -> Vec<&'v str> {
    rows.into_iter().map(|row| row[key].as_str().unwrap()).collect()
}

#[test]
#[ignore = "runs in CI"]
fn each_run_has_its_own_requests_counts_and_duration() {
    let found = run_to(0, &["restarts", "--json", "--single", "--min-running", "50%", &fixture(OVERLAPS)]).json();
    check_schema("restarts", &found);
    let all = found["restarts"].as_array().unwrap();
    let of = |job: &str| all.iter().filter(|restart| restart["job"] == job).collect::<Vec<_>>();
    let least = |restart: &Value| ["group", "min_running", "count"].map(|key| restart["least"][key].clone());

    assert_eq!(json!(of("sys").into_iter().map(least).collect::<Vec<_>>()), json!([["g", 2, 3], ["g", 2, 3]]));

    let [careful, careless] = of("groups")[..] else { panic!("{:?}", of("groups")) };
    assert_eq!(json!([least(careful), careful["below"]]), json!([["api", 1, 2], null]));
    assert_eq!(json!([least(careless), careless["below_group"]]), json!([["api", 0, 2], "api"]));
    assert_eq!(careless["below"]["lowest"], 0);

    let again: Vec<_> = of("again2").iter().map(|run| json!([run["by"], run["status"], allocs(run)])).collect();
    let batches = json!([["d5ca3146"], ["016b8f56"]]);
    assert_eq!(again[2..], [json!(["alice", "cancelled", batches]), json!(["bob", "complete", batches])]);

    let [manual, run] = of("byhand")[..] else { panic!("{:?}", of("byhand")) };
    assert_eq!(json!([manual["by"], allocs(manual)]), json!([null, [["e3120ad5"]]]));
    assert!(manual["cut_off"].is_null(), "the job was stopped later");
    assert_eq!(json!([run["by"], allocs(run)]), json!(["alice", [["e3120ad5"], ["b2466de7"]]]));
    assert_eq!(all.iter().filter(|restart| restart["run_id"].is_null()).count(), 1);

    assert_eq!(["slow", "lost"].map(|job| of(job)[0]["duration_s"].as_f64().unwrap().round()), [50.0, 56.0]);
}

#[test]
#[ignore = "runs in CI"]
fn a_manual_restart_during_a_run_is_not_part_of_it() {
    // Moves the request from four seconds before the run to three seconds after its first write.
    let moved = "(.Alloc[].TaskStates[].Events[].Time | select(. == 1798224807959574060)) = 1798224814500000000";
    let (patches, log) =
        ([2210, 2211, 2234, 2239, 2246].map(|index| format!("--patch={index}: {moved}")), fixture(OVERLAPS));
    let mut args = vec!["restarts", "--format=ndjson", "--single", "--until=2370", "--filter=job=byhand"];
    args.extend(patches.iter().chain([&log]).map(String::as_str));
    let found: Vec<_> = run_to(0, &args).ndjson().iter().map(|r| json!([r["id"], r["by"], allocs(r)])).collect();
    assert_eq!(
        json!(found),
        json!([["byhand@2210", null, [["e3120ad5"]]], ["byhand@2234", "alice", [["e3120ad5"], ["b2466de7"]]]])
    );
}

#[test]
#[ignore = "runs in CI"]
fn a_run_says_who_paused_resumed_and_cancelled_it() {
    let log = fixture(OVERLAPS);
    let story = run_to(0, &["restarts", "--json", "--id", "82bf1d48", &log]).json();
    check_schema("restarts", &story);
    let own = story["steps"].as_array().unwrap().iter().filter(|step| step["alloc"].is_null());
    snapshot!(format!(
        "{}\n\n{}",
        texts(own, "what").join("\n"),
        run_to(0, &["restarts", "--filter", "job=two", &log])
    ));
}

#[test]
#[ignore = "slow"]
fn a_run_is_one_act_in_the_history_of_the_cluster() {
    let log = fixture(OVERLAPS);
    let writes = |events: &[Value], job: &str| -> Vec<u64> {
        let own = events.iter().filter(|event| event["object"] == format!("nomad-restart/{job}"));
        own.map(|event| event["index"].as_u64().unwrap()).collect()
    };
    let events = history(&[&log]);
    assert!(events.is_sorted_by_key(|event| event["index"].as_u64()));
    // Only the start that lost against another one is left.
    assert_eq!(writes(&events, "two"), [1251]);
    let of = |job: &'static str| events.iter().filter(move |event| event["job"] == job);
    assert_eq!(texts(of("byhand"), "kind"), ["registered", "alloc_restarted", "restarted", "stopped", "purged"]);
    let runs = ["two", "groups", "sys"].into_iter().flat_map(of).filter(|event| event["kind"] == "restarted");
    snapshot!(texts(runs, "text").join("\n"));
    for keeps in ["--all", "variable:nomad-restart/byhand"] {
        assert_eq!(writes(&history(&[keeps, &log]), "byhand").len(), 15, "{keeps}");
    }
    assert_eq!(writes(&history(&["--by", "ops", &log]), "two"), [1651]);
    assert_eq!(writes(&history(&["--since", "2360", &log]), "byhand"), [2360, 2366, 2367]);
}

#[test]
fn a_shortfall_has_the_wanted_count_of_its_worst_moment() {
    snapshot!(listing_at(&[171], &format!("checkout {DRAINED}")));
}

#[test]
#[ignore = "runs in CI"]
fn an_ended_problem_keeps_its_worst_moment() {
    let report = run_to(1, &["doctor", "--all", "--json", &fixture(DRAINED)]).json();
    let ended =
        report["problems"].as_array().unwrap().iter().filter(|p| p["check"] == "unplaceable" && p["open"] == false);
    snapshot!(texts(ended, "text").join("\n"));
}

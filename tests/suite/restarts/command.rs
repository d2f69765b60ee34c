//! `restarts` on the recorded logs.

use std::io::{BufRead, BufReader, Read};

use crate::support::commands::{check_schema, fixture, run_line, run_to};
use crate::support::restart_log::RestartLog;
use crate::support::transcript::{refusals, snapshot, transcript_to};
use serde_json::{Value, json};

fn case(name: &str) -> Value {
    serde_json::from_str(&std::fs::read_to_string(fixture(name)).unwrap()).unwrap()
}

fn seconds(time: &Value) -> f64 {
    time.as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_nanosecond() as f64 / 1e9
}

/// The batches of a restart as lists of allocation IDs, cut to `len` characters.
fn batches(restart: &Value, len: usize) -> Vec<Vec<String>> {
    let ids =
        |b: &Value| b["allocs"].as_array().unwrap().iter().map(|a| a.as_str().unwrap()[..len].to_owned()).collect();
    restart["batches"].as_array().unwrap().iter().map(ids).collect()
}

#[test]
fn both_restarts_of_the_real_cluster_are_found_and_nothing_else() {
    let recorded = case("oracles/real-2.0.5/restarts.json");
    let recorded = recorded["restarts"].as_array().unwrap();
    for server in ["oracles/real-2.0.5/s1", "oracles/real-2.0.5/s3.tar.gz"] {
        let document = run_to(0, &["restarts", "--json", &fixture(server)]).json();
        check_schema("restarts", &document);
        let found = document["restarts"].as_array().unwrap();
        assert_eq!(found.len(), recorded.len(), "{server}");
        for (found, recorded) in found.iter().zip(recorded) {
            for key in ["namespace", "job", "group", "kind"] {
                assert_eq!(found[key], recorded[key]);
            }
            assert_eq!((&found["status"], &found["batch_size"]), (&json!("complete"), &json!(2)));
            let expected: Vec<Vec<String>> = serde_json::from_value(recorded["batches"].clone()).unwrap();
            assert_eq!(batches(found, 8), expected);
            let off = |a: f64, b: f64| (a - b).abs();
            assert!(off(found["batch_wait_s"].as_f64().unwrap(), recorded["batch_wait_s"].as_f64().unwrap()) < 1.0);
            // The command line printed whole seconds.
            for key in ["started", "finished"] {
                assert!(off(seconds(&found[key]).floor(), seconds(&recorded[key])) < 1.0, "{key}");
            }
            let Some(replaced) = recorded["replaced_by"].as_object() else { continue };
            for batch in found["batches"].as_array().unwrap() {
                for steps in batch["steps"].as_array().unwrap() {
                    let old = &steps["alloc"].as_str().unwrap()[..8];
                    let new = &steps["replacement"].as_str().unwrap()[..8];
                    assert_eq!(replaced[old], new);
                    let running = seconds(&steps["running"]["time"]).floor();
                    assert!(off(running, seconds(&recorded["running_at"][new])) < 1.0);
                }
                assert!(batch["next_began_before_running"] != true);
                assert_eq!((&batch["min_running"], &batch["count"]), (&json!(2), &json!(4)));
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_busy_cluster_had_three_restarts_and_many_single_ones() {
    let found = run_to(0, &["restarts", "--json", "-q", &fixture("history/real-1.10.5/raft.db.xz")]).json();
    let restarts = found["restarts"].as_array().unwrap();
    let told: Vec<_> = restarts.iter().map(|r| (r["job"].as_str().unwrap(), batches(r, 8))).collect();
    let batches = |batches: &[&[&str]]| -> Vec<Vec<String>> {
        batches.iter().map(|batch| batch.iter().map(|id| (*id).to_owned()).collect()).collect()
    };
    // As restarts.log has them. The calls of one batch may come in in any order.
    let one_by_one: [&[&str]; 5] = [&["eda41556"], &["4f21e88a"], &["288df0f2"], &["dda2a53e"], &["c037533d"]];
    assert_eq!(
        told,
        [
            ("svc-b", batches(&one_by_one)),
            ("svc-a", batches(&[&["263c5854", "de8c5e8a"]])),
            ("svc-a", batches(&[&["9fa0a497", "1bb410cb"], &["ad24998a"]])),
        ]
    );
    let statuses: Vec<_> = restarts.iter().map(|restart| &restart["status"]).collect();
    assert_eq!(statuses, ["failed", "failed", "complete"], "two ended with an allocation that was not found");
    assert_eq!(restarts[2]["batches"][0]["next_began_before_running"], false);
}

#[test]
fn restarts_by_nomad_restart_are_told_from_others() {
    let found = run_to(0, &["restarts", "--json", "-q", &fixture("nomad_restart/raft.db.xz")]).json();
    check_schema("restarts", &found);
    let restarts = found["restarts"].as_array().unwrap();
    let told: Vec<_> = restarts.iter().map(|r| (&r["variable"], &r["kind"], &r["status"], batches(r, 8))).collect();
    let variable = json!("nomad-restart/web");
    let complete = json!("complete");
    let batches = |batches: &[&[&str]]| -> Vec<Vec<String>> {
        batches.iter().map(|batch| batch.iter().map(|id| (*id).to_owned()).collect()).collect()
    };
    // The driver of the first one was killed during the second batch, and another one took over.
    let one_by_one: [&[&str]; 4] = [&["c9566f7f"], &["1c160036"], &["d45dce88"], &["284b2786"]];
    // In the order in which the server got the calls.
    let in_pairs: [&[&str]; 2] = [&["c9566f7f", "1c160036"], &["284b2786", "d45dce88"]];
    assert_eq!(told[0], (&variable, &json!("in_place"), &complete, batches(&one_by_one)));
    assert_eq!(told[1], (&variable, &json!("reschedule"), &complete, batches(&in_pairs)));
    assert_eq!((told.len(), told[2].0), (3, &Value::Null));
    let all = restarts.iter().flat_map(|restart| restart["batches"].as_array().unwrap());
    assert!(all.take(6).all(|batch| batch["next_began_before_running"] != true));
}

/// The statuses of a job's restarts, in order.
fn statuses<'d>(document: &'d Value, job: &str) -> Vec<&'d Value> {
    let of_job = document["restarts"].as_array().unwrap().iter().filter(|restart| restart["job"] == job);
    of_job.map(|restart| &restart["status"]).collect()
}

#[test]
#[ignore = "runs in CI"]
fn a_run_without_labels_has_a_sender_and_only_a_proven_ending() {
    let log = fixture("nomad_restart/unlabelled.tar.xz");
    let ran = run_to(0, &["restarts", "--json", &log]);
    snapshot!(ran.stderr);
    let found = ran.json();
    check_schema("restarts", &found);
    for (status, jobs) in [
        ("complete", &["kill", "ours", "multi", "rmin", "system"][..]),
        ("failed", &["resume-failed", "replace-unhealthy"]),
        ("unknown", &["stop", "upd", "purge", "pause", "rstop", "rscale"]),
    ] {
        for job in jobs {
            assert_eq!(statuses(&found, job), [status], "{job}");
        }
    }
    assert_eq!(statuses(&found, "scale"), ["complete", "unknown"]);
    for restart in found["restarts"].as_array().unwrap() {
        assert_eq!(restart["by"].as_str(), (restart["job"] != "native").then_some("alice-least"));
    }
    let others = run_to(0, &["restarts", "--json", "--filter", "by!=alice-least", &log]).json();
    assert_eq!(others["restarts"].as_array().unwrap().len(), 1);
}

#[test]
fn a_run_with_labels_has_its_senders_its_id_and_its_ending() {
    let log = fixture("nomad_restart/labelled.raft.db.xz");
    let found = run_to(0, &["restarts", "--json", &log]).json();
    check_schema("restarts", &found);
    assert_eq!(statuses(&found, "web"), ["complete", "cancelled", "paused"]);
    assert_eq!(statuses(&found, "resume-failed"), ["failed"]);
    assert_eq!(statuses(&found, &"x".repeat(115)), ["complete"]);
    let resumed = &found["restarts"][0];
    assert_eq!((&resumed["by"], &resumed["continued_by"]), (&json!("deploy"), &json!(["on-call"])));
    assert_eq!(run_to(0, &["restarts", "--json", "--id", "88636", &log]).json()["restart"]["job"], "consul");
}

#[test]
fn the_built_restart_in_place_equals_its_case() {
    let case = case("oracles/restart_inplace/case.json");
    let found = run_to(0, &["restarts", "--json", &fixture("oracles/restart_inplace")]).json();
    check_schema("restarts", &found);
    assert_eq!(found["restarts"].as_array().unwrap().len(), 1);
    let batches = found["restarts"][0]["batches"].as_array().unwrap();
    let expected = case["expected"]["restart_batches"].as_array().unwrap();
    assert_eq!(batches.len(), expected.len());
    for (batch, expected) in batches.iter().zip(expected) {
        for key in ["allocs", "first_index", "last_index"] {
            assert_eq!(batch[key], expected[key], "{key}");
        }
        let signaled: Vec<f64> =
            batch["steps"].as_array().unwrap().iter().map(|s| seconds(&s["signaled"]["time"])).collect();
        let at: Vec<i64> = serde_json::from_value(expected["signaled_at_ns"].clone()).unwrap();
        assert_eq!(signaled, at.iter().map(|t| *t as f64 / 1e9).collect::<Vec<_>>());
    }
}

#[test]
fn the_built_overlap_equals_its_case_with_its_indexes() {
    let case = case("oracles/job_restart_overlap/case.json");
    let found = run_to(0, &["restarts", "--json", &fixture("oracles/job_restart_overlap")]).json();
    check_schema("restarts", &found);
    assert_eq!(found["restarts"].as_array().unwrap().len(), 1);
    let batches = found["restarts"][0]["batches"].as_array().unwrap();
    let timeline = case["expected"]["restart_timeline"].as_array().unwrap();
    assert_eq!(batches.len(), timeline.len());
    for (batch, expected) in batches.iter().zip(timeline) {
        let steps = &batch["steps"][0];
        for key in ["alloc", "replacement"] {
            assert_eq!(steps[key], expected[key]);
        }
        for (ours, theirs) in [
            ("transition", "transition_index"),
            ("stopped", "stopped_index"),
            ("complete", "old_complete_index"),
            ("running", "replacement_running_index"),
        ] {
            assert_eq!(steps[ours]["index"], expected[theirs]);
        }
    }
    let overlaps: Vec<Value> = batches
        .windows(2)
        .filter(|w| w[0]["next_began_before_running"] == true)
        .map(|w| {
            json!({"alloc": w[1]["allocs"][0], "before_replacement_of": w[0]["allocs"][0],
                   "replacement_running_index": w[0]["running_index"], "stopped_index": w[1]["steps"][0]["stopped"]["index"],
                   "transition_index": w[0]["next_index"]})
        })
        .collect();
    assert_eq!(json!(overlaps), case["expected"]["overlaps"]);
    let least: Vec<&Value> = batches.iter().map(|b| &b["min_running"]).collect();
    assert_eq!(least, [2, 1, 1], "one of three for a while, as the story says");
}

#[test]
fn other_cases_hold_no_restart() {
    for name in ["oracles/healthy", "horizontal_hey", "oracles/child_comes_back", "oracles/real-1.0.4/s2"] {
        let found = run_to(0, &["restarts", "--rules", "1.0.4", "--json", &fixture(name)]).json();
        assert_eq!(found["restarts"], json!([]), "{name}");
    }
}

#[test]
fn a_log_that_ends_within_a_restart_says_so() {
    let real = fixture("oracles/real-2.0.5/s1");
    let cut = run_to(0, &["restarts", "--last-index", "95", "--json", &real]);
    let restarts = cut.json()["restarts"].clone();
    assert_eq!((&restarts[0]["status"], &restarts[0]["cut_off"]), (&json!("complete"), &Value::Null));
    assert_eq!((&restarts[1]["status"], &restarts[1]["cut_off"]), (&json!("running"), &json!(true)));
    snapshot!(cut.messages());
}

#[test]
#[ignore = "runs in CI"]
fn the_formats_say_the_same_and_the_table_fits_a_hundred_columns() {
    let real = fixture("oracles/real-2.0.5/s1");
    let json = run_to(0, &["restarts", "--json", &real]).json();
    let rows = run_to(0, &["restarts", "--format", "ndjson", &real]).ndjson();
    assert_eq!(json["restarts"], Value::from(rows));
    let csv = run_to(0, &["restarts", "--format", "csv", &real]).stdout;
    assert_eq!(csv::Reader::from_reader(csv.as_bytes()).records().count(), 2);
    for case in [
        "oracles/real-2.0.5/s1",
        "oracles/restart_inplace",
        "oracles/job_restart_overlap",
        "oracles/job_restart_request",
    ] {
        let table = run_to(0, &["restarts", &fixture(case)]).stdout;
        assert!(table.lines().count() > 1 && table.lines().all(|l| l.chars().count() <= 100), "{table}");
    }
    // Only the second table has a column for the threshold.
    snapshot!(transcript_to(0, &["restarts oracles/real-2.0.5/s1", "restarts --min-running 3 oracles/real-2.0.5/s1"]));
}

#[test]
fn one_restart_is_told_step_by_step() {
    let overlap = fixture("oracles/job_restart_overlap");
    let story = run_to(0, &["restarts", "--id", "prod/storefront@20", "--json", &overlap]).json();
    check_schema("restarts", &story);
    let indexes: Vec<u64> = story["steps"].as_array().unwrap().iter().map(|s| s["index"].as_u64().unwrap()).collect();
    assert_eq!(indexes, [20, 21, 23, 30, 31, 33, 35, 40, 41, 43, 45, 55]);
    snapshot!(run_line(0, "restarts --id prod oracles/job_restart_overlap"));
    snapshot!(refusals(&[
        "restarts --id web@1 oracles/job_restart_overlap",
        "restarts --id web@8 oracles/real-2.0.5/s1"
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn filters_and_ranges_choose_restarts() {
    let real = fixture("oracles/real-2.0.5/s1");
    let ids = |args: &[&str]| {
        let rows = run_to(0, &[&["restarts", "--format", "ndjson", "-q"], args, &[&real]].concat()).ndjson();
        rows.iter().map(|r| r["id"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(ids(&["--filter", "job=web"]), ["web@80", "web@85"]);
    assert_eq!(ids(&["--filter", "alloc=34b015a4*"]), ["web@85"]);
    assert_eq!(ids(&["--filter", "type=AllocClientUpdate"]), ["web@80"]);
    assert_eq!(ids(&["--filter", "namespace=prod"]), [""; 0]);
    assert_eq!(ids(&["--since", "100"]), ["web@85"]);
    assert_eq!(ids(&["--limit", "1"]), ["web@80"]);
    snapshot!(refusals(&["restarts --min-running 200% oracles/real-2.0.5/s1"]));
}

const NAMED: [&str; 2] = ["--message-type", "47=JobRestartRequestType"];

#[test]
fn the_entries_of_the_early_design_equal_their_case() {
    let case = case("oracles/job_restart_request/case.json");
    let path = fixture("oracles/job_restart_request");
    // Other versions know 47 as something else, or not at all: the name wins.
    for rules in ["1.0.4", "1.2.0", "2.0.5"] {
        let args = ["restarts", "--rules", rules, "--json", &path];
        let document = run_to(0, &[&args[..], &NAMED].concat()).json();
        check_schema("restarts", &document);
        let restarts = document["restarts"].as_array().unwrap();
        let entries: Vec<Value> = restarts
            .iter()
            .flat_map(|restart| {
                assert_eq!(restart["kind"], "entry");
                restart["entries"].as_array().unwrap().iter().map(|entry| {
                    let mut row = json!({"id": restart["id"], "job": format!("{}/{}", restart["namespace"].as_str().unwrap(), restart["job"].as_str().unwrap())});
                    for key in ["index", "term", "status", "restarted"] {
                        row[key] = entry[key].clone();
                    }
                    let none = entry["restarted"] == 0;
                    row["restarted_allocs"] = if none { Value::Null } else { entry["restarted_allocs"].clone() };
                    row
                })
            })
            .collect();
        assert_eq!(json!(entries), case["expected"]["job_restarts"]);
        let status: Vec<&Value> = restarts.iter().map(|r| &r["status"]).collect();
        assert_eq!(status, ["complete", "cancelled"]);
        assert_eq!((&restarts[0]["batch_size"], &restarts[0]["batch_wait_s"]), (&json!(2), &json!(30)));
        assert_eq!(batches(&restarts[0], 36).iter().map(Vec::len).collect::<Vec<_>>(), [2, 2, 2]);
        assert_eq!(batches(&restarts[1], 36).len(), 1);
    }
    // Without the name the entries mean nothing, but the tasks' events still tell of both.
    let plain = run_to(0, &["restarts", "--json", &path]).json();
    let kinds: Vec<&Value> = plain["restarts"].as_array().unwrap().iter().map(|r| &r["kind"]).collect();
    assert_eq!(kinds, ["in_place", "in_place"]);
    assert_eq!(
        batches(&plain["restarts"][0], 8),
        [["5db11b87", "c8549c71"], ["56b8bc73", "889d4ad6"], ["e1d41aab", "e41b77d2"]]
    );
    let table = run_to(0, &[&["restarts", &path][..], &NAMED].concat()).stdout;
    assert!(table.lines().count() == 3 && table.lines().all(|l| l.chars().count() <= 100), "{table}");
}

#[test]
fn the_table_of_restarts_is_a_part_of_the_state() {
    let path = fixture("oracles/job_restart_request");
    let state = |last: &str| run_to(0, &[&["state", "--last-index", last, &path][..], &NAMED].concat()).json();
    assert_eq!(state("13")["JobRestarts"], Value::Null);
    let rows = state("24")["JobRestarts"].clone();
    let brief: Vec<Value> = rows
        .as_array()
        .unwrap()
        .iter()
        .map(|r| json!([r["ID"].as_str().unwrap()[..8], r["Status"], r["CreateIndex"], r["ModifyIndex"]]))
        .collect();
    assert_eq!(brief, [json!(["98d98d90", "running", 23, 23]), json!(["a716b4e0", "complete", 14, 21])]);
    assert!(rows[0].get("AuthToken").is_none(), "{rows}");
    let index = state("24")["Indexes"].as_array().unwrap().iter().find(|i| i["Key"] == "restart").unwrap().clone();
    assert_eq!(index["Value"], 23);
    let unnamed = run_to(0, &["state", &path]).json();
    assert_eq!(unnamed["JobRestarts"], Value::Null);
}

#[test]
fn a_missing_or_malformed_id_of_an_entry_is_refused() {
    let path = fixture("oracles/job_restart_request");
    let mut details = String::new();
    for id in ["\"\"", "\"a716b4e0\"", "null"] {
        let patch = format!("14: .ID = {id}");
        let args = ["audit", "--exit-zero", "--json", "--patch", &patch, &path];
        let findings = run_to(0, &[&args[..], &NAMED].concat()).json()["findings"].clone();
        let refused = findings.as_array().unwrap().iter().find(|f| f["kind"] == "rejected_entry").unwrap().clone();
        assert_eq!(refused["index"], 14);
        details += &format!("{id}: {}\n", refused["detail"].as_str().unwrap());
    }
    snapshot!(details);
}

#[test]
fn info_suggests_the_name_where_a_body_has_exactly_that_shape() {
    let path = fixture("oracles/job_restart_request");
    let ran = run_to(0, &["info", "--json", &path]);
    let document = ran.json();
    check_schema("info", &document);
    assert_eq!(document["suggested_options"], json!(["--message-type 47=JobRestartRequestType"]));
    assert!(run_to(0, &["info", &path]).stdout.contains("--message-type 47=JobRestartRequestType"));
    let named = run_to(0, &[&["info", "--json", &path][..], &NAMED].concat()).json();
    assert_eq!(named["suggested_options"], Value::Null);
    for other in ["oracles/real-2.0.5/s1", "oracles/unknown_types", "oracles/healthy"] {
        let ran = run_to(if other == "oracles/unknown_types" { 3 } else { 0 }, &["info", "--json", &fixture(other)]);
        assert_eq!(ran.json()["suggested_options"], Value::Null, "{other}");
    }
}

#[test]
fn logs_filter_the_entries_of_the_early_design_by_what_they_carry() {
    let path = fixture("oracles/job_restart_request");
    let indexes = |filter: &str| {
        let rows = run_to(
            0,
            &[&["logs", "--format", "ndjson", "--filter", "type=47", "--filter", filter, &path][..], &NAMED].concat(),
        )
        .ndjson();
        rows.iter().map(|r| r["Index"].as_u64().unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(indexes("job=storefront").len(), 8);
    assert_eq!(indexes("namespace=prod").len(), 8);
    assert_eq!(indexes("alloc=e41b77d2*"), [20, 21]);
}

#[test]
fn a_restart_below_the_threshold_is_a_finding() {
    let overlap = fixture("oracles/job_restart_overlap");
    let args = |amount: &'static str| ["audit", "--min-running", amount, "--json"];
    let clean = run_to(0, &[&args("1")[..], &[&overlap]].concat()).json();
    check_schema("audit", &clean);
    assert_eq!(clean["verdict"], "clean");
    let found = run_to(1, &[&args("66%")[..], &[&overlap]].concat()).json();
    check_schema("audit", &found);
    let findings = found["findings"].as_array().unwrap();
    assert_eq!(findings.len(), 1);
    let finding = &findings[0];
    for (key, value) in [
        ("kind", json!("restart_below_threshold")),
        ("severity", json!("warning")),
        ("namespace", json!("prod")),
        ("job", json!("storefront")),
        ("group", json!("work")),
        ("value", json!(1)),
        ("index", json!(33)),
        ("until", json!(45)),
        ("entry", json!("AllocClientUpdateRequestType")),
    ] {
        assert_eq!(finding[key], value, "{key}: {finding}");
    }
    assert!(finding["detail"].as_str().unwrap().contains("prod/storefront@20"), "{finding}");
    run_to(0, &["audit", &overlap]);
    run_to(0, &["audit", "--min-running", "1", &overlap]);
    let sarif = run_to(1, &["audit", "--min-running", "3", "--format", "sarif", &overlap]).json();
    assert_eq!(sarif["runs"][0]["results"][0]["ruleId"], "restart_below_threshold");
    snapshot!(refusals(&["audit --min-running none oracles/job_restart_overlap"]));
}

#[test]
fn a_restart_is_followed_until_it_ends() {
    let mut log = RestartLog::new("web", 2, 2);
    log.request_move(0, "alloc-stop");
    let new = log.replace(0);
    let path = log.path();
    let mut child = std::process::Command::new(env!("CARGO_BIN_EXE_raftscope"))
        .args(["restarts", "--id", "web", "--follow", "--format", "ndjson", &path])
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    // The first step shows that the follower has found the restart while it is still under way.
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let mut text = String::new();
    stdout.read_line(&mut text).unwrap();
    log.now += 1.0;
    log.status(0, "complete");
    log.status(new, "running");
    log.now += 1.0;
    log.request_move(1, "alloc-stop");
    let last = log.replace(1);
    log.now += 1.0;
    log.status(1, "complete");
    log.status(last, "running");
    log.path();
    stdout.read_to_string(&mut text).unwrap();
    let output = child.wait_with_output().unwrap();
    let steps: Vec<Value> = text.lines().map(|l| serde_json::from_str(l).unwrap()).collect();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(steps.len(), 8, "{text}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("web@") && text.contains("runs"), "{text}");
}

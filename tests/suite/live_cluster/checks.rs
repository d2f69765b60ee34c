//! Health checks, and the output of tasks.

use serde_json::{Value, json};

use super::server::{Delivery, PlayedCluster, Token};
use super::{diagnosis, problem, reproducible, text};
use crate::support::shown::joined;
use crate::support::transcript::snapshot;

fn is_checks(path: &str) -> bool {
    path.starts_with("client/allocation/")
}

#[test]
fn a_failing_check_is_named_with_its_status() {
    let report = diagnosis(&PlayedCluster::new(Token::Recommended).run_line(1, "doctor --json"));
    let mut shown = Vec::new();
    for (job, check, severity) in
        [("cart", "check_failing", "error"), ("search", "check_failing", "error"), ("warm", "check_warning", "warning")]
    {
        let found = problem(&report, job);
        assert_eq!([&found["check"], &found["severity"]], [check, severity], "{job}");
        assert!(found.get("output").is_none(), "{found}");
        shown.push(text(&found["text"]));
    }
    snapshot!(joined(shown));
    assert_eq!(problem(&report, "cart")["outage"], true);
    assert!(problem(&report, "web").is_null() && problem(&report, "front").is_null());
}

/// Diagnoses `web`, whose checks have this status. Its allocations were placed long ago, unless `change` says otherwise.
fn web_with(status: &'static str, change: fn(&mut Value)) -> Value {
    let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if is_checks(path) {
            answer.edit(|checks| {
                for check in checks.as_object_mut().unwrap().values_mut() {
                    check["Status"] = json!(status);
                }
            });
        } else if path.starts_with("job/web/allocations") {
            answer.edit(|allocs| {
                for row in allocs.as_array_mut().unwrap().iter_mut() {
                    change(row);
                }
            });
        }
    });
    diagnosis(&cluster.run_with(&[], "doctor --json web"))
}

fn place_just_now(alloc: &mut Value) {
    alloc["CreateTime"] = json!(i64::MAX / 2);
}

#[test]
#[ignore = "runs in CI"]
fn the_grace_of_a_new_allocation_ends_with_its_deadline_or_once_it_was_healthy() {
    let is_error = |report: Value| problem(&report, "web")["check"] == "check_failing";
    assert!(is_error(web_with("failure", place_just_now)));
    assert!(is_error(web_with("failure", |alloc| alloc["DeploymentStatus"] = Value::Null)));
    let new = web_with("failure", |alloc| {
        place_just_now(alloc);
        alloc["DeploymentStatus"] = Value::Null;
    });
    let warning = problem(&new, "web");
    snapshot!(text(&warning["text"]));
    assert_eq!([&warning["severity"], &new["standing"], &new["condition"]], ["warning", "starting", "starting"]);
    let pending = web_with("pending", |_| {});
    assert_eq!([&pending["problems"], &pending["standing"]], [&json!([]), &json!("starting")]);
}

#[test]
fn an_update_in_place_gives_no_new_grace_to_an_allocation_that_was_healthy() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        let each = |rows: &mut Value, change: fn(&mut Value)| {
            for row in rows.as_array_mut().unwrap().iter_mut() {
                change(row);
            }
        };
        if is_checks(path) {
            answer.body = answer.body.replace("\"success\"", "\"failure\"");
        } else if path.starts_with("job/web/versions") {
            answer.edit(|job| each(&mut job["Versions"], |version| version["Version"] = json!(1)));
        } else if path.starts_with("job/web/allocations") {
            answer.edit(|allocs| {
                each(allocs, |alloc| {
                    place_just_now(alloc);
                    alloc["DeploymentStatus"] = Value::Null;
                    alloc["JobVersion"] = json!(1);
                });
            });
        }
    });
    assert_eq!(problem(&diagnosis(&cluster.run_line(1, "doctor --json web")), "web")["check"], "check_failing");
}

#[test]
#[ignore = "runs in CI"]
fn the_check_of_an_allocation_that_was_stopped_meanwhile_does_not_count() {
    let with = |field: &'static str, value: Value| {
        PlayedCluster::changed(Token::Recommended, move |path, answer| {
            if path.starts_with("allocation/") {
                answer.edit(|alloc| {
                    if alloc["JobID"] == "cart" {
                        alloc[field] = value.clone();
                    }
                });
            }
        })
    };
    let check_of_cart =
        |cluster: PlayedCluster| problem(&diagnosis(&cluster.run_line(1, "doctor --json")), "cart")["check"].clone();
    assert!(check_of_cart(with("DesiredStatus", json!("stop"))).is_null());
    assert_eq!(check_of_cart(with("ModifyIndex", json!(9999))), "check_failing");
}

#[test]
fn a_client_that_does_not_answer_is_asked_once_and_gives_unknown() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("client/") {
            answer.delivery = Delivery::Never;
        }
    });
    let report = diagnosis(&cluster.run_line(3, "doctor --json --task-logs web"));
    assert!(report["standing"].is_null() && report["summary"].is_null());
    snapshot!(reproducible([text(&report["coverage"]["text"])]));
    assert_eq!(cluster.requests().iter().filter(|request| request.contains("/client/")).count(), 1);
}

#[test]
fn checks_in_consul_are_unknown_without_its_address() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let report = diagnosis(&cluster.run_with(&[("CONSUL_HTTP_ADDR", "")], "doctor --json"));
    assert!(problem(&report, "search").is_null() && report["coverage"]["unread_checks"] == 2);
    snapshot!(reproducible([text(&report["coverage"]["text"])]));
    assert!(!cluster.requests().iter().any(|request| request.contains("/health/")));
}

#[test]
#[ignore = "runs in CI"]
fn task_logs_quote_the_reason_without_the_secrets_of_the_job() {
    let cluster = PlayedCluster::new(Token::Recommended);
    cluster.run_line(1, "doctor");
    assert!(!cluster.requests().iter().any(|request| request.contains("/fs/")));
    let output = cluster.run_line(1, "doctor --task-logs");
    assert!(!output.stdout.contains("hunter2"), "{output}");
    snapshot!(reproducible([output]));
    let report = diagnosis(&cluster.run_line(1, "doctor --json --task-logs"));
    assert_eq!(problem(&report, "api")["output"][0]["origin"], "stderr");
    assert!(text(&problem(&report, "api")["next"]).starts_with("nomad alloc logs -stderr"));
}

#[test]
fn quoted_output_is_bounded_escaped_and_searched_before_it_is_shortened() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("client/fs/logs/") {
            let cut_line = format!("rec74-secret {}", "y".repeat(9000));
            let at_the_limit = format!("{}hunter2-rec74-secret", "x ".repeat(145));
            let hostile = "\x1b]0;title\x07 \x1b[31mhunter2-\x1b[0mrec74-secret https://me:pw@db/a";
            let log = [&cut_line, &at_the_limit, hostile, Token::Recommended.secret()].join("\n");
            answer.set(200, if path.contains("stderr") { " \n" } else { &log });
        }
    });
    let printed = cluster.run_line(1, "doctor --task-logs").stdout;
    assert!(printed.contains("Output: stdout of task api\n") && printed.contains("https://[Credential#"), "{printed}");
    let of_api: Vec<_> =
        printed.lines().skip_while(|line| !line.contains("stdout of task api")).skip(1).take(3).collect();
    assert!(of_api.iter().all(|line| line.trim_start().starts_with("| ") && line.len() < 330), "{of_api:?}");
    assert!(
        ["hunter", "rec74", "\x1b", "\x07", "me:pw"].iter().all(|part| !of_api.concat().contains(part)),
        "{of_api:?}"
    );
}

#[test]
fn only_a_verbose_answer_has_entries_and_limits_that_do_not_matter() {
    let cluster = PlayedCluster::new(Token::Shop);
    let [short, verbose] = ["doctor", "doctor -v"].map(|line| cluster.run_with(&[], line).stdout);
    assert!(!short.contains(", entry ") && verbose.contains(", entry "), "{short}\n{verbose}");
    snapshot!(reproducible([&short, &verbose].map(|answer| answer.trim_end().rsplit("\n\n").next().unwrap())));
}

//! How `--task-logs` presents its excerpt. The tests in `src/support/task_output/` cover the choice of lines and of secrets.

use raftscope::rows::Row;
use raftscope::support::task_output::OutputHider;
use raftscope_client::hiding::CREDENTIAL_FORMS;
use serde_json::{Value, json};

use super::server::{PlayedCluster, Token, recorded_answer};
use super::{diagnosis, problem, text};

const WARNING: &str = "WARNING: the cache is cold\n";
const REASON: &str = "FATAL: tenant acme is unknown";

fn printing(stderr: &str, stdout: &str) -> PlayedCluster {
    let [stderr, stdout] = [stderr, stdout].map(str::to_owned);
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if path.starts_with("client/fs/logs/") {
            let log = if path.contains("stderr") { &stderr } else { &stdout };
            let offset = path.split('&').find_map(|pair| pair.strip_prefix("offset=")).unwrap();
            answer.set(200, &log[log.len().saturating_sub(offset.parse().unwrap())..]);
        }
    })
}

fn quoted_lines(report: &Value, job: &str) -> usize {
    let own = report["problems"].as_array().unwrap().iter().filter(|problem| problem["object"] == job);
    let quotes = own.filter_map(|problem| problem["output"].as_array()).flatten();
    quotes.map(|quote| quote["excerpt"].as_array().unwrap().len()).sum()
}

#[test]
#[ignore = "runs in CI"]
fn a_named_job_gets_eight_lines_and_a_listed_one_three() {
    let cluster = printing(WARNING, &('a'..='z').map(|step| format!("step {step}\n")).collect::<String>());
    assert_eq!(quoted_lines(&diagnosis(&cluster.run_line(1, "doctor --json --task-logs shop/api")), "api"), 8);
    let list = diagnosis(&cluster.run_line(1, "doctor --json --task-logs"));
    assert_eq!([quoted_lines(&list, "api"), quoted_lines(&list, "cart")], [3, 3]);
}

#[test]
#[ignore = "runs in CI"]
fn the_next_command_names_the_stream_with_the_reason() {
    let cluster = printing(WARNING, REASON);
    let report = diagnosis(&cluster.run_line(1, "doctor --json --task-logs"));
    let api = problem(&report, "api");
    assert!(text(&api["next"]).starts_with("nomad alloc logs -stdout -namespace=shop "), "{api}");
    assert_eq!(api["output"][1]["excerpt"], json!([REASON]));
    assert_eq!(api["output"][0]["last_lines"], json!([WARNING.trim()]));
    assert!(!cluster.run_line(1, "doctor --task-logs shop/api").stdout.contains(WARNING));
    assert!(cluster.run_line(1, "doctor --task-logs -v shop/api").stdout.contains(WARNING));
}

#[test]
fn the_key_lines_has_the_condensed_end_of_each_stream_whatever_the_excerpt_is() {
    let frames: String = ('a'..='z').map(|name| format!("\tat {name}.run\n")).collect();
    let cluster = printing("INFO try 1\nINFO try 2\n", &format!("{REASON}\n{frames}"));
    let report = diagnosis(&cluster.run_line(1, "doctor --json --task-logs"));
    let output = &problem(&report, "api")["output"];
    assert_eq!(output[0]["excerpt"], json!([]));
    assert_eq!(output[0]["lines"], json!(["INFO try 2"]));
    assert_eq!(output[1]["lines"], json!([REASON]));
}

#[test]
#[ignore = "runs in CI"]
fn the_cause_is_not_called_unknown_after_a_quoted_error() {
    let cluster = printing(REASON, "");
    let is_unknown_beside = |words: &str, line: &str| {
        let printed = cluster.run_line(1, line).stdout;
        printed.split("\n\n").any(|incident| incident.contains(words) && incident.contains("Cause: unknown"))
    };
    assert!(is_unknown_beside("--task-logs", "doctor -v") && !is_unknown_beside(REASON, "doctor -v --task-logs"));
}

#[test]
fn more_is_read_if_a_stack_trace_fills_the_first_read() {
    let log = format!("{REASON}\n{}", "\tat shop.App.main(App.java:3)\n".repeat(300));
    assert!(printing(&log, "").run_line(1, "doctor --task-logs shop/api").stdout.contains(REASON));
}

#[test]
#[ignore = "runs in CI"]
fn no_format_shows_a_credential() {
    let forms = CREDENTIAL_FORMS.replace("SECRET", "otterquartz");
    let cluster = printing(&forms, &forms);
    for format in ["table", "json", "ndjson", "csv", "prometheus"] {
        let output = cluster.run_with(&[], &format!("doctor --task-logs -v --format {format} shop/api"));
        assert!(output.code < 2 && !(output.stdout + &output.stderr).contains("otter"), "{format}");
    }
}

#[test]
fn a_relative_path_is_readable_unless_it_may_be_a_secret() {
    for (flag, value, is_shown) in [
        ("-x", "../bin/start", true),
        ("-x", "local/start", true),
        ("--config", "conf/app.yml", true),
        ("-x", "migrate.py", true),
        ("-x", "scott/tiger", false),
        ("-x", "./9f3a7c1e5b2d8046", false),
        ("-x", "local/Xw2LpR7kQz8.sh", false),
        ("--password", "./open/sesame", false),
        ("-p", "opensesame.sh", false),
    ] {
        let job = Row::from(json!({"TaskGroups": [{"Tasks": [{"Config": {"args": [flag, value]}}]}]}));
        let printed = OutputHider::for_job(&job).hide(&format!("cannot open {value} now"));
        assert_eq!(printed.contains(value), is_shown, "{flag} {value}: {printed}");
    }
}

#[test]
fn showing_secrets_still_hides_the_own_tokens_and_escapes_controls() {
    let cluster = printing(&format!("password=otter \x07 {} of-consul", Token::Recommended.secret()), "");
    let line = "doctor --task-logs --unsafe-show-secrets shop/api";
    let printed = cluster.run_with(&[("CONSUL_HTTP_TOKEN", "of-consul")], line).stdout;
    assert!(printed.contains(r"| password=otter \u{7} [Token] [Token]"), "{printed}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_short_terminal_gets_every_quoted_line() {
    let cluster = printing(&format!("{REASON}\n\tat shop.App.main(App.java:3)\n"), "");
    let settings = [("NOMAD_ADDR", &*cluster.address), ("NOMAD_TOKEN", Token::Recommended.secret())];
    let shown = crate::cli::terminal::shown(80, 6, &settings, &["doctor", "--live", "--task-logs", "shop/api"]);
    assert!(shown.contains(REASON) && shown.contains("App.java") && shown.contains("Next:"), "{shown}");
}

fn rows_of_api<'l>(list: &'l mut Value, key: &'static str) -> impl Iterator<Item = &'l mut Value> {
    list.as_array_mut().unwrap().iter_mut().filter(move |row| row[key] == "api")
}

fn run_only_version_two(alloc: &mut Value) {
    if alloc["JobVersion"] != 0 {
        alloc["DesiredStatus"] = json!("stop");
        return;
    }
    alloc["JobVersion"] = json!(2);
    alloc["DesiredStatus"] = json!("run");
    alloc["ClientStatus"] = json!("running");
    alloc["TaskStates"] = json!({"api": {"State": "running"}});
}

/// Gives `api` a failed deployment of its crashing version 1, and a version 2 that replaces the record of version 0.
/// Only the description of the deployment can then show a rollback.
fn after_failed_deployment(description: &'static str) -> PlayedCluster {
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if path.starts_with("jobs?") {
            answer.edit(|jobs| {
                for job in rows_of_api(jobs, "ID") {
                    job["JobModifyIndex"] = json!(138);
                }
            });
        } else if path.contains("allocations?") {
            answer.edit(|allocs| {
                for alloc in rows_of_api(allocs, "JobID") {
                    run_only_version_two(alloc);
                }
            });
        } else if path.starts_with("job/api/versions") {
            answer.edit(|body| {
                let restored = &mut body["Versions"][1];
                restored["Version"] = json!(2);
                restored["JobModifyIndex"] = json!(138);
                restored["ModifyIndex"] = json!(138);
            });
        } else if path.contains("deployments?") {
            *answer = recorded_answer(Token::Recommended, "deployments?namespace=%2A");
            answer.edit(|list| {
                list.as_array_mut().unwrap().retain(|own| own["JobID"] == "pay" && own["Status"] == "failed");
                list[0]["JobID"] = json!("api");
                list[0]["JobCreateIndex"] = json!(47);
                list[0]["StatusDescription"] = json!(description);
            });
        } else if path.starts_with("client/fs/logs/") {
            answer.set(200, if path.contains("stdout") { REASON } else { WARNING });
        }
    })
}

#[test]
#[ignore = "runs in CI"]
fn a_version_that_nomad_has_rolled_back_is_quoted() {
    let line = "doctor --json --task-logs shop/api";
    let cluster = after_failed_deployment("Failed due to unhealthy allocations - rolling back to job version 0");
    let report = diagnosis(&cluster.run_with(&[], line));
    assert_eq!(report["rolled_back"]["version"], 1, "{report}");
    assert!(text(&report["rolled_back"]["next"]).starts_with("nomad alloc logs -stdout "), "{report}");
    assert!(cluster.run_with(&[], "doctor --task-logs shop/api").stdout.contains(REASON));
    let replaced = after_failed_deployment("Failed due to unhealthy allocations");
    assert!(diagnosis(&replaced.run_with(&[], line)).get("rolled_back").is_none());
}

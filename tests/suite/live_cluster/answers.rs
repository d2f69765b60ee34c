//! What each command says of a cluster, and how it deals with rights and with changes between its requests.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use super::server::{PlayedCluster, Token, recorded, recorded_answer};
use super::{diagnosis, problem, reproducible, text};
use crate::metrics::Metrics;
use crate::support::commands::{check_sarif, check_schema, run_to};
use crate::support::shown::messages_of;
use crate::support::transcript::snapshot;

#[test]
#[ignore = "runs in CI"]
fn every_problem_of_the_backup_is_found_with_its_cause_and_its_repair() {
    let live = diagnosis(&PlayedCluster::new(Token::Recommended).run_line(1, "doctor --json"));
    let backup = run_to(1, &["doctor", "--json", &recorded("backup.snap")]).json();
    let problems = backup["problems"].as_array().unwrap();
    assert_eq!(problems.len(), 4);
    for whole in problems {
        let own = problem(&live, text(&whole["object"]));
        for field in ["/check", "/severity", "/cause/index", "/cause/basis", "/repair"] {
            assert_eq!(own.pointer(field), whole.pointer(field), "{field} of {}", whole["text"]);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_named_job_gets_the_cause_and_the_repair_of_the_backup() {
    let backup = run_to(1, &["doctor", "--json", &recorded("backup.snap")]).json();
    // The recording has the rows of most jobs only as parts of the whole lists.
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        let parts: Vec<_> = path.split(['/', '?']).collect();
        match parts[..] {
            _ if answer.status != 501 => {}
            ["jobs", _] => *answer = recorded_answer(Token::Recommended, "jobs?namespace=%2A"),
            ["job", "pay", "services", _] => {
                *answer = recorded_answer(Token::Recommended, "service/pay?namespace=shop");
            }
            ["job", _, "services", _] => answer.set(200, "[]"),
            ["job", job, list, _] => {
                let more = if list == "allocations" { "&resources=true" } else { "" };
                *answer = recorded_answer(Token::Recommended, &format!("{list}?namespace=%2A{more}"));
                answer.edit(|rows| rows.as_array_mut().unwrap().retain(|row| row["JobID"] == job.replace("%2F", "/")));
            }
            _ => {}
        }
    });
    for job in ["api", "pay", "ranker", "sweep"] {
        let named = diagnosis(&cluster.run_line(1, &format!("doctor --json {job}")));
        for field in ["/check", "/severity", "/cause/index", "/cause/basis", "/repair"] {
            assert_eq!(problem(&named, job).pointer(field), problem(&backup, job).pointer(field), "{field} of {job}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_suggested_command_works_without_a_log() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let report = diagnosis(&cluster.run_line(1, "doctor --json"));
    assert_eq!(problem(&report, "api")["next"], "raftscope doctor --live --task-logs shop/api");
    assert_eq!(problem(&report, "sweep")["next"], "raftscope audit --live");
    assert_eq!(problem(&report, "ranker")["next"], "nomad job status -namespace=shop ranker");
    let markdown = cluster.run_line(0, "report --format markdown").stdout;
    assert!(markdown.contains("shop/cart") && !markdown.contains("PATH") && !markdown.contains("raftscope history"));
    assert!(cluster.run_line(0, "report -o -").stdout.contains("fails a health check"));
}

#[test]
fn an_audit_finds_the_negative_count_in_the_lists_alone() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let report = cluster.run_line(1, "audit --json").json();
    check_schema("audit", &report);
    assert_eq!([&report["wrong_now"], &report["evidence"]["store"]], [&json!(1), &json!("live")]);
    snapshot!(reproducible([cluster.run_line(1, "audit")]));
    let is_detail =
        |request: &String| ["/v1/job/", "/v1/node", "/v1/client/"].iter().any(|part| request.contains(part));
    assert_eq!(cluster.requests().into_iter().find(is_detail), None);
}

#[test]
#[ignore = "runs in CI"]
fn baselines_and_the_reports_for_pipelines_agree_with_those_of_a_backup() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let backup = recorded("backup.snap");
    let dir = tempfile::tempdir().unwrap();
    let [of_live, of_backup] = ["live.json", "backup.json"].map(|name| dir.path().join(name).display().to_string());
    cluster.run_line(1, &format!("audit --write-baseline {of_live}"));
    run_to(1, &["audit", "--write-baseline", &of_backup, &backup]);
    cluster.run_line(0, &format!("audit --baseline {of_backup}"));
    run_to(0, &["audit", "--baseline", &of_live, &backup]);

    let sarif = [cluster.run_line(1, "audit --format sarif"), run_to(1, &["audit", "--format=sarif", &backup])]
        .map(|run| run.json());
    check_sarif(&sarif[0]);
    for field in ["ruleId", "level", "partialFingerprints"] {
        let [live, whole] = sarif.each_ref().map(|log| &log["runs"][0]["results"][0][field]);
        assert!(live == whole && !live.is_null(), "{field}: {live} {whole}");
    }
    let junit = [cluster.run_line(1, "audit --format junit"), run_to(1, &["audit", "--format=junit", &backup])];
    assert_eq!(junit.map(|run| run.stdout.matches("<failure ").count()), [1, 1]);
}

#[test]
fn a_summary_that_changes_between_the_lists_is_not_judged() {
    let audit = |does_summary_follow: bool| {
        let has_listed_allocs = AtomicBool::new(false);
        let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
            let of_web = |list: &mut Value, key: &str, change: fn(&mut Value)| {
                change(list.as_array_mut().unwrap().iter_mut().find(|row| row[key] == "web").unwrap());
            };
            if path.starts_with("allocations") {
                has_listed_allocs.store(true, Ordering::SeqCst);
                answer.edit(|allocs| of_web(allocs, "JobID", |alloc| alloc["ClientStatus"] = json!("complete")));
            } else if path.starts_with("jobs") && does_summary_follow && has_listed_allocs.load(Ordering::SeqCst) {
                answer.edit(|jobs| of_web(jobs, "ID", |job| job["JobSummary"]["ModifyIndex"] = json!(9999)));
            }
        });
        cluster.run_line(1, "audit")
    };
    snapshot!(reproducible([audit(false), audit(true)]));
}

#[test]
fn a_healthy_job_needs_only_its_own_rows() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let output = cluster.run_line(0, "doctor --json web");
    snapshot!("summary_of_a_healthy_job", text(&diagnosis(&output)["summary"]));
    assert_eq!(diagnosis(&output)["standing"], "healthy");
    snapshot!(reproducible([cluster.run_line(0, "doctor web")]));
    let is_whole_list = |request: &String| {
        ["allocations", "evaluations", "nodes"].iter().any(|list| request.starts_with(&format!("GET /v1/{list}")))
    };
    assert_eq!(cluster.requests().into_iter().find(is_whole_list), None);
}

#[test]
fn a_failing_job_needs_no_details_of_healthy_ones() {
    let cluster = PlayedCluster::new(Token::Recommended);
    cluster.run_line(1, "doctor shop/api");
    assert_eq!(
        ["job/api/versions", "job/pay/versions", "job/web/", "service/"].map(|start| cluster.count(start)),
        [1, 1, 0, 0]
    );
}

#[test]
#[ignore = "runs in CI"]
fn no_revert_is_advised_while_an_unread_job_may_be_a_provider() {
    for is_readable in [true, false] {
        let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
            if path.starts_with("job/web/versions") && !is_readable {
                answer.set(301, "");
            }
            answer.body = answer.body.replace(r#""DB_PORT":"#, r#""DB_HOST":"db.service.consul","DB_PORT":"#);
        });
        let report = diagnosis(&cluster.run_line(1, "doctor --json shop/api"));
        assert_eq!(problem(&report, "api")["repair"].is_object(), is_readable, "{}", problem(&report, "api"));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_name_is_resolved_from_the_lists() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("jobs?namespace=%2A&prefix=") {
            answer.set(200, "[]");
        }
    });
    let mut shown = vec![cluster.run_line(2, "doctor rankre"), cluster.run_line(2, "doctor w")];
    assert_eq!(["job/", "node/", "service/"].map(|start| cluster.count(start)), [0; 3]);
    shown.push(cluster.run_line(0, "doctor we"));
    assert_eq!(cluster.count("allocations"), 0);
    assert!(cluster.run_line(1, "doctor node-1").stdout.contains("shop/cart"));
    snapshot!(reproducible(shown));
}

#[test]
#[ignore = "runs in CI"]
fn a_job_that_cannot_be_read_is_unknown_and_hides_no_other() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("job/web/versions") {
            answer.set(301, "");
        }
    });
    let report = diagnosis(&cluster.run_line(1, "doctor --json"));
    assert!(problem(&report, "web").is_null() && problem(&report, "api").is_object());
    snapshot!(reproducible([text(&report["coverage"]["text"])]));
    assert!(diagnosis(&cluster.run_line(3, "doctor --json web"))["summary"].is_null());
}

#[test]
fn a_version_that_is_newer_than_the_lists_is_not_judged_by_them() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("job/web/versions") {
            answer.edit(|job| {
                let mut newer = job["Versions"][0].clone();
                newer["Version"] = json!(1);
                newer["JobModifyIndex"] = json!(9999);
                newer["TaskGroups"][0]["Count"] = json!(5);
                job["Versions"].as_array_mut().unwrap().insert(0, newer);
            });
        }
    });
    snapshot!(reproducible([cluster.run_line(0, "doctor web")]));
}

#[test]
fn a_narrow_token_is_told_what_it_lacks() {
    let output = PlayedCluster::new(Token::Shop).run_line(1, "doctor --json --task-logs");
    let report = diagnosis(&output);
    assert_eq!(report["complete"], false);
    assert_eq!(
        report["coverage"]["missing_rights"],
        json!(["node read", "operator read", "plugin read", "variables list"])
    );
    snapshot!(reproducible([&output.stderr, text(&report["coverage"]["text"])]));
    assert_eq!(problem(&report, "cart")["check"], "check_failing");
}

#[test]
fn a_list_is_whole_only_if_the_rules_prove_it() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("acl/policy/") {
            answer.edit(|policy| {
                policy["RulesJSON"]["Namespaces"].as_array_mut().unwrap().push(json!({"Name": "hr", "Policy": "deny"}));
            });
        }
    });
    let coverage = &cluster.run_line(1, "audit --json").json()["coverage"];
    snapshot!(reproducible([text(&coverage["text"])]));
}

#[test]
fn the_metrics_show_a_token_that_can_see_no_job() {
    let answered = |cluster: PlayedCluster| {
        Metrics::parse(&cluster.run_line(0, "doctor -q --format prometheus").stdout).value("answered")
    };
    assert_eq!(answered(PlayedCluster::new(Token::Recommended)), Some(1.0));
    let without_policy = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("acl/polic") {
            answer.set(403, "Permission denied");
        } else if ["namespaces", "jobs?", "allocations?", "evaluations?", "deployments?"]
            .iter()
            .any(|list| path.starts_with(list))
        {
            answer.set(200, "[]");
        }
    });
    assert_eq!(answered(without_policy), Some(0.0));
}

#[test]
fn a_misspelt_namespace_is_no_empty_cluster() {
    let cluster = PlayedCluster::new(Token::Recommended);
    snapshot!(reproducible([
        cluster.run_line(2, "doctor --namespace shpo"),
        cluster.run_with(&[("NOMAD_NAMESPACE", "shpo")], "audit").expect_code(2),
        cluster.run_line(2, "doctor --namespace default shop/api")
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn a_state_has_the_rows_of_the_backup_without_their_secrets() {
    let output = PlayedCluster::new(Token::Recommended).run_line(0, "state");
    let live = output.json();
    let backup = run_to(0, &["state", &recorded("backup.snap")]).json();
    check_schema("state", &live);
    for table in ["Jobs", "Allocs", "Evals", "Deployments", "Nodes"] {
        let ids =
            |state: &Value| state[table].as_array().unwrap().iter().map(|row| row["ID"].clone()).collect::<Vec<_>>();
        assert_eq!(ids(&live), ids(&backup), "{table}");
    }
    assert_eq!(live["JobSummaries"], backup["JobSummaries"]);
    assert!(live.get("ScalingEvents").is_none() && !output.stdout.contains("hunter2"));
}

#[test]
fn without_a_leader_the_answer_says_so_first_and_gives_no_all_clear() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        answer.headers.extend(["X-Nomad-KnownLeader: false".to_owned(), "X-Nomad-LastContact: 42000".to_owned()]);
        if !path.contains("stale") {
            answer.set(500, "No cluster leader");
        }
    });
    let output = cluster.run_line(3, "doctor --json web");
    assert_eq!(diagnosis(&output)["coverage"]["stale"]["age_seconds"], 42);
    snapshot!(reproducible([messages_of(output), cluster.run_line(1, "audit").to_string()]));
    assert!(cluster.requests().iter().all(|request| request.contains("stale")));
}

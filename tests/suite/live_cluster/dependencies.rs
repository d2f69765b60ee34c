//! Jobs that fail only their health checks, because of a job that they need.

use std::io::Read;
use std::sync::LazyLock;

use serde_json::{Value, json};

use super::server::{Answer, PlayedCluster, Token};
use super::{diagnosis, problem, reproducible, text};
use crate::support::commands::fixture;
use crate::support::transcript::snapshot;

static RECORDING: LazyLock<Value> = LazyLock::new(|| {
    let packed = std::fs::read(fixture("servers/live-dependencies/answers.json.xz")).unwrap();
    let mut text = String::new();
    lzma_rust2::XzReader::new(&packed[..], true).read_to_string(&mut text).unwrap();
    serde_json::from_str(&text).unwrap()
});

fn cluster() -> PlayedCluster {
    cluster_with(|_, _| {})
}

fn cluster_with(change: fn(&str, &mut Answer)) -> PlayedCluster {
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        let path = path.split("?filter=").next().unwrap().replace("&stale=true", "").replace("?stale=true", "");
        answer.headers = vec![format!("Date: {}", text(&RECORDING["date"]))];
        match RECORDING["answers"][&path].as_str() {
            Some(body) => answer.set(200, body),
            None => answer.set(501, &format!("{path} was not recorded")),
        }
        change(&path, answer);
    })
}

fn root_of<'r>(report: &'r Value, job: &str) -> &'r str {
    text(&problem(report, job)["cause"]["act"]["object"]["id"])
}

#[test]
fn each_chain_is_one_incident_that_leads_with_its_root() {
    let report = diagnosis(&cluster().run_line(1, "doctor --json"));
    for (root, users, headline) in [
        ("orders-db", &["orders-api", "frontend"][..], "shop/orders-db "),
        ("cart-api", &["basket-web"], "shop/cart-api "),
        ("ledger-db", &["accounts"], "data/ledger-db "),
        ("pg-main", &["writer", "reports"], "2 jobs that depend on data/pg-main "),
        ("mail", &["newsletter"], "shop/mail "),
    ] {
        let mut incidents = report["incidents"].as_array().unwrap().iter();
        let incident = incidents.find(|one| text(&one["text"]).starts_with(headline)).expect(headline);
        for job in users {
            assert_eq!((root_of(&report, job), &problem(&report, job)["incident"]), (root, &incident["id"]), "{job}");
            assert_eq!(problem(&report, job)["cause"]["basis"], "suspected", "{job}");
        }
    }
    assert!(problem(&report, "reader").is_object() && root_of(&report, "reader").is_empty());
    // cart-redis works, and nothing shows that cart-api failed soon after its update, which is 12 minutes old.
    assert_eq!(root_of(&report, "cart-api"), "");
}

#[test]
#[ignore = "runs in CI"]
fn the_answer_about_one_job_has_its_chain() {
    let cluster = cluster();
    let shown = reproducible(["doctor frontend", "doctor basket-web"].map(|line| cluster.run_line(1, line)));
    assert!(!shown.contains("lab-only-pw"), "{shown}");
    snapshot!(shown);
}

#[test]
fn the_search_for_providers_reads_nothing_twice_and_no_unrelated_job() {
    let cluster = cluster();
    cluster.run_line(1, "doctor basket-web");
    let paths = ["job/basket-web/versions", "job/cart-redis/versions", "node/", "job/pg-spare/", "service/newsletter"];
    assert_eq!(paths.map(|start| cluster.count(start)), [1, 1, 1, 0, 0]);
}

#[test]
#[ignore = "runs in CI"]
fn a_provider_is_found_outside_the_namespace_of_the_question() {
    let output = cluster().run_with(&[("NOMAD_NAMESPACE", "shop")], "doctor --json accounts");
    assert_eq!(root_of(&diagnosis(&output), "accounts"), "ledger-db");
}

#[test]
fn the_answer_stands_if_the_providers_cannot_be_read() {
    let cluster = cluster_with(|path, answer| {
        if path.starts_with("allocations?namespace=%2A") {
            answer.set(500, "overloaded");
        }
    });
    let output = cluster.run_with(&[("NOMAD_NAMESPACE", "shop")], "doctor accounts").expect_code(1);
    snapshot!(reproducible([output]));
}

#[test]
fn a_missing_registration_may_be_a_restart_that_waits_for_its_shutdown_delay() {
    let mut shown = Vec::new();
    for seconds in [0_i64, 30] {
        let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
            answer.headers = vec!["Date: Fri, 01 Jan 2027 00:00:00 GMT".to_owned()];
            if path.starts_with("job/web/services") {
                answer.set(200, "[]");
            } else if path.starts_with("job/web/versions") {
                answer
                    .edit(|job| job["Versions"][0]["TaskGroups"][0]["ShutdownDelay"] = json!(seconds * 1_000_000_000));
            }
        });
        shown.push(format!("With a delay of {seconds} s:\n{}", cluster.run_line(0, "doctor web")));
    }
    snapshot!(reproducible(shown));
}

#[test]
fn a_service_is_not_called_down_while_a_possible_provider_is_unread() {
    let cluster = cluster_with(|path, answer| {
        if path.starts_with("job/pg-spare/versions") {
            answer.set(200, "");
        }
    });
    let report = diagnosis(&cluster.run_line(1, "doctor --json"));
    assert!(problem(&report, "reader").is_object());
    assert_eq!([root_of(&report, "reader"), root_of(&report, "basket-web")], ["", "cart-api"]);
}

#[test]
fn providers_are_sought_for_an_older_version_that_still_runs() {
    let cluster = cluster_with(|path, answer| {
        if path.starts_with("job/basket-web/versions") {
            answer.edit(|job| {
                let mut newer = job["Versions"][0].clone();
                newer["Version"] = json!(1);
                newer["TaskGroups"][0]["Tasks"][0]["Templates"] = Value::Null;
                job["Versions"].as_array_mut().unwrap().insert(0, newer);
            });
        }
    });
    cluster.run_with(&[], "doctor basket-web");
    assert_eq!(cluster.count("job/cart-api/versions"), 1);
}

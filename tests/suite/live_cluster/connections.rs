//! Which requests are sent, and what is said if the address leads to something else than a working Nomad.

use std::net::TcpListener;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use super::reproducible;
use super::server::{Answer, Delivery, PlayedCluster, Token, recorded};
use crate::support::run::run_with_variables;
use crate::support::transcript::snapshot;

#[test]
#[ignore = "runs in CI"]
fn only_get_is_sent_and_never_for_the_content_of_a_variable() {
    let cluster = PlayedCluster::new(Token::Recommended);
    for (code, line) in [(1, "doctor --task-logs"), (1, "audit"), (0, "state --tables Variables"), (0, "report -o -")] {
        cluster.run_line(code, line);
    }
    let requests = cluster.requests();
    assert!(requests.iter().any(|request| request.starts_with("GET /v1/vars?")));
    assert!(requests.iter().all(|request| request.starts_with("GET /v1/") && !request.contains("/v1/var/")));
    assert!(!requests.iter().any(|request| request.contains("next_token")));
}

#[test]
#[ignore = "runs in CI"]
fn without_the_option_no_cluster_is_contacted_but_it_is_suggested() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let run = |line: &[&str]| {
        run_with_variables(Path::new(env!("CARGO_BIN_EXE_raftscope")), &[("NOMAD_ADDR", &cluster.address)], line)
    };
    run(&["doctor", &recorded("backup.snap")]).expect_code(1);
    let url = cluster.address.replace("//", "//me:hush@");
    for line in
        [&["doctor", "./nothing"][..], &["audit", &url], &["doctor", "web", &url], &[&url], &["timeline", "--live"]]
    {
        let told = run(line).expect_code(2).stderr;
        assert!(told.contains("--live") && !told.contains("hush"), "{line:?}: {told}");
    }
    assert_eq!(cluster.requests(), [""; 0]);
}

#[test]
fn what_needs_a_log_is_refused_before_any_request() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let lines = [
        "doctor --until 5m",
        "doctor --follow",
        "state --last-index 3",
        "audit --db ledger.db",
        "audit --fail-on ever",
        "report -o - --prove",
        "audit --backup backup.snap",
        "doctor ./server/raft",
    ];
    snapshot!(reproducible(lines.map(|line| cluster.run_line(2, line))));
    assert_eq!(cluster.requests(), [""; 0]);
}

#[test]
fn each_wrong_answer_gets_one_clear_line() {
    type Change = fn(&mut Answer);
    let cases: [(&str, Change); 7] = [
        ("namespaces", |answer| answer.set(403, &format!("ACL token not found: {}", Token::Recommended.secret()))),
        ("namespaces", |answer| answer.set(200, "<html>Sign in</html>")),
        ("namespaces", |answer| answer.set(401, "<html>Sign in</html>")),
        ("namespaces", |answer| answer.set(400, "Client sent an HTTP request to an HTTPS server.")),
        ("namespaces", |answer| answer.set(500, "No path to region")),
        ("jobs", |answer| answer.delivery = Delivery::Half),
        ("jobs", |answer| {
            answer.edit(|jobs| *jobs = jobs[0].take());
            answer.body.push(',');
            answer.delivery = Delivery::Endless;
        }),
    ];
    let mut shown = Vec::new();
    for (wrong_path, change) in cases {
        let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
            if path.starts_with(wrong_path) {
                change(answer);
            }
        });
        let output = cluster.run_line(2, "doctor");
        assert!(output.stdout.is_empty() && output.stderr.lines().count() == 1, "{}", output.stderr);
        shown.push(output.stderr);
    }
    snapshot!(reproducible(shown));
}

#[test]
fn a_redirect_is_not_followed() {
    let elsewhere = PlayedCluster::new(Token::Recommended);
    let location = format!("Location: {}/v1/namespaces", elsewhere.address);
    let cluster = PlayedCluster::changed(Token::Recommended, move |_, answer| {
        answer.status = 307;
        answer.headers.push(location.clone());
    });
    snapshot!(reproducible([cluster.run_line(2, "audit")]));
    assert_eq!(elsewhere.requests(), [""; 0]);
}

#[test]
fn a_server_that_hangs_up_is_named_without_its_password() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://me:hush@{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for connection in listener.incoming() {
            drop(connection);
        }
    });
    let told = PlayedCluster::new(Token::Shop).run_with(&[("NOMAD_ADDR", &address)], "doctor").expect_code(2).stderr;
    assert!(told.contains("check NOMAD_ADDR") && !told.contains("hush"), "{told}");
}

#[test]
fn a_request_is_sent_again_after_the_status_429() {
    let has_refused = AtomicBool::new(false);
    let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if path.starts_with("allocations") && !has_refused.swap(true, Ordering::SeqCst) {
            answer.set(429, "Your IP is issuing too many concurrent connections");
        }
    });
    cluster.run_line(1, "audit");
    assert_eq!(cluster.requests().iter().filter(|request| request.contains("/allocations")).count(), 2);
}

#[test]
fn an_error_names_the_option_that_has_overridden_a_variable() {
    let refusing = |status, text| PlayedCluster::changed(Token::Recommended, move |_, answer| answer.set(status, text));
    let cluster = refusing(500, "No path to region");
    let other = refusing(404, "no such page");
    snapshot!(reproducible([
        cluster.run_line(2, "doctor --region mars"),
        cluster.run_line(2, &format!("doctor --address {}", other.address))
    ]));
}

/// The tests of nomad-restart cover the other kinds of proxies, with the same client.
#[test]
fn a_proxy_gets_plain_requests_and_is_named_in_errors() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let through = |proxy: &str| {
        let address = ("NOMAD_ADDR", "http://nomad.test:4646/ui/jobs");
        cluster.run_with(&[address, ("HTTP_PROXY", proxy), ("NO_PROXY", "other.test")], "state --tables Variables")
    };
    through(&cluster.address).expect_code(0);
    assert!(cluster.requests().iter().all(|request| request.starts_with("GET http://nomad.test:4646/v1/")));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let broken_proxy = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for connection in listener.incoming() {
            drop(connection);
        }
    });
    for scheme in ["socks5", "socks5h", "https", "ftp"] {
        let told = through(&format!("{scheme}://me:hush@{broken_proxy}")).expect_code(2).stderr;
        assert!(told.contains("HTTP_PROXY") && !told.contains("hush"), "{told}");
    }
}

#[test]
fn ignored_settings_of_consul_get_warnings() {
    let settings = [("CONSUL_HTTP_SSL", "yes"), ("CONSUL_PARTITION", "shop")];
    let told = PlayedCluster::new(Token::Recommended).run_with(&settings, "doctor").expect_code(1).stderr;
    snapshot!(reproducible([told]));
}

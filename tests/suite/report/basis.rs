//! A report says what its kind of evidence can show.

use crate::support::commands::{fixture, run_to};
use crate::support::transcript::snapshot;

#[test]
fn a_report_on_a_printed_state_speaks_of_no_log() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, run_to(0, &["state", &fixture("reports/node-stays-dead/raft.tar.xz")]).stdout).unwrap();
    let report =
        run_to(0, &["report", "--allow-incomplete", "--format=markdown", file.path().to_str().unwrap()]).stdout;
    assert!(!report.contains("the log") && !report.contains("Nomad's log"), "{report}");
    snapshot!(report);
}

#[test]
#[cfg(feature = "live")]
#[ignore = "runs in CI"]
fn a_report_on_a_cluster_says_that_it_has_only_the_present_and_which_checks_it_read() {
    use crate::live_cluster::server::{PlayedCluster, Token};

    let cluster = PlayedCluster::new(Token::Recommended);
    for (format, answer) in [("markdown", "## Summary"), ("html", "<h1")] {
        let report = cluster.run_with(&[("CONSUL_HTTP_ADDR", "")], &format!("report -o - --format {format}")).stdout;
        assert!(report.split_once(answer).unwrap().0.contains("Outages that have ended may be missing"), "{report}");
        let (_, rest) = report.split_once("were read for 6 allocations. Checks of ").expect(&report);
        assert!(rest.split_once(" were not seen").unwrap().0.contains("shop/search"), "{report}");
        assert!(!report.contains("Whether running tasks answered requests"));
    }
}

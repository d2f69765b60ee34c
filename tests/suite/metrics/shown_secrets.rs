//! The values that `--unsafe-show-secrets` adds to an update reach no metric and no ledger.

use super::following::Serving;
use crate::follow::program::Following;
use crate::follow::recordings::Playback;
use crate::support::commands::{fixture, run, run_to};
use crate::support::readable::readable_files;
use crate::support::scrape::scrape_until;
use crate::support::synth::server::{Backend, StandInServer};

const RECORDING: &str = "reports/unlisted-job-fields/raft.tar.xz";
const SHOW: &str = "--unsafe-show-secrets";

/// The update that breaks the job `secret-value-2` sets this hidden path.
const VALUE: &str = "nomad/jobs/secret-value-2/app";

fn shows_value(text: &str) -> bool {
    text.contains(&format!("→ {VALUE}"))
}

#[track_caller]
fn assert_names_change_without_value(text: &str) {
    assert!(text.contains("path changed") && !text.contains(VALUE), "{text}");
}

#[test]
#[ignore = "runs in CI"]
fn a_shown_value_reaches_neither_printed_metrics_nor_a_ledger() {
    let log = fixture(RECORDING);
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", SHOW, "--exit-zero", "--db", &ledger, &log]);
    assert!(readable_files(dir.path()).iter().all(|(_, text)| !shows_value(text)));
    for command in ["history", "doctor"] {
        assert!(shows_value(&run(&[command, SHOW, "secret-value-2", &log]).stdout), "{command}");
        assert_names_change_without_value(&run(&[command, "--json", "secret-value-2", &log]).stdout);
        assert_names_change_without_value(&run(&[command, SHOW, "--json", "secret-value-2", &ledger]).stdout);
    }
    assert_names_change_without_value(&run_to(0, &["doctor", SHOW, "--format", "prometheus", &log]).stdout);
}

#[test]
#[ignore = "runs in CI"]
fn a_follower_shows_the_value_but_serves_none() {
    let [dir, out] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    Playback::of(&[RECORDING]).play(usize::MAX, &mut server, u64::MAX);
    let ledger = out.path().join("ledger.db").display().to_string();
    for command in [&["doctor", SHOW][..], &["audit", SHOW, "--db", &ledger]] {
        let follower = Serving::start(command, dir.path());
        assert_names_change_without_value(&scrape_until(follower.address, |text| text.contains("to version 2")));
    }
    for command in ["history", "doctor"] {
        let follower = Following::with(&[command, SHOW, "--follow", "secret-value-2"], dir.path());
        // `next` fails if no further line comes.
        while !shows_value(&follower.next().to_string()) {}
    }
}

//! What each command prints, as snapshots in `snapshots/` that a reviewer can read.
//!
//! `INSTA_UPDATE=always cargo test --test suite -- --include-ignored outputs::` rewrites them.

use crate::support::commands::run_to;
use crate::support::transcript::{snapshot, transcript};

macro_rules! outputs {
    ($($(#[$attribute:meta])* $command:ident: $lines:expr,)*) => {
        const COVERED: &[&str] = &[$(stringify!($command)),*];

        $(
            #[test]
            $(#[$attribute])*
            fn $command() {
                snapshot!(transcript(&$lines));
            }
        )*
    };
}

outputs! {
    #[ignore = "runs in CI"]
    front_page: ["horizontal_hey", "night-1/server.tar.gz", "servers/production/run-4.tar.xz", "reports/not-nomad/vault.snap"],
    #[ignore = "runs in CI"]
    doctor: [
        "doctor --all night-1/server.tar.gz",
        "doctor night-1/backup.snap",
        "doctor incidents/night-3/server.tar.gz",
        "doctor horizontal_hey",
        "doctor --pretty --filter job=payments night-1/server.tar.gz",
        "doctor --format csv reports/stale-service/raft.tar.gz",
    ],
    audit: [
        "audit oracles/hidden_behind_sibling",
        "audit --all --prove oracles/real-1.0.4/s2",
        "audit --all oracles/real-2.0.5/s1",
        "audit servers/production/after-restore.tar.xz",
        "audit oracles/unknown_types",
        "audit --pretty oracles/dispatch_running",
        "audit --format csv oracles/dispatch_running",
        "audit --format junit oracles/dispatch_running",
        "audit --format sarif --pretty oracles/dispatch_running",
    ],
    #[ignore = "runs in CI"]
    history: [
        "history night-1/server.tar.gz",
        "history checkout night-1/server.tar.gz",
        "history db-backup night-1/server.tar.gz",
        "history cart night-1/backup.snap",
        "history --since 943 servers/production/run-4.tar.xz",
        "history --all --since 1004 --until 1022 servers/production/run-4.tar.xz",
        "history --since 90 servers/production/after-restore.tar.xz",
        "history reports/login-senders/raft.tar.gz",
        "history history/acts/1.7.7.tar.xz",
        "history history/acts/1.11.3.tar.xz",
        "history web --format ndjson reports/scale-called-refused/raft.tar.gz",
        "history --by ci --format csv servers/production/small.tar.xz",
    ],
    why: [
        "why 1609 horizontal_hey",
        "why 1021 servers/production/run-4.tar.xz",
        "why --pretty 187 night-1/server.tar.gz",
        "why 34b015a4 oracles/real-2.0.5/s1",
        "why ea387bd3 night-1/backup.snap",
        "why 'can not be deleted' reports/server-error-text/raft.tar.gz",
    ],
    spec: [
        "spec plain reports/spec-not-runnable/backup.snap",
        "spec withfile reports/spec-not-runnable/backup.snap",
        "spec late servers/production/after-restore.tar.xz",
    ],
    state: [
        "state --last-index 1609 --tables JobSummaries --filter job=horizontal_hey --pretty horizontal_hey",
        "state --format table reports/scale-called-refused/raft.tar.gz",
    ],
    at: ["at 1609 horizontal_hey -- sh -c 'exit 7'", "at -1 night-1/backup.snap -- true", "at 9999 horizontal_hey -- true"],
    logs: [
        "logs reports/scale-called-refused/raft.tar.gz",
        "logs --filter parent=horizontal_hey --since 1600 --limit 5 horizontal_hey",
        "logs --format ndjson --filter index=1021 servers/production/run-4.tar.xz",
    ],
    timeline: ["timeline oracles/dispatch_running", "timeline --format ndjson --limit 3 oracles/dispatch_running"],
    diff: [
        "diff 1608 1609 horizontal_hey",
        "diff --pretty 412 413 night-1/server.tar.gz",
        "diff --rules 1.0.3 --rules 2.0.5 oracles/dispatch_running",
    ],
    find: ["find '.JobSummaries[] | .Children.Running < 0' horizontal_hey"],
    info: [
        "info --types servers/production/run-4.tar.xz",
        "info servers/production/after-restore.tar.xz",
        "info --pretty reports/peers-recovery/recovered.tar.gz",
    ],
    restarts: ["restarts oracles/real-2.0.5/s1", "restarts --pretty oracles/restart_inplace"],
    compare: [
        "compare oracles/real-2.0.5/s1 oracles/real-2.0.5/s2.tar.gz oracles/real-2.0.5/s3.tar.gz",
        "compare reports/peers-recovery/recovered.tar.gz reports/peers-recovery/old-peer.tar.gz",
    ],
    report: ["report -o TMP/report.html oracles/hidden_behind_sibling"],
    #[cfg(feature = "parquet")]
    export: ["export -o TMP/fleet oracles/real-2.0.5/s1"],
    ui: ["ui 1609 horizontal_hey", "ui --help | head -30"],
    record: ["record -h | head -30", "record horizontal_hey TMP/ledger.db"],
    rules: ["rules | head -30"],
    completions: ["completions fish | head -30"],
    man: ["man | head -30"],
    help: ["--help", "doctor --help", "spec -h"],
}

#[test]
fn every_command_has_a_snapshot() {
    let help = run_to(0, &["--help"]).stdout;
    let first_words = help.lines().filter_map(|line| line.strip_prefix("  ")?.split_once("  ")).map(|(word, _)| word);
    let commands: Vec<&str> = first_words.filter(|w| !w.is_empty() && w.chars().all(char::is_lowercase)).collect();
    assert!(commands.len() > 10 && commands.iter().all(|command| COVERED.contains(command)), "{commands:?}");
}

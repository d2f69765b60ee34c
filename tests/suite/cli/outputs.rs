//! A snapshot of each command in each of its main forms. `audit::kinds` and `doctor` have those of single faults and checks.

use crate::support::commands::{run_line, run_to};
use crate::support::transcript::{snapshot, transcript};

/// Declares a test for each list of command lines.
macro_rules! outputs {
    ($($(#[$attribute:meta])* $name:ident: $lines:expr,)*) => {
        const LINES: &[&[&str]] = &[$(&$lines),*];

        $(
            #[test]
            $(#[$attribute])*
            fn $name() {
                snapshot!(transcript(&$lines));
            }
        )*
    };
}

outputs! {
    #[ignore = "runs in CI"]
    front_page_with_a_fault: ["horizontal_hey"],
    #[ignore = "runs in CI"]
    front_page_with_incidents: ["night-1/server.tar.gz"],
    #[ignore = "runs in CI"]
    front_page_of_other_evidence: ["servers/production/run-4.tar.xz", "reports/not-nomad/vault.snap"],

    #[ignore = "runs in CI"]
    doctor_with_ended_problems: ["doctor --all night-1/server.tar.gz"],
    #[ignore = "runs in CI"]
    doctor_of_a_backup: ["doctor night-1/backup.snap"],
    #[ignore = "runs in CI"]
    doctor_of_a_night: ["doctor incidents/night-3/server.tar.gz"],
    #[ignore = "runs in CI"]
    doctor_of_a_wrong_count: ["doctor horizontal_hey"],
    #[ignore = "runs in CI"]
    doctor_as_json: ["doctor --pretty --filter job=payments night-1/server.tar.gz"],
    #[ignore = "runs in CI"]
    doctor_as_csv: ["doctor --format csv reports/stale-service/raft.tar.gz"],

    audit_with_proofs: ["audit --all --prove oracles/real-1.0.4/s2"],
    audit_with_healed_faults: ["audit --all oracles/real-2.0.5/s1"],
    audit_of_a_restore_and_of_unknown_types: ["audit servers/production/after-restore.tar.xz", "audit oracles/unknown_types"],
    audit_as_json: ["audit --pretty oracles/hidden_behind_sibling"],
    audit_as_csv_and_junit: ["audit --format csv oracles/dispatch_running", "audit --format junit oracles/dispatch_running"],

    #[ignore = "runs in CI"]
    history_of_a_night: ["history night-1/server.tar.gz"],
    #[ignore = "runs in CI"]
    history_of_jobs: [
        "history checkout night-1/server.tar.gz",
        "history db-backup night-1/server.tar.gz",
        "history cart night-1/backup.snap",
    ],
    #[ignore = "runs in CI"]
    history_of_a_compacted_log: [
        "history --since 943 servers/production/run-4.tar.xz",
        "history --all --since 1004 --until 1022 servers/production/run-4.tar.xz",
    ],
    #[ignore = "runs in CI"]
    history_of_a_restore_and_of_logins: [
        "history --since 90 servers/production/after-restore.tar.xz",
        "history reports/login-senders/raft.tar.gz",
    ],
    #[ignore = "runs in CI"]
    history_of_every_act_in_1_7: ["history history/acts/1.7.7.tar.xz"],
    #[ignore = "runs in CI"]
    history_of_every_act_in_1_11: ["history history/acts/1.11.3.tar.xz"],
    #[ignore = "runs in CI"]
    history_as_ndjson_and_csv: [
        "history web --format ndjson reports/scale-called-refused/raft.tar.gz",
        "history --by ci --format csv servers/production/small.tar.xz",
    ],

    why_of_entries: ["why 1609 horizontal_hey", "why 1021 servers/production/run-4.tar.xz"],
    why_as_json: ["why --pretty 187 night-1/server.tar.gz"],
    why_of_objects_and_errors: [
        "why 34b015a4 oracles/real-2.0.5/s1",
        "why ea387bd3 night-1/backup.snap",
        "why 'can not be deleted' reports/server-error-text/raft.tar.gz",
    ],

    spec_as_hcl: ["spec plain reports/spec-not-runnable/backup.snap", "spec late servers/production/after-restore.tar.xz"],
    spec_as_json: ["spec withfile reports/spec-not-runnable/backup.snap"],
    state_as_json: ["state --last-index 1609 --tables JobSummaries --filter job=horizontal_hey --pretty horizontal_hey"],
    state_as_tables: ["state --format table reports/scale-called-refused/raft.tar.gz"],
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
    info_with_types: ["info --types servers/production/run-4.tar.xz"],
    info_after_a_restore: ["info servers/production/after-restore.tar.xz"],
    info_as_json: ["info --pretty reports/peers-recovery/recovered.tar.gz"],
    restarts: ["restarts oracles/real-2.0.5/s1"],
    restarts_as_json: ["restarts --pretty oracles/restart_inplace"],
    compare: [
        "compare oracles/real-2.0.5/s1 oracles/real-2.0.5/s2.tar.gz oracles/real-2.0.5/s3.tar.gz",
        "compare reports/peers-recovery/recovered.tar.gz reports/peers-recovery/old-peer.tar.gz",
    ],
    report: ["report -o TMP/report.html oracles/hidden_behind_sibling"],
    #[cfg(feature = "parquet")]
    export: ["export -o TMP/fleet oracles/real-2.0.5/s1"],
    ui: ["ui 1609 horizontal_hey", "ui -h"],
    record: ["record -h | head -30", "record horizontal_hey TMP/ledger.db"],
    rules: ["rules | head -30"],
    completions: ["completions fish | head -30"],
    man: ["man | head -30"],
    help: ["--help"],
    help_of_doctor: ["doctor --help"],
    help_of_spec: ["spec -h"],
    short_help: ["-h", "audit -h"],
    help_of_restarts: ["restarts --help"],
    help_of_report: ["report --help"],
    help_of_export: ["export --help"],
    help_of_info: ["info --help"],
}

/// Each rule gets one line, because the list would otherwise be half of the snapshot.
#[test]
fn audit_as_sarif() {
    let mut sarif = run_line(1, "audit --format sarif oracles/hidden_behind_sibling").json();
    let rules = sarif["runs"][0]["tool"]["driver"]["rules"].take();
    snapshot!(format!("{sarif:#}"));
    snapshot!("rules_of_sarif", rules.as_array().unwrap().iter().map(|rule| format!("{rule}\n")).collect::<String>());
}

#[test]
fn every_command_has_a_snapshot() {
    let help = run_to(0, &["--help"]).stdout;
    let first_words = help.lines().filter_map(|line| line.strip_prefix("  ")?.split_once("  ")).map(|(word, _)| word);
    let mut commands: Vec<&str> = first_words.filter(|w| !w.is_empty() && w.chars().all(char::is_lowercase)).collect();
    assert!(commands.len() > 10, "{commands:?}");
    // `help COMMAND` is tested in `usage`.
    commands.retain(|command| *command != "help");
    commands.retain(|command| !LINES.concat().iter().any(|line| line.split(' ').next() == Some(command)));
    assert!(commands.is_empty(), "add a line for {commands:?}");
}

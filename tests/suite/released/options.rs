//! Old options have the effect that they had. The expected values are the answers of the first release.

use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::commands::run_released_line;
use crate::support::commands::{Output, check_schema, fixture};

struct Scratch(TempDir);

impl Scratch {
    fn new() -> Self {
        Scratch(tempfile::tempdir().unwrap())
    }

    /// `$LOG` is a real log in which `prod/etl` is counted wrong at entry 200, and heals later.
    #[track_caller]
    fn answer(&self, exit: i32, line: &str) -> Output {
        let line =
            line.replace("$LOG", "fixtures/oracles/real-2.0.5/s1").replace("$BASE", "fixtures/released/base.json");
        run_released_line(&format!("raftscope {line}"), self.0.path()).expect_code(exit)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }
}

#[track_caller]
fn answer_in_new_folder(exit: i32, line: &str) -> Output {
    Scratch::new().answer(exit, line)
}

#[test]
#[ignore = "runs in CI"]
fn a_severity_fails_from_its_level_up_even_if_the_fault_healed() {
    let logs = [
        ("fixtures/oracles/healed_by_reconcile", [1, 1, 1]),
        ("fixtures/oracles/rejected_entries", [0, 1, 1]),
        ("--last-index 157 $LOG", [0, 0, 1]),
        ("fixtures/oracles/healthy", [0, 0, 0]),
    ];
    for (log, exits) in logs {
        for (severity, exit) in ["error", "warning", "note"].into_iter().zip(exits) {
            // The scheduled jobs of the first release pass these two options.
            let junit = answer_in_new_folder(
                exit,
                &format!("audit --allow-incomplete --fail-on {severity} --format junit {log}"),
            );
            assert_eq!(junit.stdout.contains("<failure"), exit == 1, "{}", junit.line);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn from_index_and_times_with_an_at_sign_name_the_same_entries() {
    for (range, ends) in [
        ("--from-index 10 --last-index 12", [10, 12]),
        ("--from-index -3", [300, 303]),
        ("--from-index 99999", [303, 303]),
        ("--from-index @2026-11-30T14:07:00Z", [193, 303]),
        ("--since @2026-11-30T14:07:00Z", [194, 303]),
        ("--from-index 190 --last-index @2026-11-30T14:07:00Z", [190, 193]),
    ] {
        assert_eq!(
            answer_in_new_folder(0, &format!("logs {range} -jq '[.[0, -1].Index]' $LOG")).json(),
            json!(ends),
            "{range}"
        );
    }
    let why = answer_in_new_folder(0, "why @2026-11-30T14:07:00Z --json $LOG").json();
    check_schema("why", &why);
    assert_eq!(why["appended_at"], "2026-11-30T14:06:59.723345858Z");
}

#[test]
fn verbose_says_which_state_is_printed() {
    let detail = "detail: the state after entry 200, term 3";
    assert!(answer_in_new_folder(0, "state -v --last-index 200 --tables Nodes $LOG").stderr.contains(detail));
    assert!(!answer_in_new_folder(0, "state --last-index 200 --tables Nodes $LOG").stderr.contains(detail));
    assert!(
        answer_in_new_folder(1, "diff --verbose 100 120 $LOG")
            .stderr
            .contains("detail: from the state after entry 100 to")
    );
}

#[test]
#[ignore = "runs in CI"]
fn a_baseline_excuses_only_the_findings_that_it_lists() {
    let scratch = Scratch::new();
    scratch.answer(0, "audit --limit 0 --write-baseline $OUT/new.json $LOG");
    let written = scratch.read("new.json");
    assert_eq!(written, fs::read_to_string(fixture("released/base.json")).unwrap());
    scratch.write("other.json", &written.replace("Dead", "Pending"));
    for options in ["--last-index 200", "--fail-on note"] {
        let excused = scratch.answer(0, &format!("audit {options} --baseline $BASE $LOG"));
        assert!(excused.stdout.contains("In the baseline: prod/etl") && !excused.stdout.contains("ledger"));
        scratch.answer(1, &format!("audit {options} --baseline $OUT/other.json $LOG"));
    }
    let sarif = answer_in_new_folder(0, "audit --last-index 200 --baseline $BASE --format sarif $LOG").json();
    assert_eq!(sarif["runs"][0]["results"][0]["baselineState"], "unchanged");
}

#[test]
fn a_file_named_by_mistake_is_neither_quoted_nor_replaced() {
    let scratch = Scratch::new();
    scratch.write("token", "\"hunter2\"");
    for option in ["--baseline", "--write-baseline", "--append"] {
        let error = scratch.answer(2, &format!("audit {option} $OUT/token $LOG")).stderr;
        assert!(error.contains("not a") && !error.contains("hunter2"), "{error}");
    }
    assert_eq!(scratch.read("token"), "\"hunter2\"");
}

#[test]
fn watch_prints_findings_until_it_is_interrupted() {
    let findings = answer_in_new_folder(130, "watch --interval 20ms --baseline $BASE --format ndjson $LOG").ndjson();
    assert_eq!(findings.iter().map(|finding| finding["known"] == true).collect::<Vec<_>>(), [true; 6]);
    assert!(answer_in_new_folder(2, "watch --interval 1ms $LOG").stderr.contains("10ms or more"));
}

#[test]
fn blame_names_the_entry_of_each_unit() {
    let blame = |options: &str| answer_in_new_folder(0, &format!("blame etl --last-index 200 {options} $LOG")).json();
    let document = blame("--json");
    check_schema("blame", &document);
    assert_eq!(document["children"], json!({"Pending": 0, "Running": 1, "Dead": 2}));
    assert_eq!(document["units"][0]["child"], "etl/periodic-1796047570");
    let signed = "--jq '[.units[] | .change * .index]'";
    assert_eq!(blame(signed), json!([-163, 170, -178, 185, 198, 163, 178]));
    assert_eq!(blame(&format!("{signed} --from-index 171 --filter status=running --limit 1")), json!([185]));
    assert!(answer_in_new_folder(2, "blame etl --namespace default $LOG").stderr.contains("--namespace prod"));
}

#[test]
#[ignore = "runs in CI"]
fn an_appended_reconcile_does_what_the_preview_says() {
    let report = answer_in_new_folder(1, "audit --preview-reconcile --json fixtures/horizontal_hey").json();
    check_schema("audit", &report);
    assert_eq!(["now", "then"].map(|when| report["preview"][0][when]["children"]["Running"].clone()), [-18, 0]);
    let text = answer_in_new_folder(1, "audit --preview-reconcile --last-index 200 $LOG").stdout;
    assert!(text.contains("prod/etl: from Pending 0, Running 1, Dead 2 to Pending 0, Running 3"), "{text}");
    let repaired = answer_in_new_folder(0, "audit --append fixtures/released/a.ndjson --json fixtures/horizontal_hey");
    assert_eq!(repaired.json()["faults"][0]["until"]["index"], 3046);
    assert!(repaired.stderr.contains("this history did not happen"));
    assert!(
        answer_in_new_folder(2, "audit --append fixtures/released/a.ndjson --db $OUT/l.db $LOG")
            .stderr
            .contains("--append")
    );
}

#[test]
#[ignore = "runs in CI"]
fn a_log_with_its_own_tail_appended_has_the_same_timeline() {
    for log in ["$LOG", "fixtures/oracles/switch_batch_deregister_evals"] {
        let scratch = Scratch::new();
        for (name, range) in [("head", "--last-index 3"), ("tail", "--from-index 4")] {
            scratch.write(
                name,
                &answer_in_new_folder(0, &format!("logs {range} --unsafe-show-secrets --format ndjson {log}")).stdout,
            );
        }
        let timeline = |log: &str| scratch.answer(0, &format!("timeline --rules 2.0.5 --json {log}")).json();
        assert_eq!(timeline("--append $OUT/tail $OUT/head"), timeline(log));
        assert!(scratch.answer(2, "state --append $OUT/head $OUT/head").stderr.contains("but 4 comes next"));
    }
}

#[test]
fn the_first_finding_of_a_kind_counts_the_later_ones() {
    let rows =
        answer_in_new_folder(0, "audit --format ndjson --jq 'select(.more) | [.kind, .index, .more]' $LOG").ndjson();
    assert_eq!(Value::from(rows), json!([["orphan", 156, 1], ["negative", 163, 1]]));
}

#[test]
fn a_diff_of_rules_lists_the_jobs_that_differ() {
    let document =
        answer_in_new_folder(1, "diff --rules 1.0.3 --rules 2.0.5 --json fixtures/oracles/old_double_pending").json();
    check_schema("diff-rules", &document);
    let [job] = document["jobs"].as_array().unwrap().as_slice() else { panic!("{document}") };
    assert_eq!(job["since"]["index"], 11);
    assert_eq!(["a", "b"].map(|side| job[side]["children"]["Pending"].clone()), [5, 0]);
}

#[test]
fn the_short_help_leaves_old_options_out() {
    let short = answer_in_new_folder(0, "audit -h").stdout;
    let long = answer_in_new_folder(0, "help audit").stdout;
    for option in ["--preview-reconcile", "--append", "--from-index", "--verbose"] {
        assert!(!short.contains(option) && long.contains(option), "{option}");
    }
    let commands = answer_in_new_folder(0, "-h").stdout;
    assert!(!commands.contains("watch") && !commands.contains("blame"));
}

//! `audit` on recorded logs: options, formats and exit codes. That its findings are right is held elsewhere.

use crate::support::commands;

use crate::support::commands::{check_sarif, check_schema, copy_tree, fixture, run_line, run_to};
use crate::support::findings::all;
use crate::support::synth::bolt::{Db, Layout, Transaction};
use crate::support::synth::history::{Entry, History, Plot};
use crate::support::synth::{envelope, put};
use crate::support::transcript::{refusals, snapshot, transcript_to};
use serde_json::{Value, json};

fn negatives(report: &Value) -> Vec<Value> {
    all(report).into_iter().filter(|f| f["kind"] == "negative").collect()
}

#[test]
fn the_investigation_is_answered() {
    let hey = fixture("horizontal_hey");
    for rules in [&[][..], &["--rules", "1.0.4"]] {
        let report = run_to(1, &[&["audit", "--json"], rules, &[&hey]].concat()).json();
        check_schema("audit", &report);
        assert_eq!((&report["verdict"], &report["complete"]), (&json!("findings"), &json!(true)));
        let first = negatives(&report).remove(0);
        assert_eq!((&first["parent"], &first["counter"]), (&json!("horizontal_hey"), &json!("Running")));
        assert_eq!((&first["index"], &first["term"], &first["value"]), (&json!(1609), &json!(3), &json!(-1)));
        assert_eq!(first["entry"], "JobRegisterRequestType");
        assert_eq!(first["leader_change"], json!({"index": 1561, "term": 3}));
        assert_eq!((&first["cause"]["rule"], &first["cause"]["index"]), (&json!("register_with_status"), &json!(1609)));
        assert_eq!(first["cause"]["status"], "running");
    }
    let report = run_to(1, &["audit", "--json", &hey]).json();
    assert_eq!((&report["schema_version"], &report["wrong_now"], &report["healed"]), (&json!(2), &json!(1), &json!(0)));
    let fault = &report["faults"][0];
    assert_eq!(fault["counters"], json!({"Running": {"now": -18, "should_be": 0, "worst": -18}}));
    let time = json!("2021-01-18T03:35:18.871Z");
    assert_eq!((&fault["since"]["index"], &fault["since"]["time"]), (&json!(1609), &time));
    assert_eq!((&fault["since"]["time_from"], &fault["until"]), (&json!("body"), &Value::Null));
    assert_eq!((&fault["causes"][0]["times"], fault["causes"].as_array().unwrap().len()), (&json!(18), 1));
    assert_eq!((&fault["leader_change"]["index"], &report["findings"]), (&json!(1561), &json!([])));
}

#[test]
#[ignore = "runs in CI"]
fn faults_now_and_ever_decide_the_code() {
    let healed = fixture("oracles/real-2.0.5/s1");
    let wrong = fixture("horizontal_hey");
    run_to(0, &["audit", &healed]);
    run_to(1, &["audit", "--fail-on", "ever", &healed]);
    run_to(1, &["audit", &wrong]);
    snapshot!(run_line(0, "audit --last-index 1608 horizontal_hey"));
}

/// Only the first answer advises an upgrade.
#[test]
fn a_healed_fault_has_its_cause_and_whether_it_can_come_back() {
    snapshot!(transcript_to(0, &["audit oracles/real-1.0.4/s2", "audit oracles/real-2.0.5/s1"]));
}

#[test]
fn a_job_whose_namesake_has_children_is_told_when_to_run_the_command() {
    snapshot!(run_line(1, "audit --until 35 oracles/reconcile_namesakes"));
}

#[test]
fn a_quiet_audit_of_a_healthy_server_prints_nothing() {
    let quiet = run_to(0, &["audit", "--quiet", &fixture("oracles/healthy")]);
    assert_eq!((quiet.stdout.as_str(), quiet.stderr.as_str()), ("", ""));
    run_to(0, &["audit", "--quiet", "--json", &fixture("oracles/healthy")]).json();
    let allowed = run_line(0, "audit --quiet --allow-incomplete oracles/unknown_types");
    assert_eq!(allowed.stdout, "");
    snapshot!(format!("{allowed}{}", run_line(1, "audit --quiet horizontal_hey").head(1)));
}

#[test]
fn a_healthy_log_ends_with_0_and_names_nothing() {
    snapshot!(run_line(0, "audit oracles/healthy"));
    let report = run_to(0, &["audit", "--json", &fixture("oracles/healthy")]).json();
    check_schema("audit", &report);
    assert_eq!((&report["verdict"], all(&report)), (&json!("clean"), vec![]));
    assert_eq!(report["evidence"]["rules_from"], "writer");
}

#[test]
#[ignore = "runs in CI"]
fn without_rules_the_evidence_chooses_them() {
    for (case, rules, from, also) in [
        ("oracles/healthy", "2.0.5", "writer", json!([])),
        ("horizontal_hey", "1.0.5", "writer", json!(["1.0.3"])),
        ("oracles/compacted_mismatch", "1.0.5", "snapshot", json!([])),
        ("oracles/compacted_old_rules", "1.0.3", "snapshot", json!([])),
    ] {
        let report = commands::run(&["audit", "--json", &fixture(case)]).json();
        let evidence = &report["evidence"];
        assert_eq!((&evidence["rules"], &evidence["rules_from"]), (&json!(rules), &json!(from)), "{case}");
        assert_eq!(evidence["rules_also_possible"], also, "{case}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_fixture_fits_the_schema_and_the_code_does_not_depend_on_the_format() {
    for case in [
        "oracles/rejected_entries",
        "oracles/unknown_types",
        "oracles/child_comes_back",
        "oracles/healed_by_reconcile",
        "oracles/hidden_behind_sibling",
        "oracles/real-1.0.4/s2",
    ] {
        let case = fixture(case);
        let report = commands::run(&["audit", "--json", "--all", &case]);
        check_schema("audit", &report.json());
        let findings = all(&report.json());
        let lines = run_to(report.code, &["audit", "--format", "ndjson", "--all", &case]).ndjson();
        assert_eq!(lines, findings);
        let csv = run_to(report.code, &["audit", "--format", "csv", "--all", &case]).stdout;
        assert_eq!(csv::Reader::from_reader(csv.as_bytes()).records().count(), findings.len());
        run_to(report.code, &["audit", "--all", &case]);
        run_to(0, &["audit", "--exit-zero", &case]);
    }
}

#[test]
fn missing_evidence_has_a_code_of_its_own() {
    // What cannot be read is no finding about Nomad's state.
    let unsure = run_to(3, &["audit", "--json", &fixture("oracles/unknown_types")]).json();
    assert_eq!((&unsure["verdict"], &unsure["complete"]), (&json!("inconclusive"), &json!(false)));
    snapshot!(run_line(0, "audit --allow-incomplete oracles/unknown_types").messages());
}

#[test]
#[ignore = "runs in CI"]
fn filters_and_ranges_choose_findings_and_the_verdict_is_on_those() {
    let case = fixture("oracles/real-1.0.4/s2");
    let run = |code: i32, args: &[&str]| {
        let args = [&["audit", "--json", "--rules", "1.0.4"], args, &[&case]].concat();
        run_to(code, &args).json()
    };
    let whole = run(0, &["--exit-zero"]);
    assert_eq!(negatives(&whole)[0]["index"], 15);
    let hey = run(0, &["--filter", "parent=horizontal_hey"]);
    assert_eq!(negatives(&hey)[0]["index"], 138);
    assert!(all(&hey).iter().all(|f| f["parent"] == "horizontal_hey"));
    assert_eq!(all(&run(0, &["--last-index", "14"])), Vec::<Value>::new());
    assert_eq!(all(&run(0, &["--since", "290", "--filter", "parent=horizontal_hey"])), Vec::<Value>::new());
    let one = run(0, &["--limit", "1"]);
    assert_eq!((one["faults"].as_array().unwrap().len(), &one["healed"]), (1, &json!(3)));
    let jq = run_to(0, &["audit", "--rules", "1.0.4", "-r", "--jq", ".faults[].parent", &case]).stdout;
    assert_eq!(jq, "render_report\nhorizontal_hey\nhorizontal_hey\n");
    // What is still wrong belongs to every range that reaches to the end.
    let late = run_to(1, &["audit", "--json", "--since", "3000", &fixture("horizontal_hey")]).json();
    assert_eq!(late["faults"][0]["since"]["index"], 1609);
}

#[test]
#[ignore = "runs in CI"]
fn a_fault_that_the_ledger_knows_is_no_new_one() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    let asked = ["audit", "--json", "--fail-on", "new", "--db", ledger.to_str().unwrap()];
    let hey = fixture("horizontal_hey");
    let run = |code: i32, more: &[&str]| run_to(code, &[&asked[..], more, &[&hey]].concat()).json();
    run(0, &["--last-index", "1608"]);
    assert_eq!(run(1, &["--last-index", "1700"])["faults"][0].get("known"), None);
    let known = run(0, &[]);
    check_schema("audit", &known);
    assert_eq!((&known["faults"][0]["known"], &known["wrong_now"]), (&json!(true), &json!(1)));
    snapshot!(refusals(&["audit --fail-on new horizontal_hey"]));
}

#[test]
#[ignore = "runs in CI"]
fn sarif_is_what_the_published_schema_asks_for() {
    let cases = [
        "horizontal_hey",
        "oracles/rejected_entries",
        "oracles/unknown_types",
        "oracles/real-1.0.4/s2",
        "oracles/real-2.0.5/s1",
        "oracles/healthy",
    ];
    for case in cases.map(fixture) {
        check_sarif(&commands::run(&["audit", "--all", "--prove", "--format", "sarif", &case]).json());
    }
    let hey = fixture("horizontal_hey");
    let sarif = run_to(1, &["audit", "--format", "sarif", &hey]).json();
    let result = &sarif["runs"][0]["results"][0];
    assert_eq!((&sarif["version"], &result["ruleId"]), (&json!("2.1.0"), &json!("wrong_count")));
    snapshot!(result["message"]["text"].as_str().unwrap());
    let location = &result["locations"][0];
    let uri = location["physicalLocation"]["artifactLocation"]["uri"].as_str().unwrap();
    assert!(uri.ends_with("horizontal_hey/raft.db"), "{uri}");
    let names: Vec<_> = location["logicalLocations"].as_array().unwrap().iter().map(|l| l["name"].clone()).collect();
    assert_eq!(names, [json!("default"), json!("horizontal_hey"), json!("index 1609")]);
    assert_eq!(result.get("baselineState"), None);
}

/// The fingerprints in a SARIF log.
fn fingerprints(args: &[&str]) -> Vec<Value> {
    let sarif = commands::run(&[&["audit", "--format", "sarif"], args].concat()).json();
    let results = sarif["runs"][0]["results"].as_array().unwrap();
    results.iter().map(|result| result["partialFingerprints"].clone()).collect()
}

#[test]
fn what_healed_is_no_alert_unless_asked_for() {
    let healed = fixture("oracles/real-2.0.5/s1");
    assert!(fingerprints(&[&healed]).is_empty());
    assert!(!fingerprints(&["--all", &healed]).is_empty() && !fingerprints(&["--fail-on", "ever", &healed]).is_empty());
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_still_knows_the_cause_when_the_log_has_lost_it() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("raft");
    let db = dir.path().join("ledger.db");
    let log = log.to_str().unwrap();
    let db = db.to_str().unwrap();
    copy_tree(fixture("oracles/compacted_with_overlap").as_ref(), log.as_ref());
    let whole = run_to(1, &["audit", "--json", "--db", db, log]).json();
    assert_eq!(negatives(&whole)[0]["cause"]["rule"], "parent_recreated");
    let before = fingerprints(&[log]);

    let mut db_file = Db::open(&std::path::Path::new(log).join("raft.db")).unwrap();
    let mut transaction = Transaction::default();
    for index in 1..=90_u64 {
        transaction.delete("logs", &index.to_be_bytes());
    }
    db_file.commit(transaction).unwrap();

    let alone = run_to(1, &["audit", "--json", log]).json();
    assert_eq!(alone["evidence"]["base"], json!({"kind": "snapshot", "index": 90, "term": 2}));
    assert_eq!(alone["faults"][0]["causes"][0]["rule"], "base");
    assert!(fingerprints(&[log]).iter().all(|one| before.contains(one)));
    let kept = run_to(0, &["audit", "--json", "--fail-on", "new", "--db", db, log]).json();
    check_schema("audit", &kept);
    for part in ["since", "causes", "leader_change", "counters"] {
        assert_eq!(kept["faults"][0][part], whole["faults"][0][part], "{part}");
    }
    let sarif = run_to(0, &["audit", "--format", "sarif", "--fail-on", "new", "--db", db, log]).json();
    check_sarif(&sarif);
    assert_eq!(sarif["runs"][0]["results"][0]["baselineState"], "unchanged");
}

#[test]
fn junit_has_one_test_case_for_each_parent() {
    let hey = fixture("horizontal_hey");
    let junit = run_to(1, &["audit", "--format", "junit", &hey]).stdout;
    assert!(junit.starts_with("<?xml"), "{junit}");
    let cases: Vec<&str> = junit.split("<testcase ").skip(1).map(|case| case.split('>').next().unwrap()).collect();
    let parents = ["default\" name=\"horizontal_hey\"", "prod\" name=\"invoice_mailer\"/", "log\" name=\"entries\"/"];
    assert_eq!(cases, parents.map(|case| format!("classname=\"{case}")));
    assert_eq!(junit.matches("<failure ").count(), 1);
    assert!(junit.contains("tests=\"3\" failures=\"1\""), "{junit}");
}

#[test]
#[ignore = "runs in CI"]
fn junit_is_well_formed_whatever_a_job_is_called() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log.ndjson");
    let log = run_to(0, &["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture("horizontal_hey")]).stdout;
    std::fs::write(&path, log.replace("horizontal_hey", r#"a\ufffeb\uffff<\u0001&\u000b\""#)).unwrap();
    let junit = run_to(1, &["audit", "--format", "junit", path.to_str().unwrap()]).stdout;
    assert!(junit.contains("a\u{fffd}b\u{fffd}&lt;\u{fffd}&amp;\u{fffd}&quot;"), "{junit}");
    let is_allowed = |c: char| matches!(c, '\t' | '\n' | ' '..='\u{fffd}' | '\u{10000}'..);
    assert!(junit.chars().all(is_allowed));
    let mut reader = quick_xml::Reader::from_str(&junit);
    while !matches!(reader.read_event().unwrap(), quick_xml::events::Event::Eof) {}
}

#[test]
fn mistakes_are_told_what_to_type_instead() {
    snapshot!(refusals(&[
        "audit --fail-on evr horizontal_hey",
        "audit --rules 1.0 horizontal_hey",
        "audit --al horizontal_hey",
        "audit --format sarif --jq . horizontal_hey"
    ]));
}

#[test]
fn whoever_sent_the_guilty_entry_is_named_where_the_log_knows_the_token() {
    let case = fixture("oracles/secrets");
    let carried = |index: &str, key: &str| {
        let only = format!("index={index}");
        let jq = format!(".[0].Body{key}");
        let args = ["logs", "--unsafe-show-secrets", "--filter", &only, "-r", "--jq", &jq, &case];
        run_to(0, &args).stdout.trim().to_owned()
    };
    let guilty = |token: &str| {
        let patch = format!("18: .Job.Status = \"running\" | .AuthToken = \"{token}\"");
        let ran = commands::run(&["audit", "--json", "--patch", &patch, &case]);
        let findings = json!(all(&ran.json())).to_string();
        assert!(!findings.contains(token), "{findings}");
        negatives(&ran.json())[0]["cause"].clone()
    };
    let secret = carried("11", ".Tokens[0].SecretID");
    let cause = guilty(&secret);
    assert_eq!((&cause["index"], &cause["by"]), (&json!(18), &json!("ci")));
    let accessor = carried("11", ".Tokens[0].AccessorID");
    assert!(cause["detail"].as_str().unwrap().contains(&accessor), "{cause}");
    // A token without a name is known by its accessor, one that the state does not know not at all.
    let nameless = format!("11: .Tokens[0].Name = \"\" | .Tokens[0].SecretID = \"{secret}\"");
    let patch = format!("18: .Job.Status = \"running\" | .AuthToken = \"{secret}\"");
    let ran = commands::run(&["audit", "--json", "--patch", &nameless, "--patch", &patch, &case]);
    assert_eq!(negatives(&ran.json())[0]["cause"]["by"], json!(accessor));
    assert_eq!(guilty("SECRET-AUTH-0029").get("by"), None);
    let text = commands::run(&["audit", "--patch", &patch, &case]).stdout;
    assert!(!text.contains(&secret), "{text}");
    snapshot!(text);
}

/// A healthy log of 120 entries, put right or wrong by `edit`.
fn made(edit: impl FnOnce(&mut Vec<Entry>, &mut Transaction)) -> (tempfile::TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("raft.db");
    let mut entries = History::new(Plot::default()).take(120).collect();
    let mut transaction = Transaction::default();
    edit(&mut entries, &mut transaction);
    for entry in &entries {
        put(&mut transaction, entry);
    }
    Db::create(&path, Layout::default()).unwrap().commit(transaction).unwrap();
    let path = path.to_str().unwrap().to_owned();
    (dir, path)
}

#[test]
#[ignore = "runs in CI"]
fn where_a_fault_could_hide_the_verdict_is_inconclusive() {
    let sure = made(|_, _| {});
    run_to(0, &["audit", &sure.1]);
    let unsure = [
        ("gap", made(|entries, _| drop(entries.drain(59..62)))),
        (
            "term_regression",
            made(|entries, _| {
                for entry in &mut entries[70..] {
                    entry.term = 1;
                }
            }),
        ),
        ("undecodable_entry", made(|entries, _| entries[80].data.truncate(20))),
        ("undecodable_entry", made(|entries, _| entries[80].data.clear())),
        ("unknown_type", made(|entries, _| entries[80].data[0] = 78)),
        (
            "key_mismatch",
            made(|entries, transaction| {
                let entry = entries.remove(80);
                transaction.put("logs", &81_u64.to_be_bytes(), envelope(&Entry { index: 999, ..entry }));
            }),
        ),
    ];
    let mut warnings = String::new();
    for (kind, (_dir, log)) in &unsure {
        let report = run_to(3, &["audit", "--json", log]).json();
        check_schema("audit", &report);
        assert_eq!((&report["verdict"], &report["complete"]), (&json!("inconclusive"), &json!(false)), "{kind}");
        assert!(all(&report).iter().any(|f| f["kind"] == *kind), "{kind}: {report}");
        warnings += &format!("{kind}:\n{}", run_to(0, &["audit", "--allow-incomplete", log]).stderr);
        run_to(0, &["audit", "--exit-zero", log]);
        // It can hide outside the window as well.
        run_to(3, &["audit", "--since", "100", log]);
    }
    snapshot!(warnings);
}

#[test]
fn a_window_that_begins_before_the_base_is_inconclusive_and_one_behind_it_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().to_str().unwrap();
    copy_tree(fixture("oracles/compacted_with_overlap").as_ref(), dir.path());
    let mut db = Db::open(&dir.path().join("raft.db")).unwrap();
    let mut transaction = Transaction::default();
    for index in 1..=90_u64 {
        transaction.delete("logs", &index.to_be_bytes());
    }
    db.commit(transaction).unwrap();
    let run = |code: i32, rest: &[&str]| {
        let only = ["audit", "--json", "--filter", "parent!=geo_import", log];
        run_to(code, &[&only, rest].concat()).json()["verdict"].clone()
    };
    assert_eq!(run(0, &[]), "clean");
    assert_eq!(run(3, &["--since", "20"]), "inconclusive");
    assert_eq!(run(3, &["--since", "2026-02-03T00:00:00Z"]), "inconclusive");
    assert_eq!(run(0, &["--since", "20", "--allow-incomplete"]), "inconclusive");
    assert_eq!(run(0, &["--since", "100"]), "clean");
}

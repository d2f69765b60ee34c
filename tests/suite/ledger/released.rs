//! Released ledgers open whole and grow.

use std::collections::BTreeSet;
use std::fs;
use std::ops::RangeBounds;

use raftscope::entry::message_type::MessageTypes;
use raftscope::ledger::{Ledger, SCHEMA_VERSION};
use regex_lite::Regex;

use crate::ledger::file::released;
use crate::ledger::queries::query;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, refused, run, run_to};
use crate::support::shown::{joined, refusal};
use crate::support::synth::bolt::{Db, Transaction};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::put;
use crate::support::transcript::snapshot;

/// The released schemas. The last one can be today's, which needs no migration.
const SCHEMAS: [i64; 12] = [4, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17];

/// The names of the ledgers that date back to the first release, and the logs they were written from.
const FIRST_LOGS: [(&str, &str); 2] =
    [("horizontal_hey", "horizontal_hey"), ("real-2.0.5-s1", "oracles/real-2.0.5/s1")];

/// Schemas 10 and later also have these ledgers. One has incidents with causes, the other a history that a rebuild
/// undid.
const LATER_LOGS: [(&str, &str); 2] =
    [("night-1", "night-1/server.tar.gz"), ("one-server", "servers/disasters/one-server-new.tar.xz")];

/// The schema, name and log of each ledger of `FIRST_LOGS` in a range of schemas.
fn ledgers(schemas: impl RangeBounds<i64>) -> impl Iterator<Item = (i64, &'static str, &'static str)> {
    SCHEMAS
        .into_iter()
        .filter(move |schema| schemas.contains(schema))
        .flat_map(|schema| FIRST_LOGS.map(|(name, log)| (schema, name, log)))
        .filter(|&(schema, name, _)| (schema, name) != (8, "horizontal_hey"))
}

fn audit(db: &str, log: &str) {
    run_to(0, &["audit", "--exit-zero", "--db", db, log]);
    assert_eq!(query(db, "PRAGMA user_version"), format!("{SCHEMA_VERSION}\n"));
}

/// A query for all rows and columns of each view and of each table with history. It leaves out the sentences of
/// findings, which every audit words anew.
fn queries(db: &str) -> String {
    query(
        db,
        "SELECT format('SELECT %s FROM %s ORDER BY %s', group_concat(c.name), t.name, group_concat(c.name))
           FROM sqlite_schema t, pragma_table_info(t.name) c
          WHERE (t.type = 'view' OR t.name IN ('entry', 'count_change', 'finding', 'fault', 'term_span'))
            AND NOT (t.name = 'finding' AND c.name IN ('detail', 'cause_detail'))
          GROUP BY t.name",
    )
}

fn answers(db: &str, queries: &str) -> Vec<String> {
    queries.lines().map(|sql| query(db, sql)).collect()
}

#[test]
#[ignore = "runs in CI"]
fn reading_changes_nothing_and_says_what_was_not_recorded() {
    for (schema, name, _) in ledgers(..=7) {
        let (_dir, db) = released(schema, name);
        let before = fs::read(&db).unwrap();
        let job = if name == "horizontal_hey" { name } else { "web" };
        let history = run_to(0, &["history", "--json", job, &db]);
        assert_eq!(history.json().as_array().unwrap().is_empty(), schema == 4);
        let what = if schema == 4 { "events" } else { "accessors" };
        let last = query(&db, "SELECT max(idx) FROM entry");
        assert!(history.stderr.contains(&format!("{what} up to entry {} were not recorded", last.trim())));
        refused(&["spec", job, &db], &["not recorded"]);
        assert!(fs::read(&db).unwrap() == before);
    }
}

fn columns(db: &str) -> BTreeSet<String> {
    let sql = "SELECT t.name, c.name FROM sqlite_schema t, pragma_table_info(t.name) c";
    query(db, sql).lines().map(String::from).collect()
}

/// Audits a ledger of `FIRST_LOGS` with its own log, and checks that every view answers as before.
fn audit_and_compare_views(db: &str, schema: i64, name: &str, log: &str) {
    query(db, "CREATE VIEW mine AS SELECT idx, parent, hash FROM count_change JOIN entry USING (idx)");
    let queries = queries(db);
    let before = answers(db, &queries);
    let tables_and_views = match schema {
        ..=7 => 13,
        8 => 14,
        9..=13 => 15,
        14 => 16,
        15.. => 17,
    };
    assert_eq!(before.len(), tables_and_views);
    audit(db, &fixture(log));
    assert!(answers(db, &queries) == before, "{schema} {name}");
    let faults = "SELECT job, idx, time, until_idx, counters, cause_rule, cause_idx FROM fault";
    assert_eq!(query(db, faults), query(&released(7, name).1, faults));
    let history = run_to(0, &["history", db]);
    assert!(history.stdout.contains("registered") && history.stderr.is_empty(), "{}", history.stderr);
}

/// `assert_keeps_views_acts_and_ids` checks the later schemas.
#[test]
#[ignore = "runs in CI"]
fn a_plain_audit_migrates_schemas_4_to_9_and_every_view_answers_as_before() {
    for (schema, name, log) in ledgers(..=9) {
        let (_dir, db) = released(schema, name);
        audit_and_compare_views(&db, schema, name, log);
    }
}

#[test]
#[ignore = "runs in CI"]
fn each_ledger_grows_and_keeps_its_entries_counts_and_findings() {
    let longer_logs = tempfile::tempdir().unwrap();
    for (schema, name, log) in ledgers(4..) {
        let (_dir, db) = released(schema, name);
        let last: u64 = query(&db, "SELECT max(idx) FROM entry").trim().parse().unwrap();
        let findings = queries(&db).lines().find(|sql| sql.contains("FROM finding")).unwrap().to_owned();
        let kept = format!(
            "SELECT * FROM entry WHERE idx <= {last}
             SELECT id, idx, parent, child, pending, running, dead FROM count_change WHERE idx <= {last} ORDER BY id
             SELECT * FROM v_timeline ORDER BY idx, namespace, job
             {findings}"
        );
        let before = answers(&db, &kept);
        let longer = longer_logs.path().join(name).join("raft.db");
        if !longer.exists() {
            fs::create_dir(longer.parent().unwrap()).unwrap();
            fs::write(&longer, fs::read(fixture(&format!("{log}/raft.db"))).unwrap()).unwrap();
            let mut election = Transaction::default();
            put(
                &mut election,
                &Entry { index: last + 1, term: 4, kind: LogType::Noop, data: Vec::new(), appended_at: None },
            );
            Db::open(&longer).unwrap().commit(election).unwrap();
        }
        audit(&db, longer.to_str().unwrap());
        assert_eq!(query(&db, "SELECT count(*) FROM entry"), format!("{}\n", last + 1));
        assert!(answers(&db, &kept) == before, "{schema} {name}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn schema_9_answers_whole_and_keeps_its_events_specs_and_problems() {
    let (_dir, db) = released(9, "real-2.0.5-s1");
    let bytes = fs::read(&db).unwrap();
    let history = run_to(0, &["history", "--json", &db]);
    assert_eq!((history.json().as_array().unwrap().len(), &*history.stderr), (39, ""));
    let doctor = run_to(0, &["doctor", "--all", "--json", &db]).json();
    assert_eq!(doctor["problems"].as_array().unwrap().len(), 7);
    assert!(run_to(0, &["spec", "web", &db]).stdout.contains(r#""ID": "web""#));
    assert!(fs::read(&db).unwrap() == bytes);

    let queries = query(
        &db,
        "SELECT format('SELECT %s FROM %s ORDER BY %s', group_concat(c.name), t.name, group_concat(c.name))
           FROM sqlite_schema t, pragma_table_info(t.name) c
          WHERE t.name IN ('event', 'spec', 'token', 'problem') GROUP BY t.name",
    );
    let before = answers(&db, &queries);
    assert_eq!(before.iter().filter(|rows| !rows.is_empty()).count(), 4);
    audit(&db, &fixture("oracles/real-2.0.5/s1"));
    assert!(answers(&db, &queries) == before);
}

#[test]
#[ignore = "runs in CI"]
fn a_new_ledger_has_every_table_view_and_column_since_schema_10() {
    let dir = tempfile::tempdir().unwrap();
    let new = dir.path().join("new.db");
    audit(new.to_str().unwrap(), &fixture("oracles/real-2.0.5/s1"));
    let present = columns(new.to_str().unwrap());
    for schema in SCHEMAS.into_iter().filter(|schema| *schema >= 10) {
        let (_dir, db) = released(schema, "real-2.0.5-s1");
        let promised = columns(&db);
        assert!(promised.len() > 300);
        assert_eq!(&promised - &present, BTreeSet::new(), "a new ledger lacks these of schema {schema}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn schema_10_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(10);
}

#[test]
#[ignore = "runs in CI"]
fn schema_11_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(11);
}

#[test]
#[ignore = "runs in CI"]
fn schema_12_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(12);
}

#[test]
#[ignore = "runs in CI"]
fn schema_13_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(13);
}

#[test]
#[ignore = "runs in CI"]
fn schema_14_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(14);
}

#[test]
#[ignore = "runs in CI"]
fn schema_15_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(15);
}

#[test]
#[ignore = "runs in CI"]
fn schema_16_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(16);
}

#[test]
#[ignore = "runs in CI"]
fn schema_17_keeps_its_views_acts_and_ids() {
    assert_keeps_views_acts_and_ids(17);
}

#[test]
#[ignore = "runs in CI"]
fn the_open_errors_of_schema_14_keep_their_ids_and_starts_when_the_log_goes_on() {
    let (_dir, db) = released(14, "recorder");
    let fields = r#".problems[] | select(.severity == "error") | "\(.object) \(.id) \(.since.index)""#;
    let assert_errors = |errors: &str| {
        for expected in [
            "big d9ffcfbaccee 38",
            "shipper 2cb24012f919 45",
            "panel eeaf3c4f74a3 49",
            "probe 334a7a8bf07a 53",
            "forge e555125977d3 126",
            "postgres e81a13570f2a 129",
            "proxy f618187e5eb5 146",
            "dns f1d0eed41290 151",
            "dash a616e7691d4c 158",
        ] {
            assert!(errors.lines().any(|error| error == expected), "{expected} is not among {errors}");
        }
    };
    assert_errors(&run_to(1, &["doctor", "-r", "--jq", fields, &db]).stdout);
    run_to(0, &["audit", "--db", &db, &fixture("ledgers/recorder-58ecb226/raft.tar.xz")]);
    assert_eq!(query(&db, "SELECT max(idx) FROM entry"), "198\n");
    let info = run_to(0, &["info", &db]).stdout;
    assert!(info.contains("Gaps: none"), "{info}");
    assert_errors(&run_to(1, &["doctor", "--all", "-r", "--jq", fields, &db]).stdout);
}

/// Runs a command on a ledger, and searches its answer for a pattern.
fn assert_prints(db: &str, code: i32, args: &[&str], pattern: &str) {
    let answer = run_to(code, &[args, &[db]].concat()).stdout;
    assert!(Regex::new(pattern).unwrap().is_match(&answer), "{args:?} lacks {pattern}: {answer}");
}

/// Each error has its object, its ID and its first entry. All are open, apart from those of the objects in `ended`.
fn assert_keeps_errors(db: &str, errors: &[(&str, &str, u64)], ended: &[&str]) {
    let fields = r#".problems[] | select(.severity == "error") | "\(.object) \(.id) \(.since.index)""#;
    let all = run_to(1, &["doctor", "--all", "-r", "--jq", fields, db]).stdout;
    let open = run_to(1, &["doctor", "-r", "--jq", fields, db]).stdout;
    for (object, id, start) in errors {
        let expected = format!("{object} {id} {start}\n");
        assert!(all.contains(&expected), "{expected} is not among {all}");
        if ended.contains(object) {
            assert!(!open.contains(object), "{open}");
        } else {
            assert!(open.contains(&expected), "{expected} is not among {open}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_recorders_ledger_of_schema_16_keeps_its_errors_counts_and_restart() {
    let (_dir, db) = released(16, "recorder");
    let assert_answers = |ended: &[&str]| {
        let errors = [("invoice", "9286b94ba23b", 36), ("slow", "d59376ddc81b", 45), ("pay", "76d7e71a81fa", 88)];
        assert_keeps_errors(&db, &errors, ended);
        assert_prints(&db, 1, &["audit"], r"(?s)slow: Running is -1.*\b44\b.*\b46\b.*dispatch-1799037844-26b4dd01");
        assert_prints(&db, 0, &["history", "web"], r"\b64 .*restarted.*1 of 2.*complete.*ops");
    };
    assert_answers(&[]);
    run_to(0, &["audit", "--fail-on", "new", "--db", &db, &fixture("ledgers/recorder-0d52e559/raft.tar.xz")]);
    assert_answers(&["pay"]);

    for (index, dead) in [(31, 1), (60, 3), (120, 5)] {
        assert_prints(&db, 0, &["timeline", "work"], &format!(r"\b{index} .* work +running +0 +0 +{dead}\b"));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_recorders_ledger_of_schema_15_keeps_its_errors_gaps_and_restart() {
    let (_dir, db) = released(15, "recorder");
    let assert_answers = |ended: &[&str]| {
        let errors = [("invoice", "73d0527767d2", 27), ("slow", "4fcee2629f39", 54), ("pay", "d05e0c749c41", 104)];
        assert_keeps_errors(&db, &errors, ended);
        assert_prints(&db, 1, &["audit"], r"(?s)slow: Running is -1.*\b53\b.*\b55\b.*dispatch-1798922021-6b6418d9");
        assert_prints(&db, 3, &["history", "web"], r"\b92 .*restarted.*1 of 2.*complete.*ops");
    };
    assert_answers(&[]);
    let verdict = run_to(1, &["audit", "--db", &db, &fixture("ledgers/recorder-08202f51/raft.tar.xz")]).stdout;
    assert!(verdict.contains("slow: Running is -1"), "{verdict}");
    assert_answers(&["pay"]);

    let extent = r#".last_index, (.count_gaps[] | "\(.first_index)-\(.last_index)")"#;
    assert_prints(&db, 3, &["info", "-r", "--jq", extent], "^180\n36-44\n45-88\n$");
    for (index, dead) in [(28, 1), (52, 3), (174, 5)] {
        assert_prints(&db, 3, &["timeline", "work"], &format!(r"\b{index} .* work +running +0 +0 +{dead}\b"));
    }
}

#[test]
fn a_negative_count_of_schema_14_keeps_its_cause_when_the_log_has_lost_it() {
    let (_dir, db) = released(14, "negative-count");
    let assert_answers = |ended: &[&str]| {
        let fields = r#".problems[] | "\(.object) \(.id) \(.since.index) \(.severity) \(.open)""#;
        let problems = run_to(1, &["doctor", "--all", "-r", "--jq", fields, &db]).stdout;
        for (object, id, start) in [
            ("pay", "0bc83e6fbbee", 89),
            ("big", "ca3bfc9500dd", 99),
            ("cart", "7571564ddb69", 106),
            ("invoice", "0481fd7a2d38", 106),
            ("slow", "bc615f376699", 120),
        ] {
            let expected = format!("{object} {id} {start} error {}", !ended.contains(&object));
            assert!(problems.contains(&expected), "{expected} is not among {problems}");
        }
        let verdict = run_to(1, &["audit", &db]).stdout;
        let fault = Regex::new(r"(?s)slow: Running is -1.*\b120\b.*dispatch-1798805823-6ad501ae").unwrap();
        assert!(fault.is_match(&verdict), "{verdict}");
    };
    assert_answers(&[]);
    let verdict = run_to(1, &["audit", "--db", &db, &fixture("ledgers/recorder-0e718cc9/raft.tar.xz")]).stdout;
    assert!(verdict.contains("slow: Running is -1"), "{verdict}");
    assert_answers(&["pay"]);

    let info = run_to(0, &["info", &db]).stdout;
    assert!(Regex::new("(?s)1 to 290.*Gaps: none").unwrap().is_match(&info), "{info}");
    let timeline = run_to(0, &["timeline", "work", &db]).stdout;
    for (index, dead) in [(86, 3), (284, 5)] {
        let row = Regex::new(&format!(r"\b{index} .* work +running +0 +0 +{dead}\b")).unwrap();
        assert!(row.is_match(&timeline), "{timeline}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_open_errors_of_schema_13_keep_their_ids_and_starts_when_the_log_goes_on() {
    let (_dir, db) = released(13, "recorder");
    let assert_errors = |ended: &[&str]| {
        let fields = r#".problems[] | "\(.object) \(.id) \(.since.index) \(.open)""#;
        let problems = run_to(1, &["doctor", "--all", "-r", "--jq", fields, &db]).stdout;
        for (object, id, start) in [
            ("cart", "b25943bc6b2c", 2174),
            ("api", "51981a74589f", 2203),
            ("pay", "ae38fb22eaea", 2288),
            ("invoice", "971dd6b7ad2a", 2305),
            ("db", "f72d69398e1b", 2322),
            ("c2", "99e8c5ebe7b6", 2440),
            ("cache", "e517354eabac", 2444),
        ] {
            let expected = format!("{object} {id} {start} {}", !ended.contains(&object));
            assert!(problems.contains(&expected), "{expected} is not among {problems}");
        }
    };
    assert_errors(&[]);
    audit(&db, &fixture("ledgers/recorder-ff5324a9/raft.tar.xz"));
    assert_errors(&["api", "pay"]);
    let page = run_to(0, &["doctor", "2ff971d3850c", &db]).stdout;
    assert!(Regex::new(r"sync.*nomad/jobs/pay.*2279[\s\S]*ops.*2851").unwrap().is_match(&page), "{page}");
}

/// `fixtures/README.md` describes the recording.
#[test]
#[ignore = "runs in CI"]
fn a_recorders_ledger_of_schema_12_keeps_its_ids_senders_and_review() {
    let (_dir, db) = released(12, "recorder");
    let assert_answers = || {
        let problems = run(&["doctor", "--all", "-r", "--jq", r#".problems[] | "\(.object)=\(.id)""#, &db]).stdout;
        for problem in [
            "payments=48fa566c724a",
            "db-014=d4d1b4be313e",
            "search=35832a112dac",
            "invoice-export=93b5a0b7db97",
            "postgres=9f5c38caa322",
        ] {
            assert!(problems.contains(problem), "{problem} is not among {problems}");
        }
        for (line, pattern) in [
            ("doctor 803635cabec7", r"prod/payments[\s\S]*config-sync.*nomad/jobs/payments.*2206"),
            ("history prod/search", r"2200 .*search:1\.0.*1\.1.*release[\s\S]*2867 .*revert.*release"),
            (
                "report --since 08:09:14 --until 08:33:20 --format markdown",
                r"prod/postgres .*71\.7\d%.*6 min 48 s[\s\S]*prod/invoice-export \| 24 \| 6 \|",
            ),
        ] {
            let answer = run_to(0, &line.split(' ').chain([db.as_str()]).collect::<Vec<_>>()).stdout;
            assert!(Regex::new(pattern).unwrap().is_match(&answer), "{line}: {answer}");
        }
    };
    assert_answers();
    audit(&db, &fixture("ledgers/recorder-11beb42a/raft.tar.xz"));
    assert_answers();
}

/// Audits each ledger of a schema once. Its columns, views, acts, and IDs of problems and incidents must stay.
fn assert_keeps_views_acts_and_ids(schema: i64) {
    let recorded = fs::read_to_string(fixture(&format!("ledgers/schema-{schema}-problems.txt"))).unwrap();
    for (name, log) in FIRST_LOGS.into_iter().chain(LATER_LOGS) {
        let (_dir, db) = released(schema, name);
        let expected: BTreeSet<_> =
            recorded.lines().filter_map(|line| line.strip_prefix(&format!("{name} "))).collect();
        assert!(!expected.is_empty(), "{name}");
        let assert_same_problems = || {
            let fields = r#".problems[] | "\(.id) \(.incident) \(.check) \(.object) \(.since.index)""#;
            let listed = run(&["doctor", "--all", "-r", "--jq", fields, &db]);
            assert_ne!(listed.code, 2, "{}", listed.stderr);
            assert_eq!(listed.stdout.lines().collect::<BTreeSet<_>>(), expected, "{name}");
        };
        let acts = || {
            let fields = ".[] | [.index, .kind, .by, .namespace, .job, .standing]";
            run_to(0, &["history", "--all", "--jq", fields, &db]).stdout
        };
        let bytes = fs::read(&db).unwrap();
        assert_same_problems();
        let acts_before = acts();
        assert_eq!(acts_before.contains("undone"), name == "one-server");
        assert!(fs::read(&db).unwrap() == bytes);

        let promised = columns(&db);
        if FIRST_LOGS.contains(&(name, log)) {
            audit_and_compare_views(&db, schema, name, log);
        } else {
            audit(&db, &fixture(log));
        }
        assert_eq!(&promised - &columns(&db), BTreeSet::new(), "{name} has lost these columns");
        assert_same_problems();
        // A later release can find more acts in the same entries. The stored ones must all stay, in their order.
        let acts_after = acts();
        let mut remaining = acts_after.lines();
        for act in acts_before.lines() {
            assert!(remaining.any(|other| other == act), "{name} has lost {act}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_fault_that_lasted_in_an_old_ledger_ends_as_it_grows() {
    for schema in SCHEMAS.into_iter().filter(|schema| *schema != 8) {
        let (_dir, db) = released(schema, "real-2.0.5-s1-until-180");
        audit(&db, &fixture("oracles/real-2.0.5/s1"));
        assert_eq!(query(&db, "SELECT job, idx, until_idx, lasts, cause_idx FROM fault"), "etl|162|209|0|156\n");
        let queries = "SELECT * FROM v_timeline ORDER BY idx, namespace, job
                       SELECT kind, job, counter, idx, until_idx, cause_idx FROM finding ORDER BY 1, 2, 3, 4";
        assert_eq!(answers(&db, queries), answers(&released(schema, "real-2.0.5-s1").1, queries));
    }
}

#[test]
#[ignore = "runs in CI"]
fn what_the_log_has_lost_stays_not_recorded_after_a_migration() {
    for (schema, what) in [(4, "events"), (7, "accessors")] {
        let (_dir, db) = released(schema, "real-2.0.5-s1-until-180");
        let args = ["audit", "--keep-specs", "--db", &db, &fixture("oracles/real-2.0.5/s2.tar.gz")];
        if schema == 4 {
            // Nothing links this log to the ledger, so the user confirms it with the statement in the error.
            query(&db, run_to(2, &args).stderr.split('"').nth(1).unwrap());
        }
        run_to(0, &args);
        assert_eq!(query(&db, "SELECT min(idx), max(idx) FROM entry"), "1|303\n");
        assert_eq!(query(&db, "SELECT job, idx, lasts, cause_rule FROM fault"), "etl|162|0|parent_recreated\n");
        let warned = |code, args: &[&str], what: &str| {
            run_to(code, args).stderr.contains(&format!("{what} up to entry 180 were not recorded"))
        };
        // Neither log had entries 181 to 252.
        assert!(warned(3, &["history", &db], what));
        assert_eq!(warned(0, &["spec", "web", &db], "specifications"), schema == 4);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_fault_that_schema_4_knew_is_not_new() {
    let (_dir, db) = released(4, "horizontal_hey");
    run_to(0, &["audit", "--fail-on", "new", "--db", &db, &fixture("horizontal_hey")]);
}

#[test]
#[ignore = "runs in CI"]
fn a_kill_during_a_migration_loses_nothing() {
    for (schema, name, log) in ledgers(..=8) {
        let (_dir, db) = released(schema, name);
        let queries = queries(&db);
        let bytes = fs::read(&db).unwrap();
        let before = answers(&db, &queries);
        // These two files are what a kill leaves when the migration has reached the disk but is not committed.
        let migrating = Ledger::open(db.as_ref()).unwrap();
        migrating.connection().cache_flush().unwrap();
        let killed = format!("{db}.killed");
        fs::copy(&db, &killed).unwrap();
        fs::copy(format!("{db}-journal"), format!("{killed}-journal")).unwrap();
        assert!(fs::read(&killed).unwrap() != bytes);

        run_to(0, &["history", &killed]);
        assert_eq!(query(&killed, "PRAGMA user_version"), format!("{schema}\n"));
        audit(&killed, &fixture(log));
        assert!(answers(&killed, &queries) == before, "{schema} {name}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn another_clusters_log_migrates_nothing() {
    let (_dir, db) = released(4, "real-2.0.5-s1-until-180");
    let before = fs::read(&db).unwrap();
    let mut refusals = Vec::new();
    for log in ["horizontal_hey", "oracles/real-1.0.4/s2", "servers/production/run-4.tar.xz"] {
        refusals.push(refusal(&["audit", "--db", &db, &fixture(log)]));
        assert!(fs::read(&db).unwrap() == before);
    }
    snapshot!(joined(refusals));
}

#[test]
fn rules_that_no_release_has_never_share_a_ledger_with_those_of_a_release() {
    let (_dir, db) = released(4, "real-2.0.5-s1-until-180");
    let writer = Ledger::open(db.as_ref()).unwrap().writer("reset-child-status".into(), MessageTypes::new());
    assert!(writer.is_err_and(|error| error.to_string().contains("--rules 2.0.5")));
    query(&db, "UPDATE meta SET value = 'reset-child-status' WHERE key = 'rules'");
    snapshot!(refusal(&["audit", "--db", &db, &fixture("oracles/real-2.0.5/s1")]));
}

#[test]
fn a_newer_schema_is_refused_and_left_as_it_is() {
    let (_dir, db) = released(7, "real-2.0.5-s1");
    query(&db, &format!("PRAGMA user_version = {}", SCHEMA_VERSION + 1));
    let before = fs::read(&db).unwrap();
    refused(&["history", &db], &["newer raftscope", "upgrade"]);
    refused(&["audit", "--db", &db, &fixture("oracles/real-2.0.5/s1")], &["newer raftscope", "upgrade"]);
    assert!(fs::read(&db).unwrap() == before);
}

#[test]
fn a_child_job_links_schema_4_to_a_later_snapshot() {
    let (dir, db) = released(4, "real-2.0.5-s1-until-180");
    unpack_into(fixture("oracles/real-2.0.5/s2.tar.gz"), dir.path());
    audit(&db, dir.path().join("s2/snapshots/3-227-1796047640477").to_str().unwrap());
    assert_eq!(query(&db, "SELECT idx, role FROM snapshot ORDER BY idx"), "0|base\n227|gap\n");
}

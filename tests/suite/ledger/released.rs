//! Released ledgers open whole and grow.

use std::collections::BTreeSet;
use std::fs;

use raftscope::entry::message_type::MessageTypes;
use raftscope::ledger::{Ledger, SCHEMA_VERSION};
use regex_lite::Regex;
use rusqlite::Connection;

use crate::ledger::file::released;
use crate::ledger::queries::rows;
use crate::support::commands::{fixture, refused, run, run_to};
use crate::support::synth::bolt::{Db, Transaction};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::put;

/// The schema and name of each ledger, and the log it was written from.
const LEDGERS: [(i64, &str, &str); 4] = [
    (4, "horizontal_hey", "horizontal_hey"),
    (7, "horizontal_hey", "horizontal_hey"),
    (4, "real-2.0.5-s1", "oracles/real-2.0.5/s1"),
    (7, "real-2.0.5-s1", "oracles/real-2.0.5/s1"),
];

/// It lacks neither events nor accessors.
const SCHEMA_8: (i64, &str, &str) = (8, "real-2.0.5-s1", "oracles/real-2.0.5/s1");

const SCHEMA_9: [(i64, &str, &str); 2] =
    [(9, "horizontal_hey", "horizontal_hey"), (9, "real-2.0.5-s1", "oracles/real-2.0.5/s1")];

const SCHEMA_10: [(i64, &str, &str); 2] =
    [(10, "horizontal_hey", "horizontal_hey"), (10, "real-2.0.5-s1", "oracles/real-2.0.5/s1")];

const SCHEMA_11: [(i64, &str, &str); 2] =
    [(11, "horizontal_hey", "horizontal_hey"), (11, "real-2.0.5-s1", "oracles/real-2.0.5/s1")];

const SCHEMA_12: [(i64, &str, &str); 2] =
    [(12, "horizontal_hey", "horizontal_hey"), (12, "real-2.0.5-s1", "oracles/real-2.0.5/s1")];

const SCHEMA_13: [(i64, &str, &str); 2] =
    [(13, "horizontal_hey", "horizontal_hey"), (13, "real-2.0.5-s1", "oracles/real-2.0.5/s1")];

/// Ledgers of schemas 10 to 13 with their logs. The last two have incidents with causes, and a history that a rebuild
/// undid.
const WITH_IDS: [(&str, &str); 4] = [
    ("horizontal_hey", "horizontal_hey"),
    ("real-2.0.5-s1", "oracles/real-2.0.5/s1"),
    ("night-1", "night-1/server.tar.gz"),
    ("one-server", "servers/disasters/one-server-new.tar.xz"),
];

fn ask(db: &str, sql: &str) -> String {
    rows(&Connection::open(db).unwrap(), sql)
}

fn audit(db: &str, log: &str) {
    run_to(0, &["audit", "--exit-zero", "--db", db, log]);
    assert_eq!(ask(db, "PRAGMA user_version"), format!("{SCHEMA_VERSION}\n"));
}

/// A query for all rows and columns of each view and of each table with history. It leaves out the sentences of
/// findings, which every audit words anew.
fn queries(db: &str) -> String {
    ask(
        db,
        "SELECT format('SELECT %s FROM %s ORDER BY %s', group_concat(c.name), t.name, group_concat(c.name))
           FROM sqlite_schema t, pragma_table_info(t.name) c
          WHERE (t.type = 'view' OR t.name IN ('entry', 'count_change', 'finding', 'fault', 'term_span'))
            AND NOT (t.name = 'finding' AND c.name IN ('detail', 'cause_detail'))
          GROUP BY t.name",
    )
}

fn answers(db: &str, queries: &str) -> Vec<String> {
    queries.lines().map(|sql| ask(db, sql)).collect()
}

#[test]
fn reading_changes_nothing_and_says_what_was_not_recorded() {
    for (schema, name, _) in LEDGERS {
        let (_dir, db) = released(schema, name);
        let before = fs::read(&db).unwrap();
        let job = if name == "horizontal_hey" { name } else { "web" };
        let history = run_to(0, &["history", "--json", job, &db]);
        assert_eq!(history.json().as_array().unwrap().is_empty(), schema == 4);
        let what = if schema == 4 { "events" } else { "accessors" };
        let last = ask(&db, "SELECT max(idx) FROM entry");
        assert!(history.stderr.contains(&format!("{what} up to entry {} were not recorded", last.trim())));
        refused(&["spec", job, &db], &["not recorded"]);
        assert!(fs::read(&db).unwrap() == before);
    }
}

#[test]
#[ignore = "slow"]
fn a_plain_audit_migrates_and_every_view_answers_as_before() {
    for (schema, name, log) in LEDGERS
        .into_iter()
        .chain([SCHEMA_8])
        .chain(SCHEMA_9)
        .chain(SCHEMA_10)
        .chain(SCHEMA_11)
        .chain(SCHEMA_12)
        .chain(SCHEMA_13)
    {
        let (_dir, db) = released(schema, name);
        ask(&db, "CREATE VIEW mine AS SELECT idx, parent, hash FROM count_change JOIN entry USING (idx)");
        let queries = queries(&db);
        let before = answers(&db, &queries);
        assert_eq!(
            before.len(),
            match schema {
                9..=13 => 15,
                8 => 14,
                _ => 13,
            }
        );
        audit(&db, &fixture(log));
        assert!(answers(&db, &queries) == before, "{schema} {name}");
        let faults = "SELECT job, idx, time, until_idx, counters, cause_rule, cause_idx FROM fault";
        assert_eq!(ask(&db, faults), ask(&released(7, name).1, faults));
        let history = run_to(0, &["history", &db]);
        assert!(history.stdout.contains("registered") && history.stderr.is_empty(), "{}", history.stderr);
    }
}

#[test]
#[ignore = "slow"]
fn each_ledger_grows_and_keeps_its_entries_counts_and_findings() {
    for (schema, name, log) in LEDGERS
        .into_iter()
        .chain([SCHEMA_8])
        .chain(SCHEMA_9)
        .chain(SCHEMA_10)
        .chain(SCHEMA_11)
        .chain(SCHEMA_12)
        .chain(SCHEMA_13)
    {
        let (dir, db) = released(schema, name);
        let last: u64 = ask(&db, "SELECT max(idx) FROM entry").trim().parse().unwrap();
        let findings = queries(&db).lines().find(|sql| sql.contains("FROM finding")).unwrap().to_owned();
        let kept = format!(
            "SELECT * FROM entry WHERE idx <= {last}
             SELECT id, idx, parent, child, pending, running, dead FROM count_change WHERE idx <= {last} ORDER BY id
             SELECT * FROM v_timeline ORDER BY idx, namespace, job
             {findings}"
        );
        let before = answers(&db, &kept);
        let longer = dir.path().join("raft.db");
        fs::write(&longer, fs::read(fixture(&format!("{log}/raft.db"))).unwrap()).unwrap();
        let mut election = Transaction::default();
        put(
            &mut election,
            &Entry { index: last + 1, term: 4, kind: LogType::Noop, data: Vec::new(), appended_at: None },
        );
        Db::open(&longer).unwrap().commit(election).unwrap();
        audit(&db, longer.to_str().unwrap());
        assert_eq!(ask(&db, "SELECT count(*) FROM entry"), format!("{}\n", last + 1));
        assert!(answers(&db, &kept) == before, "{schema} {name}");
    }
}

#[test]
fn schema_9_answers_whole_and_keeps_its_events_specs_and_problems() {
    let (_dir, db) = released(9, "real-2.0.5-s1");
    let bytes = fs::read(&db).unwrap();
    let history = run_to(0, &["history", "--json", &db]);
    assert_eq!((history.json().as_array().unwrap().len(), &*history.stderr), (39, ""));
    let doctor = run_to(0, &["doctor", "--all", "--json", &db]).json();
    assert_eq!(doctor["problems"].as_array().unwrap().len(), 7);
    assert!(run_to(0, &["spec", "web", &db]).stdout.contains(r#""ID": "web""#));
    assert!(fs::read(&db).unwrap() == bytes);

    let queries = ask(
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
#[ignore = "slow"]
fn new_and_migrated_ledgers_have_every_table_view_and_column_of_schemas_10_to_13() {
    let columns = |db: &str| {
        let sql = "SELECT t.name, c.name FROM sqlite_schema t, pragma_table_info(t.name) c";
        BTreeSet::from_iter(ask(db, sql).lines().map(String::from))
    };
    for schema in [10, 11, 12, 13] {
        let (dir, migrated) = released(schema, "real-2.0.5-s1");
        let promised = columns(&migrated);
        assert!(promised.len() > 300);
        for db in [dir.path().join("new.db").to_str().unwrap(), &migrated] {
            audit(db, &fixture("oracles/real-2.0.5/s1"));
            assert_eq!(&promised - &columns(db), BTreeSet::new(), "{db} lacks these of schema {schema}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn schema_10_keeps_its_acts_and_the_ids_of_its_problems_and_incidents() {
    assert_keeps_acts_and_ids(10);
}

#[test]
#[ignore = "slow"]
fn schema_11_keeps_its_acts_and_the_ids_of_its_problems_and_incidents() {
    assert_keeps_acts_and_ids(11);
}

#[test]
#[ignore = "slow"]
fn schema_12_keeps_its_acts_and_the_ids_of_its_problems_and_incidents() {
    assert_keeps_acts_and_ids(12);
}

#[test]
#[ignore = "slow"]
fn schema_13_keeps_its_acts_and_the_ids_of_its_problems_and_incidents() {
    assert_keeps_acts_and_ids(13);
}

#[test]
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
            let answer = run_to(0, &Vec::from_iter(line.split(' ').chain([db.as_str()]))).stdout;
            assert!(Regex::new(pattern).unwrap().is_match(&answer), "{line}: {answer}");
        }
    };
    assert_answers();
    audit(&db, &fixture("ledgers/recorder-11beb42a/raft.tar.xz"));
    assert_answers();
}

fn assert_keeps_acts_and_ids(schema: i64) {
    let recorded = fs::read_to_string(fixture(&format!("ledgers/schema-{schema}-problems.txt"))).unwrap();
    for (name, log) in WITH_IDS {
        let (_dir, db) = released(schema, name);
        let expected = BTreeSet::from_iter(recorded.lines().filter_map(|line| line.strip_prefix(&format!("{name} "))));
        assert!(!expected.is_empty(), "{name}");
        let assert_same_problems = || {
            let fields = r#".problems[] | "\(.id) \(.incident) \(.check) \(.object) \(.since.index)""#;
            let listed = run(&["doctor", "--all", "-r", "--jq", fields, &db]);
            assert_ne!(listed.code, 2, "{}", listed.stderr);
            assert_eq!(BTreeSet::from_iter(listed.stdout.lines()), expected, "{name}");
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

        audit(&db, &fixture(log));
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
#[ignore = "slow"]
fn a_fault_that_lasted_in_an_old_ledger_ends_as_it_grows() {
    for schema in [4, 7, 9, 10, 11, 12, 13] {
        let (_dir, db) = released(schema, "real-2.0.5-s1-until-180");
        audit(&db, &fixture("oracles/real-2.0.5/s1"));
        assert_eq!(ask(&db, "SELECT job, idx, until_idx, lasts, cause_idx FROM fault"), "etl|162|209|0|156\n");
        let queries = "SELECT * FROM v_timeline ORDER BY idx, namespace, job
                       SELECT kind, job, counter, idx, until_idx, cause_idx FROM finding ORDER BY 1, 2, 3, 4";
        assert_eq!(answers(&db, queries), answers(&released(schema, "real-2.0.5-s1").1, queries));
    }
}

#[test]
fn what_the_log_has_lost_stays_not_recorded_after_a_migration() {
    for (schema, what) in [(4, "events"), (7, "accessors")] {
        let (_dir, db) = released(schema, "real-2.0.5-s1-until-180");
        let args = ["audit", "--keep-specs", "--db", &db, &fixture("oracles/real-2.0.5/s2.tar.gz")];
        if schema == 4 {
            // Nothing links this log to the ledger, so the user confirms it with the statement in the error.
            ask(&db, run_to(2, &args).stderr.split('"').nth(1).unwrap());
        }
        run_to(0, &args);
        assert_eq!(ask(&db, "SELECT min(idx), max(idx) FROM entry"), "1|303\n");
        assert_eq!(ask(&db, "SELECT job, idx, lasts, cause_rule FROM fault"), "etl|162|0|parent_recreated\n");
        let warned = |code, args: &[&str], what: &str| {
            run_to(code, args).stderr.contains(&format!("{what} up to entry 180 were not recorded"))
        };
        // Neither log had entries 181 to 252.
        assert!(warned(3, &["history", &db], what));
        assert_eq!(warned(0, &["spec", "web", &db], "specifications"), schema == 4);
    }
}

#[test]
#[ignore = "slow"]
fn a_fault_that_schema_4_knew_is_not_new() {
    let (_dir, db) = released(4, "horizontal_hey");
    run_to(0, &["audit", "--fail-on", "new", "--db", &db, &fixture("horizontal_hey")]);
}

#[test]
#[ignore = "slow"]
fn a_kill_during_a_migration_loses_nothing() {
    for (schema, name, log) in LEDGERS.into_iter().chain([SCHEMA_8]) {
        let (_dir, db) = released(schema, name);
        let (queries, bytes) = (queries(&db), fs::read(&db).unwrap());
        let before = answers(&db, &queries);
        // These two files are what a kill leaves when the migration has reached the disk but is not committed.
        let migrating = Ledger::open(db.as_ref()).unwrap();
        migrating.connection().cache_flush().unwrap();
        let killed = format!("{db}.killed");
        fs::copy(&db, &killed).unwrap();
        fs::copy(format!("{db}-journal"), format!("{killed}-journal")).unwrap();
        assert!(fs::read(&killed).unwrap() != bytes);

        run_to(0, &["history", &killed]);
        assert_eq!(ask(&killed, "PRAGMA user_version"), format!("{schema}\n"));
        audit(&killed, &fixture(log));
        assert!(answers(&killed, &queries) == before, "{schema} {name}");
    }
}

#[test]
fn another_clusters_log_migrates_nothing() {
    let (_dir, db) = released(4, "real-2.0.5-s1-until-180");
    let before = fs::read(&db).unwrap();
    for log in ["horizontal_hey", "oracles/real-1.0.4/s2", "servers/production/run-4.tar.xz"] {
        refused(&["audit", "--db", &db, &fixture(log)], &["cluster"]);
        assert!(fs::read(&db).unwrap() == before);
    }
}

#[test]
fn rules_that_no_release_has_never_share_a_ledger_with_those_of_a_release() {
    let (_dir, db) = released(4, "real-2.0.5-s1-until-180");
    let writer = Ledger::open(db.as_ref()).unwrap().writer("reset-child-status".into(), MessageTypes::new());
    assert!(writer.is_err_and(|error| error.to_string().contains("--rules 2.0.5")));
    ask(&db, "UPDATE meta SET value = 'reset-child-status' WHERE key = 'rules'");
    refused(&["audit", "--db", &db, &fixture("oracles/real-2.0.5/s1")], &["--rules reset-child-status"]);
}

#[test]
fn a_newer_schema_is_refused_and_left_as_it_is() {
    let (_dir, db) = released(7, "real-2.0.5-s1");
    ask(&db, &format!("PRAGMA user_version = {}", SCHEMA_VERSION + 1));
    let before = fs::read(&db).unwrap();
    refused(&["history", &db], &["newer raftscope", "upgrade"]);
    refused(&["audit", "--db", &db, &fixture("oracles/real-2.0.5/s1")], &["newer raftscope", "upgrade"]);
    assert!(fs::read(&db).unwrap() == before);
}

#[test]
fn a_child_job_links_schema_4_to_a_later_snapshot() {
    let (dir, db) = released(4, "real-2.0.5-s1-until-180");
    let packed = fs::File::open(fixture("oracles/real-2.0.5/s2.tar.gz")).unwrap();
    tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(dir.path()).unwrap();
    audit(&db, dir.path().join("s2/snapshots/3-227-1796047640477").to_str().unwrap());
    assert_eq!(ask(&db, "SELECT idx, role FROM snapshot ORDER BY idx"), "0|base\n227|gap\n");
}

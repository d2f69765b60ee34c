//! A migrated ledger has the schema of a new one, and all that it had before.

use std::collections::BTreeSet;
use std::fs;

use raftscope::ledger::{Ledger, SCHEMA_VERSION};
use rusqlite::Connection;

use crate::ledger::file::released;
use crate::ledger::queries::{query, rows};
use crate::support::commands::{fixture, run, run_to};
use crate::support::shown::refusal;
use crate::support::transcript::snapshot;

/// The schema and name of every ledger in `fixtures/ledgers`, except the damaged one.
pub fn every_ledger() -> Vec<(i64, String)> {
    let files = fs::read_dir(fixture("ledgers")).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let parse = |file: String| {
        let (schema, name) = file.strip_prefix("schema-")?.strip_suffix(".db.xz")?.split_once('-')?;
        Some((schema.parse().unwrap(), name.to_owned()))
    };
    let ledgers: Vec<_> = files.filter_map(parse).filter(|(_, name)| name != "one-bit").collect();
    assert!(ledgers.len() >= 28);
    ledgers
}

/// The schemas of the released ledgers. Each has a ledger called `real-2.0.5-s1`.
fn every_schema() -> BTreeSet<i64> {
    every_ledger().into_iter().map(|(schema, _)| schema).collect()
}

/// Migrates a ledger without adding anything to it.
pub fn migrate(db: &str) {
    Ledger::open(db.as_ref()).unwrap().connection().execute_batch("COMMIT").unwrap();
}

/// The comment of a view is no part of the shape, so it can change without a new schema.
fn shape(conn: &Connection) -> [String; 2] {
    let columns = "SELECT t.name, t.wr, c.* FROM pragma_table_list t, pragma_table_info(t.name) c ORDER BY 1, c.cid";
    let definitions = rows(conn, "SELECT name, sql FROM sqlite_schema WHERE type != 'table' ORDER BY 1");
    let comment = regex_lite::Regex::new(r"\s*--.*").unwrap();
    [rows(conn, columns), comment.replace_all(&definitions, "").into_owned()]
}

/// A released ledger of today's schema is not migrated, so this also fails if the schema changes without a new number.
#[test]
#[ignore = "runs in CI"]
fn a_migrated_ledger_of_each_schema_has_the_tables_columns_indexes_and_views_of_a_new_one() {
    let new = shape(Ledger::temporary().unwrap().connection());
    assert!(new[0].contains("closed_idx") && new[1].contains("health_by_idx"));
    for schema in every_schema() {
        let (_dir, db) = released(schema, "real-2.0.5-s1");
        assert_eq!(shape(Ledger::open(db.as_ref()).unwrap().connection()), new, "{schema}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_migrated_ledger_has_the_shape_of_a_new_one_and_keeps_every_stored_value() {
    let new = shape(Ledger::temporary().unwrap().connection());
    let selects = "SELECT format('SELECT %s FROM %s', group_concat('quote(' || c.name || ')'), t.name)
                     FROM sqlite_schema t, pragma_table_info(t.name) c
                    WHERE t.type = 'table' AND t.name != 'meta' GROUP BY t.name";
    for (schema, name) in every_ledger() {
        let (_dir, db) = released(schema, &name);
        let selects = query(&db, selects);
        let values = || selects.lines().map(|sql| query(&db, &format!("{sql} NOT INDEXED"))).collect::<Vec<_>>();
        let before = values();
        let ledger = Ledger::open(db.as_ref()).unwrap();
        assert_eq!(shape(ledger.connection()), new, "{schema} {name}");
        if schema == 4 {
            // Schema 4 also stored what views now derive. `released.rs` compares those views.
            continue;
        }
        ledger.connection().execute_batch("COMMIT").unwrap();
        drop(ledger);
        assert!(values() == before, "{schema} {name}");
        if schema >= 11 {
            // Since schema 11, ledgers record health and `closed_idx`, so a migration derives neither.
            assert_eq!(query(&db, "SELECT count(*) FROM meta WHERE key = 'no_health_through'"), "0\n");
            continue;
        }
        assert_eq!(query(&db, "SELECT count(*) FROM problem WHERE closed_idx IS NOT until_idx"), "0\n");
        assert_eq!(query(&db, "SELECT count(*) FROM undone_problem WHERE closed_idx IS NOT until_idx"), "0\n");
        let unrecorded = query(&db, "SELECT value FROM meta WHERE key = 'no_health_through'");
        assert_eq!(unrecorded, query(&db, "SELECT max(idx) FROM entry"));
    }
}

#[test]
#[ignore = "runs in CI"]
fn an_older_ledger_answers_alike_before_and_after_its_migration() {
    for schema in every_schema().into_iter().filter(|schema| *schema < SCHEMA_VERSION) {
        let (_dir, db) = released(schema, "real-2.0.5-s1");
        let questions: [&[&str]; 5] =
            [&["history", "--all"], &["history", "etl"], &["doctor", "--all"], &["why", "162"], &["spec", "web"]];
        let answers = || {
            questions.map(|question| {
                let answer = run(&[question, &[&*db]].concat());
                (answer.code, answer.stdout, answer.stderr)
            })
        };
        let bytes = fs::read(&db).unwrap();
        let before = answers();
        assert!(fs::read(&db).unwrap() == bytes);
        assert!(before[3].1.contains("162"), "{before:?}");
        migrate(&db);
        assert_eq!(answers(), before, "{schema}");
    }
}

#[test]
fn a_migration_keeps_the_indexes_and_triggers_of_users() {
    let (_dir, db) = released(10, "real-2.0.5-s1");
    query(&db, "CREATE INDEX my_index ON problem (severity)");
    query(&db, "CREATE TRIGGER my_trigger AFTER INSERT ON problem BEGIN SELECT 1; END");
    let mine = "SELECT tbl_name, sql FROM sqlite_schema WHERE name GLOB 'my_*' ORDER BY name";
    let before = query(&db, mine);
    migrate(&db);
    assert_eq!((query(&db, mine), before.lines().count()), (before.clone(), 2));
}

#[test]
fn a_users_table_with_the_name_of_a_new_one_stops_the_migration_but_no_reader() {
    let (_dir, db) = released(10, "real-2.0.5-s1");
    query(&db, "CREATE TABLE health AS SELECT 'good' AS opinion");
    let before = fs::read(&db).unwrap();
    run_to(0, &["history", &db]);
    snapshot!(refusal(&["audit", "--db", &db, &fixture("oracles/real-2.0.5/s1")]));
    assert!(fs::read(&db).unwrap() == before);
}

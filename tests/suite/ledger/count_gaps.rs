//! A ledger says nothing about the counts at entries that no run has replayed.

use raftscope::ledger::SCHEMA_VERSION;
use rusqlite::{Connection, StatementStatus};

use super::file::released;
use super::migration::migrate;
use super::queries::{query, rows};
use crate::support::commands::run_to;
use crate::support::shown::{answer_in, joined};
use crate::support::transcript::snapshot;

#[test]
fn info_lists_the_entries_without_counts() {
    let (_dir, db) = released(14, "born-in-a-gap");
    let gaps = run_to(3, &["info", "--jq", "[.count_gaps[] | [.first_index, .last_index, .coverage]]", &db]);
    assert_eq!(gaps.stdout.trim(), r#"[[1343,1538,"missing"],[1539,1637,"entries_only"]]"#);
}

#[test]
fn a_migrated_view_carries_no_count_across_them() {
    let (_dir, db) = released(14, "born-in-a-gap");
    let dead_at = |entry: u64| {
        query(
            &db,
            &format!(
                "SELECT dead FROM v_children
              WHERE parent = 'work' AND from_idx <= {entry} AND (until_idx IS NULL OR until_idx > {entry})"
            ),
        )
    };
    let gaps = query(&db, "SELECT * FROM gap");
    let after = dead_at(1637);
    assert_eq!(dead_at(1620), "38\n", "Nomad had 51");
    migrate(&db);
    assert_eq!(query(&db, "PRAGMA user_version"), format!("{SCHEMA_VERSION}\n"));
    assert_eq!([1342, 1343, 1620, 1637].map(dead_at), ["38\n", "", "", &after]);
    assert_eq!(query(&db, "SELECT * FROM gap"), gaps);
}

#[test]
fn a_job_that_was_registered_in_a_gap_is_found_by_name() {
    let (dir, _) = released(14, "born-in-a-gap");
    snapshot!(joined([answer_in(&dir, 1, "doctor ingap ledger.db"), answer_in(&dir, 1, "audit ingap ledger.db")]));
}

#[test]
fn an_unknown_entry_before_the_range_makes_a_history_incomplete() {
    let (_dir, db) = released(14, "unknown-entry");
    assert!(run_to(3, &["history", "--since", "40", &db]).stderr.contains("18"));
}

/// Gives a released ledger this many gaps after its end. Each is followed by two entries without a state, a snapshot,
/// and two replayed entries, of which one makes a count negative.
fn add_gaps(db: &str, gaps: usize) {
    let sql = format!(
        "CREATE TEMP TABLE copy AS
           WITH RECURSIVE copy (first) AS (SELECT 10000 UNION ALL SELECT first + 10 FROM copy LIMIT {gaps})
           SELECT first FROM copy;
         INSERT INTO source (first_idx, last_idx, base_idx, kind) SELECT first, first + 3, first + 1, 'log' FROM copy;
         INSERT INTO snapshot (idx, term, role, rules) SELECT first + 1, 9, 'gap', '1.11.3' FROM copy;
         INSERT INTO entry (idx, term, log_type, bytes, outcome, hash)
           SELECT first + value, 9, 'LogNoop', 0, iif(value < 2, 'unknown', 'raft'), '' FROM copy, json_each('[0,1,2,3]');
         INSERT INTO count_row (idx, namespace, parent, pending, running, dead)
           SELECT first + 1, 'default', 'work', 0, -1, 0 FROM copy;
         INSERT INTO job_row (idx, namespace, job, status, groups, from_snapshot)
           SELECT first + 1, 'default', 'work', 'running', '{{}}', 1 FROM copy;
         INSERT INTO job_row (idx, namespace, job, parent, status, groups, from_snapshot)
           SELECT first + 2, 'default', 'work/' || first, 'work', 'dead', '{{}}', 0 FROM copy;
         INSERT INTO count_row (idx, namespace, parent, child, old_status, new_status, pending, running, dead)
           SELECT first + 2, 'default', 'work', 'work/' || first, 'pending', 'dead', -1, -1, 1 FROM copy;
         INSERT INTO finding (kind, severity, namespace, parent, counter, value, idx, term, entry, until_idx, lasts)
           SELECT 'negative', 'error', 'default', 'work', 'Pending', -1, first + 2, 9, 'JobRegisterRequestType',
                  first + 11, 0 FROM copy;"
    );
    Connection::open(db).unwrap().execute_batch(&sql).unwrap();
}

#[test]
#[ignore = "runs in CI"]
fn each_gap_adds_the_same_number_of_steps_to_a_view() {
    let steps_by_view = |gaps| {
        let (_dir, db) = released(14, "born-in-a-gap");
        migrate(&db);
        add_gaps(&db, gaps);
        let conn = Connection::open(&db).unwrap();
        let views = rows(&conn, "SELECT name FROM sqlite_schema WHERE type = 'view'");
        views.lines().map(|view| (view.to_owned(), steps(&conn, &format!("SELECT * FROM {view}")))).collect::<Vec<_>>()
    };
    for ((view, few), (_, many)) in steps_by_view(200).into_iter().zip(steps_by_view(800)) {
        assert!(many <= few * 9 / 2, "{view} takes {few} steps with 200 gaps, and {many} with 800");
    }
}

/// Returns the queries on a ledger in the manual, and the one in the README.
fn queries_of_the_manual() -> Vec<String> {
    let mut queries = vec!["SELECT * FROM v_first_negative".to_owned()];
    for page in ["counts", "recorder"] {
        let text = std::fs::read_to_string(format!("{}/docs/{page}.md", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let blocks = text.split("```sql\n").skip(1).filter_map(|rest| rest.split("```").next());
        queries.extend(blocks.filter(|sql| !sql.contains(".parquet")).map(|sql| sql.replace("horizontal_hey", "work")));
    }
    queries
}

#[test]
#[ignore = "runs in CI"]
fn ten_times_the_gaps_cost_the_queries_of_the_manual_at_most_twelve_times_the_steps() {
    let queries = queries_of_the_manual();
    assert!(queries.len() >= 8);
    let [few, many] = [200, 2000].map(|gaps| {
        let (dir, db) = released(14, "born-in-a-gap");
        migrate(&db);
        add_gaps(&db, gaps);
        (Connection::open(&db).unwrap(), dir)
    });
    for sql in &queries {
        let [few, many] = [steps(&few.0, sql), steps(&many.0, sql)];
        assert!(many <= few * 12, "{few} steps with 200 gaps, and {many} with 2,000: {sql}");
    }
}

fn steps(conn: &Connection, sql: &str) -> i32 {
    let mut statement = conn.prepare(sql).unwrap();
    for row in statement.query_map([], |_| Ok(())).unwrap() {
        row.unwrap();
    }
    statement.get_status(StatementStatus::VmStep)
}

#[test]
fn only_the_json_of_info_lists_all_of_many_gaps() {
    let (_dir, db) = released(14, "born-in-a-gap");
    add_gaps(&db, 99);
    let text = run_to(3, &["info", &db]).stdout;
    assert!(text.contains("(90 more; all are in --json)") && text.lines().count() < 40, "{text}");
    assert_eq!(run_to(3, &["info", "--jq", ".gaps | length", &db]).stdout.trim(), "100");
}

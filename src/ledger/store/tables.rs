//! Lists every table, with what happens to its rows when entries leave the ledger. That happens in two ways.
//!
//! A *removal* takes the entries from `?1` to `?2` out of the history, because a new leader has overwritten them or a
//! rebuild has undone them. The *retention* drops the entries up to `?1`, but keeps whatever still holds after them.

use rusqlite::{Connection, Result};

use super::sql::values;
use super::{problem_revision, states};
use crate::types::Index;

struct Table {
    name: &'static str,
    removal: Removal,
    retention: &'static [Expiry],
}

enum Removal {
    /// The rows stay.
    Keep,
    /// Each row belongs to the entry in its column `idx`, and goes with it.
    DeleteRows,
    Run(&'static [&'static str]),
    Call(fn(&Connection, Index, Index) -> Result<()>),
}

/// One step of the retention.
enum Expiry {
    /// Each row belongs to the entry in its column `idx`, and goes with it.
    DeleteRows,
    /// Each row belongs to an undone range, and goes with the entry that this range follows.
    DeleteUndoneRows,
    /// This statement helps to turn the state at `?1` into the new base. It runs only if the ledger knows that state.
    Rebase(&'static str),
    Run(&'static str),
}

/// A removal and the retention go through the tables in this order, because some steps read what is left in earlier
/// tables, or what is still in later ones.
const TABLES: &[Table] = &[
    Table {
        name: "snapshot",
        removal: Removal::DeleteRows,
        retention: &[
            Expiry::Rebase(
                "INSERT INTO snapshot (idx, term, role, rules)
                 SELECT ?1, (SELECT term FROM entry WHERE idx = ?1), 'base', rules
                   FROM snapshot WHERE idx <= ?1 ORDER BY idx DESC, id DESC LIMIT 1",
            ),
            Expiry::Run(
                "DELETE FROM snapshot
                  WHERE idx <= ?1 AND id IS NOT (SELECT max(id) FROM snapshot WHERE idx = ?1)",
            ),
        ],
    },
    Table {
        name: "job_row",
        removal: Removal::DeleteRows,
        retention: &[
            Expiry::Rebase(
                "DELETE FROM job_row WHERE idx <= ?1 AND (status IS NULL OR id NOT IN (
                     SELECT first_value(id) OVER (PARTITION BY namespace, job ORDER BY idx DESC, id DESC)
                       FROM job_row WHERE idx <= ?1))",
            ),
            Expiry::Rebase("UPDATE job_row SET idx = ?1, from_snapshot = 1 WHERE idx <= ?1"),
            Expiry::Run("DELETE FROM job_row WHERE idx < ?1"),
        ],
    },
    Table {
        name: "count_row",
        removal: Removal::DeleteRows,
        retention: &[
            Expiry::Rebase(
                "DELETE FROM count_row WHERE idx <= ?1 AND (pending IS NULL OR id NOT IN (
                     SELECT first_value(id) OVER (PARTITION BY namespace, parent ORDER BY idx DESC, id DESC)
                       FROM count_row WHERE idx <= ?1))",
            ),
            Expiry::Rebase(
                "UPDATE count_row SET idx = ?1, child = NULL, old_status = NULL, new_status = NULL
                  WHERE idx <= ?1",
            ),
            Expiry::Run("DELETE FROM count_row WHERE idx < ?1"),
        ],
    },
    Table {
        name: "health",
        removal: Removal::DeleteRows,
        // An object that still exists keeps the row that holds at the new base, with the entry since which it has held.
        retention: &[Expiry::Run(
            "DELETE FROM health WHERE idx <= ?1 AND (
                 (condition = 'idle'
                  AND (namespace, object) NOT IN (SELECT namespace, job FROM job_row WHERE idx = ?1))
                 OR id NOT IN (
                    SELECT first_value(id) OVER (PARTITION BY object_kind, namespace, object
                                                 ORDER BY idx DESC, id DESC)
                      FROM health WHERE idx <= ?1))",
        )],
    },
    Table { name: "entry", removal: Removal::DeleteRows, retention: &[Expiry::DeleteRows] },
    Table { name: "entry_time", removal: Removal::DeleteRows, retention: &[Expiry::DeleteRows] },
    Table {
        name: "event",
        removal: Removal::Run(&[
            "DELETE FROM event WHERE idx BETWEEN ?1 AND ?2",
            // A job restart or a shortfall that reached into the removed entries now ends before them.
            "UPDATE event SET until_idx = ?1, lasts = 1 WHERE until_idx - 1 BETWEEN ?1 AND ?2",
        ]),
        retention: &[Expiry::Run("DELETE FROM event WHERE idx <= ?1 AND coalesce(until_idx - 1, idx) <= ?1")],
    },
    Table { name: "event_link", removal: Removal::DeleteRows, retention: &[Expiry::DeleteRows] },
    Table {
        name: "event_revision",
        removal: Removal::Run(&["DELETE FROM event_revision WHERE known_idx BETWEEN ?1 AND ?2"]),
        retention: &[Expiry::Run("DELETE FROM event_revision WHERE until_idx <= ?1")],
    },
    Table { name: "restart_write", removal: Removal::DeleteRows, retention: &[Expiry::DeleteRows] },
    Table {
        name: "spec",
        removal: Removal::DeleteRows,
        // A job that exists at the new base keeps the specification that it has there.
        retention: &[Expiry::Run(
            "WITH base (idx) AS (SELECT coalesce(min(idx), 0x7fffffffffffffff) FROM snapshot)
             DELETE FROM spec WHERE idx <= ?1 AND (
                 EXISTS (SELECT 1 FROM spec later WHERE later.namespace = spec.namespace AND later.job = spec.job
                                                    AND later.idx > spec.idx AND later.idx <= ?1)
                 OR (namespace, job) NOT IN (
                     SELECT namespace, job FROM job_row WHERE idx <= (SELECT idx FROM base)
                     UNION SELECT namespace, job FROM event WHERE idx <= (SELECT idx FROM base) AND job NOT NULL))",
        )],
    },
    Table {
        name: "guilty_entry",
        // The rows go with their fault. A fault that stays counts its rows, so the merging takes them out of both.
        removal: Removal::Run(&["DELETE FROM guilty_entry WHERE (namespace, job, idx) IN (
                 SELECT namespace, job, guilty.idx FROM fault CROSS JOIN guilty_entry AS guilty USING (namespace, job)
                  WHERE fault.idx BETWEEN ?1 AND ?2 AND guilty.idx >= fault.idx
                    AND (until_idx IS NULL OR guilty.idx < until_idx))"]),
        retention: &[Expiry::Run(
            "DELETE FROM guilty_entry WHERE (namespace, job, idx) IN (
                 SELECT namespace, job, guilty.idx FROM fault CROSS JOIN guilty_entry AS guilty USING (namespace, job)
                  WHERE lasts = 0 AND until_idx <= ?1 AND guilty.idx < until_idx)",
        )],
    },
    Table {
        name: "fault",
        removal: Removal::DeleteRows,
        retention: &[Expiry::Run("DELETE FROM fault WHERE lasts = 0 AND until_idx <= ?1")],
    },
    Table {
        name: "finding",
        removal: Removal::DeleteRows,
        // The new base was replayed past any unreadable entry, so the last such finding stays as a warning. A count
        // that is still wrong keeps the first time that it went below zero, and the first for which the children are
        // known.
        retention: &[Expiry::Run(
            "DELETE FROM finding AS old WHERE idx <= ?1 AND NOT lasts AND coalesce(until_idx, idx) <= ?1
                AND id IS NOT (SELECT max(id) FROM finding
                                WHERE idx <= ?1 AND kind IN ('unknown_type', 'undecodable_entry')
                                  AND severity != 'note')
                AND NOT (kind = 'negative' AND EXISTS (
                    SELECT 1 FROM finding drift
                     WHERE (kind, namespace, parent, counter) = ('drift', old.namespace, old.parent, old.counter)
                       AND idx <= old.idx AND (lasts OR until_idx > ?1) AND NOT EXISTS (
                           SELECT 1 FROM finding
                            WHERE (kind, namespace, parent, counter)
                                  = (old.kind, old.namespace, old.parent, old.counter)
                              AND idx >= drift.idx AND idx < old.idx
                              AND (detail NOT NULL OR old.detail IS NULL))))",
        )],
    },
    Table {
        name: "problem",
        removal: Removal::DeleteRows,
        retention: &[Expiry::Run("DELETE FROM problem WHERE until_idx <= ?1")],
    },
    Table {
        name: "problem_revision",
        removal: Removal::Call(problem_revision::remove),
        // A problem that lasts keeps the wording that it has at the new base.
        retention: &[Expiry::Run(
            "DELETE FROM problem_revision AS old WHERE last_idx <= ?1 AND (
                 NOT EXISTS (SELECT 1 FROM problem
                              WHERE object = old.object AND old.check_name IN (check_name, 'outage'))
                 OR EXISTS (SELECT 1 FROM problem_revision WHERE object = old.object AND check_name = old.check_name
                               AND namespace IS old.namespace AND idx > old.idx AND idx <= ?1))",
        )],
    },
    Table {
        name: "checkpoint",
        removal: Removal::DeleteRows,
        retention: &[Expiry::Run("DELETE FROM checkpoint WHERE idx < ?1")],
    },
    Table { name: "undone_entry", removal: Removal::Keep, retention: &[Expiry::DeleteUndoneRows] },
    Table { name: "undone_event", removal: Removal::Keep, retention: &[Expiry::DeleteUndoneRows] },
    Table { name: "undone_spec", removal: Removal::Keep, retention: &[Expiry::DeleteUndoneRows] },
    Table { name: "undone_problem", removal: Removal::Keep, retention: &[Expiry::DeleteUndoneRows] },
    Table {
        name: "undone",
        removal: Removal::Keep,
        retention: &[Expiry::Run("DELETE FROM undone WHERE after_idx < ?1")],
    },
    Table {
        name: "name",
        removal: Removal::Keep,
        retention: &[
            // A name goes with the last act that mentions it, but a node or a namespace can exist without any act.
            // SQLite needs each statement to use the parameter.
            Expiry::Run(
                "DELETE FROM name WHERE ?1 > 0 AND object_kind NOT IN ('node', 'namespace')
                    AND NOT EXISTS (SELECT 1 FROM event WHERE job = name.object)
                    AND NOT EXISTS (SELECT 1 FROM event WHERE object = name.object)
                    AND NOT EXISTS (SELECT 1 FROM event WHERE done_by = name.name
                                       AND coalesce(accessor, '') = name.object)
                    AND NOT EXISTS (SELECT 1 FROM event_link WHERE object = name.object)
                    AND NOT EXISTS (SELECT 1 FROM undone_event WHERE name.object IN (job, object, accessor))",
            ),
            // A job that runs quietly has no act left. This also restores the names that earlier releases have removed.
            Expiry::Run(
                "INSERT OR IGNORE INTO name SELECT 'job', namespace, job, '' FROM job_row
                  WHERE idx IN (SELECT idx FROM snapshot WHERE idx >= ?1) AND status NOT NULL
                    AND (parent IS NULL OR status != 'dead')",
            ),
        ],
    },
    Table {
        name: "token",
        removal: Removal::Run(&["UPDATE token SET until_idx = NULL WHERE until_idx BETWEEN ?1 AND ?2"]),
        retention: &[Expiry::Run("DELETE FROM token WHERE until_idx <= ?1")],
    },
    Table { name: "unknown_token", removal: Removal::DeleteRows, retention: &[Expiry::DeleteRows] },
    Table {
        name: "source",
        // A range keeps its part after the removed entries as a new row, and its part before them in the old one.
        removal: Removal::Run(&[
            "INSERT INTO source (first_idx, last_idx, base_idx, kind, proven_idx, path)
             SELECT ?2 + 1, last_idx, base_idx, kind, proven_idx, path FROM source
              WHERE first_idx <= ?2 AND last_idx > ?2",
            "DELETE FROM source WHERE first_idx > ?1 AND first_idx <= ?2",
            "UPDATE source SET last_idx = ?1 - 1 WHERE first_idx <= ?2 AND last_idx >= ?1",
        ]),
        retention: &[
            Expiry::Run("DELETE FROM source WHERE last_idx < ?1"),
            Expiry::Run("UPDATE source SET first_idx = ?1 + 1 WHERE first_idx <= ?1"),
        ],
    },
    Table {
        name: "meta",
        removal: Removal::Run(&["DELETE FROM meta WHERE key GLOB 'disputed_*' AND value BETWEEN ?1 AND ?2"]),
        retention: &[
            Expiry::Run("DELETE FROM meta WHERE key GLOB 'disputed_*' AND value <= ?1"),
            Expiry::Run("INSERT OR REPLACE INTO meta VALUES ('expired_through', ?1)"),
        ],
    },
];

/// Removes the entries from `first` to `last`, with all that belongs to them.
pub(crate) fn remove_entries(conn: &Connection, first: Index, last: Index) -> Result<()> {
    for Table { name, removal, .. } in TABLES {
        match removal {
            Removal::Keep => {}
            Removal::DeleteRows => {
                conn.execute(&format!("DELETE FROM {name} WHERE idx BETWEEN ?1 AND ?2"), values![first, last])?;
            }
            Removal::Run(statements) => {
                for sql in *statements {
                    conn.execute(sql, values![first, last])?;
                }
            }
            Removal::Call(remove) => remove(conn, first, last)?,
        }
    }
    Ok(())
}

/// Applies the retention to the entries up to `last`.
pub(crate) fn expire_entries(conn: &Connection, last: Index) -> Result<()> {
    let can_rebase = states::is_known(conn, last)?;
    for Table { name, retention, .. } in TABLES {
        for step in *retention {
            let sql = match step {
                Expiry::DeleteRows => format!("DELETE FROM {name} WHERE idx <= ?1"),
                Expiry::DeleteUndoneRows => {
                    format!("DELETE FROM {name} WHERE undone IN (SELECT id FROM undone WHERE after_idx < ?1)")
                }
                Expiry::Rebase(_) if !can_rebase => continue,
                Expiry::Rebase(sql) | Expiry::Run(sql) => (*sql).to_owned(),
            };
            conn.execute(&sql, values![last])?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::store::schema::Schema;
    use crate::ledger::store::sql::CachedQueries;

    #[test]
    fn the_list_has_each_table_of_the_schema_once() {
        let schema = Schema::today().unwrap();
        let mut declared: Vec<_> = schema.tables.iter().map(|table| &*table.definition.name).collect();
        let mut listed: Vec<_> = TABLES.iter().map(|table| table.name).collect();
        declared.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, declared);
    }

    #[test]
    fn a_removed_fault_takes_its_guilty_entries_along() {
        let conn = Connection::open_in_memory().unwrap();
        conn.execute_batch(crate::ledger::store::schema::SQL).unwrap();
        let rows = "INSERT INTO fault (namespace, job, idx, term, until_idx, lasts, counters, groups, causes)
                    VALUES ('default', 'etl', 10, 2, 20, 0, '{}', '{}', '[]'),
                           ('default', 'etl', 30, 2, NULL, 1, '{}', '{}', '[]');
                    INSERT INTO guilty_entry SELECT 'default', 'etl', value, 'lost_parent'
                    FROM json_each('[15, 35, 45]')";
        conn.execute_batch(rows).unwrap();
        remove_entries(&conn, Index(25), Index(40)).unwrap();
        assert_eq!(conn.find_indexes("SELECT idx FROM guilty_entry", []).unwrap(), [Index(15)]);
    }
}

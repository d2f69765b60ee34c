//! Searches the ledger for the evidence that ends a problem, such as a later run that succeeded.
//!
//! Where a run has replayed the entries, the table `health` has that evidence. Elsewhere, only the acts can show it.
//!
//! In each query, `?1` is the entry after which to search, and `?2` and `?3` are the namespace and the ID of the job.

use std::sync::LazyLock;

use rusqlite::{Connection, Result};

use super::NEVER;
use super::snapshot::BEGINS_REPLAY;
use super::sql::{CachedQueries, ReadColumns, values};
use super::states::{self, IS_REPLAYED};
use crate::doctor::{EndingSign, ProblemRecord};
use crate::types::Index;

/// This selects the later acts of the job and of its runs, each with its entry.
const ACTS_OF_JOB: &str =
    "event JOIN entry USING (idx) WHERE job = ?3 AND idx > ?1 AND namespace = ?2 AND object_kind = 'job'";

/// The reasons for an idle job that prove a stop. A job that is merely gone may have been collected while it had
/// failed.
const STOP_REASONS: &str =
    "'stopped', 'purged', 'scaled_to_zero', 'group_scaled_to_zero', 'registered_with_zero', 'has_zero'";

/// An idle job counts as free of problems only if the ledger knows why it is idle.
static NO_PROBLEM_AFTER_GAP: LazyLock<String> = LazyLock::new(|| {
    format!(
        "SELECT min(idx) FROM snapshot JOIN health USING (idx)
          WHERE idx > ?1 AND {BEGINS_REPLAY} AND object_kind = 'job' AND namespace = ?2 AND object = ?3
            AND condition NOT IN ('degraded', 'failed', 'ended')
            AND (facts ->> '$.idle.reason' IS NULL
                 OR facts ->> '$.idle.reason' IN ({STOP_REASONS}, 'collected', 'without_nodes'))"
    )
});

/// An act starts a job if it registers the job with a count above zero, ends its stop, or reverts it. A higher count
/// alone starts only a job that is not stopped.
static JOB_STARTED: LazyLock<String> = LazyLock::new(|| {
    let has_count = "EXISTS (SELECT 1 FROM json_each(facts, '$.details') WHERE value ->> '$.count' > 0)";
    // Some changes are plain strings, whose `value` is not JSON.
    let changes_count =
        "EXISTS (SELECT 1 FROM json_each(facts, '$.details[1]') WHERE facts ->> (fullkey || '.count.to') > 0)";
    let idle_reason = "SELECT facts ->> '$.idle.reason' FROM health
                        WHERE idx <= ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3
                        ORDER BY idx DESC, id DESC LIMIT 1";
    format!(
        "SELECT min(idx) FROM (
            SELECT min(idx) AS idx FROM health
             WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3 AND condition != 'idle'
             UNION ALL
            SELECT min(idx) FROM {ACTS_OF_JOB} AND NOT {IS_REPLAYED} AND object IS NULL
               AND CASE WHEN verb IN ('registered', 'registered_or_updated') THEN {has_count}
                        WHEN verb = 'scaled_to' THEN {has_count} AND ({idle_reason}) IS NOT 'stopped'
                        WHEN verb = 'changed' THEN
                             facts ->> '$.details[0]' = 'started' OR facts ->> '$.details[0].reverted' NOT NULL
                             OR {changes_count} AND ({idle_reason}) IS NOT 'stopped'
                   END)"
    )
});

/// A snapshot does not show why a job is gone, even if the job has a row of health there. If the ledger has all entries
/// before that snapshot, and nobody has changed the job in them, it was collected and not stopped.
static JOB_STOPPED: LazyLock<String> = LazyLock::new(|| {
    format!(
        "SELECT min(idx) FROM (
            SELECT min(idx) AS idx FROM health
             WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3 AND condition = 'idle'
               AND facts ->> '$.idle.reason' IN ({STOP_REASONS})
             UNION ALL
             SELECT min(idx) FROM {ACTS_OF_JOB} AND NOT {IS_REPLAYED}
                AND verb IN ('stopped', 'purged') AND object IS NULL
             UNION ALL
            SELECT min(idx) FROM snapshot
              WHERE idx > ?1 AND {BEGINS_REPLAY} AND NOT EXISTS (
                   SELECT 1 FROM job_row
                    WHERE job_row.idx = snapshot.idx AND namespace = ?2 AND job = ?3 AND status NOT NULL)
               AND (idx >= (SELECT min(first_idx) FROM gap WHERE last_idx > ?1) OR idx >= (
                    SELECT min(idx) FROM event
                     WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND job = ?3 AND object IS NULL
                       AND scope = 'cluster')))"
    )
});

/// A batch job has no number of wanted allocations, and works as soon as it is under way again.
const JOB_WORKS: &str = "
    SELECT min(idx) FROM health
     WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3
       AND (condition IN ('working', 'succeeded', 'parent') OR condition = 'running' AND wanted IS NULL)";

/// With `?4`, only a version of a batch job counts. A job that is registered again after its removal is new too.
const NEW_VERSION: &str = "
    SELECT min(idx) FROM (SELECT idx, type, version, lag(version) OVER (ORDER BY idx, id) AS earlier
                            FROM job_row WHERE namespace = ?2 AND job = ?3)
     WHERE idx > ?1 AND version NOT NULL AND version IS NOT earlier AND (NOT ?4 OR type IN ('batch', 'sysbatch'))";

/// `?4` is the entry of the job's next version. A version that a rollback made counts once somebody has submitted it.
const VERSION_ACCEPTED: &str = "
    SELECT min(idx) FROM health
     WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3 AND condition = 'working'
       AND (facts ->> '$.working.is_resubmitted' OR idx >= ?4 AND facts ->> '$.working.rollback' IS NULL)";

/// Finds the success that follows `?5` others. A run that is older than the failed run `?4` does not count. A run that
/// has no row of its own began after the last state before it, so it is newer.
static RUNS_SUCCEEDED: LazyLock<String> = LazyLock::new(|| {
    format!(
        "WITH run (job, launch) AS MATERIALIZED (
             SELECT job, min(idx) FROM job_row WHERE namespace = ?2 AND parent = ?3 GROUP BY job
         ), success (job, idx) AS (
             SELECT object, idx FROM health
              WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object IN (SELECT job FROM run)
                AND condition = 'succeeded' AND facts ->> '$.ended.at.index' > ?1
             UNION ALL
             SELECT object, idx FROM {ACTS_OF_JOB} AND NOT {IS_REPLAYED}
                AND verb = 'run_ended' AND facts ->> '$.details.ending' = 'succeeded' AND object NOT NULL)
         SELECT min(idx) FROM success LEFT JOIN run USING (job)
          WHERE coalesce(launch, idx) >= coalesce((SELECT launch FROM run WHERE job = ?4), 0)
          GROUP BY job ORDER BY 1 LIMIT 1 OFFSET ?5"
    )
});

/// Finds each change of the servers, with the sum of the changes in voters so far. A new server gets its vote in an
/// entry that adds no address. Before Nomad 1.3, whose entries have no times, it had the vote at once.
const VOTER_CHANGES: &str = "
    SELECT idx, sum(CASE WHEN removed THEN -removed WHEN added THEN appended_at IS NULL ELSE 1 END) OVER (ORDER BY idx)
      FROM (SELECT idx, json_array_length(facts, '$.details.added') AS added,
                   json_array_length(facts, '$.details.removed') AS removed
              FROM event WHERE idx > ?1 AND verb IN ('servers', 'servers_changed'))
      JOIN entry USING (idx) ORDER BY idx";

/// Returns the first entry after `after` that has this sign. For [`EndingSign::AnyState`], that is the next entry,
/// whether or not the ledger has its state.
pub(crate) fn find(
    conn: &Connection,
    sign: EndingSign,
    problem: &ProblemRecord,
    after: Index,
) -> Result<Option<Index>> {
    let ProblemRecord { namespace, object: job, .. } = problem;
    match sign {
        EndingSign::AnyState => Ok(Some(after.next())),
        EndingSign::Gap => states::next_discontinuity(conn, after),
        EndingSign::NoProblemAfterGap => conn.find_index(&NO_PROBLEM_AFTER_GAP, values![after, namespace, job]),
        EndingSign::Restore => states::first_restored_state(conn, after.next()..=NEVER),
        EndingSign::JobStarted => conn.find_index(&JOB_STARTED, values![after, namespace, job]),
        EndingSign::JobStopped => conn.find_index(&JOB_STOPPED, values![after, namespace, job]),
        EndingSign::JobWorks => conn.find_index(JOB_WORKS, values![after, namespace, job]),
        EndingSign::NewVersion => conn.find_index(NEW_VERSION, values![after, namespace, job, false]),
        EndingSign::NewBatchVersion => conn.find_index(NEW_VERSION, values![after, namespace, job, true]),
        EndingSign::VersionAccepted => {
            let new_version = find(conn, EndingSign::NewVersion, problem, after)?;
            conn.find_index(VERSION_ACCEPTED, values![after, namespace, job, new_version])
        }
        EndingSign::RunsSucceeded(count) => {
            let failed_run = problem.evidence.jobs.first();
            conn.find_index(&RUNS_SUCCEEDED, values![after, namespace, job, failed_run, count.saturating_sub(1)])
        }
        EndingSign::VotersRestored => {
            let changes = conn.rows(VOTER_CHANGES, values![after], |row| Ok((row.index_at(0)?, row.get(1)?)))?;
            Ok(changes.into_iter().find(|(_, change)| problem.ends_with_voters(*change)).map(|(entry, _)| entry))
        }
    }
}

/// Returns the first entry between `after` and `before` that removed the problem's job, or the first snapshot without
/// it.
pub(crate) fn job_gone(
    conn: &Connection,
    problem: &ProblemRecord,
    after: Index,
    before: Index,
) -> Result<Option<Index>> {
    let sql = format!(
        "SELECT min(idx) FROM (
             SELECT min(idx) AS idx FROM job_row
              WHERE idx > ?1 AND idx < ?4 AND namespace = ?2 AND job = ?3 AND status IS NULL
             UNION ALL
             SELECT min(idx) FROM snapshot
              WHERE idx > ?1 AND idx < ?4 AND {BEGINS_REPLAY} AND NOT EXISTS (
                    SELECT 1 FROM job_row WHERE job_row.idx = snapshot.idx AND namespace = ?2 AND job = ?3))"
    );
    conn.find_index(&sql, values![after, problem.namespace, problem.object, before])
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::cluster::acts::job_changes::JobChange;
    use crate::cluster::acts::{GroupCount, JobAction, JobEdit};
    use crate::ledger::Ledger;

    /// Returns a ledger whose entry 2 has this action on the job `web`, and this outcome.
    fn ledger_with_act(action: &JobAction, outcome: &str) -> Ledger {
        let ledger = Ledger::temporary().unwrap();
        let conn = ledger.connection();
        let entry =
            "INSERT INTO entry (idx, term, log_type, bytes, outcome, hash) VALUES (2, 1, 'LogCommand', 0, ?, '')";
        conn.execute(entry, [outcome]).unwrap();
        let event = "INSERT INTO event (idx, kind, namespace, job, text, scope, object_kind, verb, facts)
                     SELECT 2, '', 'default', 'web', '', 'cluster', 'job', key, json_object('details', json(value))
                       FROM json_each(?)";
        // An action without details is a plain string.
        let tagged = match json!(action) {
            Value::String(verb) => json!({ verb: null }),
            tagged => tagged,
        };
        conn.execute(event, [tagged.to_string()]).unwrap();
        ledger
    }

    /// The job is idle for this `reason` since entry 1, and entry 2 has the action and this outcome.
    fn starts_job(reason: &str, action: &JobAction, outcome: &str) -> bool {
        let ledger = ledger_with_act(action, outcome);
        let conn = ledger.connection();
        let health = "INSERT INTO health (idx, object_kind, namespace, object, condition, facts)
                      VALUES (1, 'job', 'default', 'web', 'idle', ?)";
        conn.execute(health, [json!({ "idle": { "reason": reason } }).to_string()]).unwrap();
        conn.find_index(&JOB_STARTED, (1, "default", "web")).unwrap() == Some(Index(2))
    }

    fn groups(count: i64) -> Vec<GroupCount> {
        vec![GroupCount { name: "app".into(), count }]
    }

    #[test]
    fn an_act_starts_a_job_only_where_no_run_has_replayed_it() {
        for action in [
            JobAction::Registered(groups(1)),
            JobAction::RegisteredOrUpdated(groups(2)),
            JobAction::Changed(JobEdit::Started, None),
            JobAction::Changed(JobEdit::Reverted { to: 0 }, None),
        ] {
            assert!(starts_job("stopped", &action, "unknown"), "{action:?}");
            assert!(!starts_job("stopped", &action, "applied"), "{action:?}");
        }
    }

    #[test]
    fn a_stop_or_a_purge_ends_a_problem_only_where_no_run_has_replayed_it() {
        let stop = |action: &JobAction, outcome: &str| {
            ledger_with_act(action, outcome).connection().find_index(&JOB_STOPPED, (1, "default", "web")).unwrap()
        };
        for action in [JobAction::Stopped, JobAction::Purged] {
            assert_eq!(stop(&action, "unknown"), Some(Index(2)), "{action:?}");
            assert_eq!(stop(&action, "applied"), None, "{action:?}");
        }
        assert_eq!(stop(&JobAction::Collected, "unknown"), None);
    }

    #[test]
    fn a_higher_count_starts_a_job_unless_it_is_stopped() {
        let change = JobChange::Count { group: "app".into(), from: 0, to: 3 };
        for action in [JobAction::ScaledTo(groups(3)), JobAction::Changed(JobEdit::Scaled, Some(vec![change]))] {
            assert!(starts_job("scaled_to_zero", &action, "unknown"), "{action:?}");
            assert!(!starts_job("stopped", &action, "unknown"), "{action:?}");
        }
    }

    #[test]
    fn an_act_that_asks_for_no_allocation_starts_nothing() {
        for action in [
            JobAction::Registered(groups(0)),
            JobAction::ScaledTo(groups(0)),
            JobAction::Changed(JobEdit::Updated, Some(vec![JobChange::Submitter])),
            JobAction::Changed(JobEdit::Stopped, None),
        ] {
            assert!(!starts_job("scaled_to_zero", &action, "unknown"), "{action:?}");
        }
    }
}

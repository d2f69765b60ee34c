-- The views on the tables of schema.sql. A migration replaces them all.

-- Each move of a parent's children counters.
CREATE VIEW count_change AS
SELECT id, idx, lead(idx) OVER (PARTITION BY namespace, parent ORDER BY id) AS until_idx,
       namespace, parent, child, old_status, new_status, pending, running, dead
  FROM count_row;

-- Each change of a job. A deletion ends where it begins. in_timeline is 1 if status, children or groups changed.
CREATE VIEW job_change AS
SELECT id, idx, CASE WHEN status IS NULL THEN idx ELSE lead(idx) OVER history END AS until_idx,
       namespace, job, parent, type, version, stop, lag(status) OVER history AS old_status, status,
       pending, running, dead, groups,
       lag(status) OVER history IS NOT status OR lag(groups) OVER history IS NOT groups
           OR lag(pending) OVER history IS NOT pending OR lag(running) OVER history IS NOT running
           OR lag(dead) OVER history IS NOT dead AS in_timeline,
       from_snapshot, lag(groups) OVER history IS NOT groups AS regrouped
  FROM job_row WINDOW history AS (PARTITION BY namespace, job ORDER BY id);

-- The numbers of a job's task groups after each entry that changed any of them.
CREATE VIEW group_change AS
SELECT j.idx, j.namespace, j.job, g.key AS task_group, g.value ->> 0 AS queued, g.value ->> 1 AS complete,
       g.value ->> 2 AS failed, g.value ->> 3 AS running, g.value ->> 4 AS starting, g.value ->> 5 AS lost,
       g.value ->> 6 AS unknown
  FROM job_change j, json_each(j.groups) g
 WHERE j.regrouped;

-- Unbroken runs of entries of one term.
CREATE VIEW term_span AS
SELECT min(idx) AS first_idx, max(idx) AS last_idx, term, count(*) AS entries
  FROM (SELECT idx, term, idx - row_number() OVER (PARTITION BY term ORDER BY idx) AS span FROM entry)
 GROUP BY term, span;

-- The rows of `raftscope timeline`; groups is JSON. Order by idx, namespace, job.
CREATE VIEW v_timeline AS
SELECT j.idx, coalesce(e.term, (SELECT s.term FROM snapshot s WHERE s.idx = j.idx)) AS term,
       CASE WHEN j.from_snapshot THEN 'snapshot' ELSE e.type END AS entry,
       j.namespace, j.job, j.status, j.pending, j.running, j.dead,
       CASE WHEN j.groups IS NOT NULL THEN (
           SELECT json_group_object(g.key, json_object(
                      'Queued', g.value -> 0, 'Complete', g.value -> 1, 'Failed', g.value -> 2, 'Running', g.value -> 3,
                      'Starting', g.value -> 4, 'Lost', g.value -> 5, 'Unknown', g.value -> 6))
             FROM (SELECT key, value FROM json_each(j.groups) ORDER BY key) g)
       END AS groups,
       j.status IS NULL AS deleted
  FROM job_change j LEFT JOIN entry e ON e.idx = j.idx
 WHERE j.in_timeline;

-- The numbers of each task group, each row for as long as nothing of its job changes.
-- queued is NULL if a scheduler run inside a reconcile decided it.
CREATE VIEW v_groups AS
SELECT j.namespace, j.job, g.key AS task_group, g.value ->> 0 AS queued, g.value ->> 1 AS complete,
       g.value ->> 2 AS failed, g.value ->> 3 AS running, g.value ->> 4 AS starting, g.value ->> 5 AS lost,
       g.value ->> 6 AS unknown, j.idx AS from_idx, j.until_idx
  FROM job_change j, json_each(j.groups) g
 WHERE j.until_idx IS NULL OR j.until_idx > j.idx;

-- The children counters of each parent, each row for as long as it holds.
CREATE VIEW v_children AS
SELECT namespace, parent, pending, running, dead, idx AS from_idx, until_idx
  FROM count_change
 WHERE pending IS NOT NULL AND (until_idx IS NULL OR until_idx > idx);

-- For each parent and counter that ever went below zero, the first time: until_idx is the entry at
-- which it was zero or more again, or gone.
CREATE VIEW v_first_negative AS
WITH settled AS (
    SELECT * FROM count_change WHERE until_idx IS NULL OR until_idx > idx
), counter AS (
    SELECT idx, namespace, parent, child, 'Pending' AS counter, pending AS value FROM settled
    UNION ALL
    SELECT idx, namespace, parent, child, 'Running', running FROM settled
    UNION ALL
    SELECT idx, namespace, parent, child, 'Dead', dead FROM settled
), first AS (
    SELECT namespace, parent, counter, value, child, min(idx) AS idx
      FROM counter WHERE value < 0 GROUP BY namespace, parent, counter
)
SELECT f.namespace, f.parent, f.counter, f.value, f.idx, e.term, e.type AS entry, f.child, min(c.idx) AS until_idx
  FROM first f
  LEFT JOIN entry e ON e.idx = f.idx
  LEFT JOIN counter c ON c.namespace = f.namespace AND c.parent = f.parent AND c.counter = f.counter
                     AND c.idx > f.idx AND coalesce(c.value, 0) >= 0
 GROUP BY f.namespace, f.parent, f.counter;

-- What the log is made of: one row for each kind of entry.
CREATE VIEW v_entry_types AS
SELECT log_type, type, count(*) AS entries, sum(bytes) AS bytes, max(bytes) AS largest,
       min(idx) AS first_idx, max(idx) AS last_idx,
       sum(outcome IN ('refused', 'partially_applied', 'crashed')) AS refused,
       sum(outcome IN ('undecodable', 'empty', 'unknown_type')) AS undecodable
  FROM entry GROUP BY log_type, type;

-- Terms, with the leader's clock at the first and last entry that has one.
CREATE VIEW v_terms AS
SELECT term, min(idx) AS first_idx, max(idx) AS last_idx, count(*) AS entries,
       min(appended_at) AS started_at, max(appended_at) AS ended_at
  FROM entry GROUP BY term;

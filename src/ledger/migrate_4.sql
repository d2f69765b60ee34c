-- Moves the rows of schema 4 into the current tables.

-- Caches of the replay, and what views now derive.
DROP TABLE image;
DROP TABLE answer;
DROP TABLE job_end;
DROP TABLE term_span;

INSERT INTO meta SELECT * FROM schema_4_meta;
DROP TABLE schema_4_meta;

INSERT INTO entry SELECT * FROM schema_4_entry;
DROP TABLE schema_4_entry;

INSERT INTO count_row
SELECT id, idx, namespace, parent, child, old_status, new_status, pending, running, dead FROM count_change;
DROP TABLE count_change;

INSERT INTO job_row
SELECT id, idx, namespace, job, parent, type, version, stop, status, pending, running, dead, groups, from_snapshot, NULL
  FROM schema_4_job_row;
DROP TABLE schema_4_job_row;

INSERT INTO finding SELECT * FROM schema_4_finding;
DROP TABLE schema_4_finding;

-- Schema 4 has no row for an empty base.
INSERT INTO snapshot
SELECT 0, 0, 0, 'base', value, NULL FROM meta
 WHERE key = 'rules' AND NOT EXISTS (SELECT 1 FROM schema_4_snapshot WHERE role = 'base');
INSERT INTO snapshot
SELECT id, idx, term, role, (SELECT value FROM meta WHERE key = 'rules'), differences FROM schema_4_snapshot;
DROP TABLE schema_4_snapshot;

-- A fault is a stretch of one job's findings that overlap or touch. Findings lack its last counts, so those stay empty.
WITH wrong AS (
    SELECT *, iif(kind = 'group_drift', job, parent) AS subject, coalesce(until_idx, 0x7fffffffffffffff) AS end_idx
      FROM finding WHERE kind IN ('negative', 'drift', 'group_drift')
), marked AS (
    SELECT *, coalesce(idx > max(end_idx) OVER earlier, 1) AS is_first
      FROM wrong WHERE namespace IS NOT NULL AND subject IS NOT NULL
    WINDOW earlier AS (PARTITION BY namespace, subject ORDER BY idx, id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING)
), numbered AS (
    SELECT *, sum(is_first) OVER (ORDER BY namespace, subject, idx, id) AS stretch FROM marked
), ending AS (
    SELECT stretch, max(end_idx), until_idx, until_entry, lasts FROM numbered GROUP BY stretch
), by_rule AS (
    SELECT stretch, min(cause_idx) AS idx,
           json_patch('{}', json_object(
               'rule', cause_rule, 'index', cause_idx, 'term', cause_term, 'entry', cause_entry,
               'namespace', cause_namespace, 'job', cause_job, 'status', cause_status, 'by', cause_by,
               'times', count(DISTINCT cause_idx), 'entries', json_group_array(DISTINCT cause_idx),
               'explanation', cause_detail)) AS cause
      FROM numbered WHERE cause_rule IS NOT NULL GROUP BY stretch, cause_rule
), caused AS (
    SELECT stretch, json_group_array(json(cause) ORDER BY idx) AS causes FROM by_rule GROUP BY stretch
)
INSERT INTO fault
SELECT NULL, f.namespace, f.subject, f.idx, f.term, f.entry, (SELECT appended_at FROM entry WHERE idx = f.idx), NULL,
       e.until_idx, e.until_entry, (SELECT appended_at FROM entry WHERE idx = e.until_idx), e.lasts, '{}', '{}',
       causes ->> '$[0].rule', causes ->> '$[0].index', causes ->> '$[0].by', causes ->> '$[0].explanation',
       coalesce(causes, '[]'), iif(f.leader_idx IS NULL, NULL, json_object('index', f.leader_idx, 'term', f.leader_term))
  FROM numbered f JOIN ending e USING (stretch) LEFT JOIN caused USING (stretch)
 WHERE f.is_first ORDER BY f.idx, f.id;

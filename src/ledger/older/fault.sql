-- Derives the rows of fault for schema 4.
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
SELECT row_number() OVER (ORDER BY f.idx, f.id) AS id, f.namespace AS namespace, f.subject AS job, f.idx AS idx,
       f.term AS term, f.entry AS entry, (SELECT appended_at FROM entry WHERE idx = f.idx) AS time,
       e.until_idx AS until_idx, e.until_entry AS until_entry,
       (SELECT appended_at FROM entry WHERE idx = e.until_idx) AS until_time, e.lasts AS lasts,
       '{}' AS counters, '{}' AS groups, causes ->> '$[0].rule' AS cause_rule, causes ->> '$[0].index' AS cause_idx,
       causes ->> '$[0].by' AS cause_by, causes ->> '$[0].explanation' AS explanation, coalesce(causes, '[]') AS causes,
       iif(f.leader_idx IS NULL, NULL, json_object('index', f.leader_idx, 'term', f.leader_term)) AS leader_change
  FROM numbered f JOIN ending e USING (stretch) LEFT JOIN caused USING (stretch)
 WHERE f.is_first

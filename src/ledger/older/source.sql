-- Derives the rows of source for a schema without that table.
WITH restore AS (
    SELECT idx FROM event WHERE kind = 'restored' UNION SELECT idx FROM snapshot WHERE role = 'restored'
), run AS (
    SELECT min(idx) AS first_idx, max(idx) AS last_idx
      FROM (SELECT idx, idx - row_number() OVER (ORDER BY idx) AS run FROM entry) GROUP BY run
), hole AS (
    SELECT lag(last_idx) OVER (ORDER BY first_idx) + 1 AS first_idx, first_idx - 1 AS last_idx FROM run
)
SELECT first_idx, last_idx, 'migrated' AS kind FROM run
UNION ALL
SELECT idx + 1, idx, 'migrated' FROM snapshot
UNION ALL
SELECT idx, idx, 'restore' FROM restore
UNION ALL
SELECT first_idx, last_idx, 'restore'
  FROM hole JOIN entry earlier ON earlier.idx = first_idx - 1 JOIN entry later ON later.idx = last_idx + 1
 WHERE last_idx IN (SELECT idx FROM snapshot WHERE role = 'restored')
    -- Only a restore is followed by an empty entry within the term.
    OR (first_idx = last_idx AND later.log_type = 'LogNoop' AND later.term = earlier.term)

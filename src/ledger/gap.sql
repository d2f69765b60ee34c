-- Entries that the ledger lacks, between the first and the last that it knows of.
SELECT first_idx, last_idx, last_idx - first_idx + 1 AS entries,
       earlier.appended_at AS after_time, later.appended_at AS before_time
  FROM (SELECT max(last_idx) OVER (ORDER BY first_idx ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) + 1 AS first_idx,
               first_idx - 1 AS last_idx
          FROM source)
  LEFT JOIN entry earlier ON earlier.idx = first_idx - 1
  LEFT JOIN entry later ON later.idx = last_idx + 1
 WHERE first_idx <= last_idx

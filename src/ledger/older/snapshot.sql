-- Derives the rows of snapshot for schema 4, which has no row for an empty base, and the same rules for all entries.
SELECT 0 AS id, 0 AS idx, 0 AS term, 'base' AS role, value AS rules, NULL AS differences
  FROM meta WHERE key = 'rules' AND NOT EXISTS (SELECT 1 FROM {stored} WHERE role = 'base')
UNION ALL
SELECT id, idx, term, role, (SELECT value FROM meta WHERE key = 'rules'), differences FROM {stored}

-- Derives the rows of name for a schema without that table.
SELECT 'job' AS object_kind, coalesce(namespace, '') AS namespace, job AS object, '' AS name
  FROM event WHERE job != '' AND NOT instr(job, '/dispatch-') AND NOT instr(job, '/periodic-')
UNION
SELECT object_kind, coalesce(namespace, ''), coalesce(object, ''), coalesce(object_name, '')
  FROM event WHERE object_kind NOT IN ('cluster', 'job', 'allocation', 'evaluation', 'deployment')
UNION
SELECT 'token', '', coalesce(accessor, ''), coalesce(nullif(done_by, ''), accessor)
  FROM event WHERE sender_kind = 'token'

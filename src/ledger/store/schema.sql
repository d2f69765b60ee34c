-- The ledger of raftscope: what every entry of a raft log was, and what it changed.
--
-- Only changes are stored, never one row for each job at each index. How long a change held follows from the next one,
-- so the views add it: a row with `until_idx` holds from `idx` up to but not including `until_idx`, or to the end of the
-- ledger where that is NULL. What was so right after entry N are the rows with
-- `idx <= N AND (until_idx IS NULL OR until_idx > N)`. In v_children and v_groups, `idx` is called `from_idx`.
-- SQLite keeps only the comments inside a statement, so that is where a view has its description.
--
-- The Parquet export takes its columns from here too, so a column keeps its name, type and place; add new ones at the end.
-- Older ledgers are converted in the order of this file, so a table comes after those that its rows are derived from.
-- Times are RFC 3339 in UTC with nine decimals, so that they sort as text. NULL is unknown, or does not apply.

CREATE TABLE meta (
    key TEXT PRIMARY KEY,      -- raftscope, rules, cluster_id, first_idx, last_idx, base_kind, base_idx, base_term;
                               -- export if `raftscope export` wrote the file and may replace it;
                               -- no_events_through, no_specs_through, no_accessors_through, no_problems_through,
                               -- no_nodes_through, no_revisions_through, no_health_through: the last entry for which
                               -- an older schema did not record them;
                               -- unreported: JSON, the faults that are still new to --fail-on new;
                               -- rivals_of_guess if a run guessed the version: the versions that would answer differently;
                               -- excerpt if the log was read with --ignore-gaps: JSON, what was assumed;
                               -- disputed_N: N, if a later copy gave entry N another outcome, status or count;
                               -- expired_through: the last entry that --retention removed;
                               -- cluster_id_before_N if a restore at index N or later replaced the ID
    value                      -- a text or a number
) WITHOUT ROWID;

CREATE TABLE entry (
    idx INTEGER PRIMARY KEY,   -- position in the log
    term INTEGER NOT NULL,     -- term of the leader that wrote it
    log_type TEXT NOT NULL,    -- raft's type: LogCommand, LogNoop, LogBarrier, LogConfiguration, …
    type TEXT,                 -- the message type of a command, or its number if it has no known name
    bytes INTEGER NOT NULL,    -- size of the payload
    appended_at TIMESTAMP,     -- the leader's clock (Nomad 1.3 and newer)
    outcome TEXT NOT NULL,     -- applied, no_effect, refused, partially_applied, crashed, undecodable, empty, unknown_type, not_modelled, raft;
                               -- unknown if no run had the state before the entry
    detail TEXT,               -- why, unless it was simply applied
    hash TEXT NOT NULL         -- CRC-64/XZ of the payload, in hexadecimal
);

-- Read it as count_change.
CREATE TABLE count_row (
    id INTEGER PRIMARY KEY,
    idx INTEGER NOT NULL,      -- the entry, or the snapshot
    namespace TEXT NOT NULL,
    parent TEXT NOT NULL,
    child TEXT,                -- the child that moved; NULL if the parent was registered, purged, reconciled or restored,
                               -- and where reconstructed counts begin or end
    old_status TEXT,           -- the status that lost one; NULL if none did
    new_status TEXT,           -- the status that gained one
    pending INTEGER,           -- the three counters after it; NULL if the parent has none any more, or they are unknown
    running INTEGER,
    dead INTEGER
);
CREATE INDEX count_row_by_idx ON count_row (idx);

-- Read it as job_change.
CREATE TABLE job_row (
    id INTEGER PRIMARY KEY,
    idx INTEGER NOT NULL,      -- the entry, or the snapshot
    namespace TEXT NOT NULL,
    job TEXT NOT NULL,
    parent TEXT,               -- ParentID; NULL for a job without a parent
    type TEXT,                 -- service, batch, system, sysbatch
    version INTEGER,
    stop BOOLEAN,              -- 1 when stopped
    status TEXT,               -- NULL after the job was deleted
    pending INTEGER,           -- the summary's children; NULL without a summary, or if it has none
    running INTEGER,
    dead INTEGER,
    groups TEXT,               -- the summary's numbers for each task group, as JSON: by name, a list of Queued, Complete, Failed,
                               -- Running, Starting, Lost, Unknown; NULL without a summary
    from_snapshot BOOLEAN NOT NULL, -- 1 if it was restored from a snapshot, not made by the entry
    version_idx INTEGER        -- for a row from a snapshot, the entry that made its version
);
CREATE INDEX job_row_by_idx ON job_row (idx);

-- What somebody did: the rows of `raftscope history`.
CREATE TABLE event (
    id INTEGER PRIMARY KEY,
    idx INTEGER NOT NULL,
    time TIMESTAMP,
    done_by TEXT,              -- the ACL token's name or accessor, a workload, server, or client
    kind TEXT NOT NULL,
    namespace TEXT,
    job TEXT,
    object TEXT,               -- the allocation, node, deployment, …
    text TEXT NOT NULL,        -- what happened, for people
    scope TEXT NOT NULL,       -- cluster: somebody did it; job, object: only the history of its job or object has it
    accessor TEXT,             -- of the ACL token; schema 7 did not record it
    term INTEGER,
    until_idx INTEGER,         -- for a job restart or a shortfall, which sum up several entries: the first one after it
    lasts BOOLEAN,             -- for those: 1 if a later run may revise it
    verb TEXT,                 -- what happened: registered, changed, drain_started, …; the kind if facts is NULL
    object_kind TEXT,          -- cluster, job, allocation, evaluation, deployment, node, policy, token, variable, …
    object_name TEXT,          -- of a node or object, unless it is the ID
    sender_kind TEXT,          -- token, workload, unknown_token, server, client; NULL if the entry does not say
    facts TEXT,                -- JSON, from which the text is made; NULL if an older schema recorded only the text
    known_idx INTEGER          -- for a job restart or a shortfall: the entry since which it has had these facts
);
CREATE INDEX event_by_idx ON event (idx);
CREATE INDEX event_by_end ON event (until_idx) WHERE until_idx IS NOT NULL;
CREATE INDEX event_by_job ON event (job, idx) WHERE job IS NOT NULL;
CREATE INDEX event_by_object ON event (object, idx) WHERE object IS NOT NULL;
CREATE INDEX event_by_sender ON event (done_by, idx) WHERE done_by IS NOT NULL;
CREATE INDEX event_by_verb ON event (verb, idx);

-- Each submitted specification, with its secrets; empty without `audit --keep-specs`. Read it with `raftscope spec`.
CREATE TABLE spec (
    idx INTEGER NOT NULL,      -- the entry that made this version, or the snapshot that restored it
    namespace TEXT NOT NULL,
    job TEXT NOT NULL,
    version INTEGER NOT NULL,  -- -1 if nothing shows the number
    json TEXT NOT NULL,        -- what `nomad job run -json` takes
    file TEXT,                 -- the file that Nomad keeps with the version
    format TEXT,               -- of the file: hcl2, hcl1, json
    is_own BOOLEAN,            -- 0 if the job was changed after the file was submitted
    has_variables BOOLEAN,     -- 1 if the file needs variables
    has_secrets BOOLEAN NOT NULL,
    PRIMARY KEY (namespace, job, idx)
) WITHOUT ROWID;

-- A job and an unbroken stretch of entries in which its counts were wrong.
CREATE TABLE fault (
    id INTEGER PRIMARY KEY,
    namespace TEXT NOT NULL,
    job TEXT NOT NULL,
    idx INTEGER NOT NULL,      -- the first entry with a wrong count
    term INTEGER NOT NULL,
    entry TEXT,                -- its type; snapshot if the count was wrong before anything that the ledger knows
    time TIMESTAMP,
    time_from TEXT,            -- body if the time is about right: the entry has no time of its own
    until_idx INTEGER,         -- the first entry without it; NULL while it lasts
    until_entry TEXT,          -- its type; snapshot if the count was repaired after the entries that the ledger knows
    until_time TIMESTAMP,
    lasts BOOLEAN NOT NULL,    -- 1 while it lasts
    counters TEXT NOT NULL,    -- JSON: for each wrong counter of children, its last wrong value (now), should_be and worst
    groups TEXT NOT NULL,      -- JSON: the same by task group
    cause_rule TEXT,           -- the mechanism
    cause_idx INTEGER,         -- the guilty entry
    cause_by TEXT,             -- who sent that entry
    explanation TEXT,          -- the cause, for people
    causes TEXT NOT NULL,      -- JSON: all causes, the oldest first, each with its first 1,000 entries
    leader_change TEXT,        -- JSON: the last leader election before it
    right_idx INTEGER          -- if entry is snapshot: an earlier index at which the counts are known to have been right
);
CREATE INDEX fault_by_idx ON fault (idx);
CREATE INDEX fault_by_end ON fault (lasts, until_idx, job, namespace);

-- The further entries of a cause that has struck more often than fault.causes lists.
CREATE TABLE guilty_entry (
    namespace TEXT NOT NULL,
    job TEXT NOT NULL,
    idx INTEGER NOT NULL,
    rule TEXT NOT NULL,        -- the mechanism
    PRIMARY KEY (namespace, job, idx, rule)
) WITHOUT ROWID;

-- The wrong counters of faults one by one, and whatever else the audit found.
CREATE TABLE finding (
    id INTEGER PRIMARY KEY,
    kind TEXT NOT NULL,        -- negative, drift, snapshot_mismatch, rejected_entry, …
    severity TEXT NOT NULL,    -- error, warning, note
    namespace TEXT,
    parent TEXT,
    job TEXT,                  -- unless it is about a parent's counters
    task_group TEXT,
    counter TEXT,              -- Pending, Running, Dead, or a group's
    value INTEGER,             -- the counter at the start; for a drift, stored minus recount
    min_value INTEGER,
    stored INTEGER,
    recount INTEGER,
    final_value INTEGER,
    idx INTEGER NOT NULL,      -- the entry at which it shows
    term INTEGER NOT NULL,
    entry TEXT,                -- that entry's type; NULL for lost entries
    until_idx INTEGER,         -- the first entry at which it is gone; NULL while it lasts
    until_entry TEXT,
    lasts BOOLEAN NOT NULL,    -- 1 while it lasts
    last_idx INTEGER,          -- the last lost entry
    partial BOOLEAN,           -- 1 if part of a refused entry took effect
    detail TEXT,               -- what is wrong, for people
    committed TEXT,            -- proven, inferred, unknown
    leader_idx INTEGER,        -- the last leader election before it
    leader_term INTEGER,
    cause_rule TEXT,           -- the mechanism
    cause_idx INTEGER,         -- the guilty entry
    cause_term INTEGER,
    cause_entry TEXT,
    cause_namespace TEXT,
    cause_job TEXT,
    cause_status TEXT,
    cause_by TEXT,             -- who sent that entry, if known
    cause_detail TEXT,
    children TEXT              -- JSON: for a negative count, the children that the entry subtracted; read it in v_negative
);
CREATE INDEX finding_by_idx ON finding (idx);
CREATE INDEX finding_by_end ON finding (lasts, until_idx, parent, job);
CREATE INDEX finding_by_counter ON finding (parent, kind, counter, idx) WHERE parent IS NOT NULL;

-- The states that the history in this ledger continues from.
CREATE TABLE snapshot (
    id INTEGER PRIMARY KEY,
    idx INTEGER NOT NULL,      -- the last entry in it
    term INTEGER NOT NULL,
    role TEXT NOT NULL,        -- base: the ledger begins here
                               -- gap: no run had a state for the entries before it; what they changed is unknown
                               -- restored: somebody restored a backup
                               -- rules: other rules apply from here on, as after an upgrade
                               -- differs: the replay came to another state than the server's own snapshot
                               -- agrees: it came to the same state; only schema 4 recorded this
    rules TEXT NOT NULL,       -- the Nomad version that the entries after it are replayed as
    differences INTEGER        -- how many rows differed
);
CREATE INDEX snapshot_by_idx ON snapshot (idx);
CREATE INDEX snapshot_of_base ON snapshot (role) WHERE role = 'base';

-- An unbroken run of entries that one copy of the log contributed. Where several cover an entry, the events are those
-- of the copy with the lowest base_idx, then the lowest first_idx. The view gap has what none covers.
CREATE TABLE source (
    id INTEGER PRIMARY KEY,
    first_idx INTEGER NOT NULL,
    last_idx INTEGER NOT NULL, -- first_idx - 1 for a snapshot alone
    base_idx INTEGER,          -- the copy had a state for the entries after this one
    kind TEXT NOT NULL,        -- log; restore: indexes that a restore skipped; migrated: an older schema had the entries
    proven_idx INTEGER,        -- the last entry that this copy proves to be committed
    path TEXT                  -- where the copy was when it was added; NULL for a pipe or a file descriptor, in an
                               -- export, and before schema 17
);

-- Each name of each ACL token, also after its deletion.
CREATE TABLE token (
    idx INTEGER NOT NULL,      -- the first entry known to have given it this name
    accessor TEXT NOT NULL,
    name TEXT NOT NULL,
    until_idx INTEGER,         -- the entry that deleted the token, or the first snapshot without it
    secret_hash TEXT NOT NULL, -- SHA-256, to recognise the token in a copy that does not know it; only in SQLite
    PRIMARY KEY (accessor, name)
) WITHOUT ROWID;
CREATE INDEX token_by_secret ON token (secret_hash);

-- Entries whose events name a token that no copy has known yet, or a bootstrap token that only another copy knew.
CREATE TABLE unknown_token (
    token TEXT NOT NULL,       -- the hash of the sender's secret, or the accessor that the event is about
    idx INTEGER NOT NULL,
    PRIMARY KEY (token, idx)
) WITHOUT ROWID;

-- Each change in the condition of a job or node. A row holds until the next one of the same object.
CREATE TABLE health (
    id INTEGER PRIMARY KEY,
    idx INTEGER NOT NULL,      -- the entry or snapshot since which it holds
    time TIMESTAMP,
    object_kind TEXT NOT NULL, -- job, node
    namespace TEXT NOT NULL,   -- empty for a node
    object TEXT NOT NULL,      -- the ID
    condition TEXT NOT NULL,   -- working, deploying, starting, degraded, running, succeeded, failed, ended, parent,
                               -- idle; for a node: ready, unready
    working INTEGER,           -- for a service or system job: how many allocations work, and how many it wants
    wanted INTEGER,
    facts TEXT NOT NULL,       -- JSON, from which `raftscope doctor NAME` makes its verdict
    unknown INTEGER,           -- how many more allocations may work
    state TEXT,                -- that of the job's worst group, as it was known then: whole, degraded, unknown, down
    correction TEXT            -- JSON: if the entry corrects the past, the job's states from the first corrected moment
);
CREATE INDEX health_by_idx ON health (idx);

-- What `raftscope doctor` found.
CREATE TABLE problem (
    id INTEGER PRIMARY KEY,
    check_name TEXT NOT NULL,  -- crash_loop, node_down, …
    severity TEXT NOT NULL,    -- error, warning
    namespace TEXT,
    object TEXT NOT NULL,      -- a job's ID, a node's name, …
    idx INTEGER NOT NULL,
    time TIMESTAMP,
    until_idx INTEGER,         -- the first entry or snapshot without it; NULL while it lasts
    until_time TIMESTAMP,
    lasts BOOLEAN NOT NULL,    -- 1 while it lasts
    text TEXT NOT NULL,        -- what is wrong, for people, in its latest wording
    cause_idx INTEGER,         -- the act that led to it, or a suspect; see cause_basis
    cause_by TEXT,
    cause_text TEXT,
    found_idx INTEGER NOT NULL, -- later than idx if a run found it already under way
    json TEXT NOT NULL,        -- its item in `raftscope doctor --json`
    closed_idx INTEGER,        -- the entry at which raftscope knew that it had ended; later than until_idx if the job
                               -- first had to run steadily; NULL while it lasts
    cause_basis TEXT           -- proven, suspected; NULL without a cause, and in a row from before schema 11
);
CREATE INDEX problem_by_object ON problem (object, check_name, until_idx);
CREATE INDEX problem_by_start ON problem (object, idx);
CREATE INDEX problem_by_end ON problem (until_idx);
CREATE INDEX problem_by_close ON problem (closed_idx);

-- The time in the body of an entry that has none of its own, as before Nomad 1.3.
CREATE TABLE entry_time (
    idx INTEGER PRIMARY KEY,
    time TIMESTAMP NOT NULL
);

-- An entry with an event that belongs to the history of another object too, as a policy's does to that of its roles.
CREATE TABLE event_link (
    object TEXT NOT NULL,
    idx INTEGER NOT NULL,
    PRIMARY KEY (object, idx)
) WITHOUT ROWID;

-- What has a name and a history. Children, allocations, evaluations and deployments are not listed.
CREATE TABLE name (
    object_kind TEXT NOT NULL,
    namespace TEXT NOT NULL,   -- empty for what has none
    object TEXT NOT NULL,      -- the ID; empty for a token of schema 7
    name TEXT NOT NULL,        -- empty if it is the ID
    PRIMARY KEY (object_kind, namespace, object, name)
) WITHOUT ROWID;

-- What a job restart or a shortfall looked like while it lasted: a row of event that held from known_idx to until_idx.
CREATE TABLE event_revision AS SELECT * FROM event WHERE 0;
CREATE INDEX event_revision_by_end ON event_revision (until_idx);

-- The label of each write by nomad-restart. It gives the course of a job restart that spans several copies of the log.
CREATE TABLE restart_write (
    idx INTEGER PRIMARY KEY,
    job TEXT NOT NULL,
    run TEXT NOT NULL,         -- the ID that nomad-restart printed
    status TEXT NOT NULL,      -- running, paused, failed, cancelled, complete
    expected_idx INTEGER NOT NULL -- the entry whose record the write was to replace; 0 if there was none
);
CREATE INDEX restart_write_by_run ON restart_write (run);

-- What `raftscope doctor` said of a problem after each entry that changed it, in blocks. `doctor --until` reads them.
-- A revision without "problem" has that of the revision before it. Its "counts", if it has any, replace the number of
-- other runs ("others") and of pending evaluations ("backlog") in that problem.
CREATE TABLE problem_revision (
    id INTEGER PRIMARY KEY,
    check_name TEXT NOT NULL,
    namespace TEXT,
    object TEXT NOT NULL,
    since_idx INTEGER NOT NULL, -- the start of the problem, as far as that run knew
    idx INTEGER NOT NULL,       -- the entries of the first and the last revision in this block
    last_idx INTEGER NOT NULL,
    revisions INTEGER NOT NULL, -- how many
    block BLOB NOT NULL         -- a JSON array of {"at": entry, "problem": as in problem.json}, compressed with zstd
);
CREATE INDEX problem_revision_by_end ON problem_revision (last_idx);
CREATE INDEX problem_revision_by_object ON problem_revision (object, check_name, idx);

-- All that the doctor remembered after an entry, so that the next run goes on as if this one had never stopped. Only the
-- last few are kept. Without one, the next run continues from the table problem.
CREATE TABLE checkpoint (
    idx INTEGER PRIMARY KEY,
    base_idx INTEGER NOT NULL, -- the state from which the doctor had followed every entry
    raftscope TEXT NOT NULL,   -- the release that wrote it; other releases ignore it
    doctor BLOB NOT NULL       -- JSON without secrets, compressed with zstd; its form is not stable
);

-- A run of entries that the cluster may have committed, and whose indexes it has since used again. All other tables and
-- views have the current history only.
CREATE TABLE undone (
    id INTEGER PRIMARY KEY,
    after_idx INTEGER NOT NULL, -- it follows this index of the current history
    reason TEXT NOT NULL        -- restore: the cluster was rebuilt from a backup; replaced: the cause is unknown
);

-- Its rows, with the columns of entry, event, spec and problem after the ID of the run.
CREATE TABLE undone_entry AS SELECT 0 AS undone, * FROM entry WHERE 0;
CREATE TABLE undone_event AS SELECT 0 AS undone, * FROM event WHERE 0;
CREATE TABLE undone_spec AS SELECT 0 AS undone, * FROM spec WHERE 0;
CREATE TABLE undone_problem AS SELECT 0 AS undone, * FROM problem WHERE 0;
CREATE INDEX undone_entry_by_idx ON undone_entry (idx);
CREATE INDEX undone_event_by_idx ON undone_event (idx);

CREATE VIEW count_change AS
-- Each move of a parent's children counters. It holds until the next one, or until entries that were not replayed.
WITH unreplayed (snapshot_idx, before_idx, after_idx) AS MATERIALIZED (
    -- For each snapshot, and for the end: where the unreplayed entries right before it begin, and the next ones after it.
    SELECT idx, min(first_idx),
           min(min(first_idx)) OVER (ORDER BY idx DESC NULLS FIRST ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING)
      FROM (SELECT idx, NULL AS first_idx FROM snapshot UNION ALL
            SELECT (SELECT min(idx) FROM snapshot WHERE idx > counted_idx), counted_idx + 1 FROM count_gap)
     GROUP BY idx
)
SELECT id, idx,
       CASE WHEN before_idx > idx THEN min(before_idx, coalesce(next_idx, before_idx))
            ELSE coalesce(min(after_idx, next_idx), after_idx, next_idx) END AS until_idx,
       namespace, parent, child, old_status, new_status, pending, running, dead
  FROM (SELECT *, lead(idx) OVER (PARTITION BY namespace, parent ORDER BY id) AS next_idx FROM count_row) AS own
  LEFT JOIN unreplayed ON snapshot_idx IS (SELECT min(idx) FROM snapshot WHERE idx > own.idx);

CREATE VIEW job_change AS
-- Each change of a job. It holds until the next one, or until entries that were not replayed. A deletion ends where it
-- begins. in_timeline is 1 if status, children or groups changed.
WITH unreplayed (snapshot_idx, before_idx, after_idx) AS MATERIALIZED (
    -- For each snapshot, and for the end: where the unreplayed entries right before it begin, and the next ones after it.
    SELECT idx, min(first_idx),
           min(min(first_idx)) OVER (ORDER BY idx DESC NULLS FIRST ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING)
      FROM (SELECT idx, NULL AS first_idx FROM snapshot UNION ALL
            SELECT (SELECT min(idx) FROM snapshot WHERE idx > counted_idx), counted_idx + 1 FROM count_gap)
     GROUP BY idx
)
SELECT id, idx,
       CASE WHEN before_idx > idx THEN min(before_idx, coalesce(next_idx, before_idx))
            ELSE coalesce(min(after_idx, next_idx), after_idx, next_idx) END AS until_idx,
       namespace, job, parent, type, version, stop, old_status, status, pending, running, dead, groups,
       old_status IS NOT status OR regrouped OR recounted AS in_timeline, from_snapshot, regrouped
  FROM (SELECT *, CASE WHEN status IS NULL THEN idx ELSE lead(idx) OVER history END AS next_idx,
               lag(status) OVER history AS old_status, lag(groups) OVER history IS NOT groups AS regrouped,
               lag(pending) OVER history IS NOT pending OR lag(running) OVER history IS NOT running
                   OR lag(dead) OVER history IS NOT dead AS recounted
          FROM job_row WINDOW history AS (PARTITION BY namespace, job ORDER BY id)) AS own
  LEFT JOIN unreplayed ON snapshot_idx IS (SELECT min(idx) FROM snapshot WHERE idx > own.idx);

CREATE VIEW group_change AS
-- The numbers of a job's task groups after each entry that changed any of them.
SELECT j.idx, j.namespace, j.job, g.key AS task_group, g.value ->> 0 AS queued, g.value ->> 1 AS complete,
       g.value ->> 2 AS failed, g.value ->> 3 AS running, g.value ->> 4 AS starting, g.value ->> 5 AS lost,
       g.value ->> 6 AS unknown
  FROM job_change j, json_each(j.groups) g
 WHERE j.regrouped;

CREATE VIEW term_span AS
-- Unbroken runs of entries of one term.
SELECT min(idx) AS first_idx, max(idx) AS last_idx, term, count(*) AS entries
  FROM (SELECT idx, term, idx - row_number() OVER (PARTITION BY term ORDER BY idx) AS span FROM entry)
 GROUP BY term, span;

CREATE VIEW v_timeline AS
-- The rows of `raftscope timeline`; groups is JSON. Order by idx, namespace, job.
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

CREATE VIEW v_groups AS
-- The numbers of each task group, each row for as long as nothing of its job changes.
-- queued is NULL if a scheduler run inside a reconcile decided it.
SELECT j.namespace, j.job, g.key AS task_group, g.value ->> 0 AS queued, g.value ->> 1 AS complete,
       g.value ->> 2 AS failed, g.value ->> 3 AS running, g.value ->> 4 AS starting, g.value ->> 5 AS lost,
       g.value ->> 6 AS unknown, j.idx AS from_idx, j.until_idx
  FROM job_change j, json_each(j.groups) g
 WHERE j.until_idx IS NULL OR j.until_idx > j.idx;

CREATE VIEW v_children AS
-- The children counters of each parent, each row for as long as it holds. The counts after entry N are the rows with
-- from_idx <= N AND (until_idx IS NULL OR until_idx > N). Counts that are unknown have no row; see count_gap.
SELECT namespace, parent, pending, running, dead, idx AS from_idx, until_idx
  FROM count_change
 WHERE pending IS NOT NULL AND (until_idx IS NULL OR until_idx > idx);

CREATE VIEW v_negative AS
-- Each time that a parent's counter went below zero, with one row for each child that the entry subtracted from it.
-- status_before is NULL if the entry created the child, and status_after if it removed the child. counted_as is the
-- status whose counter Nomad lowered. The child and the value are NULL if they are unknown. If entry is 'snapshot', the
-- count may have been negative before idx. until_idx is the entry at which the count was zero or more again, or gone.
-- After unknown counts, it is the first index at which that is known, and the recovery can have been earlier. It is NULL
-- if no recovery is known, as when a reconcile or a restore replaced the count with an unknown one.
WITH subtracted AS MATERIALIZED (
    -- If a finding was stored without its children, as before schema 16, they are taken from the moves of its entry.
    SELECT f.id, r.child, lower(f.counter) AS counted_as
      FROM finding f CROSS JOIN count_row r USING (idx, namespace, parent)
     WHERE f.kind = 'negative' AND f.entry IS NOT 'snapshot' AND f.children IS NULL
     GROUP BY f.id, r.child HAVING sum(r.old_status IS lower(f.counter)) > sum(r.new_status IS lower(f.counter))
), status AS MATERIALIZED (
    SELECT namespace, job, status, idx, lead(idx) OVER (PARTITION BY namespace, job ORDER BY id) AS until_idx
      FROM job_row WHERE job IN (SELECT child FROM subtracted)
)
SELECT f.namespace, f.parent, f.counter, f.value, f.idx, f.term, f.entry, s.child,
       earlier.status AS status_before, later.status AS status_after, s.counted_as,
       iif(f.until_entry = 'unknown', NULL, f.until_idx) AS until_idx
  FROM finding f
  LEFT JOIN subtracted s USING (id)
  LEFT JOIN status earlier ON earlier.namespace = f.namespace AND earlier.job = s.child
                          AND earlier.idx < f.idx AND (earlier.until_idx IS NULL OR earlier.until_idx >= f.idx)
  LEFT JOIN status later ON later.namespace = f.namespace AND later.job = s.child
                        AND later.idx <= f.idx AND (later.until_idx IS NULL OR later.until_idx > f.idx)
 WHERE f.kind = 'negative' AND f.parent IS NOT NULL AND f.children IS NULL
UNION ALL
SELECT f.namespace, f.parent, f.counter, f.value, f.idx, f.term,
       coalesce((SELECT type FROM entry WHERE idx = f.idx), f.entry), json_extract(c.value, '$.job'),
       json_extract(c.value, '$.status_before'), json_extract(c.value, '$.status_after'), lower(f.counter),
       iif(f.until_entry = 'unknown', NULL, f.until_idx)
  FROM finding f, json_each(f.children) c
 ORDER BY f.idx, f.namespace, f.parent, f.counter, s.child;

CREATE VIEW v_first_negative AS
-- For each parent and counter that is known to have gone below zero, the first of its rows in v_negative.
SELECT namespace, parent, counter, value, idx, term, entry, child, until_idx, status_before, status_after, counted_as
  FROM (SELECT *, row_number() OVER (PARTITION BY namespace, parent, counter ORDER BY idx, child) AS position
          FROM v_negative)
 WHERE position = 1
 ORDER BY namespace, parent, counter;

CREATE VIEW v_entry_types AS
-- What the log is made of: one row for each kind of entry.
SELECT log_type, type, count(*) AS entries, sum(bytes) AS bytes, max(bytes) AS largest,
       min(idx) AS first_idx, max(idx) AS last_idx,
       sum(outcome IN ('refused', 'partially_applied', 'crashed')) AS refused,
       sum(outcome IN ('undecodable', 'empty', 'unknown_type')) AS undecodable
  FROM entry GROUP BY log_type, type;

CREATE VIEW v_terms AS
-- Terms, with the leader's clock at the first and last entry that has one.
SELECT term, min(idx) AS first_idx, max(idx) AS last_idx, count(*) AS entries,
       min(appended_at) AS started_at, max(appended_at) AS ended_at
  FROM entry GROUP BY term;

CREATE VIEW gap AS
-- Entries that the ledger lacks, between the first and the last that it knows of.
SELECT first_idx, last_idx, last_idx - first_idx + 1 AS entries,
       earlier.appended_at AS after_time, later.appended_at AS before_time
  FROM (SELECT max(last_idx) OVER (ORDER BY first_idx ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) + 1 AS first_idx,
               first_idx - 1 AS last_idx
          FROM source)
  LEFT JOIN entry earlier ON earlier.idx = first_idx - 1
  LEFT JOIN entry later ON later.idx = last_idx + 1
 WHERE first_idx <= last_idx;

CREATE VIEW count_gap AS
-- The entries that no run has replayed. They have no counts, apart from reconstructed counts of children, and from those
-- of a snapshot at last_idx. coverage is 'entries_only', or 'missing' for the entries that are also in the view gap.
-- counted_idx is the last index before the range at which all counts are known, or 0. It is NULL if a replay went on
-- past the range, as it does past an entry that cannot be decoded.
WITH resumption (idx, previous_idx) AS (
    SELECT idx, coalesce((SELECT max(idx) FROM snapshot WHERE idx < state.idx), 0)
      FROM (SELECT idx FROM snapshot UNION SELECT max(idx) FROM entry) AS state
), skipped AS MATERIALIZED (
    SELECT min(first_idx) AS first_idx, last_idx FROM source WHERE kind = 'restore' GROUP BY last_idx
), stateless AS MATERIALIZED (
    SELECT coalesce((SELECT max(idx) FROM entry WHERE idx > r.previous_idx AND idx <= r.idx AND outcome != 'unknown'),
                    r.previous_idx) AS counted_idx,
           coalesce(s.first_idx - 1, r.idx) AS last_idx
      FROM resumption r LEFT JOIN skipped s ON s.last_idx = r.idx
), missing AS MATERIALIZED (
    SELECT first_idx, last_idx FROM gap
), edge (idx, counted_idx, missing_idx) AS (
    -- The edge after a range also says where that range begins. Running minima from the last edge backwards then show
    -- which ranges include an edge. A join would compare every edge with every range.
    SELECT max(counted_idx + 1, (SELECT min(first_idx) FROM source)), NULL, NULL FROM stateless
    UNION ALL SELECT last_idx + 1, counted_idx, NULL FROM stateless
    UNION ALL SELECT first_idx, NULL, NULL FROM missing
    UNION ALL SELECT last_idx + 1, NULL, first_idx FROM missing
), part AS (
    SELECT idx AS first_idx, min(idx) OVER later - 1 AS last_idx,
           min(min(counted_idx)) OVER later AS counted_idx, min(min(missing_idx)) OVER later AS missing_idx
      FROM edge GROUP BY idx WINDOW later AS (ORDER BY idx DESC ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING)
)
SELECT first_idx, last_idx, last_idx - first_idx + 1 AS entries,
       iif(missing_idx <= first_idx, 'missing', 'entries_only') AS coverage,
       iif(counted_idx < first_idx, counted_idx, NULL) AS counted_idx
  FROM part
 WHERE counted_idx < first_idx OR missing_idx <= first_idx
 ORDER BY first_idx;

-- The facts behind each event, their earlier versions, and the histories that a cluster has left behind. The conventions
-- of schema.sql apply.

-- The columns that this file adds to event:
--   verb         what happened: registered, changed, drain_started, …; an older schema recorded only the kind
--   object_kind  cluster, job, allocation, evaluation, deployment, node, policy, token, variable, …
--   object_name  of a node or object, unless it is the ID
--   sender_kind  token, workload, unknown_token, server, client; NULL if the entry does not say
--   facts        JSON, from which the text is made; NULL if an older schema recorded only the text
--   known_idx    for a job restart or a shortfall: the entry since which it has had these facts
ALTER TABLE event ADD COLUMN verb TEXT;
ALTER TABLE event ADD COLUMN object_kind TEXT;
ALTER TABLE event ADD COLUMN object_name TEXT;
ALTER TABLE event ADD COLUMN sender_kind TEXT;
ALTER TABLE event ADD COLUMN facts TEXT;
ALTER TABLE event ADD COLUMN known_idx INTEGER;

-- The last entry that this copy proves to be committed.
ALTER TABLE source ADD COLUMN proven_idx INTEGER;

CREATE INDEX event_by_job ON event (job, idx) WHERE job IS NOT NULL;
CREATE INDEX event_by_object ON event (object, idx) WHERE object IS NOT NULL;
CREATE INDEX event_by_sender ON event (done_by, idx) WHERE done_by IS NOT NULL;
CREATE INDEX event_by_verb ON event (verb, idx);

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

-- What `raftscope doctor` said of a problem after each entry that changed it, in blocks. `doctor --until` reads them.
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

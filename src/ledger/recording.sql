-- The tables that let copies of a log be merged in any order, and the problems. The conventions of schema.sql apply.

-- An unbroken run of entries that one copy of the log contributed. Where several cover an entry, the events are those
-- of the copy with the lowest base_idx, then the lowest first_idx. The view gap has what none covers.
CREATE TABLE source (
    id INTEGER PRIMARY KEY,
    first_idx INTEGER NOT NULL,
    last_idx INTEGER NOT NULL, -- first_idx - 1 for a snapshot alone
    base_idx INTEGER,          -- the copy had a state for the entries after this one
    kind TEXT NOT NULL         -- log; restore: indexes that a restore skipped; migrated: an older schema had the entries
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

-- Entries whose events name a token that no copy has known yet.
CREATE TABLE unknown_token (
    token TEXT NOT NULL,       -- the hash of the sender's secret, or the accessor that the event is about
    idx INTEGER NOT NULL,
    PRIMARY KEY (token, idx)
) WITHOUT ROWID;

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
    cause_idx INTEGER,         -- the act that led to it
    cause_by TEXT,
    cause_text TEXT,
    found_idx INTEGER NOT NULL, -- later than idx if a run found it already under way
    json TEXT NOT NULL         -- its item in `raftscope doctor --json`
);

CREATE INDEX token_by_secret ON token (secret_hash);
CREATE INDEX problem_by_object ON problem (object, check_name, until_idx);
CREATE INDEX problem_by_end ON problem (until_idx);
CREATE INDEX event_by_end ON event (until_idx) WHERE until_idx IS NOT NULL;
CREATE INDEX count_row_by_idx ON count_row (idx);
CREATE INDEX job_row_by_idx ON job_row (idx);
CREATE INDEX snapshot_by_idx ON snapshot (idx);
CREATE INDEX fault_by_idx ON fault (idx);
CREATE INDEX fault_by_end ON fault (lasts, until_idx);
CREATE INDEX finding_by_idx ON finding (idx);
CREATE INDEX finding_by_end ON finding (lasts, until_idx);

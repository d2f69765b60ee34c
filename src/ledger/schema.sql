-- The ledger of raftscope: what every entry of a raft log was, and what it changed.
--
-- Only changes are stored, never one row for each job at each index. How long a change held follows from the next one,
-- so the views add it: a row with `until_idx` holds from `idx` up to but not including `until_idx`, or to the end of the
-- ledger where that is NULL. What was so right after entry N are the rows with
-- `idx <= N AND (until_idx IS NULL OR until_idx > N)`.
--
-- The Parquet export takes its columns from here too, so a column keeps its name, type and place; add new ones at the end.
-- Times are RFC 3339 in UTC with nine decimals, so that they sort as text. NULL is unknown, or does not apply.

CREATE TABLE meta (
    key TEXT PRIMARY KEY,      -- raftscope, rules, cluster_id, first_idx, last_idx, base_kind, base_idx, base_term;
                               -- export if `raftscope export` wrote the file and may replace it;
                               -- no_events_through, no_specs_through, no_accessors_through, no_problems_through,
                               -- no_nodes_through, no_revisions_through: the last entry for which an older schema did not record them;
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
    child TEXT,                -- the child that moved; NULL if the parent was registered, purged, reconciled or restored
    old_status TEXT,           -- the status that lost one; NULL if none did
    new_status TEXT,           -- the status that gained one
    pending INTEGER,           -- the three counters after it; NULL if the parent has none any more
    running INTEGER,
    dead INTEGER
);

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
    lasts BOOLEAN              -- for those: 1 if a later run may revise it
);

CREATE INDEX event_by_idx ON event (idx);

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
    counters TEXT NOT NULL,    -- JSON: for each wrong counter of children what it is now, should be, and was at worst
    groups TEXT NOT NULL,      -- JSON: the same by task group
    cause_rule TEXT,           -- the mechanism
    cause_idx INTEGER,         -- the guilty entry
    cause_by TEXT,             -- who sent that entry
    explanation TEXT,          -- the cause, for people
    causes TEXT NOT NULL,      -- JSON: all causes, the oldest first
    leader_change TEXT         -- JSON: the last leader election before it
);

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
    cause_detail TEXT
);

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

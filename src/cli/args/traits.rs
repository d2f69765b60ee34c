//! The ways in which the commands differ, as one constant for each command. `program.rs` assigns them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommandTraits {
    pub name: &'static str,
    pub reads_ledger: bool,
    /// The command has `--ignore-gaps`.
    pub reads_excerpt: bool,
    /// The command can answer from the lists of a debug bundle, which has no job specifications.
    pub reads_bundle: bool,
    /// The command follows a server even without `--follow`.
    pub always_follows: bool,
    /// The command has no verdict, and its output can be long. It therefore stops when its reader closes the pipe.
    pub is_listing: bool,
    /// The command says whether jobs work, which the counts in an excerpt cannot show.
    pub judges_health: bool,
    /// The answer shows the status that Nomad stored for a job, so notes about that status matter.
    pub shows_job_status: bool,
    /// The answer can suggest commands, which must reach the same cluster.
    pub suggests_commands: bool,
    /// The answer itself says what was assumed about an excerpt.
    pub states_assumptions: bool,
    /// The command warns if the evidence passes from one cluster to another.
    pub warns_of_cluster_change: bool,
    /// The answer says what is wrong with the server itself, and not only with its cluster.
    pub diagnoses_server: bool,
}

const fn usual(name: &'static str) -> CommandTraits {
    CommandTraits {
        name,
        reads_ledger: false,
        reads_excerpt: false,
        reads_bundle: false,
        always_follows: false,
        is_listing: false,
        judges_health: false,
        shows_job_status: true,
        suggests_commands: true,
        states_assumptions: false,
        warns_of_cluster_change: false,
        diagnoses_server: false,
    }
}

/// The traits of `raftscope PATH`, which has no command.
pub const FRONT_PAGE: CommandTraits = CommandTraits { reads_ledger: true, ..usual("raftscope") };

pub const AUDIT: CommandTraits = CommandTraits {
    reads_ledger: true,
    reads_excerpt: true,
    reads_bundle: true,
    states_assumptions: true,
    warns_of_cluster_change: true,
    ..usual("audit")
};

pub const DOCTOR: CommandTraits = CommandTraits {
    reads_ledger: true,
    judges_health: true,
    shows_job_status: false,
    warns_of_cluster_change: true,
    diagnoses_server: true,
    ..usual("doctor")
};

pub const STATE: CommandTraits = CommandTraits {
    reads_excerpt: true,
    reads_bundle: true,
    is_listing: true,
    suggests_commands: false,
    ..usual("state")
};

pub const LOGS: CommandTraits = CommandTraits { reads_excerpt: true, is_listing: true, ..usual("logs") };

pub const TIMELINE: CommandTraits =
    CommandTraits { reads_ledger: true, reads_excerpt: true, is_listing: true, ..usual("timeline") };

pub const HISTORY: CommandTraits =
    CommandTraits { reads_ledger: true, is_listing: true, shows_job_status: false, ..usual("history") };

pub const WHY: CommandTraits = CommandTraits { reads_ledger: true, reads_excerpt: true, ..usual("why") };

pub const FIND: CommandTraits = CommandTraits { reads_excerpt: true, ..usual("find") };

pub const SPEC: CommandTraits =
    CommandTraits { reads_ledger: true, shows_job_status: false, suggests_commands: false, ..usual("spec") };

pub const REPORT: CommandTraits =
    CommandTraits { reads_ledger: true, judges_health: true, shows_job_status: false, ..usual("report") };

pub const INFO: CommandTraits =
    CommandTraits { reads_ledger: true, reads_bundle: true, warns_of_cluster_change: true, ..usual("info") };

pub const EXPORT: CommandTraits = CommandTraits { reads_ledger: true, ..usual("export") };

pub const RESTARTS: CommandTraits = CommandTraits { shows_job_status: false, ..usual("restarts") };

pub const RECORD: CommandTraits = CommandTraits { always_follows: true, is_listing: true, ..usual("record") };

pub const WATCH: CommandTraits = CommandTraits { always_follows: true, is_listing: true, ..usual("watch") };

pub const AT: CommandTraits = usual("at");
pub const UI: CommandTraits = usual("ui");
pub const DIFF: CommandTraits = usual("diff");
pub const COMPARE: CommandTraits = usual("compare");
pub const RULES: CommandTraits = usual("rules");
pub const COMPLETIONS: CommandTraits = usual("completions");
pub const MAN: CommandTraits = usual("man");
pub const BLAME: CommandTraits = usual("blame");

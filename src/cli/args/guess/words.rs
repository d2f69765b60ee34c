//! The commands and options of `nomad` and other tools, and what corresponds to them in raftscope.

use clap::Command;
use raftscope::types::suggest;

use crate::cli::args::usage::is_current;

/// Each command, with the words that other tools have for it.
const SYNONYMS: [(&str, &[&str]); 5] = [
    (
        "doctor",
        &[
            "status", "health", "check", "checks", "diagnose", "debug", "describe", "list", "ls", "ps", "members",
            "live",
        ],
    ),
    ("spec", &["inspect"]),
    ("history", &["events"]),
    ("why", &["explain"]),
    ("logs", &["log", "tail"]),
];

/// Nomad puts these before a verb, as in `nomad job status`.
pub const NOUNS: [&str; 7] = ["server", "job", "alloc", "node", "eval", "deployment", "volume"];

/// The verbs of each noun for which raftscope has no counterpart. Most of them change the cluster.
const ACTIONS: [(&str, &[&str]); 7] = [
    ("server", &["join", "force-leave"]),
    ("job", &["run", "start", "stop", "restart", "plan", "validate", "revert", "scale", "dispatch", "promote", "init"]),
    ("alloc", &["stop", "restart", "exec", "signal", "fs"]),
    ("node", &["drain", "eligibility"]),
    ("eval", &["delete"]),
    ("deployment", &["promote", "fail", "pause", "resume", "unblock"]),
    ("volume", &["create", "delete", "register", "deregister", "detach", "init"]),
];

/// Users of Nomad have this variable, but raftscope never contacts Vault.
pub const UNUSED_CREDENTIAL: &str = "VAULT_TOKEN";

/// The options whose values are secret, each with the variable that replaces it.
pub const CREDENTIALS: [(&str, &str); 5] = [
    ("token", "NOMAD_TOKEN"),
    ("nomad-token", "NOMAD_TOKEN"),
    ("http-auth", "NOMAD_HTTP_AUTH"),
    ("consul-token", "CONSUL_HTTP_TOKEN"),
    ("vault-token", UNUSED_CREDENTIAL),
];

/// Nomad's options for TLS, each with the variable that replaces it.
pub const TLS_SETTINGS: [(&str, &str); 6] = [
    ("ca-cert", "NOMAD_CACERT"),
    ("ca-path", "NOMAD_CAPATH"),
    ("client-cert", "NOMAD_CLIENT_CERT"),
    ("client-key", "NOMAD_CLIENT_KEY"),
    ("tls-server-name", "NOMAD_TLS_SERVER_NAME"),
    ("tls-skip-verify", "NOMAD_SKIP_VERIFY"),
];

/// Other names for options of raftscope.
pub const OPTION_SYNONYMS: [(&str, &str); 11] = [
    ("addr", "address"),
    ("url", "address"),
    ("host", "address"),
    ("n", "namespace"),
    ("ns", "namespace"),
    ("f", "follow"),
    ("w", "follow"),
    ("watch", "follow"),
    ("logs", "task-logs"),
    ("stderr", "task-logs"),
    ("stdout", "task-logs"),
];

/// The value of such an option is the operand NAME in raftscope.
pub const SELECTORS: [&str; 5] = ["job", "alloc", "node", "eval", "deployment"];

/// Nomad's switches for which raftscope needs no counterpart.
pub const SWITCHES: [&str; 9] = ["short", "evals", "allocs", "all-allocs", "stats", "stale", "tail", "full", "p"];

/// Nomad's options with a value for which raftscope needs no counterpart.
pub const WITH_VALUE: [&str; 4] = ["task", "group", "t", "c"];

/// People guess these options for one moment of a log.
pub const MOMENT_OPTIONS: [&str; 4] = ["index", "entry", "at", "last-index"];

/// The commands of `nomad operator` that read files, each with the command that replaces it.
pub const OPERATOR_COMMANDS: [(&str, &str); 5] = [
    ("raft state", "state"),
    ("raft logs", "logs"),
    ("raft info", "info"),
    ("snapshot state", "state"),
    ("snapshot inspect", "info"),
];

/// A word that people type as a command, and the command and the option that answer it from a log.
pub struct QuestionWord {
    pub word: &'static str,
    pub command: &'static str,
    pub option: &'static str,
    pub value: Option<&'static str>,
}

pub const QUESTION_WORDS: [QuestionWord; 3] = [
    QuestionWord { word: "elections", command: "logs", option: "filter", value: Some(ELECTION_FILTER) },
    QuestionWord { word: "stats", command: "info", option: "types", value: None },
    QuestionWord { word: "jobs", command: "state", option: "tables", value: Some("jobs") },
];

/// A word of `history` that people take for a type of entries, and how `logs` selects those entries.
pub struct ActWord {
    pub word: &'static str,
    pub filter: &'static str,
    /// This is needed if only some entries of the type are meant.
    pub jq: Option<&'static str>,
}

pub const ACT_WORDS: [ActWord; 2] = [
    ActWord { word: "election", filter: ELECTION_FILTER, jq: None },
    ActWord { word: "purge", filter: "type=JobDeregister", jq: Some(".[] | select(.Body.Purge)") },
];

/// Each new leader first writes an empty entry.
const ELECTION_FILTER: &str = "type=LogNoop";

/// The extensions of files that are not the name of their format.
pub const FORMAT_EXTENSIONS: [(&str, &str); 2] = [("xml", "junit"), ("jsonl", "ndjson")];

/// Returns true for an option that raftscope lacks, and that people type with a value.
pub fn takes_value(name: &str) -> bool {
    let is_tls_value = counterpart(&TLS_SETTINGS, name).is_some() && name != "tls-skip-verify";
    is_tls_value || SELECTORS.contains(&name) || MOMENT_OPTIONS.contains(&name) || WITH_VALUE.contains(&name)
}

/// Looks up `word` in one of the tables of pairs.
pub fn counterpart(pairs: &[(&str, &'static str)], word: &str) -> Option<&'static str> {
    pairs.iter().find(|(key, _)| *key == word).map(|(_, counterpart)| *counterpart)
}

/// Returns the command of raftscope for which other tools have this word.
pub fn synonym(word: &str) -> Option<&'static str> {
    SYNONYMS.iter().find(|(_, words)| words.contains(&word)).map(|(command, _)| *command)
}

/// A request for something that only `nomad` does, such as `job stop`.
pub struct NomadAction<'w> {
    noun: &'w str,
    verb: &'w str,
}

impl<'w> NomadAction<'w> {
    pub fn of(operands: &'w [String]) -> Option<Self> {
        let [noun, verb, ..] = operands else { return None };
        let noun = noun.trim_end_matches('s');
        let verb = verb.as_str();
        let is_action = ACTIONS.iter().any(|(_, verbs)| verbs.contains(&verb));
        (NOUNS.contains(&noun) && is_action).then_some(NomadAction { noun, verb })
    }

    pub fn complaint(&self) -> String {
        let NomadAction { noun, verb } = self;
        if ACTIONS.iter().any(|(listed_noun, verbs)| listed_noun == noun && verbs.contains(verb)) {
            format!("there is no command `{noun} {verb}`; use `nomad {noun} {verb}`")
        } else {
            format!("there is no command `{noun} {verb}`; see `nomad {noun} -help`")
        }
    }
}

/// The command that the first operands stand for.
pub struct MeantCommand<'c> {
    pub name: &'c str,
    pub word_count: usize,
}

/// Returns the command that the first operands are a synonym or a misspelling of. A noun of Nomad may come first, as in
/// `job status`.
pub fn meant_command<'c>(operands: &[String], program: &'c Command) -> Option<MeantCommand<'c>> {
    let of_word = |word: &String| {
        let names = program.get_subcommands().filter(|command| is_current(command)).map(Command::get_name);
        // A job such as `report-mailer` only begins like a command.
        synonym(word).or_else(|| suggest::nearest(word, names.filter(|name| name.len().abs_diff(word.len()) <= 1)))
    };
    let first = operands.first()?;
    if !NOUNS.contains(&first.trim_end_matches('s')) {
        return of_word(first).map(|name| MeantCommand { name, word_count: 1 });
    }
    match operands.get(1).and_then(of_word) {
        Some(name) => Some(MeantCommand { name, word_count: 2 }),
        None if operands.len() <= 2 => Some(MeantCommand { name: "doctor", word_count: 1 }),
        None => None,
    }
}

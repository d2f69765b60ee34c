//! The table of the commands that can answer from less than a server's log or snapshot.

use Ability::{JudgesHealth, ReadsBundle, ReadsExcerpt, ReadsLedger};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ability {
    ReadsLedger,
    /// The command has `--ignore-gaps`.
    ReadsExcerpt,
    /// The command can answer from the lists of a debug bundle, which has no job specifications.
    ReadsBundle,
    JudgesHealth,
}

const ABILITIES: &[(&str, &[Ability])] = &[
    ("audit", &[ReadsLedger, ReadsExcerpt, ReadsBundle]),
    ("state", &[ReadsExcerpt, ReadsBundle]),
    ("logs", &[ReadsExcerpt]),
    ("timeline", &[ReadsLedger, ReadsExcerpt]),
    ("doctor", &[ReadsLedger, JudgesHealth]),
    ("history", &[ReadsLedger]),
    ("why", &[ReadsLedger, ReadsExcerpt]),
    ("find", &[ReadsExcerpt]),
    ("spec", &[ReadsLedger]),
    ("report", &[ReadsLedger, JudgesHealth]),
    ("info", &[ReadsLedger, ReadsBundle]),
    ("export", &[ReadsLedger]),
];

impl Ability {
    pub(super) fn commands(self) -> impl Iterator<Item = &'static str> {
        ABILITIES.iter().filter(move |(_, abilities)| abilities.contains(&self)).map(|(command, _)| *command)
    }
}

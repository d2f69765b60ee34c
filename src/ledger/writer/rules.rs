//! Compares the *rules* of a replay, which are the version of Nomad that it follows, with those of the ledger's last
//! entries.

use rusqlite::Connection;

use crate::ledger::store::meta::MetaKey;
use crate::ledger::{LedgerProblem, store};
use crate::replay::rules::{Chosen, RulesFrom};
use crate::types::Version;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RulesFit {
    Same,
    /// The log allows the ledger's version, and others too.
    Vaguer,
    /// The log rules out the ledger's version without showing an upgrade: it is older, or shows more.
    Sharper,
    /// The servers were upgraded, or `--rules` names another version.
    Other,
}

pub(super) struct RunRules {
    pub name: String,
    pub fit: RulesFit,
    /// True once the run has saved the snapshot at which these rules begin.
    pub has_marked_start: bool,
    /// If the version is a guess, these versions would answer differently.
    pub rivals_of_guess: Option<String>,
    /// The version of the ledger's last entries.
    kept: Option<Version>,
}

impl RunRules {
    pub fn new(conn: &Connection, name: String) -> Result<Self, LedgerProblem> {
        let kept = store::meta::get(conn, MetaKey::Rules)?.unwrap_or_else(|| name.clone());
        // No upgrade leads to or from rules that no release has.
        let is_release = |rules: &str| rules.starts_with(|c: char| c.is_ascii_digit());
        if is_release(&kept) != is_release(&name) {
            let text = format!("this ledger cannot continue as {name}; give --rules {kept}, or name another file");
            return Err(std::io::Error::other(text).into());
        }
        let fit = if kept == name { RulesFit::Same } else { RulesFit::Other };
        Ok(RunRules { name, fit, has_marked_start: false, rivals_of_guess: None, kept: kept.parse().ok() })
    }

    /// Two copies of one log rarely narrow the version down alike, so another name alone is no upgrade.
    pub fn allow_for_inference(&mut self, chosen: &Chosen) {
        self.rivals_of_guess = chosen.rivals_of_guess();
        let (Some(kept), Some(last)) = (self.kept, chosen.stretches.last()) else { return };
        if self.fit == RulesFit::Other && chosen.from != RulesFrom::Flag && last.oldest() <= kept {
            let is_allowed = last.fitting.iter().any(|version| *version >= kept);
            self.fit = if is_allowed { RulesFit::Vaguer } else { RulesFit::Sharper };
        }
    }
}

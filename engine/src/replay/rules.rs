//! Describes the rules that a replay uses. The user names them, or they are inferred from the evidence
//! (docs/reference.md).
//!
//! After an upgrade, a log has several *stretches*, each with its version. Several releases usually *fit* a stretch. A
//! *dissent* lists the entries that some of them would treat differently from the version in use.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use serde::ser::{Serialize, SerializeStruct, Serializer};

use crate::entry::message_type::MessageTypes;
use crate::evidence::{Evidence, EvidenceError};
use crate::fsm::rules::{RESET_CHILD_STATUS, Rules};
use crate::replay::base::Holdings;
use crate::replay::infer;
use crate::replay::infer::terms::TermFit;
use crate::replay::notes::Notes;
use crate::replay::snapshots::SnapshotCache;
use crate::types::{Index, Version, suggest};

/// The last release of each line, from 0.8 on. Later ones change no rules.
const LINES: &[Version] = &[
    Version::new(0, 8, 7),
    Version::new(0, 9, 7),
    Version::new(0, 10, 9),
    Version::new(0, 11, 8),
    Version::new(0, 12, 12),
    Version::new(1, 0, 18),
    Version::new(1, 1, 18),
    Version::new(1, 2, 16),
    Version::new(1, 3, 16),
    Version::new(1, 4, 14),
    Version::new(1, 5, 17),
    Version::new(1, 6, 10),
    Version::new(1, 7, 7),
    Version::new(1, 8, 4),
    Version::new(1, 9, 7),
    Version::new(1, 10, 5),
    Version::new(1, 11, 3),
    Version::NEWEST,
];

/// A stretch with more ranges than this is described by one range that includes them all.
const MAX_RANGES: usize = 4;

/// The rules to replay by, as people name them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RulesName {
    /// Inferred from the evidence.
    #[default]
    Auto,
    Version(Version),
    /// The newest release with [`Rules::reset_child_status`].
    ResetChildStatus,
}

impl FromStr for RulesName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "auto" => Ok(RulesName::Auto),
            RESET_CHILD_STATUS => Ok(RulesName::ResetChildStatus),
            _ => match text.parse::<Version>() {
                Ok(version) => Ok(RulesName::Version(version)),
                Err(error) => Err(format!("{error}{}", suggest::hint(text, [RESET_CHILD_STATUS]))),
            },
        }
    }
}

impl RulesName {
    /// `None` leaves the choice to the evidence.
    pub fn rules(self, notes: impl Notes) -> Option<Rules> {
        match self {
            RulesName::Auto => None,
            RulesName::Version(version) => Some(of_version(version, notes)),
            RulesName::ResetChildStatus => {
                Some(Rules { reset_child_status: true, ..Rules::for_version(Version::NEWEST) })
            }
        }
    }
}

/// Returns the rules of a version. If they are unknown, it warns and returns those of the nearest known version.
pub fn of_version(version: Version, mut notes: impl Notes) -> Rules {
    let nearest = version.clamp(Version::OLDEST, Version::NEWEST);
    if version != nearest {
        let than = if version > nearest { "newer" } else { "older" };
        notes.warn(format!("Nomad {version} is {than} than the rules that are known; those of {nearest} are used"));
    }
    Rules::for_version(nearest)
}

/// The source of the choice of rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RulesFrom {
    Flag,
    /// A snapshot that not all candidates reproduce, or the keys of a snapshot without a log.
    Snapshot,
    /// The keys in the entries, and what those entries show of earlier ones.
    Writer,
    /// The evidence shows nothing, so the newest known version is used.
    Default,
}

impl RulesFrom {
    /// The value of `rules_from` in JSON.
    pub fn name(self) -> &'static str {
        match self {
            RulesFrom::Flag => "flag",
            RulesFrom::Snapshot => "snapshot",
            RulesFrom::Writer => "writer",
            RulesFrom::Default => "default",
        }
    }
}

/// A part of the log that is replayed as one version of Nomad. It ends where the next begins.
#[derive(Clone, Debug)]
pub struct VersionStretch {
    /// 0 for the first stretch.
    pub first_index: Index,
    /// The version whose rules are used.
    pub version: Version,
    /// Every release that can have written the whole stretch, oldest first. More releases can fit a single term.
    pub fitting: Vec<Version>,
    /// Empty if the version was not inferred.
    pub(super) terms: Vec<TermFit>,
    pub(super) from: RulesFrom,
    pub(super) dissents: Vec<Dissent>,
    pub(super) too_old: Option<OldWriter>,
    /// True if the log has too few keys to show its version.
    #[doc(hidden)]
    pub is_guess: bool,
}

/// A writer that is older than the oldest known rules.
#[derive(Clone, Copy, Debug)]
pub(super) struct OldWriter {
    /// The highest version among its clients.
    pub client: Option<Version>,
}

impl fmt::Display for OldWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the log is older than Nomad {}", Version::OLDEST)?;
        if let Some(client) = self.client {
            write!(f, "; a node reports {client}")?;
        }
        Ok(())
    }
}

impl VersionStretch {
    pub fn oldest(&self) -> Version {
        self.fitting.first().copied().unwrap_or(self.version)
    }

    pub fn newest(&self) -> Version {
        self.fitting.last().copied().unwrap_or(self.version)
    }

    /// One version for each set of rules that fits, beginning with the one in use.
    pub fn alternatives(&self) -> Vec<Version> {
        let others = distinct(&self.fitting).into_iter().filter(|other| !has_same_rules(*other, self.version));
        [self.version].into_iter().chain(others).collect()
    }

    /// Returns the first term of each run of terms that the same releases fit.
    fn parts(&self) -> Vec<&TermFit> {
        if self.too_old.is_some() {
            return Vec::new();
        }
        self.terms.chunk_by(|a, b| a.fitting == b.fitting).filter_map(<[TermFit]>::first).collect()
    }

    /// Returns every release that can have written any entry of the stretch, oldest first.
    fn fitting_anywhere(&self) -> Vec<Version> {
        let of_parts = self.parts().into_iter().flat_map(|part| &part.fitting);
        of_parts.chain(&self.fitting).copied().collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// True if the words for the stretch have several ranges, each with the entry at which it begins.
    fn lists_parts(&self) -> bool {
        (2..=MAX_RANGES).contains(&self.parts().len())
    }

    /// Names the other releases that fit the log, and that would count or refuse some entry differently. If the
    /// version is a guess, another status of a job is enough, because a child's status decides what a count should be.
    #[doc(hidden)]
    pub fn rivals_in_words(&self) -> Option<String> {
        let matters = |dissent: &&Dissent| {
            self.is_guess || dissent.entries.iter().any(|(_, kind)| *kind != DissentKind::JobStatus)
        };
        let rivals: BTreeSet<_> = self.dissents.iter().filter(matters).flat_map(|dissent| &dissent.versions).collect();
        (!rivals.is_empty()).then(|| ranges(&rivals.into_iter().copied().collect::<Vec<_>>()))
    }

    fn differs_only_in_job_status(&self) -> bool {
        self.dissents.iter().flat_map(|dissent| &dissent.entries).all(|(_, kind)| *kind == DissentKind::JobStatus)
    }

    /// Returns a sentence if other fitting versions would answer differently. `scope` says which entries are meant.
    fn doubt(&self, scope: &str) -> Option<String> {
        let mut versions_by_dissent: BTreeMap<(Index, DissentKind), Vec<Version>> = BTreeMap::new();
        for dissent in &self.dissents {
            let refusal =
                dissent.entries.iter().find(|(_, kind)| matches!(kind, DissentKind::Refuses | DissentKind::Accepts));
            versions_by_dissent.entry(*refusal.or(dissent.entries.first())?).or_default().extend(&dissent.versions);
        }
        let clause = |((index, kind), versions): ((Index, DissentKind), Vec<Version>)| {
            let verb = match kind {
                DissentKind::Refuses => "refuse",
                DissentKind::Accepts => "accept",
                DissentKind::Counts => "count differently at",
                DissentKind::JobStatus => "give a job another status at",
            };
            format!("{} would {verb} entry {index}", ranges(&versions))
        };
        let clauses = versions_by_dissent.into_iter().map(clause).collect::<Vec<_>>().join("; ");
        (!clauses.is_empty()).then(|| format!("replaying {scope}as Nomad {self}; {clauses}, see --rules"))
    }
}

/// `1.7.7 (1.7.3 to 1.7.7 fit)`, or the version alone if no other fits. If its terms differ in what they show:
/// `1.7.7 (1.7.3 to 1.7.7 fit before entry 80; 1.7.3 to 1.9.7 from entry 80)`.
impl fmt::Display for VersionStretch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(writer) = self.too_old {
            return write!(f, "{} (the oldest known rules; {writer})", self.version);
        }
        write!(f, "{}", self.version)?;
        match self.parts().as_slice() {
            [first, later @ ..] if self.lists_parts() => {
                let verb = if first.fitting.len() == 1 { "fits" } else { "fit" };
                write!(f, " ({} {verb} ", ranges(&first.fitting))?;
                match later.first() {
                    Some(second) if self.first_index == Index(0) => write!(f, "before entry {}", second.first_index)?,
                    _ => write!(f, "from entry {}", self.first_index)?,
                }
                for part in later {
                    write!(f, "; {} from entry {}", ranges(&part.fitting), part.first_index)?;
                }
                f.write_str(")")
            }
            _ => match self.fitting_anywhere().as_slice() {
                [] | [_] => Ok(()),
                fitting => write!(f, " ({} fit)", ranges(fitting)),
            },
        }
    }
}

/// The range of releases for one part of a stretch, in JSON.
#[derive(serde::Serialize)]
struct PartRange<'s> {
    first_index: Index,
    oldest: Option<&'s Version>,
    newest: Option<&'s Version>,
}

impl Serialize for VersionStretch {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fitting = self.fitting_anywhere();
        let parts = self.parts();
        let mut fields = serializer.serialize_struct("VersionStretch", 4 + usize::from(parts.len() > 1))?;
        fields.serialize_field("first_index", &self.first_index)?;
        fields.serialize_field("rules", &self.version)?;
        fields.serialize_field("oldest", fitting.first().unwrap_or(&self.version))?;
        fields.serialize_field("newest", fitting.last().unwrap_or(&self.version))?;
        if parts.len() > 1 {
            let parts = parts.iter().enumerate().map(|(position, part)| PartRange {
                first_index: if position == 0 { self.first_index } else { part.first_index },
                oldest: part.fitting.first(),
                newest: part.fitting.last(),
            });
            fields.serialize_field("parts", &parts.collect::<Vec<_>>())?;
        }
        fields.end()
    }
}

/// Versions that fit the evidence, and the entries that they treat differently from the version in use.
#[derive(Clone, Debug)]
pub(super) struct Dissent {
    pub versions: Vec<Version>,
    pub entries: Vec<(Index, DissentKind)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DissentKind {
    Refuses,
    Accepts,
    /// Another version or count, or another status of an allocation or evaluation.
    Counts,
    /// Only the status of a job differs.
    JobStatus,
}

/// The rules in force, and why.
#[derive(Clone, Debug)]
pub struct Chosen {
    /// The rules at the end of the log.
    pub rules: Rules,
    pub from: RulesFrom,
    /// Other versions that the evidence allows and that would answer differently, newest first.
    pub also_possible: Vec<Version>,
    /// The stretches, in order. There is more than one after an upgrade.
    pub stretches: Vec<VersionStretch>,
    /// The snapshots that were written by another release than the leader's.
    pub foreign_snapshots: Vec<Index>,
}

impl Chosen {
    pub fn new(rules: Rules, from: RulesFrom) -> Self {
        let version = rules.version;
        let fitting = vec![version];
        let dissents = Vec::new();
        let terms = Vec::new();
        let all = VersionStretch {
            first_index: Index(0),
            version,
            fitting,
            terms,
            from,
            dissents,
            too_old: None,
            is_guess: false,
        };
        Chosen { rules, from, also_possible: Vec::new(), stretches: vec![all], foreign_snapshots: Vec::new() }
    }

    pub(super) fn inferred(stretches: Vec<VersionStretch>, foreign_snapshots: Vec<Index>) -> Self {
        let last = stretches.last().map(|last| (last.version, last.from));
        let (version, from) = last.unwrap_or((Version::NEWEST, RulesFrom::Default));
        let mut chosen = Chosen { stretches, foreign_snapshots, ..Chosen::new(Rules::for_version(version), from) };
        chosen.keep_dissents_in(Index(0)..=Index(u64::MAX));
        chosen
    }

    /// The versions in words, to follow "Nomad": `1.7.7 (1.7.3 to 1.7.7 fit), then 1.11.3 from entry 80`.
    pub fn versions(&self) -> String {
        if self.rules.reset_child_status {
            return format!("{} with {RESET_CHILD_STATUS}", self.rules.version);
        }
        let words = self.stretches.iter().enumerate().map(|(position, stretch)| match position {
            0 => stretch.to_string(),
            _ if stretch.lists_parts() => format!(", then {stretch}"),
            _ => format!(", then {stretch} from entry {}", stretch.first_index),
        });
        words.collect()
    }

    /// Returns true if the log has too few keys to show its version.
    #[doc(hidden)]
    pub fn is_guess(&self) -> bool {
        self.stretches.iter().any(|stretch| stretch.is_guess)
    }

    /// If the version is a guess, returns those that would answer differently, separated by spaces.
    #[doc(hidden)]
    pub fn rivals_of_guess(&self) -> Option<String> {
        let rivals: Vec<_> = self.also_possible.iter().map(ToString::to_string).collect();
        (self.is_guess() && !rivals.is_empty()).then(|| rivals.join(" "))
    }

    pub fn rules_at(&self, index: Index) -> Rules {
        match self.stretches.iter().rfind(|stretch| stretch.first_index <= index) {
            Some(stretch) if stretch.version != self.rules.version => {
                Rules { restart_type: self.rules.restart_type, ..Rules::for_version(stretch.version) }
            }
            _ => self.rules.clone(),
        }
    }

    /// Returns the index of each upgrade, which is where a later stretch begins.
    pub(super) fn upgrades(&self) -> impl DoubleEndedIterator<Item = Index> {
        self.stretches.iter().skip(1).map(|stretch| stretch.first_index)
    }

    /// Forgets disagreements on entries that the answer does not depend on.
    pub(super) fn keep_dissents_in(&mut self, replayed: RangeInclusive<Index>) {
        self.also_possible.clear();
        for stretch in &mut self.stretches {
            stretch.dissents.retain_mut(|dissent| {
                dissent.entries.retain(|(index, _)| replayed.contains(index));
                !dissent.entries.is_empty()
            });
            self.also_possible.extend(stretch.dissents.iter().filter_map(|dissent| dissent.versions.last()));
        }
        self.also_possible.sort_by_key(|version| Reverse(*version));
        self.also_possible.dedup();
    }

    pub(super) fn explain(&self, mut notes: impl Notes) {
        if let Some(writer) = self.stretches.iter().find_map(|stretch| stretch.too_old) {
            notes.warn(format!("{writer}; replaying it as {}, whose rules may differ", Version::OLDEST));
        }
        if self.is_guess() {
            let versions = self.versions();
            let text = format!(
                "the JSON has too few keys to show its version, so the replay assumes Nomad {versions}; name your \
                 version with --rules"
            );
            match self.stretches.as_slice() {
                [only] if only.rivals_in_words().is_some() => notes.warn_of_version(text),
                _ => notes.warn(text),
            }
            return;
        }
        if self.stretches.len() > 1 {
            notes.note(format!("the servers changed their version: Nomad {}", self.versions()));
        }
        let doubts =
            if notes.wants_details() { self.doubts() } else { self.brief_doubt().into_iter().collect::<Vec<_>>() };
        for (stretch, doubt) in doubts {
            if stretch.differs_only_in_job_status() {
                notes.note_on_job_status(doubt);
            } else if self.stretches.len() == 1 {
                notes.note_on_version(doubt);
            } else {
                notes.note(doubt);
            }
        }
    }

    /// Sums up all doubts in one short line, and returns it with the stretch whose doubt matters most.
    fn brief_doubt(&self) -> Option<(&VersionStretch, String)> {
        let (stretch, _) = self.doubts().into_iter().min_by_key(|(stretch, _)| stretch.differs_only_in_job_status())?;
        let line = match self.stretches.as_slice() {
            [only] => format!("replaying as Nomad {}; other versions that fit may differ (see -v)", only.version),
            _ => "other versions that fit the log may give another answer (see -v)".to_owned(),
        };
        Some((stretch, line))
    }

    /// Returns each stretch in which other fitting versions would answer differently, with a sentence that says so.
    fn doubts(&self) -> Vec<(&VersionStretch, String)> {
        let ends = self.upgrades().map(|next| Some(next.prev())).chain([None]);
        let doubts = self.stretches.iter().zip(ends).filter_map(|(stretch, last)| {
            let scope = match (stretch.first_index, last) {
                (Index(0), None) => String::new(),
                (Index(0), Some(last)) => format!("up to entry {last} "),
                (first, None) => format!("from entry {first} "),
                (first, Some(last)) => format!("entries {first} to {last} "),
            };
            Some((stretch, stretch.doubt(&scope)?))
        });
        doubts.collect()
    }
}

/// The rules in use, and which others would answer differently.
impl fmt::Display for Chosen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let doubts: Vec<_> = self.doubts().into_iter().map(|(_, doubt)| doubt).collect();
        match doubts.as_slice() {
            [] => write!(f, "replaying as Nomad {}", self.versions()),
            _ => f.write_str(&doubts.join("; ")),
        }
    }
}

/// Infers the rules from the evidence, as a replay does. This decodes the snapshots.
pub fn choose(evidence: &Evidence, holdings: &Holdings, types: &MessageTypes) -> Result<Chosen, EvidenceError> {
    infer::infer(evidence, holdings, infer::LogSurvey::new(types), &mut SnapshotCache::default())
}

/// Returns the newest version of each set of rules that the keys around an entry allow, or none if they show nothing.
pub fn possible_at(evidence: &Evidence, index: Index) -> Result<Vec<Version>, EvidenceError> {
    Ok(distinct(&infer::writers_at(evidence, index)?))
}

/// Every community release whose rules are known, oldest first.
pub(super) fn releases() -> impl Iterator<Item = Version> {
    LINES.iter().flat_map(|line| (0..=line.patch).map(|patch| Version { patch, ..*line }))
}

/// The newest of each run of sorted versions with the same rules, newest first.
pub(super) fn distinct(versions: &[Version]) -> Vec<Version> {
    versions.chunk_by(|a, b| has_same_rules(*a, *b)).rev().filter_map(|run| run.last().copied()).collect()
}

fn has_same_rules(a: Version, b: Version) -> bool {
    crate::fsm::rules::SWITCHES.iter().all(|switch| switch.is_on(a) == switch.is_on(b))
}

/// Formats versions as ranges, as in `1.6.6 to 1.6.10 and 1.7.3`.
fn ranges(versions: &[Version]) -> String {
    let mut versions = versions.to_vec();
    versions.sort();
    let runs = versions.chunk_by(|a, b| !releases().any(|between| *a < between && between < *b));
    let words = runs.map(|run| match run {
        [first, .., last] => format!("{first} to {last}"),
        _ => run.iter().map(Version::to_string).collect(),
    });
    words.collect::<Vec<_>>().join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_is_missing_before_the_newest() {
        assert!(LINES.windows(2).all(|two| two[1].minor == two[0].minor + 1 || two[1].minor == 0));
    }

    #[test]
    fn a_range_leaves_out_releases_that_do_not_fit() {
        let versions = ["1.7.3", "1.6.9", "1.6.10", "1.7.0"].map(|text| text.parse().unwrap());
        assert_eq!(ranges(&versions), "1.6.9 to 1.7.0 and 1.7.3");
    }

    #[test]
    fn no_rule_is_of_a_later_release_than_the_newest() {
        let later = Rules { version: Version::NEWEST, ..Rules::for_version(Version::new(99, 0, 0)) };
        assert_eq!(Rules::for_version(Version::NEWEST), later);
    }

    #[test]
    fn each_set_of_rules_is_listed_once() {
        let range = Version::new(1, 0, 0)..Version::new(1, 1, 3);
        let versions = distinct(&releases().filter(|version| range.contains(version)).collect::<Vec<_>>());
        assert_eq!(versions, [Version::new(1, 1, 2), Version::new(1, 0, 18), Version::new(1, 0, 3)]);
    }
}

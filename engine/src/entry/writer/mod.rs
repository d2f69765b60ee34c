//! This module works out which Nomad releases can have written an entry or a snapshot (docs/nomad/fsm.md 3).
//!
//! Neither stores a version. But every release writes all the fields that it knows, so the msgpack keys identify it.
//! `keys` lists the keys that each release added or removed. `WriterSigns` collects the "signs" of a release: the keys
//! that are present or missing, and a few distinctive values. `WriterRelease` is the resulting range of releases.

mod keys;

use std::sync::LazyLock;

use memchr::memmem::{self, Finder};
use serde::Serialize;

use super::RaftCommand;
use super::body::job::JobRegister;
use super::message_type::numbers::{JOB_REGISTER, NODE_REGISTER, ROOT_KEY_META};
use super::wire::Wire;
use crate::evidence::msgpack::{Reader, Result, Token};
use crate::types::{ChildId, Version};
use keys::{KeyChange, KeySet, MAIN, Part, changes};

/// The range of releases that can have written an entry or a snapshot. An entry's writer is the leader of its term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct WriterRelease {
    /// The oldest release that writes all the keys that are present. `None` means that there is no lower bound.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_least: Option<Version>,
    /// The oldest release that would have written a key that is missing. `None` means that there is no upper bound.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Version>,
}

impl WriterRelease {
    /// Narrows the range with that of an earlier registration. If that one showed a leader from before 1.0.6 and has
    /// the same lower bound, the same release is assumed to have written both.
    pub fn after(self, earlier: Option<WriterRelease>) -> Self {
        match earlier {
            Some(earlier) if earlier.before == Some(NO_STATUS_IN_CHILDREN) && earlier.at_least == self.at_least => {
                earlier
            }
            _ => self,
        }
    }

    pub(crate) fn contains(self, version: Version) -> bool {
        self.at_least.is_none_or(|at_least| at_least <= version) && self.before.is_none_or(|before| version < before)
    }

    /// Narrows the range to the releases within `bound`, unless that would leave none.
    fn narrowed(self, bound: Self) -> Self {
        self.intersection(bound).unwrap_or(self)
    }

    /// Returns the releases that are in both ranges, or `None` if there are none.
    fn intersection(self, other: Self) -> Option<Self> {
        let at_least = newer(self.at_least, other.at_least);
        let before = older(self.before, other.before);
        if let (Some(at_least), Some(before)) = (at_least, before)
            && at_least >= before
        {
            return None;
        }
        Some(WriterRelease { at_least, before })
    }
}

/// Returns the newer of two versions, or the only one that is known.
fn newer(a: Option<Version>, b: Option<Version>) -> Option<Version> {
    a.into_iter().chain(b).max()
}

/// Returns the older of two versions, or the only one that is known.
fn older(a: Option<Version>, b: Option<Version>) -> Option<Version> {
    a.into_iter().chain(b).min()
}

/// Leaders up to 1.0.5 gave derived children the status of their parent (nomad#10145).
const NO_STATUS_IN_CHILDREN: Version = Version::new(1, 0, 6);

/// To scale a job, older leaders enforced its ModifyIndex instead of its JobModifyIndex (nomad#27832).
const SCALING_ENFORCES_JOB_INDEX: Version = Version::new(2, 0, 1);

/// The release that added a new message type for the keys of the keyring.
const WRAPPED_KEYS: Version = Version::new(1, 9, 0);

/// Returns the writer of a JobRegister from its body, or `None` if the body carries no job or cannot be decoded.
pub fn of_register(body: &[u8]) -> Option<WriterRelease> {
    let signs = signs_of_register(body)?;
    if signs.include_a_job() { Some(signs.possible()) } else { None }
}

/// Returns the writer of a JobRegister from which somebody may have removed keys.
#[doc(hidden)]
pub fn of_abridged_register(body: &[u8]) -> Option<WriterRelease> {
    let mut signs = signs_of_register(body)?;
    signs.ignore_missing_keys();
    Some(signs.possible())
}

fn signs_of_register(body: &[u8]) -> Option<WriterSigns> {
    let mut signs = WriterSigns::default();
    signs.read_part(Part::Request(JOB_REGISTER), &mut Reader::new(body), MAIN).ok()?;
    if signs.may_copy_status() {
        signs.read_register(body);
    }
    Some(signs)
}

/// Returns true if a command is a job registration with EnforceIndex. It does not decode the command.
pub(crate) fn enforces_index(command: RaftCommand<'_>) -> bool {
    static KEY: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(b"\xacEnforceIndex"));
    if command.kind != JOB_REGISTER {
        return false;
    }
    let Some(key_at) = KEY.find(command.body) else { return false };
    Reader::at(command.body, key_at + KEY.needle().len()).bool() == Ok(true)
}

/// What entries and snapshot records reveal about the one release that wrote them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WriterSigns {
    /// The changes of keys that the writer is known to have.
    has: KeySet,
    /// The changes of keys that the writer is known to lack.
    lacks: KeySet,
    /// The release that added the newest message type that was seen.
    newest_type: Option<Version>,
    /// The oldest release that no longer writes a value that was seen.
    outdated_by: Option<Version>,
    /// True if the old message for root keys was seen. That is only a hint, because newer releases still know it.
    uses_old_keyring: bool,
    /// True if a registration lacks a key that every release writes.
    pub is_abridged: bool,
    /// The highest `nomad.version` of a client. It is only a hint, because clients can lag behind their servers.
    pub newest_client: Option<Version>,
}

impl WriterSigns {
    /// Notes which keys a command has. `since` is the release that added the command's type.
    pub fn read_keys(&mut self, command: RaftCommand<'_>, since: Version) {
        self.newest_type = newer(self.newest_type, Some(since));
        self.read_if_intact(Part::Request(command.kind), command.body);
    }

    /// Looks for values that only some releases write. This is cheap enough for every entry of a log.
    pub fn read_values(&mut self, command: RaftCommand<'_>) {
        match command.kind {
            ROOT_KEY_META => self.uses_old_keyring = true,
            NODE_REGISTER => self.read_client(command.body),
            JOB_REGISTER if self.may_copy_status() || enforces_index(command) => self.read_register(command.body),
            _ => {}
        }
    }

    /// Notes both the keys and the values of a snapshot record.
    pub fn read_record(&mut self, kind: u8, value: &[u8]) {
        let Some(part) = Part::of_record(kind) else { return };
        self.read_if_intact(part, value);
        self.read_record_values(kind, value);
    }

    pub(crate) fn read_record_values(&mut self, kind: u8, value: &[u8]) {
        if Part::of_record(kind) == Some(Part::Node) {
            self.read_client(value);
        }
    }

    pub fn add(&mut self, other: &WriterSigns) {
        self.has |= other.has;
        self.lacks |= other.lacks;
        self.is_abridged |= other.is_abridged;
        self.uses_old_keyring |= other.uses_old_keyring;
        self.newest_type = newer(self.newest_type, other.newest_type);
        self.outdated_by = older(self.outdated_by, other.outdated_by);
        self.newest_client = newer(self.newest_client, other.newest_client);
    }

    /// Keeps only what the present keys show. Somebody who writes or filters a log can leave out any key.
    pub fn ignore_missing_keys(&mut self) {
        let removals = changes(KeySet::MAX).filter(|(_, change)| change.removed_beside.is_some());
        let removals = removals.fold(0, |set, (bit, _)| set | bit);
        self.has &= !removals;
        self.lacks &= removals;
    }

    /// Returns true if any key was seen to be present or missing.
    pub fn include_keys(&self) -> bool {
        self.has | self.lacks != 0
    }

    /// Returns true if the keys of a job were read.
    pub fn include_a_job(&self) -> bool {
        changes(self.has | self.lacks).any(|(_, change)| change.part == Part::Job)
    }

    /// Returns true if no single release can have left both sets of signs.
    pub fn contradict(&self, other: &WriterSigns) -> bool {
        // A change counts only if the signs on each side agree about it.
        let is_ahead = |a: &WriterSigns, b: &WriterSigns| (a.has & !a.lacks) & (b.lacks & !b.has) != 0;
        is_ahead(self, other) || is_ahead(other, self) || self.possible().intersection(other.possible()).is_none()
    }

    /// Returns the releases that can have left these signs.
    pub fn possible(&self) -> WriterRelease {
        self.range(|change| change.latest)
    }

    /// Returns true if the writer is older than [`Version::OLDEST`]. A client's version can show that, unless a key
    /// contradicts it.
    pub fn predate_known_rules(&self) -> bool {
        let writer = self.possible();
        writer.before.is_some_and(|before| before <= Version::OLDEST)
            || self.newest_client.is_some_and(|client| client < Version::OLDEST && writer.contains(client))
    }

    /// Narrows [`Self::possible`] by leaving out the releases that may already have a key that is missing here.
    pub fn known(&self) -> WriterRelease {
        let range = self.range(|change| change.earliest);
        let keyring = WriterRelease { at_least: None, before: self.uses_old_keyring.then_some(WRAPPED_KEYS) };
        range.narrowed(keyring)
    }

    /// Returns the releases that fit the signs. `too_new` gives the first release that a missing change rules out.
    ///
    /// Forks, backports and edited logs mix the signs of several releases. The signs are therefore applied from the
    /// strongest to the weakest, and one that contradicts those before it is ignored.
    fn range(&self, too_new: fn(&KeyChange) -> Version) -> WriterRelease {
        let mut range = WriterRelease { at_least: self.newest_type, before: None };
        for keys in [MAIN, !MAIN] {
            for (_, change) in changes(keys & self.has) {
                range = range.narrowed(WriterRelease { at_least: Some(change.earliest), before: None });
            }
            for (_, change) in changes(keys & self.lacks & !self.has) {
                range = range.narrowed(WriterRelease { at_least: None, before: Some(too_new(change)) });
            }
        }
        range.narrowed(WriterRelease { at_least: None, before: self.outdated_by })
    }

    /// Notes the keys of a value, unless the value is damaged.
    fn read_if_intact(&mut self, part: Part, value: &[u8]) {
        let mut signs = *self;
        if signs.read_part(part, &mut Reader::new(value), KeySet::MAX).is_ok() {
            *self = signs;
        }
    }

    /// Notes which of the `wanted` changes a struct and the structs inside it have or lack.
    fn read_part(&mut self, part: Part, r: &mut Reader<'_>, wanted: KeySet) -> Result<()> {
        let part_changes: Vec<_> = changes(wanted).filter(|(_, change)| change.part == part).collect();
        let is_irrelevant = part_changes.is_empty() && !part.is_read_for_children();
        if is_irrelevant || !matches!(r.clone().token()?, Token::Map(1..)) {
            return r.skip();
        }
        let mut present: KeySet = 0;
        let mut has_newer_key: KeySet = 0;
        let mut constant_keys = 0;
        r.fields(|key, r| {
            constant_keys += usize::from(part.constant_keys().iter().any(|constant| constant.as_bytes() == key));
            for (bit, change) in &part_changes {
                if change.key.as_bytes() == key {
                    present |= bit;
                } else if change.removed_beside.is_some_and(|newer_key| newer_key.as_bytes() == key) {
                    has_newer_key |= bit;
                }
            }
            let Some(child) = part.child(key) else { return r.skip() };
            match r.clone().token()? {
                Token::Array(_) => r.items(|r| self.read_part(child, r, wanted)).map(drop),
                _ => self.read_part(child, r, wanted),
            }
        })?;
        self.is_abridged |= constant_keys < part.constant_keys().len();
        for (bit, change) in part_changes {
            let is_removal = change.removed_beside.is_some();
            let is_present = present & bit != 0;
            match (is_removal, is_present) {
                (false, true) => self.has |= bit,
                // A missing key proves its removal only if the writer is new enough to have had it.
                (true, false) => self.has |= bit & has_newer_key,
                (false, false) | (true, true) => self.lacks |= bit,
            }
        }
        Ok(())
    }

    /// Returns true if the writer may be one that gives a derived child its parent's status, and that is not yet
    /// proven.
    fn may_copy_status(&self) -> bool {
        self.outdated_by != Some(NO_STATUS_IN_CHILDREN)
            && changes(self.has).all(|(_, change)| change.earliest < NO_STATUS_IN_CHILDREN)
    }

    /// Looks for the two values in a job registration that only older leaders write.
    fn read_register(&mut self, body: &[u8]) {
        let Ok(request) = JobRegister::read(&mut Reader::new(body)) else { return };
        let Some(job) = &request.job else { return };
        let is_scaling = request.enforce_index && request.eval.is_none();
        let enforces_modify_index =
            request.job_modify_index == job.modify_index && job.modify_index > job.job_modify_index;
        if self.may_copy_status() && !job.status.is_empty() && ChildId::parse(&job.id).is_some() {
            self.outdated_by = Some(NO_STATUS_IN_CHILDREN);
        } else if is_scaling && enforces_modify_index {
            self.outdated_by.get_or_insert(SCALING_ENFORCES_JOB_INDEX);
        }
    }

    /// Notes the attribute `nomad.version` of a node, without decoding the node.
    fn read_client(&mut self, node: &[u8]) {
        const KEY: &[u8] = b"\xadnomad.version";
        let Some(key_at) = memmem::find(node, KEY) else { return };
        let Ok(text) = Reader::at(node, key_at + KEY.len()).text() else { return };
        self.newest_client = newer(self.newest_client, text.parse().ok());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::entry::message_type::numbers::{CLIENT_UPDATE, PLAN};
    use crate::evidence::json::encode::encoded;

    fn v(major: u16, minor: u16, patch: u16) -> Option<Version> {
        Some(Version::new(major, minor, patch))
    }

    /// Encodes a registration that has the keys `request`, and whose job has the keys `job`.
    fn register(request: &[&str], job: &[&str]) -> Vec<u8> {
        let nils = |keys: &[&str]| keys.iter().map(|key| (*key, Value::Null)).collect::<Value>();
        let mut body = nils(request);
        body["Job"] = nils(job);
        encoded(&body)
    }

    #[test]
    fn keys_identify_the_release() {
        let of = |request: &[&str], job: &[&str]| of_register(&register(request, job)).unwrap();
        let v1_0 = of(&["PreserveCounts", "Eval"], &["VaultToken"]);
        assert_eq!(v1_0, WriterRelease { at_least: v(0, 12, 1), before: v(1, 1, 3) });
        let all = ["PreserveCounts", "Eval", "EvalPriority", "PreserveResources"];
        let newest = of(&all, &["DispatchIdempotencyToken", "NodePool", "UI", "VersionTag"]);
        assert_eq!(newest, WriterRelease { at_least: v(1, 11, 0), before: None });
        let oldest = of(&[], &["VaultToken"]);
        assert_eq!(oldest, WriterRelease { at_least: None, before: v(0, 12, 0) });
    }

    #[test]
    fn a_missing_key_proves_its_removal_only_if_a_newer_key_is_present() {
        let ancient = of_register(&register(&[], &["ID"])).unwrap();
        assert_eq!(ancient, WriterRelease { at_least: None, before: v(0, 12, 0) });
        let oldest_writer = |kind: u8, keys: &[&str]| {
            let mut signs = WriterSigns::default();
            signs.read_if_intact(Part::Request(kind), &encoded(&keys.iter().map(|key| (*key, Value::Null)).collect()));
            signs.possible().at_least
        };
        assert_eq!(oldest_writer(PLAN, &["Alloc", "Job"]), None);
        assert_eq!(oldest_writer(PLAN, &["AllocsStopped", "Job"]), v(1, 11, 1));
        assert_eq!(oldest_writer(CLIENT_UPDATE, &["Alloc", "Evals"]), None);
        assert_eq!(oldest_writer(CLIENT_UPDATE, &["Alloc", "Evals", "IdempotencyToken"]), v(1, 11, 1));
    }

    #[test]
    fn a_derived_child_with_a_status_was_made_before_1_0_6() {
        let child = |status: &[u8]| {
            let job = [b"\x83\xaaVaultToken\xc0\xa2ID\xacp/periodic-1\xa6Status", status].concat();
            of_register(&[b"\x82\xa4Eval\xc0\xa3Job", &*job].concat()).unwrap()
        };
        let running = child(b"\xa7running");
        let plain = child(b"\xa0");
        assert_eq!((running.at_least, running.before), (v(0, 12, 1), v(1, 0, 6)));
        assert_eq!(plain.before, v(1, 1, 3));
        assert_eq!((plain.after(Some(running)), running.after(Some(plain))), (running, running));
        let newer = WriterRelease { at_least: v(1, 1, 3), before: v(1, 2, 4) };
        assert_eq!(newer.after(Some(running)), newer);
    }

    #[test]
    fn a_registration_without_a_job_identifies_no_release() {
        assert_eq!(of_register(b"\x81\xa3Job\xc0"), None);
    }
}

//! This module works out which Nomad releases can have written an entry or a snapshot (docs/nomad/fsm.md 3).
//!
//! Neither stores a version. But every release writes all the fields that it knows, so the msgpack keys identify it.
//! `keys` lists the keys that each release added or removed. `WriterSigns` collects the keys that are present or
//! missing, and `WriterRelease` is the resulting range of releases.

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

/// The releases that can have written something. The writer of an entry is the leader of its term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct WriterRelease {
    /// The oldest release that writes all the keys that are there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_least: Option<Version>,
    /// The oldest release that would have written a key that is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Version>,
}

impl WriterRelease {
    /// Also considers an earlier register: with the same keys, its writer was of the same release, as far as can be seen.
    pub fn after(self, earlier: Option<WriterRelease>) -> Self {
        let is_narrower = |earlier: &WriterRelease| earlier.before == Some(NO_STATUS_IN_CHILDREN);
        earlier.filter(is_narrower).filter(|earlier| earlier.at_least == self.at_least).unwrap_or(self)
    }

    pub(crate) fn contains(self, version: Version) -> bool {
        self.at_least <= Some(version) && self.before.is_none_or(|before| version < before)
    }

    fn intersection(self, other: Self) -> Option<Self> {
        let at_least = self.at_least.max(other.at_least);
        let before = self.before.into_iter().chain(other.before).min();
        (before.is_none() || at_least < before).then_some(WriterRelease { at_least, before })
    }
}

/// Leaders up to 1.0.5 gave derived children the status of their parent (nomad#10145).
const NO_STATUS_IN_CHILDREN: Version = Version::new(1, 0, 6);

/// Older leaders made a scaling enforce the job's ModifyIndex, not its JobModifyIndex (nomad#27832).
const SCALING_ENFORCES_JOB_INDEX: Version = Version::new(2, 0, 1);

/// The release that brought another message for the keys of the keyring.
const WRAPPED_KEYS: Version = Version::new(1, 9, 0);

/// The writer of a JobRegister, by its body. `None` if that carries no job or cannot be decoded.
pub fn of_register(body: &[u8]) -> Option<WriterRelease> {
    let signs = signs_of_register(body)?;
    signs.include_a_job().then(|| signs.possible())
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

/// Whether a command is a register with EnforceIndex, without decoding it.
pub(crate) fn enforces_index(command: RaftCommand<'_>) -> bool {
    static KEY: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(b"\xacEnforceIndex"));
    let value = || KEY.find(command.body).map(|at| Reader::at(command.body, at + KEY.needle().len()).bool());
    command.kind == JOB_REGISTER && value() == Some(Ok(true))
}

/// What entries and snapshot records show of the one release that wrote them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WriterSigns {
    /// The changes of keys that the writer has, and those that it lacks.
    has: KeySet,
    lacks: KeySet,
    /// The release that brought the newest message type.
    newest_type: Option<Version>,
    /// The oldest release that no longer writes a value that was seen.
    outdated_by: Option<Version>,
    /// Only a hint, since newer releases still know that message.
    uses_old_keyring: bool,
    /// True if a registration lacks a key that every release writes.
    pub is_abridged: bool,
    /// The highest `nomad.version` of a client. Only a hint: clients can lag behind their servers.
    pub newest_client: Option<Version>,
}

impl WriterSigns {
    /// `since` is the release that brought the command's type.
    pub fn read_keys(&mut self, command: RaftCommand<'_>, since: Version) {
        self.newest_type = self.newest_type.max(Some(since));
        self.read_whole(Part::Request(command.kind), command.body);
    }

    /// Looks for telling values. Cheap enough for every entry of a log.
    pub fn read_values(&mut self, command: RaftCommand<'_>) {
        match command.kind {
            ROOT_KEY_META => self.uses_old_keyring = true,
            NODE_REGISTER => self.read_client(command.body),
            JOB_REGISTER if self.may_copy_status() || enforces_index(command) => self.read_register(command.body),
            _ => {}
        }
    }

    pub fn read_record(&mut self, kind: u8, value: &[u8]) {
        let Some(part) = Part::of_record(kind) else { return };
        self.read_whole(part, value);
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
        self.newest_type = self.newest_type.max(other.newest_type);
        self.outdated_by = self.outdated_by.into_iter().chain(other.outdated_by).min();
        self.newest_client = self.newest_client.max(other.newest_client);
    }

    /// Keeps only what the present keys show. Somebody who writes or filters a log can leave out any key.
    pub fn ignore_missing_keys(&mut self) {
        let removals = changes(KeySet::MAX).filter(|(_, change)| change.removed_beside.is_some());
        let removals = removals.fold(0, |set, (bit, _)| set | bit);
        self.has &= !removals;
        self.lacks &= removals;
    }

    pub fn include_keys(&self) -> bool {
        self.has | self.lacks != 0
    }

    pub fn include_a_job(&self) -> bool {
        changes(self.has | self.lacks).any(|(_, change)| change.part == Part::Job)
    }

    /// Whether no single release can have left both.
    pub fn contradict(&self, other: &WriterSigns) -> bool {
        let is_ahead = |a: &WriterSigns, b: &WriterSigns| a.has & !a.lacks & b.lacks & !b.has != 0;
        is_ahead(self, other) || is_ahead(other, self) || self.possible().intersection(other.possible()).is_none()
    }

    /// The releases that can have left these signs.
    pub fn possible(&self) -> WriterRelease {
        self.range(|change| change.latest)
    }

    /// Whether the writer is older than [`Version::OLDEST`]. A client can show that where no key says otherwise.
    pub fn predate_known_rules(&self) -> bool {
        let writer = self.possible();
        writer.before.is_some_and(|before| before <= Version::OLDEST)
            || self.newest_client.is_some_and(|client| client < Version::OLDEST && writer.contains(client))
    }

    /// [`Self::possible`] without releases that may already have a key that is missing here.
    pub fn known(&self) -> WriterRelease {
        let known = self.range(|change| change.earliest);
        let keyring = WriterRelease { at_least: None, before: self.uses_old_keyring.then_some(WRAPPED_KEYS) };
        known.intersection(keyring).unwrap_or(known)
    }

    /// Forks, backports and edited logs mix signs. A sign that contradicts stronger ones is then ignored.
    fn range(&self, too_new: fn(&KeyChange) -> Version) -> WriterRelease {
        let since = |at_least| WriterRelease { at_least, before: None };
        let before = |before| WriterRelease { at_least: None, before };
        let of_keys = |set: KeySet| {
            let has = changes(set & self.has).map(move |(_, change)| since(Some(change.earliest)));
            has.chain(changes(set & self.lacks & !self.has).map(move |(_, change)| before(Some(too_new(change)))))
        };
        let bounds = of_keys(MAIN).chain(of_keys(!MAIN)).chain([before(self.outdated_by)]);
        bounds.fold(since(self.newest_type), |range, bound| range.intersection(bound).unwrap_or(range))
    }

    /// A damaged value shows nothing.
    fn read_whole(&mut self, part: Part, value: &[u8]) {
        let mut signs = *self;
        if signs.read_part(part, &mut Reader::new(value), KeySet::MAX).is_ok() {
            *self = signs;
        }
    }

    fn read_part(&mut self, part: Part, r: &mut Reader<'_>, wanted: KeySet) -> Result<()> {
        let own: Vec<_> = changes(wanted).filter(|(_, change)| change.part == part).collect();
        let has_nothing = own.is_empty() && !part.is_read_for_children();
        if has_nothing || !matches!(r.clone().token()?, Token::Map(1..)) {
            return r.skip();
        }
        let mut present: KeySet = 0;
        let mut has_younger: KeySet = 0;
        let mut constant_keys = 0;
        r.fields(|key, r| {
            constant_keys += usize::from(part.constant_keys().iter().any(|constant| constant.as_bytes() == key));
            for (bit, change) in &own {
                if change.key.as_bytes() == key {
                    present |= bit;
                } else if change.removed_beside.is_some_and(|younger| younger.as_bytes() == key) {
                    has_younger |= bit;
                }
            }
            let Some(child) = part.child(key) else { return r.skip() };
            match r.clone().token()? {
                Token::Array(_) => r.items(|r| self.read_part(child, r, wanted)).map(drop),
                _ => self.read_part(child, r, wanted),
            }
        })?;
        self.is_abridged |= constant_keys < part.constant_keys().len();
        for (bit, change) in own {
            match (change.removed_beside.is_some(), present & bit != 0) {
                (false, true) => self.has |= bit,
                (true, false) => self.has |= bit & has_younger,
                (false, false) | (true, true) => self.lacks |= bit,
            }
        }
        Ok(())
    }

    /// Whether a derived child's status can still narrow the range.
    fn may_copy_status(&self) -> bool {
        self.outdated_by != Some(NO_STATUS_IN_CHILDREN)
            && changes(self.has).all(|(_, change)| change.earliest < NO_STATUS_IN_CHILDREN)
    }

    fn read_register(&mut self, body: &[u8]) {
        let Ok(request) = JobRegister::read(&mut Reader::new(body)) else { return };
        let Some(job) = &request.job else { return };
        let is_scaling = request.enforce_index && request.eval.is_none();
        if self.may_copy_status() && !job.status.is_empty() && ChildId::parse(&job.id).is_some() {
            self.outdated_by = Some(NO_STATUS_IN_CHILDREN);
        } else if is_scaling && request.job_modify_index == job.modify_index && job.modify_index > job.job_modify_index
        {
            self.outdated_by.get_or_insert(SCALING_ENFORCES_JOB_INDEX);
        }
    }

    fn read_client(&mut self, node: &[u8]) {
        const KEY: &[u8] = b"\xadnomad.version";
        let version = memmem::find(node, KEY).and_then(|at| Reader::at(node, at + KEY.len()).text().ok()?.parse().ok());
        self.newest_client = self.newest_client.max(version);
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

    /// A request with these keys, and `Job` with those.
    fn register(request: &[&str], job: &[&str]) -> Vec<u8> {
        let nils = |keys: &[&str]| keys.iter().map(|key| (*key, Value::Null)).collect::<Value>();
        let mut body = nils(request);
        body["Job"] = nils(job);
        encoded(&body)
    }

    #[test]
    fn keys_tell_the_release() {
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
    fn a_missing_key_shows_its_removal_only_beside_a_younger_one() {
        let ancient = of_register(&register(&[], &["ID"])).unwrap();
        assert_eq!(ancient, WriterRelease { at_least: None, before: v(0, 12, 0) });
        let oldest_writer = |kind: u8, keys: &[&str]| {
            let mut signs = WriterSigns::default();
            signs.read_whole(Part::Request(kind), &encoded(&keys.iter().map(|key| (*key, Value::Null)).collect()));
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
    fn a_register_without_a_job_tells_nothing() {
        assert_eq!(of_register(b"\x81\xa3Job\xc0"), None);
    }
}

//! Collects the versions of jobs from states, and from entries that have no state. The versions are grouped into
//! *lives*, each of which lasts from a registration to a purge, a restore or a gap in the log.

use std::collections::{BTreeMap, BTreeSet};

use super::life::{EndKind, JobContent, Life, LifeEnd, Preserved, Revision};
use super::{FoundSpec, SpecCaveat};
use crate::entry::body::job::{JobBody, JobRegister};
use crate::entry::message::Message;
use crate::evidence::msgpack::Reader;
use crate::evidence::{LogType, Record};
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::{State, fold};
use crate::fsm::table::TableName;
use crate::replay::Replayed;
use crate::replay::clock::EntryTime;
use crate::rows::{Bodies, RowError};
use crate::types::{Index, JobKey};

/// The lives of the job `only`, or by default of all jobs except children.
#[derive(Default)]
pub(crate) struct JobVersionHistory {
    only: Option<JobKey>,
    lives: BTreeMap<JobKey, Vec<Life>>,
    /// The first entry after the last gap.
    seen_from: Index,
    last: Option<Index>,
}

impl JobVersionHistory {
    pub(super) fn of(key: JobKey) -> Self {
        JobVersionHistory { only: Some(key), ..JobVersionHistory::default() }
    }

    /// Reads an entry that has no state. It must be called for all such entries, in order.
    pub(crate) fn unreplayed(&mut self, record: &Record<'_>) {
        let index = record.index;
        if self.last.replace(index) != Some(index.prev()) {
            self.gap(index.prev());
            self.seen_from = index;
        }
        if record.kind != LogType::Command {
            return;
        }
        let Some(Ok(message)) = Message::read(record.data) else { return };
        match &message {
            Message::JobRegister(request) => self.register(request.job.as_ref(), Some(request), record),
            Message::DeploymentStatusUpdate(request) => self.register(request.job.as_ref(), None, record),
            Message::DeploymentAllocHealth(request) => self.register(request.job.as_ref(), None, record),
            Message::ApplyPlanResults(plan) => {
                if let Some(job) = &plan.job {
                    self.planned(job, index);
                }
            }
            Message::JobDeregister(request) => {
                self.deregister(&JobKey::canonical(&request.namespace, &request.job_id), request.purge, record);
            }
            Message::JobBatchDeregister(request) => {
                for (name, options) in &request.jobs.0 {
                    self.deregister(&JobKey::canonical(&name.namespace, &name.id), options.purge, record);
                }
            }
            _ => {}
        }
    }

    /// Reads the state that follows the unreplayed entries. It numbers their versions, and shows which of them Nomad
    /// refused.
    pub(crate) fn snapshot(&mut self, state: &State, index: Index) {
        if self.last.replace(index) != Some(index) {
            self.gap(index);
            self.seen_from = index;
        } else if state.cluster_id().is_none() && state.table_indexes().get("jobs").is_none() {
            // A log without snapshots ends in an empty placeholder state, which proves nothing.
            return;
        }
        let keys: Vec<JobKey> = self.lives.keys().chain(&self.only).cloned().collect();
        for key in keys {
            if let Some(life) = self.lives.get_mut(&key).and_then(|lives| lives.last_mut()) {
                match &mut life.end {
                    None => drop_refused(life, state),
                    Some(end) if end.kind == EndKind::Gap && state.job(&key).is_none() => end.kind = EndKind::Gone,
                    Some(_) => {}
                }
            }
            self.keep_stored(&key, state);
        }
    }

    /// Returns every version of the jobs that the entries name, except those that cannot be read.
    pub(crate) fn into_specs(self, bodies: &dyn Bodies) -> impl Iterator<Item = (JobKey, FoundSpec)> {
        self.lives.into_values().flatten().flat_map(move |mut life| {
            life.number();
            let specs =
                (0..life.revisions.len()).filter_map(move |at| Some((life.key.clone(), life.spec(at, bodies).ok()??)));
            specs.filter(|(_, found)| !found.spec.was_child)
        })
    }

    pub(super) fn restored(&mut self, key: &JobKey, state: &State, index: Index) {
        self.life(key).end = Some(LifeEnd { index, kind: EndKind::Restored });
        self.snapshot(state, index);
    }

    pub(super) fn replayed(&mut self, key: &JobKey, entry: &Replayed<'_>) {
        let index = entry.record.index;
        self.last = Some(index);
        match entry.net.jobs.iter().find(|row| row.key == key) {
            Some(row) if row.after.is_some() => self.keep_stored(key, entry.state),
            Some(_) => self.life(key).end = Some(LifeEnd { index, kind: EndKind::Purged(EntryTime::of(entry)) }),
            None => {}
        }
    }

    pub(super) fn keep_stored(&mut self, key: &JobKey, state: &State) {
        let Some(current) = state.job(key) else { return };
        let files = state.row(TableName::JobSubmissions, key).and_then(|row| row.submissions());
        let life = self.life(key);
        life.current = Some(current.job_modify_index);
        for job in state.versions(&fold(key)).iter().filter(|job| job.key == *key).chain([current]) {
            let index = job.job_modify_index;
            let file = files.into_iter().flatten().find(|file| file.job_modify_index == index).map(|file| file.origin);
            life.put(Revision { index, version: Some(job.version), content: JobContent::Stored(job.clone()), file });
        }
    }

    /// Finds the wanted version, or the newest, as of the entry `until`. Later lives are searched first.
    pub(super) fn find(
        &mut self,
        key: &JobKey,
        version: Option<u64>,
        until: Option<Index>,
        bodies: &dyn Bodies,
    ) -> Result<Option<FoundSpec>, RowError> {
        let is_in_range = |index: Index| until.is_none_or(|until| index <= until);
        let mut is_replaced = false;
        for life in self.lives.get_mut(key).into_iter().flatten().rev().filter(|life| is_in_range(life.seen_from)) {
            life.number();
            let count = life.revisions.partition_point(|revision| is_in_range(revision.index));
            let (revisions, later) = life.revisions.split_at(count);
            let at = match (version, later.first()) {
                (Some(_), _) => revisions.iter().rposition(|revision| revision.version == version),
                (None, None) => {
                    revisions.iter().rposition(|revision| life.current.is_none_or(|index| index == revision.index))
                }
                // A tagged version outlives the ones after it, so the last known one need not be the one that ran.
                (None, Some(next)) => match revisions.last() {
                    Some(last) if last.index >= life.seen_from || next.can_follow(last) => Some(count - 1),
                    _ => None,
                },
            };
            let Some(mut found) = at.map(|at| life.spec(at, bodies)).transpose()?.flatten() else {
                is_replaced |= version.is_some() && count > 0;
                continue;
            };
            if let Some(LifeEnd { index, kind }) = life.end
                && is_in_range(index)
                && !is_replaced
            {
                match kind {
                    EndKind::Purged(time) => found.spec.purged = Some((index, time)),
                    EndKind::Restored => found.caveats.push(SpecCaveat::RemovedByRestore(index)),
                    EndKind::Gone => found.caveats.push(SpecCaveat::GoneBy(index)),
                    EndKind::Gap => found.caveats.push(SpecCaveat::BeforeGap(index)),
                }
            }
            return Ok(Some(found));
        }
        Ok(None)
    }

    /// Returns the numbers of the versions that `find` can give as of the entry `until`.
    pub(super) fn versions(&mut self, key: &JobKey, until: Option<Index>, bodies: &dyn Bodies) -> BTreeSet<u64> {
        let is_in_range = |index: Index| until.is_none_or(|until| index <= until);
        let mut versions = BTreeSet::new();
        for life in self.lives.get_mut(key).into_iter().flatten().filter(|life| is_in_range(life.seen_from)) {
            life.number();
            for (at, revision) in life.revisions.iter().enumerate() {
                if let Some(version) = revision.version
                    && is_in_range(revision.index)
                    && matches!(life.spec(at, bodies), Ok(Some(_)))
                {
                    versions.insert(version);
                }
            }
        }
        versions
    }

    /// Returns the job's present life, and starts a new one if the last has ended.
    fn life(&mut self, key: &JobKey) -> &mut Life {
        let seen_from = self.seen_from;
        let lives = self.lives.entry(key.clone()).or_default();
        if lives.last().is_none_or(|life| life.end.is_some()) {
            let is_new = seen_from <= Index(1) || lives.last().is_some_and(|life| life.seen_from == seen_from);
            lives.push(Life { key: key.clone(), seen_from, is_new, revisions: Vec::new(), current: None, end: None });
        }
        let last = lives.len() - 1;
        &mut lives[last]
    }

    /// Ends all lives, because entries up to `index` are missing or a backup was restored there.
    fn gap(&mut self, index: Index) {
        for life in self.lives.values_mut().filter_map(|lives| lives.last_mut()) {
            life.end.get_or_insert(LifeEnd { index, kind: EndKind::Gap });
        }
    }

    fn wanted(&self, job: &JobBody<'_>) -> Option<JobKey> {
        let key = JobKey::canonical(&job.namespace, &job.id);
        let is_wanted = match &self.only {
            Some(only) => *only == key,
            None => job.parent_id.is_empty(),
        };
        is_wanted.then_some(key)
    }

    /// Adds the revision that an entry submits. `request` is `None` if a failed deployment reverts the job.
    fn register(&mut self, job: Option<&JobBody<'_>>, request: Option<&JobRegister<'_>>, record: &Record<'_>) {
        let Some(job) = job else { return };
        let Some(key) = self.wanted(job) else { return };
        let origin = |offset| Origin { source: Source::Entry(record.index), offset };
        let life = self.life(&key);
        let mut file = request.and_then(|request| request.submission.0).map(origin);
        // Scalings and reverts send a copy of a stored version.
        if let Some(copied) = life.revision(Index(job.job_modify_index)) {
            copied.version.get_or_insert(job.version);
            file = file.or(copied.file);
        }
        let preserved = request.map_or_else(Preserved::default, |request| Preserved {
            counts: request.preserve_counts && leaves_counts_to_fsm(record),
            resources: request.preserve_resources,
        });
        let version = (life.is_new && life.revisions.is_empty()).then_some(job.version);
        life.put(Revision { index: record.index, version, content: JobContent::Sent(origin(job.at), preserved), file });
    }

    fn deregister(&mut self, key: &JobKey, purge: bool, record: &Record<'_>) {
        if self.only.as_ref().is_some_and(|only| only != key) {
            return;
        }
        let index = record.index;
        let life = self.life(key);
        if purge {
            life.end = Some(LifeEnd { index, kind: EndKind::Purged(EntryTime::of_record(record)) });
        } else if !(life.is_new && life.revisions.is_empty()) {
            let file = life.revisions.last().and_then(|revision| revision.file);
            life.put(Revision { index, version: None, content: JobContent::Stopped, file });
        }
    }

    /// A plan carries the job as it was stored, with its number. It can arrive after the purge of that job.
    fn planned(&mut self, job: &JobBody<'_>, plan: Index) {
        if job.groups.is_empty() || job.job_modify_index == 0 {
            return;
        }
        let Some(key) = self.wanted(job) else { return };
        let index = Index(job.job_modify_index);
        let seen_from = self.seen_from;
        // This starts a life if the job has none.
        self.life(&key);
        let mut lives = self.lives.get_mut(&key).into_iter().flatten().filter(|life| life.seen_from == seen_from);
        let Some(life) = lives.find(|life| life.end.is_none_or(|end| index < end.index)) else { return };
        let content = JobContent::Planned(Origin { source: Source::Entry(plan), offset: job.at });
        match life.revision(index) {
            Some(revision) if !revision.content.needs_previous() => revision.version = Some(job.version),
            _ => life.put(Revision { index, version: Some(job.version), content, file: None }),
        }
    }
}

/// Returns true if the state machine has to preserve the counts. Before 1.11.0, which also introduced the key
/// `PreserveResources`, the leader put them into the request (docs/nomad/fsm.md 2.1).
fn leaves_counts_to_fsm(register: &Record<'_>) -> bool {
    let mut has_key = false;
    let read = Reader::at(register.data, 1).fields(|key, value| {
        has_key |= key == b"PreserveResources";
        value.skip()
    });
    has_key || read.is_err()
}

/// Removes the revisions that `state` would have if Nomad had accepted them.
fn drop_refused(life: &mut Life, state: &State) {
    let Some(job) = state.job(&life.key) else {
        life.revisions.clear();
        return;
    };
    let stored: Vec<_> =
        state.versions(&fold(&life.key)).iter().filter(|row| row.key == job.key).chain([job]).collect();
    life.revisions.retain(|revision| {
        let rows = || stored.iter().map(|row| (row.job_modify_index, row.version));
        let before = rows().filter(|(index, _)| *index <= revision.index).max();
        let after = rows().filter(|(index, _)| *index >= revision.index).min();
        match (before, after) {
            // No version fits between two stored ones with consecutive numbers.
            (Some((_, before)), Some((_, after))) => before.checked_add(1) != Some(after),
            (None, Some(_)) => revision.index >= job.indexes.create,
            (_, None) => false,
        }
    });
}

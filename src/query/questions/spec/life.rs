//! Holds the versions of a job during one *life*, from its registration to its removal, and builds the specification of
//! each. A *revision* is a version as the evidence shows it, whose number can be unknown.

use std::sync::Arc;

use serde_json::json;

use super::submittable::{submitted, without, without_tokens};
use super::{FoundSpec, JobFile, JobSpec, SpecCaveat};
use crate::entry::redact::{Redactor, Secrecy};
use crate::fsm::row::{Job, JobDefaults, Origin, Source};
use crate::fsm::table::Submission;
use crate::replay::clock::EntryTime;
use crate::rows::{Bodies, Row, RowError, StateRow, canonical};
use crate::types::{Index, JobKey};

/// The revisions of a job from its registration to its removal. A gap or a restore also ends a life, because the job
/// after it may be another one.
pub(super) struct Life {
    pub key: JobKey,
    /// Every entry from this one to the end of the life was read.
    pub seen_from: Index,
    /// The job is known not to have existed before the first revision.
    pub is_new: bool,
    /// The revisions in order of index.
    pub revisions: Vec<Revision>,
    /// The revision in the job's row. Marking an older version as stable puts that one there.
    pub current: Option<Index>,
    pub end: Option<LifeEnd>,
}

#[derive(Clone, Copy)]
pub(super) struct LifeEnd {
    pub index: Index,
    pub kind: EndKind,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum EndKind {
    Purged(Option<EntryTime>),
    Restored,
    Gap,
    /// A gap after which the job no longer existed.
    Gone,
}

pub(super) struct Revision {
    /// The JobModifyIndex of the revision.
    pub index: Index,
    pub version: Option<u64>,
    pub content: JobContent,
    pub file: Option<Origin>,
}

pub(super) enum JobContent {
    /// The job as a state has it.
    Stored(Arc<Job>),
    /// The stored job, as a plan carries it.
    Planned(Origin),
    /// The job in a request.
    Sent(Origin, Preserved),
    /// A stop, which copies the previous revision.
    Stopped,
}

/// The fields that the state machine took over from the previous revision.
#[derive(Clone, Copy, Default)]
pub(super) struct Preserved {
    pub counts: bool,
    pub resources: bool,
}

impl JobContent {
    pub fn needs_previous(&self) -> bool {
        match self {
            JobContent::Stored(_) | JobContent::Planned(_) => false,
            JobContent::Sent(_, preserved) => preserved.counts || preserved.resources,
            JobContent::Stopped => true,
        }
    }
}

impl Revision {
    /// Returns false if the version numbers show that versions between the two revisions are missing.
    pub fn can_follow(&self, before: &Revision) -> bool {
        self.version.zip(before.version).is_none_or(|(this, before)| this <= before.saturating_add(1))
    }
}

struct BuiltJob {
    row: Row,
    /// False if the job took counts or resources from an unknown version.
    is_exact: bool,
}

impl Life {
    pub fn revision(&mut self, index: Index) -> Option<&mut Revision> {
        let at = self.revisions.binary_search_by_key(&index, |revision| revision.index).ok()?;
        self.revisions.get_mut(at)
    }

    /// Adds a revision, or replaces the one of the same entry.
    pub fn put(&mut self, revision: Revision) {
        match self.revision(revision.index) {
            Some(existing) => *existing = Revision { file: existing.file.or(revision.file), ..revision },
            None => {
                let at = self.revisions.partition_point(|existing| existing.index < revision.index);
                self.revisions.insert(at, revision);
            }
        }
    }

    /// Fills in missing version numbers, by counting backwards and forwards from those that are known.
    pub fn number(&mut self) {
        fn count<'r>(revisions: impl Iterator<Item = &'r mut Revision>, step: i64) {
            let mut next = None;
            for revision in revisions {
                revision.version = revision.version.or(next);
                next = revision.version.and_then(|version| version.checked_add_signed(step));
            }
        }
        let seen_from = self.seen_from;
        let is_seen = |revision: &&mut Revision| revision.index >= seen_from;
        count(self.revisions.iter_mut().rev().filter(is_seen), -1);
        count(self.revisions.iter_mut().filter(is_seen), 1);
    }

    /// Builds the specification of the revision at this position. It is `None` for the stop of a job that no evidence
    /// shows.
    pub fn spec(&self, at: usize, bodies: &dyn Bodies) -> Result<Option<FoundSpec>, RowError> {
        let (Some(asked), Some(mut job)) = (self.revisions.get(at), self.build(at, bodies)?) else { return Ok(None) };
        // A stop copies the version before it, and switches its scaling off.
        let mut revision = asked;
        for (at, earlier) in self.revisions.iter().enumerate().take(at).rev() {
            if job.row["Stop"] != Row::Bool(true) || !revision.can_follow(earlier) {
                break;
            }
            match self.build(at, bodies)? {
                Some(before) if as_stopped(&before.row) == as_stopped(&job.row) => {
                    revision = earlier;
                    job = before;
                }
                _ => break,
            }
        }
        let mut hidden = Vec::new();
        let mut shown = Vec::new();
        job.row.write(Secrecy::ROW, &mut Redactor::hiding(), &mut hidden);
        job.row.write(Secrecy::Open, &mut Redactor::showing(), &mut shown);
        let was_child = !job.row["ParentID"].is_empty();
        let mut row = submitted(job.row);
        let file = revision.file.map(|file| self.file(revision, file, &row, bodies)).transpose()?;
        if was_child {
            // Only the server creates children, so a submitted copy has to be a job of its own.
            let id = self.key.id.replace('/', "-");
            row.set("ID", &*id);
            row.set("Name", id);
            row = without(row, "ParameterizedJob Periodic");
        }
        let mut caveats = Vec::new();
        if !job.is_exact {
            caveats.push(SpecCaveat::PreservedUnknown);
        }
        if let JobContent::Planned(Origin { source: Source::Entry(plan), .. }) = revision.content
            && revision.index < self.seen_from
        {
            caveats.push(SpecCaveat::FromPlan(plan));
        }
        let spec = JobSpec {
            version: revision.version.or(asked.version).unwrap_or_default(),
            purged: None,
            json: json!({"Job": row}).to_string().into_bytes(),
            file,
            has_secrets: hidden != shown,
            was_child,
        };
        Ok(Some(FoundSpec { spec, index: asked.index, version: asked.version, caveats }))
    }

    /// Builds the job at this position, starting from the last revision that does not depend on its predecessor.
    fn build(&self, at: usize, bodies: &dyn Bodies) -> Result<Option<BuiltJob>, RowError> {
        let revisions = self.revisions.get(..=at).unwrap_or_default();
        let is_chained = |before: &Revision, next: &Revision| next.content.needs_previous() && next.can_follow(before);
        // The leader filled in the defaults of its own version.
        let carried =
            |origin| canonical::job_of(origin, Some(JobDefaults { identity: false, system_count: false }), bodies);
        let mut job: Option<BuiltJob> = None;
        for revision in revisions.chunk_by(is_chained).next_back().unwrap_or_default() {
            let is_first = self.is_new || revision.version == Some(0);
            let is_exact = !revision.content.needs_previous() || job.as_ref().map_or(is_first, |job| job.is_exact);
            let row = match (&revision.content, job.take()) {
                (JobContent::Stored(job), _) => StateRow::Job(job.clone()).build(bodies)?,
                (JobContent::Sent(origin, preserved), Some(before)) => preserved.apply(carried(*origin)?, &before.row),
                (JobContent::Planned(origin) | JobContent::Sent(origin, _), _) => carried(*origin)?,
                (JobContent::Stopped, Some(mut before)) => {
                    before.row.set("Stop", true);
                    before.row
                }
                (JobContent::Stopped, None) => continue,
            };
            job = Some(BuiltJob { row, is_exact });
        }
        Ok(job)
    }

    fn submission(&self, origin: Origin, bodies: &dyn Bodies) -> Result<Row, RowError> {
        StateRow::Submission(self.key.clone(), Submission { version: 0, job_modify_index: Index(0), origin })
            .build(bodies)
    }

    fn file(&self, revision: &Revision, file: Origin, job: &Row, bodies: &dyn Bodies) -> Result<JobFile, RowError> {
        let row = self.submission(file, bodies)?;
        let is_as_sent = match &revision.content {
            JobContent::Stored(stored) => *job == submitted(canonical::job_of(stored.origin, stored.defaults, bodies)?),
            _ => true,
        };
        let came_together = file.source == Source::Entry(revision.index);
        Ok(JobFile {
            format: row.text("Format").to_owned(),
            source: without_tokens(row.text("Source")),
            has_variables: !(row["VariableFlags"].is_empty() && row["Variables"].is_empty()),
            is_own: is_as_sent && (came_together || self.first_made_from(&row, bodies)?.as_ref() == Some(job)),
        })
    }

    /// Returns the oldest job with this file. Nomad copies a file to later versions when a job is scaled, reverted or
    /// stopped.
    fn first_made_from(&self, file: &Row, bodies: &dyn Bodies) -> Result<Option<Row>, RowError> {
        for (at, revision) in self.revisions.iter().enumerate() {
            let Some(origin) = revision.file else { continue };
            let other = self.submission(origin, bodies)?;
            if ["Source", "Variables", "VariableFlags"].into_iter().all(|key| other[key] == file[key]) {
                return Ok(self.build(at, bodies)?.map(|job| submitted(job.row)));
            }
        }
        Ok(None)
    }
}

impl Preserved {
    fn apply(self, mut job: Row, before: &Row) -> Row {
        fn namesake<'r>(rows: &'r [Row], of: &Row) -> Option<&'r Row> {
            rows.iter().find(|row| row["Name"] == of["Name"])
        }
        for group in job.list_mut("TaskGroups") {
            let Some(old) = namesake(before.list("TaskGroups"), group) else { continue };
            if self.counts {
                group.set("Count", old["Count"].clone());
            }
            if !self.resources {
                continue;
            }
            for task in group.list_mut("Tasks") {
                if let Some(old) = namesake(old.list("Tasks"), task) {
                    task.set("Resources", old["Resources"].clone());
                }
            }
        }
        job
    }
}

fn as_stopped(job: &Row) -> Row {
    let mut job = submitted(job.clone());
    for scaling in job.list_mut("TaskGroups").iter_mut().filter_map(|group| group.get_mut("Scaling")) {
        scaling.set("Enabled", false);
    }
    job
}

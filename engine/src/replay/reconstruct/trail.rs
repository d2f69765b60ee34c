//! A job's *trail* collects all that the entries without a state, and the states around them, show of that job.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::AnchoredJob;
use super::periods::{ProvenPeriod, StateSpan};
use super::scan::ScannedEntries;
use crate::entry::body::job::JobBody;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::{State, fold};
use crate::replay::counts::ChildMove;
use crate::types::{Index, JobKey};

/// A way in which an entry can change a job. If an entry does several of these, the later variant counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum JobTouch {
    /// The entry writes an evaluation or an allocation. Nomad counts any change of status that follows.
    Schedule,
    /// The entry stops the job. Nomad computes the status again, and does not count a change.
    Stop,
    /// The entry writes the whole job, and can create it.
    Write,
    Purge,
}

/// A fact about a job that the evidence shows for some span of states.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum JobClaim {
    Exists(bool),
    Parent(Option<JobKey>),
    IsParent(bool),
    Status(Word),
}

#[derive(Debug, Default)]
pub(super) struct JobTrail {
    /// Every entry that is known to concern the job.
    pub touches: BTreeMap<Index, JobTouch>,
    pub claims: Vec<ProvenPeriod<JobClaim>>,
    /// What the leader must have seen to write an entry. It can have been outdated, so any claim overrules it.
    pub presumptions: Vec<ProvenPeriod<JobClaim>>,
    /// The job's row after each entry in which the state machine wrote it.
    pub rows: BTreeMap<Index, Option<Arc<Job>>>,
    pub moves: Vec<IndexedMove>,
    /// The registrations of this job for which the state machine had only a placeholder of the parent.
    pub presupposed_parents: BTreeMap<Index, JobKey>,
    /// True if a row that the state machine lacked may have decided what happened to the job.
    pub is_doubtful: bool,
}

#[derive(Debug)]
pub(super) struct IndexedMove {
    pub index: Index,
    pub parent: JobKey,
    pub moved: ChildMove,
    /// The steps in which the stored counts changed, if they are known. The counts in them mean nothing yet.
    pub steps: Option<Vec<CountMove>>,
}

impl JobTrail {
    pub fn touch(&mut self, index: Index, touch: JobTouch) {
        let strongest = self.touches.entry(index).or_insert(touch);
        *strongest = touch.max(*strongest);
    }

    pub fn claim(&mut self, span: StateSpan, value: JobClaim) {
        self.claims.push(ProvenPeriod { span, value });
    }

    fn has_claim(&self, value: &JobClaim) -> bool {
        self.claims.iter().chain(&self.presumptions).any(|claim| claim.value == *value)
    }

    /// Returns true if the job was periodic or parameterized, and nothing shows that it was ever anything else.
    pub fn is_only_parent(&self) -> bool {
        self.has_claim(&JobClaim::IsParent(true)) && !self.has_claim(&JobClaim::IsParent(false))
    }

    pub fn presume(&mut self, index: Index, value: JobClaim) {
        self.presumptions.push(ProvenPeriod { span: StateSpan::at(index), value });
    }

    /// Notes what follows from the job's specification. A parent's status depends on nothing else.
    pub fn add_specification(&mut self, span: StateSpan, job: &Job) {
        self.claim(span, JobClaim::Exists(true));
        self.claim(span, JobClaim::Parent(job.parent()));
        self.claim(span, JobClaim::IsParent(job.is_parent()));
        if job.is_parent() {
            self.claim(span, JobClaim::Status(if job.stop { Word::DEAD } else { Word::RUNNING }));
        }
    }

    fn add_life(&mut self, life: StateSpan) {
        self.claim(StateSpan::at(life.first.prev()), JobClaim::Exists(false));
        self.claim(life, JobClaim::Exists(true));
    }

    /// A plan carries a copy of the job's row, which shows the job after the entry that last wrote that row.
    pub fn add_copy(&mut self, copy: &JobBody<'_>, parent: JobKey, start: Index) {
        let life = StateSpan { first: Index(copy.create_index), last: Index(copy.modify_index) };
        if life.first > Index(0) {
            self.add_life(life);
            self.claim(StateSpan::at(life.last), JobClaim::Parent(Some(parent)));
        }
        // Nothing else can show that an older child kept running when it was stopped.
        if life.first <= start && copy.status == "running" && self.touches.get(&life.last) == Some(&JobTouch::Stop) {
            self.claim(StateSpan::at(life.last), JobClaim::Status(Word::RUNNING));
        }
    }

    pub fn add_anchor(&mut self, index: Index, job: Option<&AnchoredJob>) {
        let span = StateSpan::at(index);
        self.claim(span, JobClaim::Exists(job.is_some()));
        if let Some(job) = job {
            self.claim(span, JobClaim::Parent(job.parent.clone()));
            self.claim(span, JobClaim::Status(job.status.clone()));
        }
    }

    /// A row of the snapshot has been as it is since its ModifyIndex.
    pub fn add_snapshot(&mut self, key: &JobKey, snapshot: &State, scanned: &ScannedEntries) {
        let last = scanned.span.last;
        let Some(job) = snapshot.job(key) else {
            self.claim(StateSpan::at(last), JobClaim::Exists(false));
            return;
        };
        let modified = job.indexes.modify;
        if modified > scanned.span.first && !scanned.may_touch_any_job(modified) {
            self.touches.entry(modified).or_insert(JobTouch::Write);
        }
        let replayed = self.rows.values().next_back().and_then(Option::as_ref);
        self.is_doubtful |= replayed.is_none_or(|replayed| replayed.indexes != job.indexes);

        let unchanged = StateSpan { first: modified, last };
        self.add_life(StateSpan { first: job.indexes.create, last });
        self.add_specification(unchanged, job);
        self.claim(unchanged, JobClaim::Status(job.status.clone()));
        for pair in snapshot.versions(&fold(key)).windows(2) {
            if let [version, next] = pair
                && (&version.key, &next.key) == (key, key)
                && version.version.checked_add(1) == Some(next.version)
            {
                self.add_specification(StateSpan::at(next.job_modify_index.prev()), version);
            }
        }
        if !job.is_parent() && job.kind != "system" {
            for alloc in snapshot.allocs_of(key).filter(|alloc| !alloc.is_server_terminal()) {
                self.add_alloc(alloc, job, scanned);
            }
        }
    }

    /// A job is running for as long as it has an allocation that has not ended.
    fn add_alloc(&mut self, alloc: &Alloc, job: &Job, scanned: &ScannedEntries) {
        let mut first = alloc.indexes.create.max(job.indexes.create);
        let mut is_live = alloc.indexes.create > scanned.span.first;
        for (position, report) in scanned.reports.get(&alloc.id).into_iter().flatten().enumerate() {
            // Clients repeat their last report, so an older allocation was only live if its first report ended the job.
            let ended_job = position == 0 && report.index == job.indexes.modify && job.status == Word::DEAD;
            if is_live || ended_job {
                self.claim(StateSpan { first, last: report.index.prev() }, JobClaim::Status(Word::RUNNING));
            }
            first = report.index.max(job.indexes.create);
            is_live = report.is_live;
        }
        if !alloc.is_terminal() {
            self.claim(StateSpan { first, last: scanned.span.last }, JobClaim::Status(Word::RUNNING));
        }
    }

    /// Returns true if the rows that the state machine wrote agree with all that is proven.
    pub fn agrees_with_replay(&self, limits: StateSpan) -> bool {
        let holds = |claim: &JobClaim, index: Index| {
            let row = self.rows.range(..=index).next_back().and_then(|(_, row)| row.as_ref());
            match claim {
                JobClaim::Exists(exists) => row.is_some() == *exists,
                JobClaim::Parent(parent) => row.is_some_and(|job| job.parent() == *parent),
                JobClaim::IsParent(is_parent) => row.is_some_and(|job| job.is_parent() == *is_parent),
                JobClaim::Status(status) => row.is_some_and(|job| job.status == *status),
            }
        };
        self.claims.iter().all(|claim| {
            let span = claim.span.overlap(limits);
            span.is_none_or(|span| holds(&claim.value, span.first) && holds(&claim.value, span.last))
        })
    }
}

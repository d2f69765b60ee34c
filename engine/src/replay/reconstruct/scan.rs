//! Reads the entries that have no state, and builds a [`JobTrail`] for each job that they concern.
//!
//! The scanner notes which jobs each entry *touches*, which means that it may change them. It also applies the entry to
//! a state machine that starts empty. If an entry refers to an older job, the scanner *presupposes* that job: it gives
//! the state machine a placeholder. A trail becomes doubtful if a missing row may have changed the result.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use foldhash::{HashMap, HashSet};

use super::UnreplayedEntries;
use super::periods::StateSpan;
use super::trail::{IndexedMove, JobClaim, JobTouch, JobTrail};
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults};
use crate::entry::body::eval::{EvalBody, EvalDelete};
use crate::entry::body::job::{JobBatchDeregister, JobBody, JobDeregister, JobRegister};
use crate::entry::message::Message;
use crate::entry::message_type::MessageTypes;
use crate::entry::wire::{Wire, WireText, wire_struct};
use crate::evidence::msgpack::Reader;
use crate::evidence::{LogType, Record, Scanned};
use crate::fsm::Fsm;
use crate::fsm::id::{Id, Word};
use crate::fsm::outcome::Outcome;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::replay::clock::{EntryRef, EntryTime, TimeSource, entry_name};
use crate::replay::counts::{CountEvent, count_events};
use crate::replay::{Replayed, Subscriber, apply};
use crate::types::{ChildId, Index, JobKey, LaunchKind, Term, Version};

/// A leader registers a child at most this long after the time in its ID.
const LONGEST_LAUNCH_SECONDS: i64 = 10;

wire_struct! {
    RequestHeader {
        namespace: WireText<'a> = "Namespace",
    }
}

pub(super) struct ScannedEntries {
    /// The states from before the first entry to after the last.
    pub span: StateSpan,
    /// The name and time of the state before the first entry, and then those of every entry.
    pub names: Vec<EntryRef>,
    pub trails: HashMap<JobKey, JobTrail>,
    /// What the clients reported of the allocations of children.
    pub reports: HashMap<Id, Vec<ClientReport>>,
    /// The entries that name an allocation or an evaluation whose job is unknown, in order.
    pub unattributed: Vec<Index>,
    pub reconciles: Vec<Index>,
    pub token_requests: Vec<Index>,
    pub version: Version,
}

pub(super) struct ClientReport {
    pub index: Index,
    pub is_live: bool,
}

impl ScannedEntries {
    fn new(version: Version) -> Self {
        ScannedEntries {
            span: StateSpan::at(Index(0)),
            names: Vec::new(),
            trails: HashMap::default(),
            reports: HashMap::default(),
            unattributed: Vec::new(),
            reconciles: Vec::new(),
            token_requests: Vec::new(),
            version,
        }
    }

    fn start_with(&mut self, first: &Record<'_>, version: Version) {
        // A new leader begins with a noop, which does not show the term before it.
        let term = if first.kind == LogType::Noop { Term(0) } else { first.term };
        // As for a snapshot, the time is one at which the state still held, and not that of its last entry.
        let time = EntryTime::of_record(first).map(|at| EntryTime { time_from: Some(TimeSource::Snapshot), ..at });
        self.span = StateSpan::at(first.index.prev());
        self.names.push(EntryRef { time, ..EntryRef::snapshot(self.span.first, term) });
        self.version = version;
    }

    /// Returns true if the first entry is the cluster's first, so that no job is older.
    pub fn begins_history(&self) -> bool {
        self.span.first == Index(0)
    }

    pub fn may_touch_any_job(&self, index: Index) -> bool {
        self.unattributed.binary_search(&index).is_ok()
    }

    pub fn name(&self, index: Index) -> EntryRef {
        self.names.get(self.names.partition_point(|name| name.index < index)).cloned().unwrap_or_default()
    }

    fn trail(&mut self, job: &JobKey) -> &mut JobTrail {
        self.trails.entry(job.clone()).or_default()
    }
}

/// Scans each unbroken run of the entries. An entry that cannot be read may have done anything, so it ends a run as a
/// hole does.
pub(super) fn each_run(entries: &UnreplayedEntries<'_>, empty: &Fsm, on_run: &mut dyn FnMut(ScannedEntries)) {
    let mut scanner = Scanner::new(empty, entries.snapshot);
    // The replay reports a log that cannot be read. The entries before the error still count.
    let _ = entries.log.scan(entries.range.clone(), &mut |scanned| {
        let is_readable = match scanned {
            Scanned::Entry(record) => scanner.read(&record),
            Scanned::Damaged(damage) => damage.first.is_none(),
        };
        if !is_readable && scanner.has_entries() {
            on_run(scanner.start_again(empty));
        }
        ControlFlow::Continue(())
    });
    if scanner.has_entries() {
        on_run(scanner.finish());
    }
}

struct Scanner<'s> {
    scanned: ScannedEntries,
    snapshot: Option<&'s State>,
    fsm: Fsm,
    types: MessageTypes,
    /// The first time that an entry had, in Unix seconds.
    first_second: Option<i64>,
    /// The jobs that an entry has created or removed, so that the state machine knows whether they exist.
    decided_jobs: HashSet<JobKey>,
    /// The job of each allocation that a plan named, and that the snapshot lacks.
    alloc_jobs: HashMap<Id, JobKey>,
    deleted_allocs: HashSet<Id>,
    /// The entries that named each allocation before its job was known.
    allocs_without_job: HashMap<Id, Vec<Index>>,
    /// The jobs that the current entry concerns.
    touched: BTreeSet<JobKey>,
    /// True if Nomad may have refused the current entry because of a row that the state machine lacks.
    may_be_refused: bool,
    /// True once a filter has deleted evaluations, which leaves the statuses of their jobs as they were.
    has_stale_statuses: bool,
}

impl<'s> Scanner<'s> {
    fn new(empty: &Fsm, snapshot: Option<&'s State>) -> Self {
        let mut fsm = Fsm::new(empty.rules().clone());
        fsm.upgrades.clone_from(&empty.upgrades);
        Scanner {
            scanned: ScannedEntries::new(empty.rules().version),
            snapshot,
            fsm,
            types: MessageTypes::new(),
            first_second: None,
            decided_jobs: HashSet::default(),
            alloc_jobs: HashMap::default(),
            deleted_allocs: HashSet::default(),
            allocs_without_job: HashMap::default(),
            touched: BTreeSet::new(),
            may_be_refused: false,
            has_stale_statuses: false,
        }
    }

    fn has_entries(&self) -> bool {
        !self.scanned.names.is_empty()
    }

    /// Returns the run that has just ended, and prepares for the next.
    fn start_again(&mut self, empty: &Fsm) -> ScannedEntries {
        let next = Scanner { has_stale_statuses: self.has_stale_statuses, ..Scanner::new(empty, self.snapshot) };
        std::mem::replace(self, next).finish()
    }

    fn index(&self) -> Index {
        self.scanned.span.last
    }

    /// Returns false, and leaves the entry out, if it cannot be decoded.
    fn read(&mut self, record: &Record<'_>) -> bool {
        let Record { index, term, .. } = *record;
        self.fsm.upgrade_to(index);
        let decoded = self.fsm.rules().decode(record);
        if record.kind == LogType::Command && !matches!(decoded, Some(Ok(_))) {
            return false;
        }
        if !self.has_entries() {
            self.scanned.start_with(record, self.fsm.rules().version);
        }
        let time = EntryTime::of_record(record).or(self.scanned.name(self.index()).time);
        self.first_second = self.first_second.or(time.map(|at| at.time.as_second()));
        self.scanned.span.last = index;
        self.scanned.names.push(EntryRef { index, term, entry: entry_name(record, &self.types), time });

        let Some(Ok(message)) = &decoded else { return true };
        self.fsm.blind = false;
        self.may_be_refused = false;
        self.note_touches(message, record);
        let touched = std::mem::take(&mut self.touched);
        // Most entries of a large cluster concern only services, whose rows would cost time and memory.
        if !touched.is_empty() || matches!(message, Message::EvalDelete(_)) {
            let outcome = apply(&mut self.fsm, record, decoded.as_ref(), &mut [&mut self.scanned]);
            let is_accepted = matches!(outcome, Outcome::Applied | Outcome::NoEffect(_));
            for job in touched {
                let trail = self.scanned.trail(&job);
                trail.is_doubtful |= !is_accepted || self.may_be_refused;
                let is_written = trail.rows.contains_key(&index);
                if is_written && matches!(trail.touches.get(&index), Some(JobTouch::Write | JobTouch::Purge)) {
                    self.decided_jobs.insert(job);
                }
            }
            if self.fsm.state().doubt_about(index).is_some() {
                self.doubt_waiting_jobs();
            }
        }
        true
    }

    /// The state machine may have kept an evaluation that a filter deleted, and so the status that depends on it.
    fn doubt_waiting_jobs(&mut self) {
        for eval in self.fsm.state().evals().filter(|eval| !eval.is_terminal()) {
            self.scanned.trail(&eval.job).is_doubtful = true;
        }
    }

    fn finish(mut self) -> ScannedEntries {
        for (alloc, indexes) in std::mem::take(&mut self.allocs_without_job) {
            match self.alloc_jobs.get(&alloc) {
                Some(job) => {
                    for index in indexes {
                        self.scanned.trail(job).touch(index, JobTouch::Schedule);
                    }
                }
                None => self.scanned.unattributed.extend(indexes),
            }
        }
        self.scanned.unattributed.sort();
        self.scanned.unattributed.dedup();
        self.scanned
    }

    fn note_touches(&mut self, message: &Message<'_>, record: &Record<'_>) {
        let index = record.index;
        match message {
            Message::JobRegister(request) => self.register(request),
            Message::JobDeregister(request) => self.deregister(request),
            Message::JobBatchDeregister(request) => self.deregister_batch(request, record),
            Message::JobStability(request) => {
                self.touch(JobKey::canonical(&request.namespace, &request.job_id), JobTouch::Write);
            }
            Message::JobVersionTag(request) => {
                self.touch(JobKey::canonical(&request.namespace, &request.job_id), JobTouch::Write);
            }
            Message::EvalUpdate(request) => self.evals(&request.evals),
            Message::EvalDelete(request) => self.delete_evals(request),
            Message::ApplyPlanResults(plan) => self.plan(plan),
            Message::AllocUpdate(request) => {
                for alloc in &request.allocs {
                    self.placed_alloc(alloc);
                }
            }
            Message::AllocClientUpdate(request) => {
                for alloc in &request.allocs {
                    self.reported_alloc(alloc);
                }
                self.evals(&request.evals);
            }
            Message::AllocUpdateDesiredTransition(request) => self.evals(&request.evals),
            Message::DeploymentPromote(request) => self.evals(&request.eval),
            Message::DeploymentStatusUpdate(request) => self.revert(request.job.as_ref(), request.eval.as_ref()),
            Message::DeploymentAllocHealth(request) => self.revert(request.job.as_ref(), request.eval.as_ref()),
            Message::ReconcileJobSummaries(_) => self.scanned.reconciles.push(index),
            Message::AclTokenBootstrap(_) | Message::AclTokenUpsert(_) => self.scanned.token_requests.push(index),
            _ => {}
        }
    }

    fn touch(&mut self, job: JobKey, touch: JobTouch) {
        let index = self.index();
        let is_applied = touch != JobTouch::Schedule || self.may_be_child(&job);
        let trail = self.scanned.trail(&job);
        trail.touch(index, touch);
        trail.is_doubtful |= !is_applied;
        if is_applied {
            self.touched.insert(job);
        }
    }

    /// Returns the job as the state machine has it now, and as the snapshot has it.
    fn known_rows(&self, job: &JobKey) -> impl Iterator<Item = &Job> {
        [self.fsm.state()].into_iter().chain(self.snapshot).filter_map(move |state| state.job(job)).map(|job| &**job)
    }

    fn may_be_child(&self, job: &JobKey) -> bool {
        job.parent_by_name().is_some() || self.known_rows(job).any(|job| !job.parent_id.is_empty())
    }

    /// Gives the state machine a job that an entry refers to, and notes what the leader must have seen of it.
    fn presuppose(&mut self, job: &JobKey, claims: &[JobClaim]) {
        if !self.decided_jobs.contains(job) {
            self.fsm.presuppose_job(job);
            let before = self.index().prev();
            let trail = self.scanned.trail(job);
            for claim in claims {
                trail.presume(before, claim.clone());
            }
        }
    }

    fn register(&mut self, request: &JobRegister<'_>) {
        let Some(body) = &request.job else { return };
        let job = JobKey::canonical(&body.namespace, &body.id);
        self.fsm.presuppose_namespace_and_pool(body);
        if !body.parent_id.is_empty() {
            self.register_child(&job, JobKey::canonical(&body.namespace, &body.parent_id));
        }
        self.touch(job, JobTouch::Write);
        self.evals(&request.eval);
    }

    fn register_child(&mut self, child: &JobKey, parent: JobKey) {
        let StateSpan { first: start, last: index } = self.scanned.span;
        let id = ChildId::with_parent(&child.id, &parent.id);
        let launch = id.and_then(|id| id.launch_second);
        let launcher = [JobClaim::Exists(true), JobClaim::IsParent(true), JobClaim::Status(Word::RUNNING)];
        self.presuppose(&parent, if launch.is_some() { &launcher } else { &[] });
        let trail = self.scanned.trail(child);
        if !self.decided_jobs.contains(&parent) {
            // A periodic parent refuses a part of the entry unless the child has the ID of a periodic launch. A parent
            // that was itself dispatched can only be periodic.
            let is_misnamed = parent.parent_by_name().is_some() && id.is_none_or(|id| id.kind != LaunchKind::Periodic);
            trail.is_doubtful |= launch.is_none() || is_misnamed;
            trail.presupposed_parents.insert(index, parent);
        }
        let (Some(launch), Some(first)) = (launch, self.first_second) else { return };
        if launch > first {
            trail.presume(start, JobClaim::Exists(false));
        }
        // An earlier job with this ID can have left evaluations and allocations behind.
        trail.is_doubtful |= launch < first - LONGEST_LAUNCH_SECONDS;
    }

    fn deregister(&mut self, request: &JobDeregister<'_>) {
        let job = JobKey::new(&*request.namespace, &*request.job_id);
        // A leader adds an evaluation unless it has found the job, and that job is a parent.
        let is_parent = request.purge && request.eval.is_none() && !job.namespace.is_empty();
        let parent_claims = [JobClaim::Exists(true), JobClaim::IsParent(true)];
        self.presuppose(&job, if is_parent { &parent_claims } else { &[] });
        self.remove(job, request.purge);
        self.evals(&request.eval);
    }

    /// The garbage collector removes only dead jobs. Unlike a request through the API, its request has no namespace.
    fn deregister_batch(&mut self, request: &JobBatchDeregister<'_>, record: &Record<'_>) {
        let header = RequestHeader::read(&mut Reader::at(record.data, 1));
        let is_collection = header.is_ok_and(|header| header.namespace.is_empty());
        for (name, options) in &request.jobs.0 {
            let job = JobKey::new(&*name.namespace, &*name.id);
            self.presuppose(&job, &[]);
            if is_collection {
                let trail = self.scanned.trail(&job);
                trail.presume(record.index.prev(), JobClaim::Exists(true));
                trail.presume(record.index.prev(), JobClaim::Status(Word::DEAD));
            }
            self.remove(job, options.purge);
        }
        self.evals(&request.evals);
    }

    fn remove(&mut self, job: JobKey, is_purge: bool) {
        self.touch(job, if is_purge { JobTouch::Purge } else { JobTouch::Stop });
    }

    fn revert(&mut self, job: Option<&JobBody<'_>>, eval: Option<&EvalBody<'_>>) {
        if let Some(job) = job {
            self.touch(JobKey::canonical(&job.namespace, &job.id), JobTouch::Write);
        }
        self.evals(eval);
    }

    fn evals<'b>(&mut self, evals: impl IntoIterator<Item = &'b EvalBody<'b>>) {
        for eval in evals {
            self.touch(JobKey::new(&*eval.namespace, &*eval.job_id), JobTouch::Schedule);
        }
    }

    /// The garbage collector deletes only rows that have ended, and computes the statuses of their jobs again. That
    /// changes none, unless a filter has left one stale. An operator can also delete rows that have not ended.
    fn delete_evals(&mut self, request: &EvalDelete<'_>) {
        self.fsm.blind = true;
        self.deleted_allocs.extend(request.allocs.iter().map(|id| Id::new(id)));
        self.has_stale_statuses |= !request.filter.is_empty();
        if request.user_initiated || self.has_stale_statuses {
            self.scanned.unattributed.push(self.scanned.span.last);
        }
    }

    fn plan(&mut self, plan: &ApplyPlanResults<'_>) {
        for alloc in plan.updated.iter().chain(&plan.allocs) {
            self.placed_alloc(alloc);
        }
        if let Some(copy) = &plan.job {
            let job = JobKey::canonical(&copy.namespace, &copy.id);
            for alloc in &plan.stopped {
                self.learn_job_of_alloc(Id::new(&alloc.id), &job);
            }
            // The state machine lacks the rows of a service, whose plan can still preempt a child.
            self.fsm.blind = !self.may_be_child(&job);
            if !copy.parent_id.is_empty() {
                let start = self.scanned.span.first;
                self.scanned.trail(&job).add_copy(copy, JobKey::canonical(&copy.namespace, &copy.parent_id), start);
            }
        }
        for alloc in plan.stopped.iter().chain(&plan.preempted).chain(&plan.node_preemptions) {
            self.existing_alloc(&Id::new(&alloc.id));
        }
        self.evals(&plan.preemption_evals);
    }

    fn placed_alloc(&mut self, alloc: &AllocBody<'_>) {
        let job = JobKey::new(&*alloc.namespace, &*alloc.job_id);
        self.learn_job_of_alloc(Id::new(&alloc.id), &job);
        self.touch(job, JobTouch::Schedule);
    }

    fn reported_alloc(&mut self, alloc: &AllocBody<'_>) {
        let id = Id::new(&alloc.id);
        self.existing_alloc(&id);
        if self.job_of_alloc(&id).is_some_and(|job| self.touched.contains(job)) {
            let is_live = !Alloc::is_terminal_client_status(&alloc.client_status);
            let report = ClientReport { index: self.index(), is_live };
            self.scanned.reports.entry(id).or_default().push(report);
        }
    }

    fn existing_alloc(&mut self, id: &Id) {
        if self.deleted_allocs.contains(id) && self.fsm.state().alloc(id).is_none() {
            return;
        }
        let Some(job) = self.job_of_alloc(id).cloned() else {
            self.allocs_without_job.entry(id.clone()).or_default().push(self.scanned.span.last);
            return;
        };
        // A reconcile removes the groups from a parent's summary, and Nomad then refuses to count its allocations.
        let is_parent = self.known_rows(&job).any(Job::is_parent);
        self.may_be_refused |= is_parent;
        self.touch(job, JobTouch::Schedule);
    }

    fn job_of_alloc(&self, alloc: &Id) -> Option<&JobKey> {
        let stored = self.snapshot.and_then(|snapshot| snapshot.alloc(alloc));
        stored.map(|alloc| &alloc.job_key).or(self.alloc_jobs.get(alloc))
    }

    fn learn_job_of_alloc(&mut self, alloc: Id, job: &JobKey) {
        if self.job_of_alloc(&alloc).is_none() {
            self.alloc_jobs.insert(alloc, job.clone());
        }
    }
}

/// Adds to the trails what the state machine did. Whether it had all the rows that it needed is decided later.
impl Subscriber for ScannedEntries {
    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        let is_certain_registration = match entry.message {
            Some(Ok(Message::JobRegister(request))) => {
                // An older job makes a registration do nothing if it has the same token, or if it must not exist.
                let must_be_new = request.enforce_index && request.job_modify_index == 0;
                request.idempotency_token.is_empty() && !(must_be_new && entry.rules.enforce_index_in_fsm)
            }
            _ => false,
        };
        for row in &entry.net.jobs {
            let trail = self.trail(row.key);
            trail.rows.insert(index, row.after.cloned());
            match row.after {
                Some(job) if is_certain_registration && job.job_modify_index == index => {
                    trail.add_specification(StateSpan::at(index), job);
                }
                Some(job) if job.is_parent() && trail.touches.get(&index) == Some(&JobTouch::Stop) => {
                    trail.claim(StateSpan::at(index), JobClaim::Status(job.status.clone()));
                }
                Some(_) => {}
                None => trail.claim(StateSpan::at(index), JobClaim::Exists(false)),
            }
        }
        for (parent, events) in count_events(&entry) {
            for event in events {
                let CountEvent::ChildMoved(moved) = event else { continue };
                let steps = entry.step.moves.iter().filter(|step| step.child == moved.child && step.parent == parent);
                let steps = Some(steps.cloned().collect());
                self.trail(&moved.child).moves.push(IndexedMove { index, parent: parent.clone(), moved, steps });
            }
        }
    }
}

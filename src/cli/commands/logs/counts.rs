//! Follows the counts of the selected parents along a replay, for the table of `logs`.
//!
//! It sees every replayed entry, also those that the range or the filter leaves out. So the first negative count does
//! not depend on which rows are printed.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use raftscope::audit::answer::reconstructed::ReconstructedRanges;
use raftscope::audit::words::job_name;
use raftscope::cluster::words::{counted, entry_in_term};
use raftscope::evidence::Record;
use raftscope::fsm::row::Children;
use raftscope::fsm::state::State;
use raftscope::query::filter::attribution::roster::{selected_parent, selects_parent};
use raftscope::query::filter::{Filter, JobFact};
use raftscope::replay::base::Base;
use raftscope::replay::counts::CountEvent;
use raftscope::replay::notes::{Level, Notes};
use raftscope::replay::reconstruct::{CountedRange, ParentStep, Reconstruction};
use raftscope::replay::{Replay, Replayed, Subscriber};
use raftscope::types::{Index, JobKey, Term};

use crate::cli::output::terminal::Reporter;

/// This sign marks the first negative count of a parent.
pub(super) const MARK: &str = "✗";

/// The notes name at most this many parents.
const MAX_NOTES: usize = 5;

/// The counts of one parent after an entry that changed them.
#[derive(Clone, Debug)]
pub(super) struct ListedCounts {
    pub parent: JobKey,
    /// This is `None` if the entry removed the counts, as a purge does.
    pub children: Option<Children>,
    pub is_first_negative: bool,
}

/// The part of a row that is about parents.
#[derive(Debug, Default)]
pub(super) struct RowCounts {
    /// The parent that the columns of counts are about.
    pub parent: Option<JobKey>,
    /// The new counts of `parent`, if the entry changed them.
    pub of_parent: Option<ListedCounts>,
    /// One entry can change the counts of several parents.
    pub others: Vec<ListedCounts>,
}

/// Tracks the counts of the selected parents, and the first negative count of each.
pub(super) struct ParentCounts<'f> {
    filter: &'f Filter,
    /// This is set if the table is about one parent, and so has no column that names it.
    only_parent: Option<JobKey>,
    /// The parents whose counts were known at some time.
    seen: BTreeSet<JobKey>,
    /// The index of the entry or the snapshot that first showed a negative count of each parent.
    negative_since: BTreeMap<JobKey, Index>,
    pub reconstruction: Arc<Reconstruction>,
    /// The end of the last range that was searched for negative counts.
    last_searched: Index,
    /// The reconstructed entry that first took a count of each parent below zero.
    reconstructed_firsts: BTreeMap<JobKey, Index>,
    /// The first index that the table can list.
    first_listed: Index,
    /// True if the replay has applied every entry since the first one.
    is_whole: bool,
    /// The changes of the entry that is being listed.
    changes: Vec<ListedCounts>,
    /// The parents whose counts the entry that is being listed has reset.
    resets: BTreeSet<JobKey>,
    /// The parents that an entry has removed. Unlike a first registration, their next one resets their counts.
    removed: BTreeSet<JobKey>,
    /// The counts in each snapshot that the replay has continued from.
    in_snapshots: BTreeMap<Index, Vec<ListedCounts>>,
    notes: Vec<String>,
}

fn is_negative(children: Option<Children>) -> bool {
    children.is_some_and(|children| children.as_array().iter().any(|count| *count < 0))
}

fn unlisted_negative(parent: &JobKey, index: Index, term: Term) -> String {
    format!("a count of {} went negative at {}, which is not listed", job_name(parent), entry_in_term(index, term))
}

/// Returns true if the entry changed the counts through a child that the evidence does not identify.
pub(super) fn moves_unknown_child(step: &ParentStep) -> bool {
    step.changes_counts() && step.moves.is_empty() && step.events.contains(&CountEvent::UnknownMoves)
}

impl<'f> ParentCounts<'f> {
    pub fn new(filter: &'f Filter, only_parent: Option<JobKey>) -> Self {
        ParentCounts {
            filter,
            only_parent,
            seen: BTreeSet::new(),
            negative_since: BTreeMap::new(),
            reconstruction: Arc::default(),
            last_searched: Index(0),
            reconstructed_firsts: BTreeMap::new(),
            first_listed: Index(0),
            is_whole: false,
            changes: Vec::new(),
            resets: BTreeSet::new(),
            removed: BTreeSet::new(),
            in_snapshots: BTreeMap::new(),
            notes: Vec::new(),
        }
    }

    /// Begins to follow a replay, which must be at its base.
    pub fn start(&mut self, replay: &Replay, first_listed: Index) {
        self.first_listed = first_listed;
        self.is_whole = replay.base.index() == Index(0);
        self.reconstruction = replay.reconstruction();
        self.last_searched = Index(0);
        self.read_state(replay.state(), replay.base.index());
    }

    /// Forgets the entries that a followed log is going to list again.
    pub fn forget_from(&mut self, first: Index) {
        self.negative_since.retain(|_, since| *since < first);
    }

    pub fn continue_from_snapshot(&mut self, state: &State, index: Index) {
        self.is_whole = false;
        self.read_state(state, index);
    }

    /// Prepares for the entries after the hole that has ended the replay.
    pub fn continue_without_state(&mut self) {
        self.is_whole = false;
        self.read_ranges_up_to(Index(u64::MAX));
    }

    /// Searches the reconstructed ranges up to `last` that have not been searched yet.
    fn read_ranges_up_to(&mut self, last: Index) {
        let earlier = std::mem::replace(&mut self.last_searched, last);
        for range in self.reconstruction.clone().between(earlier, last) {
            self.read_range(range);
        }
    }

    /// Finds the first negative counts among entries without a state. An entry is marked only if the counts have been
    /// known since they were last right.
    fn read_range(&mut self, range: &CountedRange) {
        // These parents have had known counts ever since their pending and running counts were surely not too low.
        let mut followed = BTreeSet::new();
        for (&index, entry) in &range.entries {
            for (parent, step) in entry.parents.iter().filter(|(parent, _)| selects_parent(self.filter, parent)) {
                if step.before.error.pending.min >= 0 && step.before.error.running.min >= 0 {
                    followed.insert(parent);
                } else if step.before.known_counts().is_none() {
                    followed.remove(parent);
                }
                if is_negative(step.before.known_counts()) {
                    self.add_inherited_negative(parent, index.prev());
                } else if is_negative(step.after.known_counts()) && !followed.contains(parent) {
                    self.add_inherited_negative(parent, index);
                } else if is_negative(step.after.known_counts()) && self.add_negative(parent, index) {
                    self.reconstructed_firsts.insert(parent.clone(), index);
                    if index < self.first_listed {
                        self.notes.push(unlisted_negative(parent, index, entry.at.term));
                    }
                }
            }
        }
    }

    /// Reads the counts in a snapshot, after the reconstructed ranges before it.
    fn read_state(&mut self, state: &State, index: Index) {
        self.read_ranges_up_to(index);
        let mut counts = Vec::new();
        for (parent, summary) in state.summaries() {
            if !selects_parent(self.filter, parent) {
                continue;
            }
            if state.job(parent).is_some_and(|job| job.is_parent()) {
                self.seen.insert(parent.clone());
                counts.push(ListedCounts {
                    parent: parent.clone(),
                    children: summary.children,
                    is_first_negative: false,
                });
            }
            if is_negative(summary.children) {
                self.add_inherited_negative(parent, index);
            }
        }
        counts.sort_by(|a, b| a.parent.cmp(&b.parent));
        self.in_snapshots.insert(index, counts);
    }

    /// Returns the counts for the rows of a restore. A single row without counts stands for parents that are unknown.
    pub fn after_restore(&self, index: Index) -> Vec<RowCounts> {
        let mut rows = Vec::new();
        for counts in self.in_snapshots.get(&index).into_iter().flatten() {
            rows.push(RowCounts {
                parent: Some(counts.parent.clone()),
                of_parent: Some(counts.clone()),
                others: Vec::new(),
            });
        }
        if rows.is_empty() {
            rows.push(RowCounts { parent: self.only_parent.clone(), ..RowCounts::default() });
        }
        rows
    }

    /// Returns the counts for a row of context, if the current entry has reset those of a parent.
    pub fn after_reset(&self) -> Option<RowCounts> {
        Some(self.led_by(Some(self.resets.first()?.clone())))
    }

    /// Records a negative count, and returns true if it is the first that is known for this parent.
    fn add_negative(&mut self, parent: &JobKey, index: Index) -> bool {
        let is_first = !self.negative_since.contains_key(parent);
        if is_first {
            self.negative_since.insert(parent.clone(), index);
        }
        is_first
    }

    /// Records a count that was already negative at `index`, so that the entry that caused it is unknown.
    fn add_inherited_negative(&mut self, parent: &JobKey, index: Index) {
        if self.add_negative(parent, index) {
            let name = job_name(parent);
            self.notes.push(format!("a count of {name} was already negative at index {index}, so no entry is marked"));
        }
    }

    /// Finds the changes of a replayed entry, before its row is made.
    pub fn begin_entry(&mut self, entry: &Replayed<'_>) {
        for row in &entry.net.summaries {
            let before = row.before.and_then(|summary| summary.children);
            let children = row.after.and_then(|summary| summary.children);
            if before == children || !selects_parent(self.filter, row.key) {
                continue;
            }
            // Other jobs have counts too, which are all zero, and a wildcard selects those jobs as well.
            let is_parent = self.seen.contains(row.key)
                || entry.state.job(row.key).is_some_and(|job| job.is_parent())
                || before.iter().chain(&children).any(|counts| counts.as_array() != [0; 3]);
            if !is_parent {
                continue;
            }
            let is_first_registration =
                before.is_none() && !self.removed.contains(row.key) && entry.state.children(row.key).next().is_none();
            if !is_first_registration && (children.is_none() || entry.step.moves.is_empty()) {
                self.resets.insert(row.key.clone());
            }
            // An upgrade can change the state between two entries.
            if is_negative(before) {
                self.add_inherited_negative(row.key, entry.record.index.prev());
            }
            let is_first_negative = is_negative(children) && self.add_negative(row.key, entry.record.index);
            self.changes.push(ListedCounts { parent: row.key.clone(), children, is_first_negative });
        }
        self.changes.sort_by(|a, b| a.parent.cmp(&b.parent));
    }

    /// Finds the known changes of an entry without a state, before its row is made.
    pub fn begin_unreplayed(&mut self, index: Index) {
        let Some(entry) = self.reconstruction.entry(index) else { return };
        for (parent, step) in entry.parents.iter().filter(|(parent, _)| selects_parent(self.filter, parent)) {
            let is_reset = step.events.iter().any(|event| match event {
                CountEvent::ParentRemoved { .. } => true,
                CountEvent::ParentCreated => self.removed.contains(parent) || !step.after.actual.can_be_zero(),
                CountEvent::Reconciled { .. } => step.changes_counts() || step.before.stored.exact().is_none(),
                _ => false,
            });
            if is_reset {
                self.resets.insert(parent.clone());
            }
            if (is_reset || step.changes_counts()) && step.after.stored.exact().is_some() {
                let is_first_negative = self.reconstructed_firsts.get(parent) == Some(&index);
                let children = step.after.known_counts();
                self.changes.push(ListedCounts { parent: parent.clone(), children, is_first_negative });
            }
        }
    }

    /// Chooses the parent for the row of the current entry, and puts the jobs of that parent first.
    pub fn for_row(&self, jobs: &mut [JobFact<'_>]) -> RowCounts {
        let of_first_job = jobs.first().and_then(|job| selected_parent(self.filter, job));
        let leading = self
            .changes
            .iter()
            .min_by_key(|change| (!change.is_first_negative, Some(&change.parent) != of_first_job.as_ref()));
        let parent = match (&self.only_parent, leading) {
            (Some(only), _) => Some(only.clone()),
            (None, Some(change)) => Some(change.parent.clone()),
            (None, None) => of_first_job,
        };
        jobs.sort_by_cached_key(|job| (!self.filter.asks_for(job), selected_parent(self.filter, job) != parent));
        self.led_by(parent)
    }

    /// Returns the changes of the current entry, with those of `parent` in the columns of counts.
    fn led_by(&self, parent: Option<JobKey>) -> RowCounts {
        let (mut of_parent, others): (Vec<_>, Vec<_>) =
            self.changes.iter().cloned().partition(|change| Some(&change.parent) == parent.as_ref());
        RowCounts { parent, of_parent: of_parent.pop(), others }
    }

    /// Prepares the notes about an entry, once it is known whether the table has its row.
    pub fn end_entry(&mut self, record: &Record<'_>, is_printed: bool) {
        let Record { index, term, .. } = *record;
        self.resets.clear();
        for change in take(&mut self.changes) {
            if change.is_first_negative {
                let name = job_name(&change.parent);
                let first = if self.is_whole { "first" } else { "first known" };
                self.notes.push(if is_printed {
                    format!("{MARK} marks the {first} negative count of {name}, at entry {index}")
                } else {
                    unlisted_negative(&change.parent, index, term)
                });
            }
            if change.children.is_none() {
                self.removed.insert(change.parent.clone());
            }
            self.seen.insert(change.parent);
        }
    }

    /// Prints the notes that were added since the last call.
    pub fn report(&mut self, reporter: &Reporter) {
        let notes = take(&mut self.notes);
        for note in notes.iter().take(MAX_NOTES) {
            reporter.note(note);
        }
        if notes.len() > MAX_NOTES {
            let more = counted(notes.len() - MAX_NOTES, "more parent");
            reporter.note(format!("{more} had a negative count; see `raftscope audit --all`"));
        }
    }
}

/// Keeps the notes of a replay that nobody asked for. They matter only if the table turns out to have counts.
pub(super) struct DeferredNotes {
    notes: Vec<String>,
    /// The reporter shows the progress at once.
    reporter: Reporter,
}

impl DeferredNotes {
    pub fn new(reporter: &Reporter) -> Self {
        DeferredNotes { notes: Vec::new(), reporter: reporter.clone() }
    }

    pub fn report(&mut self, reporter: &Reporter) {
        for note in &take(&mut self.notes) {
            reporter.note(note);
        }
    }
}

impl Notes for DeferredNotes {
    /// The listing has its own warnings about damage and about a missing state.
    fn add(&mut self, level: Level, text: String) {
        if level == Level::Note {
            self.notes.push(text);
        }
    }

    fn wants_details(&self) -> bool {
        self.reporter.is_verbose()
    }

    fn replay_progress(&self, first: Index, last: Index) -> Box<dyn Subscriber> {
        (&self.reporter).replay_progress(first, last)
    }
}

/// Says which counts the replay could not know. The listing itself warns of missing entries.
pub(super) fn note_limits(replay: &Replay, first_printed: Option<Index>, reporter: &Reporter) {
    let base = replay.base.index();
    let reconstructed = ReconstructedRanges::in_replay(replay);
    if let Some(clause) = reconstructed.clause() {
        reporter.note(clause);
    }
    if matches!(replay.base, Base::Nothing(_)) {
        reporter.note("most counts are unknown, because there is no state to start from; give one with --backup FILE");
    } else if first_printed.is_some_and(|first| first <= base && !reconstructed.contains(first)) {
        reporter.note(format!("the counts are unknown up to the snapshot at index {base}"));
    }
    let reached = &replay.reached;
    if let Some(first) = reached.undecodable.iter().chain(&reached.unknown_type).min() {
        reporter.note(format!("entry {first} cannot be replayed, so later counts may be wrong"));
    }
    if let Some(hole) = &reached.stopped_by {
        let reason =
            if replay.evidence.is_restore(hole) { "the restored snapshot is missing" } else { "entries are missing" };
        reporter.note(format!("most counts are unknown after index {}, because {reason}", reached.index));
    }
}

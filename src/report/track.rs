//! Follows a replay, and collects what the charts of an HTML page show.
//!
//! A *track* is the series of changes of three counters. Each *parent*, which is a periodic or parameterized job, has
//! one, and so has the whole cluster. Where the replay has no state, the counts of parents come from the
//! *reconstruction*, which works them out from the entries alone. Times, terms and tallies of entries are kept too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;

use super::fit::SIMPLIFIED;
use super::thinning::Thinning;
use crate::audit::report::AuditReport;
use crate::audit::restore;
use crate::entry::message::Message;
use crate::entry::message_type::{MessageTypes, short};
use crate::evidence::window::TermSpan;
use crate::fsm::row::{Alloc, Children, Eval, Job};
use crate::fsm::state::State;
use crate::replay::base::Base;
use crate::replay::clock::{EntryRef, EntryTime, entry_name};
use crate::replay::counts::Balance;
use crate::replay::reconstruct::{CountedRange, Reconstruction};
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::types::{ChildId, Index, JobKey, Term};

/// The values that the three counters of a chart have from this index until the next change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountChange {
    pub index: Index,
    /// The short name of the entry's message type, `snapshot` or `restore`.
    pub entry: Arc<str>,
    /// The child that the entry counted last.
    pub child: Option<Arc<str>>,
    /// `None` if the parent or its counters are gone, and where they are unknown.
    pub counts: Option<[i64; 3]>,
}

/// [`CountChange::entry`] has this value if the counts become unknown.
const UNKNOWN: &str = "unknown";

impl CountChange {
    fn unknown_from(index: Index) -> Self {
        CountChange { index, entry: UNKNOWN.into(), child: None, counts: None }
    }

    fn reconstructed(index: Index, entry: &str, child: Option<Arc<str>>, balance: &Balance) -> Self {
        let counts = balance.known_counts().map(Children::as_array);
        if counts.is_none() && balance.has_counters != Some(false) {
            return CountChange::unknown_from(index);
        }
        CountChange { index, entry: entry.into(), child, counts }
    }

    /// Returns true if the counts are unknown, as opposed to gone.
    pub(super) fn is_unknown(&self) -> bool {
        self.counts.is_none() && *self.entry == *UNKNOWN
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EntryTally {
    pub entries: u64,
    pub bytes: u64,
}

/// Follows a replay, which may come in several runs, each going on where the last one ended.
#[derive(Default)]
pub struct Tracks {
    names: MessageTypes,
    /// Earlier entries are not tallied.
    since: Index,
    /// If this is `None`, every change is kept.
    thinning: Option<Thinning>,
    reconstruction: Arc<Reconstruction>,
    /// True if the replay starts from nothing. The counts of parents then come only from the reconstruction.
    lacks_base: bool,
    /// The first entry of the current run of entries that have no state.
    unreplayed_from: Option<Index>,
    pub parents: BTreeMap<JobKey, Vec<CountChange>>,
    /// This track counts the jobs that are not dead, the allocations that run, and the evaluations that wait.
    pub cluster: Vec<CountChange>,
    pub terms: Vec<TermSpan>,
    /// The entries with which a new second begins.
    pub times: Vec<(Index, Timestamp)>,
    pub reconciles: Vec<Index>,
    pub types: BTreeMap<Arc<str>, EntryTally>,
    /// Children are counted with their parent.
    pub jobs: BTreeMap<JobKey, EntryTally>,
    /// The last entry so far.
    pub reached: Option<Index>,
}

fn is_live(job: &Arc<Job>) -> bool {
    job.status != "dead"
}

fn is_running(alloc: &Arc<Alloc>) -> bool {
    alloc.client_status == "running"
}

fn is_waiting(eval: &Arc<Eval>) -> bool {
    eval.status == "pending" || eval.status == "blocked"
}

/// Returns the parent that launched the job, or the job itself if it has none.
fn root_job(job: &JobKey) -> JobKey {
    match ChildId::root(&job.id) {
        root if root == &*job.id => job.clone(),
        root => JobKey::new(job.namespace.clone(), root),
    }
}

/// Adds a change to a track unless the counts stay the same. `parent` is `None` for the track of the whole cluster.
fn push_change(
    track: &mut Vec<CountChange>,
    change: CountChange,
    parent: Option<&JobKey>,
    thinning: &mut Option<Thinning>,
) {
    if track.last().is_none_or(|last| last.counts != change.counts || last.is_unknown() != change.is_unknown()) {
        track.push(change);
        if let Some(thinning) = thinning {
            thinning.limit(parent, track);
        }
    }
}

impl Tracks {
    pub fn new(names: MessageTypes) -> Self {
        Tracks { names, ..Tracks::default() }
    }

    /// Tallies types and jobs only from this entry on.
    #[doc(hidden)]
    pub fn since(self, since: Index) -> Self {
        Tracks { since, ..self }
    }

    /// Also draws the counts before the base, and after a gap. Call [`Tracks::add_last_ranges`] after the replay.
    pub(super) fn with_reconstruction(self, replay: &Replay) -> Self {
        Tracks { reconstruction: replay.reconstruction(), lacks_base: matches!(replay.base, Base::Nothing(_)), ..self }
    }

    /// Adds the reconstructed counts that no state follows.
    pub(super) fn add_last_ranges(&mut self) {
        let reconstruction = self.reconstruction.clone();
        let (Some(first), Some(last)) = (reconstruction.ranges.first(), reconstruction.ranges.last()) else {
            return;
        };
        let reached = self.reached.unwrap_or_default();
        if self.lacks_base {
            self.unreplayed_from = Some(first.start.index);
            for range in reconstruction.between(Index(0), reached) {
                self.add_counts(range, last.end.index);
            }
        }
        if reached < last.end.index {
            self.interrupt(reached.next());
            self.add_ranges(reconstruction.after(reached), last.end.index);
            self.reached = Some(last.end.index);
        }
    }

    /// Thins long tracks as they grow, but keeps the changes at the findings of `report`. Call [`Tracks::since`] first,
    /// and [`Tracks::finish_thinning`] after the replay.
    #[doc(hidden)]
    pub fn thinned_for(self, report: &AuditReport) -> Self {
        Tracks { thinning: Some(Thinning::new(report, self.since)), ..self }
    }

    /// Returns the sentence for a page whose charts lack changes.
    #[doc(hidden)]
    pub fn finish_thinning(&mut self) -> Option<String> {
        let thinning = self.thinning.as_mut()?;
        for (key, track) in &mut self.parents {
            thinning.even_out(Some(key), track);
        }
        thinning.even_out(None, &mut self.cluster);
        thinning.has_dropped_changes().then(|| SIMPLIFIED.to_owned())
    }

    /// How many changes of a parent's counters were dropped from its track.
    #[doc(hidden)]
    pub fn dropped_changes(&self, parent: Option<&JobKey>) -> usize {
        self.thinning.as_ref().map_or(0, |thinning| thinning.dropped(parent))
    }

    fn note_parent(&mut self, key: &JobKey, change: CountChange, state: &State) {
        match self.parents.get_mut(key) {
            Some(track) => push_change(track, change, Some(key), &mut self.thinning),
            None if change.counts.is_some() && state.job(key).is_some_and(|job| job.is_parent()) => {
                self.add_change(key, change);
            }
            None => {}
        }
    }

    /// Adds a change to a parent's track. A parent that first appears after entries without a state can have had any
    /// counts in them, so its track begins as unknown.
    fn add_change(&mut self, parent: &JobKey, change: CountChange) {
        let track = self.parents.entry(parent.clone()).or_insert_with(|| match self.unreplayed_from {
            Some(first) if first < change.index => vec![CountChange::unknown_from(first)],
            _ => Vec::new(),
        });
        push_change(track, change, Some(parent), &mut self.thinning);
    }

    /// Marks all counts as unknown, beginning at `index`.
    fn interrupt(&mut self, index: Index) {
        self.unreplayed_from.get_or_insert(index);
        let change = CountChange::unknown_from(index);
        for (key, track) in &mut self.parents {
            push_change(track, change.clone(), Some(key), &mut self.thinning);
        }
        push_change(&mut self.cluster, change, None, &mut self.thinning);
    }

    /// `end` is the index of the next snapshot, or the last one of the charts.
    fn add_ranges(&mut self, ranges: &[CountedRange], end: Index) {
        for range in ranges {
            self.add_terms_and_times(range);
            self.add_counts(range, end);
        }
    }

    fn add_terms_and_times(&mut self, range: &CountedRange) {
        let mut term = range.start.term;
        if term > Term(0) {
            self.extend_terms(range.start.index, term);
        }
        for election in &range.elections {
            if term > Term(0) {
                self.extend_terms(election.index.prev(), term);
            }
            term = election.term;
            self.extend_terms(election.index, term);
        }
        self.extend_terms(range.end.index, range.end.term);
        for (&index, entry) in &range.entries {
            self.note_time(index, entry.at.time);
        }
        self.reconciles.extend(range.reconciles.iter().map(|reconcile| reconcile.index));
    }

    fn add_counts(&mut self, range: &CountedRange, end: Index) {
        for (parent, balance) in &range.opening {
            self.add_change(parent, CountChange::reconstructed(range.start.index, "reconstructed", None, balance));
        }
        for (&index, entry) in &range.entries {
            for (parent, step) in &entry.parents {
                let child =
                    step.moves.iter().max_by_key(|moved| moved.is_below_zero()).map(|moved| moved.child.id.clone());
                self.add_change(parent, CountChange::reconstructed(index, short(&entry.at.entry), child, &step.after));
            }
        }
        if range.end.index < end {
            for parent in range.opening.keys() {
                self.add_change(parent, CountChange::unknown_from(range.end.index.next()));
            }
        }
    }

    fn note_time(&mut self, index: Index, time: Option<EntryTime>) {
        if let Some(EntryTime { time, .. }) = time
            && self.times.last().is_none_or(|(_, last)| last.as_second() != time.as_second())
        {
            match &mut self.thinning {
                Some(thinning) => thinning.add_time(&mut self.times, (index, time)),
                None => self.times.push((index, time)),
            }
        }
    }

    /// Takes the counters from a snapshot, after those that were reconstructed for the entries before it.
    fn restart(&mut self, state: &State, at: EntryRef) {
        let reconstruction = self.reconstruction.clone();
        let ranges = reconstruction.between(self.reached.unwrap_or_default(), at.index);
        if let [first, ..] = ranges
            && ranges.iter().any(|range| !range.opening.is_empty())
        {
            self.interrupt(first.start.index);
            self.add_ranges(ranges, at.index);
        }
        let EntryRef { index, term, entry, .. } = at;
        // Where there is no state to start from, the term is unknown too.
        if term > Term(0) {
            self.extend_terms(index, term);
        }
        let change = |counts| CountChange { index, entry: entry.clone(), child: None, counts };
        let gone: Vec<JobKey> = self.parents.keys().filter(|key| state.summary(key).is_none()).cloned().collect();
        for key in &gone {
            self.note_parent(key, change(None), state);
        }
        for (key, summary) in state.summaries() {
            self.note_parent(key, change(summary.children.map(|children| children.as_array())), state);
        }
        self.unreplayed_from = None;
        let jobs = state.jobs().filter(|job| is_live(job)).count();
        let allocs = state.allocs().filter(|alloc| is_running(alloc)).count();
        let evals = state.evals().filter(|eval| is_waiting(eval)).count();
        push_change(
            &mut self.cluster,
            change(Some([jobs as i64, allocs as i64, evals as i64])),
            None,
            &mut self.thinning,
        );
    }

    fn extend_terms(&mut self, index: Index, term: Term) {
        match self.terms.last_mut() {
            Some(span) if span.term == term => span.last_index = index,
            _ => self.terms.push(TermSpan { term, first_index: index, last_index: index }),
        }
    }

    fn tally(&mut self, entry: &Replayed<'_>, name: &Arc<str>) {
        let net = entry.net;
        let jobs = net.jobs.iter().map(|row| row.key);
        let evals = net.evals.iter().filter_map(|row| Some(&row.after.or(row.before)?.job));
        let allocs = net.allocs.iter().filter_map(|row| Some(&row.after.or(row.before)?.job_key));
        let jobs: BTreeSet<JobKey> = jobs.chain(evals).chain(allocs).map(root_job).collect();
        let add = |tally: &mut EntryTally| {
            tally.entries += 1;
            tally.bytes += entry.record.data.len() as u64;
        };
        for job in jobs {
            add(self.jobs.entry(job).or_default());
        }
        add(self.types.entry(name.clone()).or_default());
    }
}

/// Returns by how much an entry changed the number of rows that pass `is_counted`.
fn net_change<K, R>(rows: &[crate::replay::net::NetRow<'_, K, R>], is_counted: impl Fn(&Arc<R>) -> bool) -> i64 {
    let count = |row: Option<&Arc<R>>| i64::from(row.is_some_and(&is_counted));
    rows.iter().map(|row| count(row.after) - count(row.before)).sum()
}

impl Subscriber for Tracks {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        // A further run begins where the last one ended.
        if self.reached != Some(index) && index > Index(0) {
            self.restart(state, EntryRef::snapshot(index, term));
        }
        self.reached = Some(index);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        self.reached = Some(index);
        self.extend_terms(index, entry.record.term);
        self.note_time(index, EntryTime::of(&entry));
        if matches!(entry.message, Some(Ok(Message::ReconcileJobSummaries(_)))) {
            self.reconciles.push(index);
        }
        let name: Arc<str> = short(&entry_name(entry.record, &self.names)).into();
        if index >= self.since {
            self.tally(&entry, &name);
        }
        let net = entry.net;
        let change = |child, counts| CountChange { index, entry: name.clone(), child, counts };
        let summaries = if self.lacks_base { &[] } else { &*net.summaries };
        for row in summaries {
            let moves = entry.step.moves.iter().filter(|count| &count.parent == row.key);
            let child = moves.max_by_key(|count| count.is_below_zero()).map(|count| count.child.id.clone());
            let counts = row.after.and_then(|summary| summary.children).map(|children| children.as_array());
            self.note_parent(row.key, change(child, counts), entry.state);
        }
        let [jobs, allocs, evals] = self.cluster.last().and_then(|last| last.counts).unwrap_or_default();
        let counts = [
            jobs + net_change(&net.jobs, is_live),
            allocs + net_change(&net.allocs, is_running),
            evals + net_change(&net.evals, is_waiting),
        ];
        push_change(&mut self.cluster, change(None, Some(counts)), None, &mut self.thinning);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.restart(restored.state, restore::entry(&restored));
        self.reached = Some(restored.index);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        if self.reached.is_none_or(|reached| reached < rebased.index) {
            self.interrupt(self.reached.unwrap_or_default().next());
        }
        self.restart(rebased.state, EntryRef::snapshot(rebased.index, rebased.term));
        self.reached = Some(rebased.index);
    }
}

//! Joins the parts of a job restart or a shortfall that different replays have seen.
//!
//! A *stretch* is a restart or a shortfall. A part knows the lowest number of running allocations only from its first
//! batch to its last, and no part covers the time between two parts. So a joined restart has a lowest count (`least`)
//! only if one replay has seen all of it. Otherwise it has only the lowest count of its parts (`least_in_parts`).

use super::StretchAct;
use crate::cluster::acts::{
    Act, ActSummary, Action, RecordWrites, RestartSummary, RunningCount, ShortfallCause, ShortfallOutcome,
    ShortfallSummary,
};
use crate::cluster::words::Event;
use crate::query::restarts::{DEFAULT_MAX_WAIT, RestartStatus};
use crate::types::Index;

impl StretchAct {
    pub fn restart(&self) -> Option<&RestartSummary> {
        match &self.act.action {
            Action::Summary(_, ActSummary::Restarted(restart)) => Some(restart),
            _ => None,
        }
    }

    pub fn restart_mut(&mut self) -> Option<&mut RestartSummary> {
        match &mut self.act.action {
            Action::Summary(_, ActSummary::Restarted(restart)) => Some(restart),
            _ => None,
        }
    }

    /// Returns true if two stretches overlap. A stretch that begins with the entry that ends another does not.
    pub fn overlaps(&self, other: &StretchAct) -> bool {
        let first = self.act.index();
        let other_first = other.act.index();
        first == other_first || (first < other.last && other_first < self.last)
    }

    /// Returns true if both are of one kind, and they overlap.
    pub fn repeats(&self, other: &StretchAct) -> bool {
        self.overlaps(other) && self.is_same_kind(other)
    }

    /// Two restarts of a job can run at once, one in place and one by replacement. Only `nomad-restart` mixes the two.
    fn is_same_kind(&self, other: &StretchAct) -> bool {
        match self.restart().zip(other.restart()) {
            Some((restart, other)) => {
                restart.replaced.is_some() == other.replaced.is_some() || (restart.is_driven && other.is_driven)
            }
            None => Event::from(&self.act).kind == Event::from(&other.act).kind,
        }
    }

    /// Returns true if this is a restart, and its line replaces that of a shortfall that began during it. If only parts
    /// of the restart were seen, it does not replace a shortfall that is worse than those parts.
    pub fn covers_shortfall(&self, other: &StretchAct) -> bool {
        let Some(restart) = self.restart() else { return false };
        let Action::Summary(_, ActSummary::Shortfall(shortfall)) = &other.act.action else { return false };
        let is_counted =
            restart.least.is_some() || restart.least_in_parts.is_some_and(|least| !is_worse(shortfall.least, least));
        is_counted && (self.act.index()..=self.last).contains(&other.act.index())
    }

    /// Returns the restart if its lowest count also holds for the entries of another part.
    fn counted_with(&self, other: &StretchAct) -> Option<&RestartSummary> {
        let spans_other = self.act.index() <= other.act.index() && other.last <= self.last;
        self.restart().filter(|restart| spans_other && restart.least.is_some())
    }

    /// Returns true if two replays have seen parts of one stretch. Both parts must be of the same job.
    pub fn is_same_stretch(&self, other: &StretchAct) -> bool {
        let (earlier, later) = in_order(self, other);
        let Some((first, second)) = earlier.restart().zip(later.restart()) else {
            return self.repeats(other);
        };
        if second.first_write().is_some_and(|write| first.has_write(write)) {
            return true;
        }
        // A replay that has missed the write before a batch takes the batch for a restart without `nomad-restart`.
        let is_continuation = first.may_go_on()
            && !second.is_driven
            && second.steps.iter().all(|step| !first.has_restarted(&step.object))
            && nanos_between(&earlier.act, &later.act)
                .is_some_and(|time| time / DEFAULT_MAX_WAIT < first.steps.len() as i64);
        self.is_same_kind(other) && (is_continuation || later.act.index() <= earlier.last)
    }

    /// Takes the start from the part that begins first, and the end from the part that ends last.
    pub fn joined(&self, other: &StretchAct) -> StretchAct {
        let (earlier, later) = in_order(self, other);
        let mut whole = earlier.clone();
        let (Action::Summary(_, first), Action::Summary(_, second)) = (&mut whole.act.action, &later.act.action) else {
            return whole;
        };
        let delay = nanos_between(&earlier.act, &later.act);
        let ends_later = later.last > earlier.last;
        match (first, second) {
            (ActSummary::Restarted(first), ActSummary::Restarted(second)) => {
                first.add_steps(second);
                match self.counted_with(other).or(other.counted_with(self)) {
                    Some(counted) => first.copy_count(counted),
                    None => first.add_partial_count(second),
                }
                if ends_later {
                    first.take_ending(second, delay);
                }
            }
            (ActSummary::Shortfall(first), ActSummary::Shortfall(second)) if ends_later => first.append(second, delay),
            _ => {}
        }
        whole.last = earlier.last.max(later.last);
        whole
    }
}

/// Returns the earlier part first. If both begin at one entry, a part that has seen its real start is the earlier.
fn in_order<'s>(a: &'s StretchAct, b: &'s StretchAct) -> (&'s StretchAct, &'s StretchAct) {
    let start = |part: &StretchAct| {
        let is_partial = matches!(&part.act.action, Action::Summary(_, ActSummary::Shortfall(line)) if line.is_partial);
        (part.act.index(), is_partial)
    };
    if start(a) <= start(b) { (a, b) } else { (b, a) }
}

fn nanos_between(earlier: &Act, later: &Act) -> Option<i64> {
    later.at.time?.time.duration_since(earlier.at.time?.time).as_nanos().try_into().ok()
}

impl RestartSummary {
    pub fn has_status(&self, status: RestartStatus) -> bool {
        self.status == Some(status.to_string())
    }

    /// Returns true if the restart can continue. Even a failed run of `nomad-restart` can be resumed.
    pub fn may_go_on(&self) -> bool {
        match self.status.as_deref().map(RestartStatus::of) {
            Some(RestartStatus::Failed) => self.is_driven,
            Some(status) => !status.is_final(),
            None => true,
        }
    }

    pub fn lowest_seen(&self) -> Option<RunningCount> {
        self.least.or(self.least_in_parts)
    }

    /// Notes that the restart reaches into entries that its lowest count does not cover.
    pub fn mark_partial(&mut self) {
        self.least_in_parts = self.lowest_seen();
        self.least = None;
    }

    fn has_restarted(&self, alloc: &str) -> bool {
        self.steps.iter().any(|step| step.object == alloc)
    }

    pub fn first_write(&self) -> Option<Index> {
        self.record.as_ref()?.entries.iter().min().copied()
    }

    fn has_write(&self, entry: Index) -> bool {
        self.record.as_ref().is_some_and(|record| record.entries.contains(&entry))
    }

    fn add_steps(&mut self, later: &RestartSummary) {
        // Clients send their task events again, so a later replay can find a step twice.
        let new_steps: Vec<_> = later.steps.iter().filter(|step| !self.has_restarted(&step.object)).cloned().collect();
        if new_steps.is_empty() {
            return;
        }
        self.replaced = self.replaced.map(|count| count + new_steps.len());
        self.steps.extend(new_steps);
        self.steps.sort_by_key(|step| step.index);
    }

    fn copy_count(&mut self, whole: &RestartSummary) {
        self.least = whole.least;
        self.least_in_parts = None;
        self.group.clone_from(&whole.group);
    }

    fn add_partial_count(&mut self, other: &RestartSummary) {
        self.mark_partial();
        if let Some(count) = other.lowest_seen() {
            self.add_count(count, other.group.clone());
        }
    }

    /// Returns false if a count of this many wanted allocations is about other groups than the restart has touched.
    pub fn can_have_wanted(&self, wanted: i64) -> bool {
        self.group.is_some() || self.lowest_seen().is_none_or(|lowest| lowest.wanted == wanted)
    }

    /// Notes a count from some moment of a partly seen restart. Returns true if it is the lowest so far.
    pub fn add_count(&mut self, count: RunningCount, group: Option<String>) -> bool {
        let is_lowest = self.least_in_parts.is_none_or(|lowest| is_worse(count, lowest));
        if is_lowest {
            self.least_in_parts = Some(count);
            self.group = group;
        }
        is_lowest
    }

    /// Takes the duration and status from a later part. `delay` is the time between the two starts, in nanoseconds.
    fn take_ending(&mut self, later: &RestartSummary, delay: Option<i64>) {
        if let Some((RecordWrites { entries, .. }, later)) = self.record.as_mut().zip(later.record.as_ref()) {
            entries.extend(later.entries.iter().filter(|entry| !entries.contains(entry)).collect::<Vec<_>>());
        }
        self.nanos = later.nanos.zip(delay).map(|(nanos, delay)| nanos.saturating_add(delay));
        // The later replay takes the allocations of the earlier part for ones that are still due, or were left out.
        let is_whole =
            self.group.is_none() && self.lowest_seen().is_some_and(|least| self.steps.len() as i64 >= least.wanted);
        self.status = match later.nanos {
            Some(_) if is_whole && !self.is_driven && !later.has_status(RestartStatus::Failed) => {
                Some(RestartStatus::Complete.to_string())
            }
            _ => later.status.clone(),
        };
    }
}

impl ShortfallSummary {
    /// `delay` is the time between the starts of the two parts, in nanoseconds.
    fn append(&mut self, later: &ShortfallSummary, delay: Option<i64>) {
        self.has_varied |= later.has_varied || later.least != self.least;
        if is_worse(later.least, self.least) {
            self.least = later.least;
            self.group = later.group.clone();
            self.unknown = later.unknown;
            self.counts_working = later.counts_working;
        }
        self.times = self.times.max(later.times);
        self.outcome = later.outcome;
        if let ShortfallOutcome::Lasted { nanos: Some(nanos) } = &mut self.outcome {
            // The delay belongs to the shortfall only if it had no pause. A drain's line begins with the drain.
            let is_unbroken = self.times == 1 && !matches!(self.cause, Some(ShortfallCause::Drain(_)));
            match delay {
                Some(delay) if is_unbroken => *nanos = nanos.saturating_add(delay),
                _ => self.is_partial = true,
            }
        }
    }
}

/// Returns true if a smaller share of the wanted allocations runs in `count` than in `other`.
fn is_worse(count: RunningCount, other: RunningCount) -> bool {
    count.running.saturating_mul(other.wanted) < other.running.saturating_mul(count.wanted)
}

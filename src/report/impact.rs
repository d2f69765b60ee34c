//! Builds the table "Impact by job": how few allocations of each job worked, and for how long.
//!
//! Each outage has a measure of the lowest count of working allocations, for the job and for each of its groups. This
//! file combines the measures of all problems of a job. Problems that overlap in time are counted once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::basis::ReportBasis;
use super::fit::Allowance;
use super::length;
use super::outline::{NumberedIncident, ReportClock, numbers};
use super::postmortem::PostMortem;
use crate::cluster::health::thresholds::FIRST_ATTEMPT;
use crate::cluster::health::timeline::{Capacity, OutageMeasure, ServiceState};
use crate::cluster::words::counted;
use crate::doctor::{Length, Mark, Period, Problem, ProblemCause, ProblemObject, ProblemSeverity, SECOND};

const ROWS: usize = 80;
/// If more jobs are affected, only the `WORST_JOBS` of each incident get their own rows, and its other jobs share one.
/// The minor incidents count as one.
const FEW_JOBS: usize = 50;
const WORST_JOBS: usize = 2;
/// The row of a job has the counts of at most this many groups.
const WORST_GROUPS: usize = 3;

/// The table as plain text, which the caller must escape.
pub(super) struct ImpactTable {
    pub headings: [&'static str; 8],
    pub rows: Vec<[String; 8]>,
    /// The sentences that follow the table, with commands in backticks.
    pub notes: String,
}

#[derive(Default)]
struct AffectedJob<'p> {
    /// The problems are in the order of their starts.
    problems: Vec<&'p Problem>,
    incidents: BTreeSet<usize>,
    /// The number of its first incident, or `None` if all its incidents are minor.
    serious_incident: Option<usize>,
}

/// The jobs that have had a problem, in the order of their first incidents. The worst of each incident comes first.
pub(super) struct JobImpact<'p> {
    jobs: Vec<(String, AffectedJob<'p>)>,
    mortem: &'p PostMortem,
    clock: ReportClock,
    basis: ReportBasis,
    /// The table has only the jobs of the incidents up to this number. The totals cover every job.
    pub last_listed_incident: usize,
}

impl<'p> JobImpact<'p> {
    pub fn of(incidents: &[NumberedIncident<'p>], mortem: &'p PostMortem, clock: ReportClock) -> Self {
        let mut by_name = BTreeMap::<String, AffectedJob<'p>>::new();
        for NumberedIncident { number, incident, is_minor, .. } in incidents {
            for problem in incident.problems.iter().filter(|problem| problem.object_kind == ProblemObject::Job) {
                let job = by_name.entry(problem.object_name()).or_default();
                job.problems.push(problem);
                job.incidents.insert(*number);
                if job.serious_incident.is_none() && !is_minor {
                    job.serious_incident = Some(*number);
                }
            }
        }
        for job in by_name.values_mut() {
            job.problems.sort_by_key(|problem| (problem.since.time, problem.since.index));
        }
        let mut jobs: Vec<_> = by_name.into_iter().collect();
        let now = clock.today;
        jobs.sort_by_cached_key(|(_, job)| {
            let time_at_lowest = job.lowest_counts(now).into_iter().map(|count| count.least.least()).max();
            let nanos = time_at_lowest.unwrap_or_else(|| job.length(now).least());
            (job.incidents.first().copied(), !job.was_down(), time_at_lowest.is_none(), Reverse(nanos))
        });
        JobImpact { jobs, mortem, clock, basis: mortem.basis(), last_listed_incident: incidents.len() }
    }

    pub fn job_count(&self) -> usize {
        self.jobs.len()
    }

    /// Returns a clause such as `api was down for 3 min 11 s`, if one job was affected and its problems have ended.
    pub fn past_outages_of_only_job(&self) -> Option<String> {
        let [(name, job)] = &self.jobs[..] else { return None };
        Some(format!("{name} {}", job.past_outages(self.clock.today)?))
    }

    /// Returns the sentence for the summary, which begins with a space. It is empty if no job was affected.
    pub fn totals(&self) -> String {
        let affected = format!(" {} had a problem", counted(self.jobs.len(), "job"));
        let is_of_groups = self.jobs.iter().any(|(_, job)| job.had_only_groups_down());
        let in_group = if is_of_groups { " in some group" } else { "" };
        let mut counts =
            self.jobs.iter().flat_map(|(_, job)| &job.problems).filter_map(|problem| problem.record.working_count());
        let ran_without_working =
            counts.any(|working_count| working_count.running == 0 && working_count.counts_working);
        let adjective = if ran_without_working { "working" } else { self.basis.adjective() };
        // A log shows failed health checks only until an allocation has been healthy once.
        let may_miss_failed_checks = ran_without_working && self.basis != ReportBasis::Live;
        let is_lower_bound = may_miss_failed_checks || self.jobs.iter().any(|(_, job)| job.may_have_been_lower());
        match (self.jobs.len(), self.jobs.iter().filter(|(_, job)| job.was_down()).count()) {
            (0, _) => String::new(),
            (_, 0) => format!("{affected}."),
            (1, _) if is_of_groups => {
                format!("{affected}, and at its worst it had a group with no {adjective} allocation.")
            }
            (1, _) => format!("{affected}, and at its worst it had no {adjective} allocation."),
            (_, down) if is_lower_bound => {
                format!("{affected}, and at least {down} of them had no {adjective} allocation{in_group} at some time.")
            }
            (_, down) => {
                format!("{affected}, and at their worst {down} of them had no {adjective} allocation{in_group}.")
            }
        }
    }

    /// Returns `None` if no job was stopped, and the table would only repeat the incidents.
    pub fn table(&self, divisor: usize) -> Option<ImpactTable> {
        let is_listed = |job: &AffectedJob<'_>| job.incidents.iter().any(|number| *number <= self.last_listed_incident);
        let listed: Vec<_> = self.jobs.iter().filter(|(_, job)| is_listed(job)).collect();
        let stops = &self.mortem.stops;
        if stops.is_empty() && !self.adds_to_incidents(&listed) {
            return None;
        }
        let mut rows = Vec::new();
        for jobs in listed.chunk_by(|(_, a), (_, b)| a.serious_incident == b.serious_incident) {
            let is_folded = listed.len() > FEW_JOBS && jobs.len() > WORST_JOBS + 1;
            let (listed_alone, folded) = jobs.split_at(if is_folded { WORST_JOBS } else { jobs.len() });
            rows.extend(listed_alone.iter().map(|(name, job)| job.row(name, self.clock)));
            if is_folded {
                let folded: Vec<_> = folded.iter().map(|(_, job)| job).collect();
                rows.push(self.shared_row(&folded));
            }
        }
        rows.extend(stops.iter().map(|stop| stop.impact_row(self.clock)));
        let (shown, rest) = Allowance::new(ROWS, divisor).take(&rows);
        let mut notes = self.basis.definition_of_count();
        if stops.is_empty() {
            notes += " The times in which a job was stopped are left out.";
        } else if self.mortem.omits_stops {
            notes += " The other times in which a job was stopped are left out.";
        }
        if !self.mortem.unexamined.is_empty() {
            notes += " The table can lack problems and stops of the time that was not examined.";
        }
        if listed.iter().flat_map(|(_, job)| job.lowest_counts(self.clock.today)).any(|count| count.is_range()) {
            notes += " A range includes the time in which it is unknown whether a lost or unhealthy allocation worked.";
        }
        let problems = listed.iter().flat_map(|(_, job)| &job.problems);
        if problems.flat_map(|problem| problem.all_causes()).any(ProblemCause::is_missed_heartbeat) {
            notes += " The allocations of a failed node count until Nomad misses its heartbeat, so counts from just before \
                      that can be too high, and those times are lower bounds. \
                      A system job is not counted on a node that is down.";
        }
        if !rest.is_empty() {
            notes += &format!(" There is no room for {}.", counted(rest.len(), "more row"));
        }
        if shown.len() < self.jobs.len() + stops.len() {
            notes += " `raftscope report NAME` has the figures of any one job.";
        }
        let fewest = if self.basis == ReportBasis::Live { "Fewest working" } else { "Fewest running" };
        let headings = ["Job", fewest, "Time at that count", "Problems lasted", "From", "To", "Symptoms", "Incident"];
        Some(ImpactTable { headings, rows: shown.to_vec(), notes })
    }

    /// Returns true if a job has a count of its allocations, or shares an incident with another job.
    fn adds_to_incidents(&self, jobs: &[&(String, AffectedJob<'_>)]) -> bool {
        let incidents: Vec<_> = jobs.iter().flat_map(|(_, job)| &job.incidents).collect();
        incidents.iter().collect::<BTreeSet<_>>().len() < incidents.len()
            || jobs.iter().any(|(_, job)| !job.lowest_counts(self.clock.today).is_empty())
    }

    /// Returns one row that sums up several jobs.
    fn shared_row(&self, jobs: &[&AffectedJob<'_>]) -> [String; 8] {
        let fewest = match jobs.iter().filter(|job| job.was_down()).count() {
            0 if jobs.iter().all(|job| job.lowest(None).is_some() && !job.may_have_been_lower()) => {
                "1 or more".to_owned()
            }
            0 => String::new(),
            down if jobs.iter().any(|job| job.may_have_been_lower()) => format!("0 in at least {down} of them"),
            down => format!("0 in {down} of them"),
        };
        let upper_bounds: Option<Vec<_>> = jobs.iter().map(|job| job.length(self.clock.today).most()).collect();
        let lasted = match upper_bounds.and_then(|bounds| bounds.into_iter().max()) {
            Some(longest @ SECOND..) => format!("up to {}", length::words(Length::Exact(longest))),
            Some(longest) => length::words(Length::Exact(longest)),
            None => String::new(),
        };
        let starts = jobs.iter().filter_map(|job| Some(job.problems.first()?.since));
        let from = starts.min_by_key(|since| (since.time, since.index)).map(|since| self.clock.time(since));
        let to = match jobs.iter().filter(|job| job.end().is_none()).count() {
            0 => jobs.iter().filter_map(|job| job.end()).max_by_key(|end| end.index).map(|end| self.clock.time(end)),
            open => Some(format!("{open} still open")),
        };
        let incidents = numbers(jobs.iter().flat_map(|job| &job.incidents).copied().collect::<BTreeSet<_>>());
        let name = counted(jobs.len(), "more job");
        [
            name,
            fewest,
            String::new(),
            lasted,
            from.unwrap_or_default(),
            to.unwrap_or_default(),
            String::new(),
            incidents,
        ]
    }
}

/// The lowest count of a job or of one of its groups, with the time at that count.
struct LowestCount<'g> {
    group: Option<&'g str>,
    capacity: Capacity,
    /// The time for which the count is known to have been that low.
    least: Length,
    /// The time at that count if no allocation of unknown health has worked.
    most: Length,
}

impl LowestCount<'_> {
    /// Returns true if this group had nothing working at a time that the count of its job does not cover.
    fn is_hidden_by(&self, job: &Self) -> bool {
        let is_longer = (self.most.least() - job.most.least()) / SECOND > FIRST_ATTEMPT.as_secs();
        self.capacity.working == 0 && (self.capacity.state() > job.capacity.state() || is_longer)
    }

    fn words(&self, may_have_been_lower: bool) -> String {
        let Capacity { working, wanted, unknown } = self.capacity;
        let group = self.group.map(|name| format!(" in group {name}")).unwrap_or_default();
        match unknown {
            1.. => format!("{working} of {wanted}{group}, and {unknown} unknown"),
            _ if may_have_been_lower => format!("at most {working} of {wanted}{group}"),
            _ => format!("{working} of {wanted}{group}"),
        }
    }

    fn is_range(&self) -> bool {
        self.most.most().is_some() && length::words(self.least) != length::words(self.most)
    }

    fn time(&self) -> String {
        let least = length::words(self.least);
        if self.is_range() { format!("{least} to {}", length::words(self.most)) } else { least }
    }
}

impl AffectedJob<'_> {
    /// Returns the lowest measure of one group, or of the whole job for `None`.
    fn lowest(&self, group: Option<&str>) -> Option<OutageMeasure> {
        self.problems
            .iter()
            .filter_map(|problem| problem.record.lowest(group))
            .min_by_key(|lowest| lowest.capacity.level())
    }

    fn worst_state(&self) -> ServiceState {
        let measures = self.problems.iter().filter_map(|problem| problem.record.lowest(None));
        measures.map(OutageMeasure::worst_state).max().unwrap_or_default()
    }

    fn was_down(&self) -> bool {
        self.worst_state() == ServiceState::Down
    }

    fn had_only_groups_down(&self) -> bool {
        self.was_down() && self.lowest(None).is_some_and(|lowest| lowest.capacity.state() != ServiceState::Down)
    }

    fn lowest_count<'g>(&self, group: Option<&'g str>, now: Mark) -> Option<LowestCount<'g>> {
        let capacity = self.lowest(group)?.capacity;
        let least =
            self.sum_of(group, now, |measure| measure.capacity.is_same_count(capacity), OutageMeasure::nanos_by);
        let most = self.sum_of(
            group,
            now,
            |measure| measure.capacity.is_same_known_count(capacity),
            OutageMeasure::most_nanos_by,
        );
        Some(LowestCount { group, capacity, least, most })
    }

    /// Returns the job's lowest count, and those of the groups whose downtime it would hide, the longest first. The
    /// job's count is left out if those groups are worse off.
    fn lowest_counts(&self, now: Mark) -> Vec<LowestCount<'_>> {
        let Some(job) = self.lowest_count(None, now) else { return Vec::new() };
        let measures = self.problems.iter().filter_map(|problem| problem.record.links.lowest.as_ref());
        let names: BTreeSet<_> = measures.flat_map(|measure| measure.groups.keys()).collect();
        let mut counts: Vec<_> = names.into_iter().filter_map(|name| self.lowest_count(Some(name), now)).collect();
        counts.retain(|group| group.is_hidden_by(&job));
        counts.sort_by_key(|group| Reverse(group.most.least()));
        counts.truncate(WORST_GROUPS);
        if job.capacity.working == 0 || counts.is_empty() {
            counts.insert(0, job);
        }
        counts
    }

    /// Returns the time in which any group was down.
    fn downtime(&self, now: Mark) -> Length {
        self.sum_of(None, now, |_| true, OutageMeasure::downtime_by)
    }

    /// Returns true if fewer allocations may have worked at a time that the evidence does not show.
    fn may_have_been_lower(&self) -> bool {
        let mut counts = self.problems.iter().filter_map(|problem| problem.record.lowest(None));
        !self.was_down() && counts.any(|lowest| lowest.is_partial || lowest.worst_state() == ServiceState::Unknown)
    }

    /// `None` while a problem is open.
    fn end(&self) -> Option<Mark> {
        let ends = self.problems.iter().map(|problem| problem.until).collect::<Option<Vec<_>>>()?;
        ends.into_iter().max_by_key(|until| until.index)
    }

    /// Groups the problems that pass `is_counted` into periods. Problems that overlap share a period, and each period
    /// comes with its end.
    fn periods(&self, now: Mark, is_counted: impl Fn(&Problem) -> bool) -> Vec<(Vec<&Problem>, Mark)> {
        let mut periods: Vec<(Vec<&Problem>, Mark)> = Vec::new();
        for problem in self.problems.iter().filter(|problem| is_counted(problem)) {
            let until = problem.until.unwrap_or(now);
            match periods.last_mut() {
                Some((problems, end)) if problem.since.index < end.index || end.index == now.index => {
                    problems.push(problem);
                    if until.index > end.index {
                        *end = until;
                    }
                }
                _ => periods.push((vec![problem], until)),
            }
        }
        periods
    }

    /// Returns how long the job had any problem.
    fn length(&self, now: Mark) -> Length {
        let mut total = Length::ZERO;
        for (problems, _) in self.periods(now, |_| true) {
            let overlapping: Vec<_> = problems.iter().map(|problem| problem.record.period(now)).collect();
            total = total.plus(Period::covering(&overlapping, now).map_or(Length::ZERO, Period::length));
        }
        total
    }

    /// Returns a predicate such as `was down for 3 min 11 s`. It returns `None` if the job has no counts, if a gap
    /// hides the end of an outage, or if another incident of the job may matter more.
    fn past_outages(&self, now: Mark) -> Option<String> {
        if !self.lowest(None)?.capacity.is_short() {
            return None;
        }
        if self.problems.iter().any(|problem| problem.until.is_none_or(|until| until.or_earlier)) {
            return None;
        }
        let outages: Vec<_> =
            self.problems.iter().copied().filter(|problem| problem.record.links.lowest.is_some()).collect();
        let is_first_start = outages.iter().all(|outage| outage.never_worked);
        let mut important_problems =
            self.problems.iter().filter(|problem| is_first_start || problem.severity == ProblemSeverity::Error);
        if important_problems.any(|problem| outages.iter().all(|outage| outage.incident != problem.incident)) {
            return None;
        }
        let outages = AffectedJob { problems: outages, ..AffectedJob::default() };
        let whole = outages.length(now);
        let down = outages.downtime(now);
        let count = outages.periods(now, |_| true).len();
        let in_group = match self.lowest_counts(now).iter().filter_map(|count| count.group).collect::<Vec<_>>()[..] {
            [] if !self.had_only_groups_down() => String::new(),
            [group] => format!(" in group {group}"),
            _ => " in some group".to_owned(),
        };
        let words = if self.was_down() && (whole.least() - down.least() >= SECOND || !in_group.is_empty()) {
            let outages = match count {
                1 => format!("an outage{}", length::after("of", whole)),
                _ => format!("{count} outages{}", length::after("that lasted", whole)),
            };
            format!("had {outages}, with nothing running{in_group}{}", length::after("for", down))
        } else {
            let (state, time) = match self.worst_state() {
                ServiceState::Down => ("down", down),
                ServiceState::Unknown => {
                    let unknown = |measure: OutageMeasure, end| {
                        measure.times_by(end).map_or(measure.nanos_by(end), |times| times.unknown)
                    };
                    ("of unknown health", outages.sum_of(None, now, |_| true, unknown))
                }
                _ => ("degraded", outages.sum_of(None, now, |_| true, OutageMeasure::short_nanos_by)),
            };
            match count {
                1 => format!("was {state}{}", length::after("for", time)),
                _ => format!("was {state} {count} times{}", length::after("for a total of", time)),
            }
        };
        let ending = outages.problems.last()?.ending.as_ref();
        Some(if ending.is_some_and(|ending| ending.is_given_up()) { words + ", and did not recover" } else { words })
    }

    /// Sums the time that `nanos_by` gives for each outage that passes `is_counted`. Outages that overlap describe the
    /// same allocations, so only the longest of them is added.
    fn sum_of(
        &self,
        group: Option<&str>,
        now: Mark,
        is_counted: impl Fn(OutageMeasure) -> bool,
        nanos_by: fn(OutageMeasure, Mark) -> i64,
    ) -> Length {
        let of_problem = |problem: &&Problem| {
            let measure = problem.record.lowest(group)?;
            let is_partial = measure.is_partial || problem.since.time.is_none();
            // As in `shortfall`, the time before the problem began does not count.
            let end = problem.until.unwrap_or(now);
            let nanos = nanos_by(measure, end).min(end.since(problem.since).unwrap_or(i64::MAX)).max(0);
            Some(Length::measured(nanos, is_partial))
        };
        let longest = |(problems, _): &(Vec<&Problem>, Mark)| {
            problems.iter().filter_map(of_problem).max_by_key(|length| length.least())
        };
        let periods = self.periods(now, |problem| problem.record.lowest(group).is_some_and(&is_counted));
        periods.iter().filter_map(longest).fold(Length::ZERO, Length::plus)
    }

    fn row(&self, name: &str, clock: ReportClock) -> [String; 8] {
        let now = clock.today;
        let counts = self.lowest_counts(now);
        let mut fewest =
            counts.iter().map(|count| count.words(self.may_have_been_lower())).collect::<Vec<_>>().join("; ");
        let mut length = counts.iter().map(LowestCount::time).collect::<Vec<_>>().join("; ");
        // An older ledger does not have the counts of the groups.
        if self.had_only_groups_down() && counts.iter().all(|count| count.group.is_none()) {
            fewest = "0 in some group".to_owned();
            length = length::words(self.downtime(now));
        }
        let symptoms: BTreeSet<_> = self.problems.iter().map(|problem| problem.record.check.noun()).collect();
        let symptoms: Vec<_> = symptoms.into_iter().collect();
        let from = self.problems.first().map(|problem| clock.time(problem.since)).unwrap_or_default();
        let to = self.end().map_or_else(|| "still open".to_owned(), |until| clock.time(until));
        let incidents = numbers(self.incidents.iter().copied());
        [name.to_owned(), fewest, length, length::words(self.length(now)), from, to, symptoms.join(", "), incidents]
    }
}

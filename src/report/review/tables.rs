//! Words the review of a period as sentences and table cells, for both Markdown and HTML. Nothing here is escaped.

use jiff::SignedDuration;

use super::PeriodReview;
use super::runs::ParentReview;
use super::services::{ReviewTimes, ServiceReview};
use crate::cluster::acts::job_name;
use crate::cluster::words::counted;
use crate::cluster::words::times::{self, TimeStyle};
use crate::report::fit::Allowance;
use crate::report::length::two_units;
use crate::types::JobKey;

pub(crate) const TITLE: &str = "Review of the period";
const UNKNOWN: &str = "unknown";
const NONE: &str = "none";
/// A table with more jobs than this folds those that had no problems.
const FEW_JOBS: usize = 30;
const SECOND: SignedDuration = SignedDuration::from_secs(1);

const UNSEEN_CHECKS: &str = "The figures show only that tasks ran. A failing health check leaves no trace in Nomad's \
    log, so a job whose checks were not seen may have failed them while it ran.";
const SERVICE_DEFINITIONS: &str = "A job is down while one of its groups has no running allocation, and degraded while one has \
    too few. \"Ran\" is the share of the covered time in which the job was not down. It leaves out the time before \
    the job existed, a first start that took less than a minute and had no problem, and the time in which the job was \
    stopped, purged, scaled to 0 or without an eligible node. If a group has only allocations that are out of contact or \
    that a deployment has called unhealthy, that time is unknown and left out too. The outages are those of \
    `raftscope doctor --all`, whether the job was down or degraded. A brief replacement is not an outage. If \"Down\" \
    includes such time, \"Outages\" also says how long the job was down in outages alone. Scalings are not deploys.";
const PARENT_DEFINITIONS: &str = "A run counts once, however often Nomad retried it, and belongs to the period in which it \
    ended. The last success can be older than the period.";

pub(crate) struct ReviewTable<const N: usize> {
    pub title: &'static str,
    pub headings: [&'static str; N],
    /// The worst job comes first.
    pub rows: Vec<[String; N]>,
    pub folded: Option<FoldedJobs<N>>,
    /// What the figures mean. Commands are in backticks.
    pub definitions: &'static str,
    /// Which jobs the table leaves out. Each sentence begins with a space, and commands are in backticks.
    pub notes: String,
}

/// The jobs of a large cluster that had no problems.
pub(crate) struct FoldedJobs<const N: usize> {
    pub title: String,
    /// One row that stands for all these jobs.
    pub shared_row: [String; N],
    /// The jobs' own rows, as far as there is room for them.
    pub rows: Vec<[String; N]>,
    pub left_out: usize,
}

/// The figures of a job that has a row in one of the tables.
trait ReviewedJob<const N: usize> {
    const TITLE: &'static str;
    const HEADINGS: [&'static str; N];
    const DEFINITIONS: &'static str;

    fn is_notable(&self) -> bool;
    fn row(&self, name: String) -> [String; N];
    fn shared_row(name: String, jobs: &[&Self]) -> [String; N];
}

impl PeriodReview {
    /// Says which period is reviewed, and how much of it is unknown. Commands are in backticks.
    pub(in crate::report) fn introduction(&self) -> String {
        let mut sentences = self.coverage_sentences();
        if let Some(through) = self.period.unrecorded_through {
            sentences.push(format!(
                "An earlier release wrote this ledger up to entry {through}, and did not record the health of jobs. \
                 `raftscope audit --db` adds it for the entries that the log still has."
            ));
        }
        if self.is_recorded() && self.services.values().any(|job| job.has_checks != Some(false)) {
            sentences.push(UNSEEN_CHECKS.to_owned());
        }
        sentences.join(" ")
    }

    fn coverage_sentences(&self) -> Vec<String> {
        let (Some(from), Some(to)) = (self.period.first.time, self.period.last.time) else {
            return vec![
                "The ledger has no entries with times for this period, so all lengths are unknown.".to_owned(),
            ];
        };
        let mut sentences = vec![format!("The period is {}.", times::span(from, to))];
        let covered = self.clock.total();
        let Some(span) = self.clock.span() else {
            sentences.push("The ledger's record of health covers none of it.".to_owned());
            return sentences;
        };
        let unknown = [
            (span.start.duration_since(from), "at its start"),
            (span.end.duration_since(span.start) - covered, "in gaps"),
            (to.duration_since(span.end), "at its end"),
        ];
        let unknown = unknown.iter().filter(|(time, _)| *time >= SECOND);
        let unknown: Vec<_> = unknown.map(|(time, when)| format!("{} {when}", length(*time))).collect();
        if unknown.is_empty() {
            sentences.push(format!("The ledger covers all of it ({}).", length(covered)));
        } else {
            sentences.push(format!("The ledger covers {} of it.", length(covered)));
            sentences.push(format!("The rest is unknown: {}.", unknown.join(", ")));
            sentences.push("The shares leave that time out, and the counts can be too low.".to_owned());
        }
        sentences
    }

    pub(in crate::report) fn service_table(&self, room: Allowance) -> Option<ReviewTable<8>> {
        let mut jobs: Vec<_> = self.services.iter().collect();
        jobs.sort_by_key(|(_, job)| job.rank());
        self.table(jobs, room)
    }

    pub(in crate::report) fn parent_table(&self, room: Allowance) -> Option<ReviewTable<4>> {
        let mut jobs: Vec<_> = self.parents.iter().collect();
        jobs.sort_by_key(|(_, job)| job.rank());
        self.table(jobs, room)
    }

    /// Returns true if the ledger has the health of jobs for some entry of the period.
    fn is_recorded(&self) -> bool {
        self.period.ranges.last().is_some_and(|range| range.last.index >= self.period.first.index)
    }

    fn table<const N: usize, J: ReviewedJob<N>>(
        &self,
        jobs: Vec<(&JobKey, &J)>,
        mut room: Allowance,
    ) -> Option<ReviewTable<N>> {
        if jobs.is_empty() {
            return None;
        }
        let row = |(key, job): &(&JobKey, &J)| {
            if self.is_recorded() { job.row(job_name(key)) } else { unknown_row(&job_name(key)) }
        };
        let is_folding = jobs.len() > FEW_JOBS && self.is_recorded();
        let (notable, quiet): (Vec<_>, Vec<_>) = jobs.into_iter().partition(|(_, job)| !is_folding || job.is_notable());
        let (shown, rest) = room.take(&notable);
        let mut notes = String::new();
        if !rest.is_empty() {
            notes += &format!(" There is no room for {}.", counted(rest.len(), "more job"));
        }
        if !rest.is_empty() || !quiet.is_empty() {
            notes += " `raftscope report NAME` has the figures of any one job.";
        }
        let mut folded = None;
        if !quiet.is_empty() {
            let title = format!("{} without trouble", counted(quiet.len(), "job"));
            let shared_row = J::shared_row(title.clone(), &quiet.iter().map(|(_, job)| *job).collect::<Vec<_>>());
            let (fitting, left_out) = room.take(&quiet);
            folded = Some(FoldedJobs {
                title,
                shared_row,
                rows: fitting.iter().map(row).collect(),
                left_out: left_out.len(),
            });
        }
        Some(ReviewTable {
            title: J::TITLE,
            headings: J::HEADINGS,
            rows: shown.iter().map(row).collect(),
            folded,
            definitions: J::DEFINITIONS,
            notes,
        })
    }
}

fn unknown_row<const N: usize>(name: &str) -> [String; N] {
    std::array::from_fn(|column| if column == 0 { name } else { UNKNOWN }.to_owned())
}

impl ReviewedJob<8> for ServiceReview {
    const TITLE: &'static str = "Services and system jobs";
    const HEADINGS: [&'static str; 8] =
        ["Job", "Ran", "Down", "Degraded", "Stopped", "Outages", "Deploys", "Health checks"];
    const DEFINITIONS: &'static str = SERVICE_DEFINITIONS;

    fn is_notable(&self) -> bool {
        self.had_problems()
            || self.times.share().is_none()
            || self.times.without_nodes.max(self.times.unknown()) >= SECOND
    }

    fn row(&self, name: String) -> [String; 8] {
        let [ran, down, degraded, stopped] = time_cells(&self.times);
        let mut outages = with_parts(self.outages, &[(self.open_outages, "open")]);
        let in_outages = self.times.down_in_outages;
        if self.outages > 0 && in_outages >= SECOND && length(in_outages) != down {
            outages += &format!(" with {} down", length(in_outages));
        }
        let deploys =
            with_parts(self.deploys.all, &[(self.deploys.failed, "failed"), (self.deploys.reverted, "reverted")]);
        let checks = match self.has_checks {
            Some(true) => "checks not seen",
            Some(false) => NONE,
            None => UNKNOWN,
        };
        [name, ran, down, degraded, stopped, outages, deploys, checks.to_owned()]
    }

    fn shared_row(name: String, jobs: &[&Self]) -> [String; 8] {
        let longest = |time: fn(&ReviewTimes) -> SignedDuration| {
            let longest = jobs.iter().map(|job| time(&job.times)).max().unwrap_or_default();
            if longest < SECOND { length(longest) } else { format!("up to {}", length(longest)) }
        };
        let ran = match jobs.iter().filter_map(|job| job.times.share()).min().unwrap_or_default() {
            lowest @ ..10_000 => format!("at least {}", percent(lowest)),
            whole => percent(whole),
        };
        let deploys: usize = jobs.iter().map(|job| job.deploys.all).sum();
        let down = longest(ReviewTimes::down);
        let degraded = longest(ReviewTimes::degraded);
        let checks = match jobs.iter().filter(|job| job.has_checks == Some(true)).count() {
            0 if jobs.iter().all(|job| job.has_checks.is_some()) => NONE.to_owned(),
            0 => UNKNOWN.to_owned(),
            count => format!("checks of {} not seen", counted(count, "job")),
        };
        [name, ran, down, degraded, longest(|times| times.stopped), "0".to_owned(), deploys.to_string(), checks]
    }
}

fn time_cells(times: &ReviewTimes) -> [String; 4] {
    let ran = match times.share() {
        Some(share) if times.unknown() >= SECOND => {
            format!("{} of {}; unknown for {}", percent(share), length(times.known()), length(times.unknown()))
        }
        Some(share) => format!("{} of {}", percent(share), length(times.known())),
        None if times.unknown().is_positive() => format!("unknown for {}", length(times.unknown())),
        None if times.without_nodes.is_positive() => "had no node".to_owned(),
        None if times.stopped.is_positive() => "was stopped".to_owned(),
        None => return [UNKNOWN; 4].map(str::to_owned),
    };
    let mut stopped = length(times.stopped);
    if times.without_nodes >= SECOND {
        stopped += &format!("; no eligible node for {}", length(times.without_nodes));
    }
    [ran, length(times.down()), length(times.degraded()), stopped]
}

impl ReviewedJob<4> for ParentReview {
    const TITLE: &'static str = "Periodic and parameterized jobs";
    const HEADINGS: [&'static str; 4] = ["Job", "Runs", "Failed", "Last success"];
    const DEFINITIONS: &'static str = PARENT_DEFINITIONS;

    fn is_notable(&self) -> bool {
        self.had_problems()
    }

    fn row(&self, name: String) -> [String; 4] {
        let name = if self.retired.is_some() { format!("{name} (stopped or removed)") } else { name };
        let parts = [(self.under_way, "under way"), (self.stopped, "stopped"), (self.unknown, "with an unknown end")];
        let last_success = match self.last_success {
            Some(end) => end.time.map_or_else(|| format!("entry {}", end.index), |time| TimeStyle::Full.of(time)),
            None => "none recorded".to_owned(),
        };
        [name, with_parts(self.runs(), &parts), self.failed.to_string(), last_success]
    }

    fn shared_row(name: String, jobs: &[&Self]) -> [String; 4] {
        let runs: usize = jobs.iter().map(|job| job.runs()).sum();
        let oldest = jobs.iter().filter_map(|job| job.last_success?.time).min();
        let last_success = oldest.map(|time| format!("{} or later", TimeStyle::Full.of(time)));
        [name, runs.to_string(), "0".to_owned(), last_success.unwrap_or_default()]
    }
}

/// Returns a count with those of its parts that are not 0, as in `5 (1 failed, 2 reverted)`.
fn with_parts(all: usize, parts: &[(usize, &str)]) -> String {
    let parts = parts.iter().filter(|(count, _)| *count > 0);
    let parts: Vec<_> = parts.map(|(count, what)| format!("{count} {what}")).collect();
    if parts.is_empty() { all.to_string() } else { format!("{all} ({})", parts.join(", ")) }
}

pub(super) fn percent(hundredths: i128) -> String {
    match hundredths {
        0 | 10_000 => format!("{}%", hundredths / 100),
        _ => format!("{}.{:02}%", hundredths / 100, hundredths % 100),
    }
}

pub(super) fn length(time: SignedDuration) -> String {
    if time.is_zero() { NONE.to_owned() } else { two_units(time.as_secs()) }
}

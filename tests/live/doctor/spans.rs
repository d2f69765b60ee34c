//! Compares the start, the end, the duration and the lowest count of a problem with the API.

use std::ops::RangeInclusive;

use super::ailments::shortfall;
use super::counterparts::{may_be_unsteady, waits_for_template};
use super::counts::LowestCount;
use super::history::History;
use super::outages::Outages;
use super::record::{Allocation, Deployment, Job, JobKey, SECOND, Sample};
use super::timeline::{Standard, Stretch, Timeline, Window};
use super::tolerances::{GRACE, LATE_START, LOG_LAG, RESUMPTION, ROUNDING};
use super::verdict::{Outcome, clock, require};
use crate::doctor_json::{Moment, Problem};

/// These checks are symptoms of an outage if their job is short.
const SYMPTOMS: [&str; 9] = [
    "allocs_lost",
    "cannot_start",
    "crash_loop",
    "preempted",
    "reschedules_exhausted",
    "task_failed",
    "template_waiting",
    "too_few_running",
    "unplaceable",
];

/// The checks that begin with the failure of a task.
const TASK_FAILURES: [&str; 3] = ["cannot_start", "crash_loop", "task_failed"];

/// Judges the problems of one service or system job.
pub struct JobSpans<'r> {
    history: History<'r>,
    key: &'r JobKey,
    outages: Outages<'r>,
}

impl<'r> JobSpans<'r> {
    pub fn new(history: History<'r>, key: &'r JobKey) -> Self {
        JobSpans { history, key, outages: Outages::new(history, key) }
    }

    fn span(&self, problem: &Problem) -> Window {
        problem.span(self.history.now().time)
    }

    /// The certain outages that the problem covers for longer than a delay of the log would explain.
    fn covered(&self, problem: &Problem) -> impl Iterator<Item = Window> {
        let span = self.span(problem);
        self.outages.certain.iter().copied().filter(move |outage| outage.overlap(span) > LOG_LAG)
    }

    /// Whether the problem says that it is an outage, or has to be one.
    pub fn is_outage(&self, problem: &Problem) -> bool {
        problem.shortfall.is_some()
            || (SYMPTOMS.contains(&problem.lead.check.as_str()) && self.covered(problem).next().is_some())
    }

    pub fn start(&self, problem: &Problem) -> Outcome {
        let since = problem.lead.since.nanos();
        let timeline = &self.outages.timeline;
        let is_new_want = timeline.wants_change(Window { from: since - LATE_START - LOG_LAG, to: since });
        let delay = if is_new_want { LATE_START + LOG_LAG } else { LOG_LAG };
        if let Some(outage) = self.outages.surrounding(since, delay, 0) {
            return Err(format!(
                "it begins at {}, but the job has been short since {}",
                clock(since),
                clock(outage.from)
            ));
        }
        let has_reason = timeline.may_be_short(Window::around(since, delay)) || self.began_with_a_rollout(problem);
        require(has_reason, || format!("it begins at {}, when everything worked and no task failed", clock(since)))
    }

    /// A problem can begin before anything is missing: a canary fails or fits nowhere, or a new version is held up.
    fn began_with_a_rollout(&self, problem: &Problem) -> bool {
        let since = problem.lead.since.nanos();
        let began = |holds: &dyn Fn(&Sample, &Job) -> bool| {
            turns(self.history, since, |sample| sample.job(self.key).is_some_and(|job| holds(sample, job)))
        };
        match problem.first_check() {
            // A system job that has lost its last node lacks nothing that Nomad wants, but it runs nowhere.
            "unplaceable" => began(&|sample, job| {
                let is_wanted = |row: &Allocation| row.is_live() && row.desired_status == "run";
                sample.has_evaluation(job, "blocked")
                    || (job.kind == "system" && !sample.allocations_of(job).any(is_wanted))
            }),
            "waiting_for_scheduler" => {
                began(&|sample, job| sample.is_scheduler_paused && sample.has_evaluation(job, "pending"))
            }
            "template_waiting" => began(&|sample, job| sample.allocations_of(job).any(waits_for_template)),
            check => TASK_FAILURES.contains(&check) && self.outages.failure_near(since).is_some(),
        }
    }

    pub fn end(&self, problem: &Problem) -> Outcome {
        let Some(until) = problem.lead.until.map(Moment::nanos) else {
            let now = self.history.now().time;
            let goes_on =
                self.may_suffer(Window { from: now - GRACE, to: now }) || may_be_unsteady(self.history, self.key);
            return require(goes_on, || "it is open, although the job has recovered".into());
        };
        if let Some(outage) = self.outages.surrounding(until, 0, LOG_LAG) {
            return Err(format!("it ends at {}, within the outage that began at {}", clock(until), clock(outage.from)));
        }
        let is_timely = self.may_suffer(Window::around(until, LOG_LAG));
        require(is_timely, || format!("it ends at {}, but the job had recovered before", clock(until)))
    }

    /// Whether the job may have been short, or had trouble with an allocation that it did not need, such as a canary.
    fn may_suffer(&self, window: Window) -> bool {
        let is_failing = |sample: &Sample| {
            let Some(job) = sample.job(self.key).filter(|job| shortfall(sample, job).is_none()) else { return false };
            let is_ailing = |row: &Allocation| {
                row.desired_status == "run"
                    && row.job_version == job.version
                    && (row.is_down_after_failure(sample) || waits_for_template(row))
            };
            sample.has_evaluation(job, "blocked") || sample.allocations_of(job).any(is_ailing)
        };
        self.outages.timeline.may_be_short(window)
            || self.history.gaps().any(|gap| gap.window().meets(window) && is_failing(gap.before))
    }

    pub fn shortfall(&self, problem: &Problem) -> Outcome {
        let Some(claim) = &problem.shortfall else {
            let was_only_starting = self.covered(problem).all(|outage| self.outages.is_first_start(outage));
            return require(was_only_starting, || "it has no shortfall, although the job was short".into());
        };
        let span = self.span(problem);
        let timeline = &self.outages.timeline;
        let (Ok(working), Ok(wanted)) = (usize::try_from(claim.working), usize::try_from(claim.wanted)) else {
            return Err(format!("its count is {} of {}", claim.working, claim.wanted));
        };
        let seconds = i64::from(claim.seconds.ok_or("its shortfall has no length")?);
        lowest(timeline, span, working, wanted)?;
        let possible = time_at(timeline, span, working, wanted);
        require(possible.contains(&(seconds * SECOND)), || {
            // An open problem gets longer with every moment, and one complaint is enough for it.
            let side = if seconds * SECOND < *possible.start() { "short" } else { "long" };
            let least = possible.start() / SECOND;
            let most = possible.end() / SECOND;
            let numbers = format!(": {seconds} s, not {least} to {most} s");
            let numbers = if problem.open { "" } else { &numbers };
            format!("its time at {working} of {wanted} is too {side}{numbers}")
        })
    }

    pub fn lowest_running(&self, problem: &Problem, count: &LowestCount<'_>) -> Outcome {
        let timeline = Timeline::new(self.history, self.key, Standard::Running, count.group);
        let outcome = lowest(&timeline, self.span(problem), count.running, count.wanted);
        outcome.map_err(|complaint| format!("{complaint}, in {:?}", problem.lead.text))
    }

    /// Whether two problems of the job, both of them outages, are really two.
    pub fn are_distinct(&self, one: &Problem, other: &Problem) -> Outcome {
        let names = || format!("{} since {}", other.lead.check, clock(other.lead.since.nanos()));
        if let Some(outage) = self.covered(one).find(|outage| self.covered(other).any(|same| same == *outage)) {
            return Err(format!("the outage that began at {} is also {}", clock(outage.from), names()));
        }
        let first_failure = |problem: &Problem| {
            let is_failure = TASK_FAILURES.iter().any(|check| problem.involves(check));
            self.outages.failure_near(problem.lead.since.nanos()).filter(|_| is_failure)
        };
        let is_resumed = first_failure(one).zip(first_failure(other)).is_some_and(|(first, second)| {
            let between = Window { from: first.time.min(second.time), to: first.time.max(second.time) };
            first.is_alike(second)
                && between.to - between.from < RESUMPTION
                && !self.outages.timeline.wants_change(between)
        });
        require(!is_resumed, || format!("the same task failed in the same way in {}", names()))
    }
}

fn may_be_at(stretch: &Stretch, present: usize, wanted: usize) -> bool {
    present < wanted && stretch.may_be_short && stretch.present.contains(&present) && stretch.wanted.contains(&wanted)
}

/// The count must have occurred in the span, and no lower one.
fn lowest(timeline: &Timeline, span: Window, present: usize, wanted: usize) -> Outcome {
    let is_lower = |stretch: &&Stretch| stretch.is_surely_short && *stretch.present.end() < present;
    if let Some(lower) = timeline.during(span.widened(-LOG_LAG)).find(is_lower) {
        let count = lower.present.end();
        let time = clock(lower.window.from);
        return Err(format!("the lowest count is not {present} of {wanted}: it was {count} at {time}"));
    }
    let occurred = timeline.during(span.widened(LOG_LAG)).any(|stretch| may_be_at(stretch, present, wanted));
    require(occurred, || format!("the count was never {present} of {wanted} in that time"))
}

/// The bounds of the time that the job spent at this count.
fn time_at(timeline: &Timeline, span: Window, present: usize, wanted: usize) -> RangeInclusive<i64> {
    let total = |fits: &dyn Fn(&Stretch) -> bool| -> i64 {
        timeline.stretches.iter().filter(|stretch| fits(stretch)).map(|stretch| stretch.window.overlap(span)).sum()
    };
    let least = total(&|stretch| {
        stretch.is_surely_short && stretch.present == (present..=present) && stretch.wanted == (wanted..=wanted)
    });
    let most = total(&|stretch| stretch.may_be_short && stretch.present.contains(&present));
    (least - LOG_LAG - ROUNDING).max(0)..=most + LOG_LAG + ROUNDING
}

pub fn duration(history: History<'_>, problem: &Problem) -> Outcome {
    require(problem.open == problem.lead.until.is_none(), || "`open` contradicts `until`".into())?;
    let span = problem.span(history.now().time);
    // The clock variable is dated a little before its entry.
    let margin = if problem.open { ROUNDING + LOG_LAG } else { ROUNDING };
    let seconds = problem.seconds.ok_or("it has no duration")?;
    require(span.from <= span.to + margin && (seconds * SECOND - (span.to - span.from)).abs() <= margin, || {
        format!("{seconds} s is not the time from {} to {}", clock(span.from), clock(span.to))
    })
}

/// Judges the start of a problem other than an outage. Returns `None` if the API has no time for it.
pub fn other_start(history: History<'_>, problem: &Problem) -> Option<Outcome> {
    let since = problem.lead.since.nanos();
    let is_timely = match problem.first_check() {
        "deployment_failed" | "deployment_reverted" => {
            let key = problem.job()?;
            // A deployment can fail and be collected between two samples.
            let may_have_failed = |sample: &Sample, row: &Deployment| {
                sample.deployments.iter().find(|later| later.id == row.id).is_none_or(|later| later.status == "failed")
            };
            let mut gaps = history.gaps().filter(|gap| gap.window().widened(LOG_LAG).contains(since));
            gaps.any(|gap| {
                let is_new_failure = |row: &Deployment| {
                    let before = gap.before.deployments.iter().find(|earlier| earlier.id == row.id);
                    may_have_failed(gap.after, row) && before.is_none_or(|before| before.status != "failed")
                };
                let mut rows = gap.before.deployments.iter().chain(&gap.after.deployments);
                rows.any(|row| row.namespace == key.namespace && row.job == key.id && is_new_failure(row))
            })
        }
        "node_down" => turns(history, since, |sample| node_is_down(sample, &problem.subject.object)),
        "scheduler_paused" => turns(history, since, |sample| sample.is_scheduler_paused),
        check if TASK_FAILURES.contains(&check) => {
            // A loaded client can take seconds to report a failure, and the problem may be dated by that report.
            let is_known = |sample: &Sample, failure: i64| sample.allocations.iter().any(|row| row.failed_at(failure));
            history.failures_of(&problem.job()?).iter().any(|failure| {
                Window::around(since, LOG_LAG).contains(failure.time)
                    || turns(history, since, |sample| is_known(sample, failure.time))
            })
        }
        _ => return None,
    };
    Some(require(is_timely, || format!("it begins at {}, when nothing of the kind happened", clock(since))))
}

/// Judges the end of a problem other than an outage. Returns `None` if the API has no time for it.
pub fn other_end(history: History<'_>, problem: &Problem) -> Option<Outcome> {
    let until = problem.lead.until?.nanos();
    let is_timely = match problem.lead.check.as_str() {
        // The problem of a collected node lasts as long as a job suffers from its loss.
        "node_down" if history.newest_first().all(|sample| sample.node(&problem.subject.object).is_some()) => {
            turns(history, until, |sample| !node_is_down(sample, &problem.subject.object))
        }
        "scheduler_paused" => turns(history, until, |sample| !sample.is_scheduler_paused),
        _ => return None,
    };
    Some(require(is_timely, || format!("it ends at {}, when nothing of the kind happened", clock(until))))
}

fn node_is_down(sample: &Sample, name: &str) -> bool {
    sample.node(name).is_some_and(|node| ["down", "disconnected"].contains(&node.status.as_str()))
}

/// Whether something can have become true at this time.
fn turns(history: History<'_>, time: i64, holds: impl Fn(&Sample) -> bool) -> bool {
    history.gaps().any(|gap| gap.window().widened(LOG_LAG).contains(time) && !holds(gap.before) && holds(gap.after))
}

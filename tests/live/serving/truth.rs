//! Decides for each tick whether a job answered, and whether the log could show that.
//!
//! The replies decide whether a group was up. The plan and Nomad's API decide whether the log has a trace of it, and
//! `doctor` has no say in either. The decision is made anew for each moment that `doctor` is asked about, from the
//! events that the API had shown by then, because a late verdict or a returning client also reveals the past.

use super::record::{Allocation, Event, JobRecord, Reply, Sample, Status, Tick};
use super::situation::Situation;
use super::tolerances::{FAILING_CHECKS, LOG_LAG, SHORTEST_OUTAGE, STEADY_RUN, latest_stop, usual_stop};

/// The state of an allocation, a group or a job in one tick. A job has the last state in this order that any of its
/// groups has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// It answered, and the log does not say otherwise.
    Up,
    /// It answered, but a report or a check had not yet confirmed that.
    UpUnconfirmed,
    /// It answered, but it was lost, and its client has not reported since.
    UpWithoutTrace,
    /// It did not answer, because its process was still starting or because the group had never been up.
    Starting,
    /// It did not answer, in an outage that is too short to be listed.
    DownBriefly,
    /// It did not answer, and a check or a heartbeat had yet to reveal that.
    DownUnnoticed,
    /// It did not answer, and nothing would ever put that into the log.
    DownWithoutTrace,
    /// It did not answer, and the log shows that it did not work or that its state was unknown.
    Down,
}

/// The states of one job, from the start of the run to one moment.
pub struct Truth<'a> {
    pub ticks: &'a [Tick],
    /// One state for each tick.
    pub states: Vec<State>,
    pub has_checks: bool,
}

impl<'a> Truth<'a> {
    /// The last of the ticks is the moment.
    pub fn of(job: &JobRecord, ticks: &'a [Tick]) -> Self {
        let mut states = vec![State::Up; ticks.len()];
        for group in &job.situation.groups {
            let of_group = GroupHistory::new(job, &group.name, ticks).states();
            for (state, group_state) in states.iter_mut().zip(of_group) {
                *state = group_state.max(*state);
            }
        }
        Truth { ticks, states, has_checks: job.situation.check.is_some() }
    }

    /// Returns the time in which the job was surely in one of the wanted states.
    pub fn least_time(&self, is_wanted: impl Fn(State) -> bool) -> i64 {
        least_time(&self.states, self.ticks, is_wanted)
    }

    /// Returns the longest time in which the job can have been in one of the wanted states.
    pub fn most_time(&self, is_wanted: impl Fn(State) -> bool) -> i64 {
        let last = self.ticks.len() - 1;
        let length = |stretch: &Stretch| {
            self.ticks[(stretch.last + 1).min(last)].to - self.ticks[stretch.first.saturating_sub(1)].from
        };
        stretches(&self.states, is_wanted).iter().map(length).sum()
    }
}

/// The numbers of the first and the last of some consecutive ticks.
pub struct Stretch {
    pub first: usize,
    pub last: usize,
}

pub fn stretches(states: &[State], is_wanted: impl Fn(State) -> bool) -> Vec<Stretch> {
    let mut stretches: Vec<Stretch> = Vec::new();
    for tick in (0..states.len()).filter(|tick| is_wanted(states[*tick])) {
        match stretches.last_mut() {
            Some(stretch) if stretch.last + 1 == tick => stretch.last = tick,
            _ => stretches.push(Stretch { first: tick, last: tick }),
        }
    }
    stretches
}

/// Returns the outages that the log shows. A start of a process that then fails does not interrupt an outage.
pub fn outages(states: &[State]) -> Vec<Stretch> {
    let mut outages = stretches(states, |state| matches!(state, State::Down | State::Starting));
    outages.retain(|outage| states[outage.first..=outage.last].contains(&State::Down));
    outages
}

fn least_time(states: &[State], ticks: &[Tick], is_wanted: impl Fn(State) -> bool) -> i64 {
    let length = |stretch: &Stretch| (ticks[stretch.last].from - ticks[stretch.first].to).max(0);
    stretches(states, is_wanted).iter().map(length).sum()
}

/// The time from one start of a task to its end.
struct TaskRun<'a> {
    allocation: &'a Allocation,
    start: i64,
    /// The event that ended the run.
    end: Option<&'a Event>,
}

impl TaskRun<'_> {
    /// Returns the time at which `check_restart` stopped the run.
    fn stop_by_check(&self) -> Option<i64> {
        let end = self.end?;
        (end.kind == "Restart Signaled" && end.message.contains("unhealthy")).then_some(end.time)
    }
}

/// What the samples and the API had shown about one group by the last of the ticks.
struct GroupHistory<'a> {
    situation: &'a Situation,
    ticks: &'a [Tick],
    allocations: Vec<&'a Allocation>,
    /// The runs of all allocations, in the order of their starts.
    runs: Vec<TaskRun<'a>>,
}

impl<'a> GroupHistory<'a> {
    fn new(job: &'a JobRecord, group: &str, ticks: &'a [Tick]) -> Self {
        let allocations: Vec<&Allocation> = job.allocations.iter().filter(|row| row.group == group).collect();
        let mut runs = Vec::new();
        for &allocation in &allocations {
            let events: Vec<&Event> = known_events(allocation, ticks).collect();
            for (position, start) in events.iter().enumerate().filter(|(_, event)| event.kind == "Started") {
                let is_end = |event: &&Event| ["Restart Signaled", "Killing", "Terminated"].contains(&&*event.kind);
                runs.push(TaskRun {
                    allocation,
                    start: start.time,
                    end: events[position..].iter().copied().find(is_end),
                });
            }
        }
        runs.sort_by_key(|run| run.start);
        GroupHistory { situation: &job.situation, ticks, allocations, runs }
    }

    fn states(&self) -> Vec<State> {
        let mut states: Vec<State> = (0..self.ticks.len()).map(|tick| self.state(tick)).collect();
        let answers = |state: &State| matches!(state, State::Up | State::UpUnconfirmed | State::UpWithoutTrace);
        let first_up = states.iter().position(answers).unwrap_or(states.len());
        states[..first_up].fill(State::Starting);
        for Stretch { first, last } in outages(&states) {
            let states = &mut states[first..=last];
            let ticks = &self.ticks[first..=last];
            if least_time(states, ticks, |state| state == State::Down) < SHORTEST_OUTAGE + LOG_LAG {
                states.fill(State::DownBriefly);
            }
        }
        states
    }

    /// A group is as well off as its best allocation. It is `Down` only if the log shows that for every allocation.
    fn state(&self, tick: usize) -> State {
        let states = self.allocations.iter().map(|allocation| self.state_of(allocation, tick));
        states.min().unwrap_or(State::Down)
    }

    fn state_of(&self, allocation: &Allocation, tick: usize) -> State {
        let Some(Sample(status, reply)) = allocation.sample(tick) else { return State::Down };
        let is_current = |run: &&TaskRun<'_>| run.allocation.id == allocation.id && run.start <= self.ticks[tick].to;
        let run = self.runs.iter().rfind(is_current);
        match (status, reply, run) {
            (Status::Lost, Reply::Ok, _) if !self.has_reported_after_loss(allocation) => State::UpWithoutTrace,
            (Status::Inactive, Reply::Ok, _) | (_, Reply::Ok, None) => State::UpUnconfirmed,
            (_, Reply::Ok, Some(run)) if self.may_seem_to_fail(run, tick) => State::UpUnconfirmed,
            (_, Reply::Ok, _) => State::Up,
            (Status::Running, Reply::Silence, Some(run)) if self.has_replied(run, tick) => State::DownUnnoticed,
            (Status::Running, Reply::Silence, _) | (Status::Running, _, None) => State::Starting,
            (Status::Running, Reply::Unavailable, Some(run)) => self.state_of_failing(run),
            _ => State::Down,
        }
    }

    /// Returns the state of a task that runs, and answers with 503.
    fn state_of_failing(&self, run: &TaskRun<'_>) -> State {
        if self.situation.check.is_none() {
            return State::DownWithoutTrace;
        }
        let has_missed_deadline = self.verdict(run.allocation).is_some_and(|event| event.message.contains("deadline"));
        if has_missed_deadline || self.continues_outage(run) {
            return State::Down;
        }
        if self.situation.fault.is_deploy() || self.situation.check_restart().is_some() {
            return State::DownUnnoticed;
        }
        State::DownWithoutTrace
    }

    /// True if the check stopped the previous run, and this run has neither worked nor outlasted the check. A check
    /// can be late on a busy client, and a run that outlasts it then looks like a recovery in the log.
    fn continues_outage(&self, run: &TaskRun<'_>) -> bool {
        let Some(restart) = self.situation.check_restart() else { return false };
        let follows_stop = self.previous(run).is_some_and(|previous| previous.stop_by_check().is_some());
        let has_worked = self.replies(run).any(|(_, reply)| reply == Reply::Ok);
        follows_stop && !has_worked && self.length(run) <= usual_stop(restart)
    }

    /// True if the log gives a reason to think that a task did not work in a tick in which it answered.
    fn may_seem_to_fail(&self, run: &TaskRun<'_>, tick: usize) -> bool {
        // The task passed its check too late for its deadline.
        if self.verdict(run.allocation).is_some_and(|verdict| tick <= verdict.tick) {
            return true;
        }
        let stop = run.stop_by_check();
        if stop.is_some_and(|stop| stop - self.ticks[tick].to <= FAILING_CHECKS) {
            return true;
        }
        if self.previous(run).is_none() {
            return false;
        }
        // A run that follows another may have to prove itself first.
        let trial = self.situation.check_restart().map_or(STEADY_RUN, |restart| latest_stop(restart).max(STEADY_RUN));
        self.length(run) < trial + LOG_LAG
    }

    /// Returns the event with which the client called the allocation unhealthy.
    fn verdict(&self, allocation: &'a Allocation) -> Option<&'a Event> {
        known_events(allocation, self.ticks).find(|event| event.kind == "Alloc Unhealthy")
    }

    /// True if the client has returned, and has reported the end of the lost allocation's task.
    fn has_reported_after_loss(&self, allocation: &Allocation) -> bool {
        let Some(position) = allocation.samples.iter().position(|sample| sample.0 == Status::Lost) else {
            return false;
        };
        let loss = allocation.first_tick + position;
        known_events(allocation, self.ticks).any(|event| event.tick > loss && event.kind == "Terminated")
    }

    /// Returns the run before this one, in the same allocation or in the allocation that it replaced.
    fn previous(&self, run: &TaskRun<'_>) -> Option<&TaskRun<'a>> {
        self.runs.iter().rfind(|other| other.allocation.name == run.allocation.name && other.start < run.start)
    }

    /// Returns the end of a run, or the present moment if it has not ended.
    fn end(&self, run: &TaskRun<'_>) -> i64 {
        run.end.map_or(self.ticks[self.ticks.len() - 1].to, |end| end.time)
    }

    fn length(&self, run: &TaskRun<'_>) -> i64 {
        self.end(run) - run.start
    }

    fn has_replied(&self, run: &TaskRun<'_>, before: usize) -> bool {
        self.replies(run).any(|(tick, reply)| tick < before && reply != Reply::Silence)
    }

    /// Returns the replies during a run, with the numbers of their ticks.
    fn replies(&self, run: &TaskRun<'_>) -> impl Iterator<Item = (usize, Reply)> {
        let start = run.start;
        let end = self.end(run);
        let during = self.ticks.iter().enumerate().filter(move |(_, tick)| start <= tick.from && tick.to <= end);
        during.filter_map(|(number, _)| Some((number, run.allocation.sample(number)?.1)))
    }
}

/// Returns the events that the API had shown by the last of the ticks.
fn known_events<'a>(allocation: &'a Allocation, ticks: &[Tick]) -> impl Iterator<Item = &'a Event> {
    allocation.events.iter().filter(|event| event.tick < ticks.len())
}

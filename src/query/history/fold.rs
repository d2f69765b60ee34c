//! Folds the repeats of an act into one line of a table.
//!
//! An act takes hundreds of bytes, and a long log has hundreds of thousands. So the acts stay in their vector, and
//! everything else refers to them by position.

use std::collections::{HashMap, HashSet};
use std::hash::{Hash, Hasher};

use jiff::SignedDuration;

use super::patterns::{ActInstance, ActPatterns};
use super::routines::{FoldedRoutines, fold_routines};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::tasks::RestartReason;
use crate::cluster::acts::{
    Act, ActSummary, Action, AllocAction, Effect, JobAction, JobPart, Scope, ShortfallOutcome, Target, TargetKind,
};
use crate::cluster::words::{self, Event, RepeatCount};
use crate::fsm::id::Id;

/// Fewer repeats keep their own lines, with their times and indexes.
const MIN_REPEATS: usize = 3;

/// With other lines between them, repeats are folded only if each comes this soon after the one before it.
const LONGEST_PAUSE: SignedDuration = SignedDuration::from_secs(60);

/// An act, with the count of its repeats if they are folded into it.
pub struct Folded {
    pub act: Act,
    repeats: Option<RepeatCount>,
}

impl Folded {
    pub fn event(&self) -> Event {
        let mut event = Event::from(&self.act);
        if let Some(count) = &self.repeats {
            event.text += &words::repeats(count, self.act.at);
        }
        event
    }
}

impl From<Act> for Folded {
    fn from(act: Act) -> Self {
        Folded { act, repeats: None }
    }
}

/// The positions of the acts of a series, in order. It is never empty.
pub(super) type RepeatSeries = Vec<usize>;

/// Compares acts by the object that they are about. It builds the names on demand, because most objects have one act.
struct SeriesObject<'a>(&'a Act);

impl SeriesObject<'_> {
    fn key(&self) -> (TargetKind, [String; 3]) {
        let Target { kind, namespace, job, object, .. } = self.0.target();
        // Each attempt to place a job is another evaluation, and so is each answer to a request.
        let (kind, object) = match self.0 {
            act if is_failed_placement(act) => (TargetKind::Job, String::new()),
            act if is_answer(act) => (kind, String::new()),
            _ => (kind, object),
        };
        (kind, [namespace, job, object])
    }
}

impl PartialEq for SeriesObject<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for SeriesObject<'_> {}

impl Hash for SeriesObject<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.key().hash(state);
    }
}

/// Each series of repeats becomes one line, in the place of the first. Any other act on the same object ends a series.
///
/// Clients' reports about tasks are folded over all allocations of a job instead, however long the pauses are. Such a
/// series ends with an act that a person sent about the job, or with a line that is too detailed for the job's history.
///
/// After that, `routines.rs` joins the lines that keep returning.
pub fn fold(mut acts: Vec<Act>) -> impl Iterator<Item = Folded> {
    put_kills_first(&mut acts);
    remove_restated_failures(&mut acts);
    let patterns = ActPatterns::new(&acts);
    let mut all_series = Vec::new();
    for series in find_series(&acts, &patterns) {
        if series.len() >= MIN_REPEATS {
            all_series.push(series);
        } else {
            all_series.extend(series.into_iter().map(|line| vec![line]));
        }
    }
    let FoldedRoutines { series: all_series, closing } = fold_routines(all_series, &acts, &patterns);
    let mut counts = HashMap::new();
    let mut is_repeat = vec![false; acts.len()];
    for series in all_series {
        counts.insert(series[0], count_repeats(&series, &acts));
        for &line in &series[1..] {
            is_repeat[line] = true;
        }
    }
    for line in closing {
        is_repeat[line] = false;
    }
    acts.into_iter().enumerate().filter(move |(line, _)| !is_repeat[*line]).map(move |(line, mut act)| {
        // The repeats took different times, so a folded line shows no duration.
        let repeats = counts.remove(&line);
        if repeats.is_some()
            && let Action::Alloc(_, AllocAction::Ended { nanos, .. })
            | Action::Job(_, JobAction::RunEnded { nanos, .. }) = &mut act.action
        {
            *nanos = None;
        }
        Folded { act, repeats }
    })
}

/// Sorts the acts into series by the rules of [`fold`]. Every act is in exactly one series.
fn find_series(acts: &[Act], patterns: &ActPatterns<'_>) -> Vec<RepeatSeries> {
    let mut all_series: Vec<RepeatSeries> = Vec::new();
    // Both maps hold positions in `all_series`. Task reports are listed by their job and then by their pattern.
    let mut latest_series: HashMap<SeriesObject<'_>, usize> = HashMap::new();
    let mut report_series: HashMap<[String; 2], HashMap<u64, usize>> = HashMap::new();
    let mut line_after_answer = None;
    for (line, act) in acts.iter().enumerate() {
        if act.is_gap() {
            latest_series.clear();
            report_series.clear();
        }
        let Target { namespace, job, .. } = act.target();
        let job_key = [namespace, job];
        if is_common_report(act) {
            let report = patterns.at(line);
            let at = *report_series.entry(job_key).or_default().entry(report).or_insert(all_series.len());
            match all_series.get_mut(at) {
                Some(series) => series.push(line),
                None => all_series.push(vec![line]),
            }
            continue;
        }
        if act.listed_in() != Scope::Job {
            report_series.remove(&job_key);
        }
        let at = latest_series.entry(SeriesObject(act)).or_insert(all_series.len());
        // Requests and their answers take turns, so neither interrupts a series of the other.
        let is_answered = is_answer(act) || line_after_answer == Some(line);
        if is_answer(act) {
            line_after_answer = Some(line + 1);
        }
        let continues = |series: &&mut RepeatSeries| {
            series.last().is_some_and(|&before| {
                let last = &acts[before];
                repeats(act, last)
                    && (line - before <= 1 + usize::from(is_answered) || is_within(LONGEST_PAUSE, act, last))
            })
        };
        match all_series.get_mut(*at).filter(continues) {
            Some(series) => series.push(line),
            None => {
                *at = all_series.len();
                all_series.push(vec![line]);
            }
        }
    }
    all_series
}

fn count_repeats(series: &[usize], acts: &[Act]) -> RepeatCount {
    let mut count = RepeatCount { total_nanos: Some(0), ..RepeatCount::default() };
    let mut instances = HashSet::new();
    for act in series.iter().map(|&line| &acts[line]) {
        let (times, nanos) = match &act.action {
            Action::Summary(_, ActSummary::Shortfall(shortfall)) => match shortfall.outcome {
                ShortfallOutcome::Lasted { nanos } => (shortfall.times, nanos),
                _ => (shortfall.times, None),
            },
            _ => (1, None),
        };
        count.times = count.times.saturating_add(times);
        count.total_nanos = count.total_nanos.zip(nanos).map(|(total, nanos)| total.saturating_add(nanos));
        count.last = act.at;
        instances.extend(ActInstance::of(act));
    }
    count.instances = instances.len();
    count.instance_kind = instances.iter().next().map(|instance| instance.kind);
    count
}

/// Returns true for an act that many allocations of a job can have.
fn is_common_report(act: &Act) -> bool {
    let Action::Alloc(JobPart { job: Some(_), .. }, action) = &act.action else { return false };
    match action {
        AllocAction::TaskRestart(_) | AllocAction::Unhealthy(_) | AllocAction::Ended { .. } => true,
        AllocAction::TaskIssue(issue) => issue.is_last_repeat,
        _ => false,
    }
}

/// One report can have both the kill of a task and the end of its allocation. The kill is the later act, to keep the
/// IDs of the others, but it happened first.
fn put_kills_first(acts: &mut [Act]) {
    let is_kill =
        |act: &Act| act.effect == Effect::Applied && matches!(act.action, Action::Alloc(_, AllocAction::TaskKill(_)));
    for entry in acts.chunk_by_mut(|a, b| a.at.index == b.at.index) {
        entry.sort_by_key(|act| !is_kill(act));
    }
}

/// Leaves out a failure if the line of its restart says the same. A client can report the restart in a later entry.
fn remove_restated_failures(acts: &mut Vec<Act>) {
    let mut unanswered: HashMap<(&Id, &str), Vec<(usize, &TaskIssue)>> = HashMap::new();
    let mut restated = HashSet::new();
    for (line, act) in acts.iter().enumerate() {
        match &act.action {
            _ if act.is_gap() => unanswered.clear(),
            Action::Alloc(alloc, AllocAction::TaskIssue(issue)) => {
                unanswered.entry((&alloc.id, &issue.task)).or_default().push((line, &issue.what));
            }
            Action::Alloc(alloc, AllocAction::TaskRestart(restart))
                if restart.reason == Some(RestartReason::Crash) && act.effect == Effect::Applied =>
            {
                let failures = unanswered.entry((&alloc.id, &restart.task)).or_default();
                if let Some(position) = failures.iter().position(|(_, what)| Some(*what) == restart.issue.as_ref()) {
                    restated.insert(failures.remove(position).0);
                }
            }
            _ => {}
        }
    }
    let mut line = 0;
    acts.retain(|_| {
        let is_restated = restated.contains(&line);
        line += 1;
        !is_restated
    });
}

fn repeats(act: &Act, last: &Act) -> bool {
    let is_same = match (&act.action, &last.action) {
        // Each election has its own term, and each gap its own end.
        (Action::Cluster(_), _) => false,
        (Action::Eval(_, eval), Action::Eval(_, last)) => eval == last,
        (Action::Released(event), Action::Released(last)) if is_failed_placement(act) => {
            event.placement_failure() == last.placement_failure()
        }
        (action, last) => action == last,
    };
    is_same && (&act.sender, act.effect, act.validity) == (&last.sender, last.effect, last.validity)
}

fn is_answer(act: &Act) -> bool {
    matches!(&act.action, Action::Eval(_, eval) if eval.answer.is_some())
}

fn is_failed_placement(act: &Act) -> bool {
    match &act.action {
        Action::Eval(_, eval) => !eval.unplaced.is_empty(),
        Action::Released(event) => event.placement_failure().is_some(),
        _ => false,
    }
}

pub(super) fn is_within(limit: SignedDuration, act: &Act, last: &Act) -> bool {
    act.at.time.zip(last.at.time).is_some_and(|(now, then)| now.time.duration_since(then.time) <= limit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::acts::placement::{Obstacle, UnplacedGroup};
    use crate::cluster::acts::senders::Sender;
    use crate::cluster::acts::{ClusterAction, EvalAction, JobTarget, Stamp};
    use crate::fsm::id::Word;
    use crate::replay::clock::EntryTime;
    use crate::types::{Index, JobKey};

    fn at(second: u64, action: Action) -> Act {
        let time = EntryTime::of_nanos(i64::try_from(1_800_000_000 + second).unwrap() * 1_000_000_000);
        Act::new(Stamp { index: Index(second), time, ..Stamp::default() }, Sender::Unnamed, action)
    }

    fn job(second: u64, id: &str, action: JobAction) -> Act {
        at(second, Action::Job(JobTarget { key: JobKey::canonical("default", id), parent: None }, action))
    }

    fn evaluated(second: u64, id: &str) -> Act {
        job(second, id, JobAction::Evaluated)
    }

    fn indexes(acts: impl IntoIterator<Item = Act>) -> Vec<u64> {
        fold(acts.into_iter().collect()).map(|line| line.act.at.index.0).collect()
    }

    #[test]
    fn repeats_are_one_line_with_a_count() {
        let lines =
            fold(vec![evaluated(1, "a"), evaluated(2, "b"), evaluated(3, "a"), evaluated(601, "b"), evaluated(9, "a")]);
        let texts: Vec<_> = lines.map(|line| line.event().sentence()).collect();
        let folded = "a evaluation requested (3 times in 8 s, the last at entry 9)";
        assert_eq!(texts, [folded, "b evaluation requested", "b evaluation requested"]);
    }

    #[test]
    fn a_pause_ends_a_series_only_if_something_happens_in_it() {
        assert_eq!(indexes([1, 500, 900].map(|second| evaluated(second, "a"))), [1]);
        let acts = [evaluated(1, "a"), evaluated(2, "a"), evaluated(3, "b"), evaluated(900, "a")];
        assert_eq!(indexes(acts), [1, 2, 3, 900]);
    }

    #[test]
    fn another_act_or_sender_ends_a_series() {
        let acts = [evaluated(1, "a"), evaluated(2, "a"), job(3, "a", JobAction::Stopped), evaluated(4, "a")];
        assert_eq!(indexes(acts), [1, 2, 3, 4]);
        let acts = [evaluated(1, "a"), Act { sender: Sender::Server, ..evaluated(2, "a") }, evaluated(3, "a")];
        assert_eq!(indexes(acts), [1, 2, 3]);
    }

    #[test]
    fn evaluations_that_fail_to_place_a_job_alike_are_repeats() {
        let unplaced = |second: u64, obstacle| {
            let unplaced = vec![UnplacedGroup { name: "app".to_owned(), obstacles: vec![obstacle] }];
            let eval = EvalAction { status: Word::new("complete"), unplaced, ..EvalAction::default() };
            at(
                second,
                Action::Eval(JobPart::of(&Id::new(&second.to_string()), &JobKey::canonical("default", "a")), eval),
            )
        };
        let acts = [1, 2, 3].map(|second| unplaced(second, Obstacle::NoNodes));
        assert_eq!(indexes(acts.into_iter().chain([unplaced(4, Obstacle::Quota("cpu".to_owned()))])), [1, 4]);
    }

    #[test]
    fn few_elections_keep_their_lines() {
        assert_eq!(indexes([1, 2, 3].map(|second| at(second, Action::Cluster(ClusterAction::Elected)))), [1, 2, 3]);
    }
}

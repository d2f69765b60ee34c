//! Folds the repeats of an act into one line of a table.

use std::collections::HashMap;

use jiff::SignedDuration;

use crate::acts::{Act, Action, Stamp, Target, TargetKind};
use crate::words::{self, Event};

/// Fewer repeats keep their own lines, with their times and indexes.
const FEWEST: usize = 3;

/// With other lines between them, repeats are folded only if each comes this soon after the one before it.
const LONGEST_PAUSE: SignedDuration = SignedDuration::from_secs(60);

/// An act that stands for its repeats.
pub struct Folded {
    pub act: Act,
    /// Including the act itself.
    times: usize,
    last: Stamp,
}

impl Folded {
    pub fn event(&self) -> Event {
        let mut event = Event::from(&self.act);
        if self.times > 1 {
            event.text += &words::repeats(self.times, self.act.at, self.last);
        }
        event
    }
}

impl From<Act> for Folded {
    fn from(act: Act) -> Self {
        Folded { times: 1, last: act.at, act }
    }
}

/// Each series of repeats becomes one line, in the place of the first. Any other act on the same object ends a series.
pub fn fold(acts: Vec<Act>) -> Vec<Folded> {
    let mut all_series: Vec<Vec<(usize, Act)>> = Vec::new();
    let mut latest: HashMap<(TargetKind, [String; 3]), usize> = HashMap::new();
    for (line, act) in acts.into_iter().enumerate() {
        if act.is_gap() {
            latest.clear();
        }
        let Target { kind, namespace, job, object, .. } = act.target();
        // Each try to place a job is another evaluation.
        let (kind, object) = if is_failed_placement(&act) { (TargetKind::Job, String::new()) } else { (kind, object) };
        let at = latest.entry((kind, [namespace, job, object])).or_insert(all_series.len());
        let goes_on = |series: &&mut Vec<(usize, Act)>| {
            series
                .last()
                .is_some_and(|(before, last)| repeats(&act, last) && (before + 1 == line || is_soon(&act, last)))
        };
        match all_series.get_mut(*at).filter(goes_on) {
            Some(series) => series.push((line, act)),
            None => {
                *at = all_series.len();
                all_series.push(vec![(line, act)]);
            }
        }
    }
    let mut lines = Vec::new();
    for series in all_series {
        let times = series.len();
        match series.last().map(|(_, act)| act.at).filter(|_| times >= FEWEST) {
            Some(last) => {
                lines.extend(series.into_iter().take(1).map(|(line, act)| (line, Folded { act, times, last })))
            }
            None => lines.extend(series.into_iter().map(|(line, act)| (line, act.into()))),
        }
    }
    lines.sort_by_key(|(line, _)| *line);
    lines.into_iter().map(|(_, folded)| folded).collect()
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
    is_same && (&act.sender, act.effect, act.standing) == (&last.sender, last.effect, last.standing)
}

fn is_failed_placement(act: &Act) -> bool {
    match &act.action {
        Action::Eval(_, eval) => !eval.unplaced.is_empty(),
        Action::Released(event) => event.placement_failure().is_some(),
        _ => false,
    }
}

fn is_soon(act: &Act, last: &Act) -> bool {
    act.at.time.zip(last.at.time).is_some_and(|(now, then)| now.time.duration_since(then.time) <= LONGEST_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acts::placement::{Obstacle, UnplacedGroup};
    use crate::acts::senders::Sender;
    use crate::acts::{ClusterAction, EvalAction, JobAction, JobPart, JobTarget, job_key};
    use crate::fsm::id::{Id, Word};
    use crate::replay::clock::EntryTime;
    use crate::types::Index;

    fn at(second: u64, action: Action) -> Act {
        let time = EntryTime::of_nanos(i64::try_from(1_800_000_000 + second).unwrap() * 1_000_000_000);
        Act::new(Stamp { index: Index(second), time, ..Stamp::default() }, Sender::Unnamed, action)
    }

    fn job(second: u64, id: &str, action: JobAction) -> Act {
        at(second, Action::Job(JobTarget { key: job_key("default", id), parent: None }, action))
    }

    fn evaluated(second: u64, id: &str) -> Act {
        job(second, id, JobAction::Evaluated)
    }

    fn indexes(acts: impl IntoIterator<Item = Act>) -> Vec<u64> {
        fold(acts.into_iter().collect()).iter().map(|line| line.act.at.index.0).collect()
    }

    #[test]
    fn repeats_are_one_line_with_a_count() {
        let lines =
            fold(vec![evaluated(1, "a"), evaluated(2, "b"), evaluated(3, "a"), evaluated(601, "b"), evaluated(9, "a")]);
        let texts: Vec<_> = lines.iter().map(|line| line.event().sentence()).collect();
        let folded = "a evaluated by request (3 times in 8 s, the last at entry 9)";
        assert_eq!(texts, [folded, "b evaluated by request", "b evaluated by request"]);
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
            at(second, Action::Eval(JobPart::of(&Id::new(&second.to_string()), &job_key("default", "a")), eval))
        };
        let acts = [1, 2, 3].map(|second| unplaced(second, Obstacle::NoNodes));
        assert_eq!(indexes(acts.into_iter().chain([unplaced(4, Obstacle::Quota("cpu".to_owned()))])), [1, 4]);
    }

    #[test]
    fn elections_keep_their_lines() {
        assert_eq!(indexes([1, 2, 3].map(|second| at(second, Action::Cluster(ClusterAction::Elected)))), [1, 2, 3]);
    }
}

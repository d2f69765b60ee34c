//! Tasks are restarted again and again although nobody asks for it, even if the job is up at this moment.

use super::*;
use crate::cluster::acts::tasks::RestartReason;
use crate::cluster::health::restart_history::{RestartTally, RestartTrigger};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FrequentRestarts {
    tasks: NameList,
    /// The restarts of all these tasks, in all allocations.
    count: usize,
    /// True if the evidence may lack some restarts of the series.
    is_partial: bool,
    /// The time from the first restart to the last.
    nanos: i64,
    /// Why the last restart happened.
    last: RestartTrigger,
    /// True if all restarts had the same reason.
    has_one_reason: bool,
}

impl Check for FrequentRestarts {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "keep restarting", past: "kept restarting" }),
        rank: CheckRank::Result,
        is_series: true,
        covered_by: Some(CheckId::CrashLoop),
        ..CheckInfo::new("frequent_restarts")
    };
    const GATE: GateRole = GateRole::JudgedByAllocations;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::AtLastEvent,
        ending: Ending::WithSigns(|_| vec![EndingSign::NewVersion, EndingSign::JobStopped, EndingSign::Gap]),
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let allocs = job.tracked.allocs.restarting_often.iter().filter_map(|id| job.cluster.alloc(id));
        let tasks = allocs.flat_map(|alloc| alloc.tracked.tasks.iter().map(move |task| (alloc, task)));
        let mut restarting: Vec<_> =
            tasks.filter_map(|(alloc, task)| Some((alloc, task, task.frequent_restarts()?))).collect();
        // A series is over once it has been calm for long enough.
        restarting.retain(|(.., restarts)| !job.cluster.has_passed(restarts.series.calm(), restarts.series.last));
        let &(alloc, task, newest) = restarting.iter().max_by_key(|(.., restarts)| restarts.series.last.time)?;
        let of_live_allocs =
            restarting.iter().map(|(.., restarts)| RestartTally::of(restarts)).reduce(RestartTally::plus)?;
        found(move || {
            let RestartTally { count, first, last, reason } =
                of_live_allocs.with_earlier(job.tracked.allocs.ended_restarts.as_deref().copied());
            let symptom = FrequentRestarts {
                tasks: NameList::of(restarting.iter().map(|(_, task, _)| task.name.to_string())),
                count,
                is_partial: first.or_earlier,
                nanos: last.since(first).unwrap_or(0),
                last: newest.last.clone(),
                has_one_reason: reason.is_some(),
            };
            let cause_query = JobCauseQuery::TemplateRestarts { alloc, task: &task.name, last: newest.series.last };
            let is_by_template = newest.has_one_reason && newest.last.reason == RestartReason::Template;
            let has_failed =
                newest.has_one_reason && matches!(newest.last.reason, RestartReason::Crash | RestartReason::Check);
            Diagnosis::new(first, symptom)
                .effect_if(has_failed && !job.is_child(), SymptomEffect::failures(newest.series))
                .magnitude(count)
                .last_seen(newest.series.last)
                .about(job, is_by_template.then_some(cause_query))
                .in_allocs(restarting.iter().map(|(alloc, ..)| alloc.row))
                .next_why(&alloc.row.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} restarting", tense.pick("keeps", "kept"))
    }

    fn reason(&self, _: Wording) -> Option<String> {
        let FrequentRestarts { tasks, count, .. } = self;
        let noun = if tasks.len() == 1 { "task" } else { "tasks" };
        let at_least = if self.is_partial { "at least " } else { "" };
        let when = if self.has_one_reason && self.last.reason != RestartReason::Crash { "each" } else { "the last" };
        Some(format!(
            "{noun} {tasks} restarted {at_least}{count} times in {}, {when} time because {}",
            time_span(self.nanos),
            self.last.words()
        ))
    }
}

//! Renders the record of a problem as the released [`Problem`], and takes the record back out of one.

use super::check::ProblemCheck;
use super::facts::{ProblemFacts, WordedSetting};
use super::problem::{Problem, ProblemAvailability, ProblemShortfall, ProblemStage};
use super::reasoning::Exposure;
use super::record::ProblemRecord;
use crate::cluster::health::Mark;
use crate::doctor::types::commands::NextCommand;
use crate::doctor::types::period::SECOND;
use crate::doctor::types::wording::Audience;

impl ProblemRecord {
    /// Returns the problem with its sentences and its durations. An open one has lasted until `now`.
    pub(crate) fn render(self, now: Mark) -> Problem {
        let mut problem = Problem::outline(self);
        problem.add_words(problem.open);
        problem.add_durations(now);
        problem
    }
}

impl Problem {
    /// Returns the problem without anything that has to be worked out from its facts.
    pub(super) fn outline(record: ProblemRecord) -> Self {
        Problem {
            check: record.check.name().to_owned(),
            severity: record.severity,
            open: record.open,
            namespace: record.namespace.clone(),
            object: record.object.clone(),
            object_kind: record.object_kind,
            since: record.since,
            until: record.until,
            earliest_end: record.earliest_end,
            may_have_continued: record.may_have_continued,
            ending: record.ending.clone(),
            seconds: None,
            outage: record.outage,
            text: record.sentence.clone(),
            count_explanation: record.count_explanation.clone(),
            output: Vec::new(),
            cause: record.cause.clone(),
            never_worked: record.never_worked,
            outside_log: record.outside_log,
            exposed_by: None,
            room: None,
            placement: Vec::new(),
            node_tables: Vec::new(),
            setting: None,
            next: record.links.clues.next.as_ref().map(NextCommand::line).unwrap_or_default(),
            repair: record.repair.clone(),
            hints: record.links.hints.iter().map(ToString::to_string).collect(),
            next_attempt: None,
            evidence: record.evidence.clone(),
            stages: Vec::new(),
            shortfall: None,
            availability: None,
            id: record.id.clone(),
            incident: String::new(),
            record,
        }
    }

    /// Makes the sentences from the facts, as for an open problem or for one that has ended. A problem without facts
    /// keeps its sentence.
    pub(super) fn add_words(&mut self, as_open: bool) {
        let Some(facts) = &self.record.links.facts else { return };
        self.text = facts.subject.clone() + &facts.predicate(as_open, Audience::Program);
        self.next_attempt = if as_open { facts.next_attempt() } else { None };
        self.stages = stages(facts);
        let exposure = facts.stages.iter().find_map(|stage| stage.explanation.exposure());
        self.exposed_by = exposure.filter(|act| !facts.suspects(act)).map(Exposure::of);
        let settings = facts.described_stages().filter_map(|stage| stage.details.setting.as_ref());
        if let Some(setting) = settings.min_by_key(|setting| setting.rank()) {
            self.setting = Some(Box::new(WordedSetting { text: setting.words(), setting: setting.clone() }));
        }
        self.room = facts.described_stages().find_map(|stage| stage.explanation.room.clone()).map(Box::new);
        for unplaceable in facts.described_stages().filter_map(|stage| stage.symptom.as_unplaceable()) {
            self.placement.extend(unplaceable.obstacles.placements(!unplaceable.runs_nowhere));
        }
    }

    fn add_durations(&mut self, now: Mark) {
        self.seconds = self.record.period(now).seconds();
        let Some(lowest) = self.record.lowest(None) else { return };
        let end = self.until.unwrap_or(now);
        // A start that fails at once becomes a problem a moment after the job began to lack the allocation, so the
        // job's timeline can have a little more time than the problem.
        self.shortfall = Some(ProblemShortfall {
            working: lowest.capacity.working,
            wanted: lowest.capacity.wanted,
            unknown: lowest.capacity.unknown,
            seconds: self.seconds.map(|whole| whole.min(lowest.nanos_by(end) / SECOND)),
            partial: lowest.is_partial,
        });
        if let Some(times) = lowest.times_by(end)
            && let Some(whole) = self.seconds
        {
            self.availability = Some(ProblemAvailability {
                down_seconds: whole.min(times.down / SECOND),
                unknown_seconds: whole.min(times.unknown / SECOND),
                degraded_seconds: whole.min(times.degraded / SECOND),
            });
        }
    }

    /// Returns the record, with a caller's changes to the fields that are copied below. Any other field, such as `stages`,
    /// is rendered again from the record, and so is the `text` of a problem that has facts.
    pub(crate) fn into_record(self) -> ProblemRecord {
        let has_facts = self.record.links.facts.is_some();
        ProblemRecord {
            id: self.id,
            check: ProblemCheck::named(self.check),
            severity: self.severity,
            open: self.open,
            namespace: self.namespace,
            object: self.object,
            object_kind: self.object_kind,
            since: self.since,
            until: self.until,
            outage: self.outage,
            never_worked: self.never_worked,
            sentence: if has_facts { String::new() } else { self.text },
            cause: self.cause,
            outside_log: self.outside_log,
            repair: self.repair,
            evidence: self.evidence,
            ..self.record
        }
    }
}

fn stages(facts: &ProblemFacts) -> Vec<ProblemStage> {
    let stages = facts.stages.iter().map(|stage| ProblemStage {
        check: stage.symptom.check().name().to_owned(),
        check_id: stage.symptom.check(),
        since: stage.since,
        until: stage.until,
        text: format!("{} {}", facts.subject, facts.stage_words(stage, Audience::Program)),
        cause: stage.cause().cloned(),
        candidates: Vec::new(),
    });
    stages.collect()
}

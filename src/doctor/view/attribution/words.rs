//! Words an attribution. Only a proven cause is called the cause, and any other is a suspect.

use jiff::Timestamp;

use super::{CauseAttribution, CauseFinding, StageOrder};
use crate::cluster::health::Mark;
use crate::cluster::words::{capitalized, counted, times};
use crate::doctor::cluster::errors::ExternalSystem;
use crate::doctor::problems::facts::ProblemFacts;

/// An attribution in words. A list prints the label and the clause, and running text prints the sentence.
pub struct AttributionWords {
    /// `Cause`, `Suspect` or `Setting`, for example.
    pub label: &'static str,
    /// The words after the label. If they concern only one stage, they begin with it: `(of the later crash loop) …`.
    pub clause: String,
    /// The whole statement, without the time of the act and without a full stop.
    pub sentence: String,
    /// When the act happened, if the attribution names one.
    pub at: Option<Mark>,
}

impl CauseAttribution<'_> {
    /// Words the attribution. The times of errors need no date if they have that of `today`.
    pub fn words(&self, today: Option<Timestamp>) -> AttributionWords {
        let label = self.finding.label();
        let statement = self.finding.statement(today);
        let stage = self.stage_words();
        let of_stage = stage.as_ref().map(|stage| format!(" {stage}")).unwrap_or_default();
        let sentence = match self.finding {
            CauseFinding::OutsideLog(_) | CauseFinding::Unknown => format!("The cause{of_stage} is {statement}"),
            CauseFinding::NeverWorked { .. } | CauseFinding::NotShared => capitalized(&statement),
            _ => format!("{label}{of_stage}: {statement}"),
        };
        let clause = match stage {
            Some(stage) => format!("({stage}) {statement}"),
            None => statement,
        };
        AttributionWords { label, clause, sentence, at: self.finding.moment() }
    }

    /// Returns words such as `of the later crash loop`, if the attribution concerns only one stage.
    fn stage_words(&self) -> Option<String> {
        let preposition = if self.finding.is_suspect() { "for" } else { "of" };
        let order = match self.order {
            StageOrder::Earlier => "earlier ",
            StageOrder::Later => "later ",
            StageOrder::Unspecified => "",
        };
        Some(format!("{preposition} the {order}{}", self.stage?.check_id.noun()))
    }
}

impl CauseFinding<'_> {
    fn is_suspect(self) -> bool {
        matches!(self, CauseFinding::Act(cause) | CauseFinding::ActsOfSender { first: cause, .. } if !cause.is_proven())
    }

    fn label(self) -> &'static str {
        match self {
            CauseFinding::Exposure(_) => "Exposed by",
            CauseFinding::Room(_) => "Capacity",
            CauseFinding::Setting(_) => "Setting",
            CauseFinding::Errors(_) => "Errors",
            CauseFinding::NeverWorked { .. } => "History",
            _ if self.is_suspect() => "Suspect",
            _ => "Cause",
        }
    }

    fn statement(self, today: Option<Timestamp>) -> String {
        match self {
            CauseFinding::Act(cause) => cause.text.clone(),
            CauseFinding::ActsOfSender { first, others } => {
                format!("{}, and sent {}", first.text, counted(others, "similar request"))
            }
            CauseFinding::Exposure(exposure) => format!("{}, which only made the job start again", exposure.text),
            CauseFinding::Room(room) => room.words(),
            CauseFinding::Setting(setting) => setting.text.clone(),
            CauseFinding::Errors(facts) => errors_in_order(facts, today),
            CauseFinding::OutsideLog(system) => format!("outside the log; the error names {}", system.noun()),
            CauseFinding::NeverWorked { is_one_job, is_open } => match (is_one_job, is_open) {
                (true, true) => "the job has never worked",
                (false, true) => "these jobs have never worked",
                (true, false) => "the job had not worked before",
                (false, false) => "these jobs had not worked before",
            }
            .to_owned(),
            CauseFinding::NotShared => "no common cause is known".to_owned(),
            CauseFinding::Unknown => "unknown".to_owned(),
        }
    }

    fn moment(self) -> Option<Mark> {
        match self {
            CauseFinding::Act(cause) | CauseFinding::ActsOfSender { first: cause, .. } => Some(cause.shown_at()),
            CauseFinding::Exposure(exposure) => Some(exposure.at),
            CauseFinding::Room(room) => Some(room.at),
            _ => None,
        }
    }
}

/// Lists the different errors of an outage, each with its start.
fn errors_in_order(facts: &ProblemFacts, today: Option<Timestamp>) -> String {
    let errors = facts.errors.iter().map(|error| {
        let since = error.since;
        let start = since.time.map_or_else(|| format!("entry {}", since.index), |time| times::beside(time, today));
        let bound = if since.or_earlier { " or earlier" } else { "" };
        format!("{} (from {start}{bound})", facts.words_beside_reason(&error.failure, today))
    });
    errors.collect::<Vec<_>>().join(", and then ")
}

impl ExternalSystem {
    fn noun(self) -> &'static str {
        match self {
            ExternalSystem::Vault => "Vault",
            ExternalSystem::Consul => "Consul",
            ExternalSystem::Registry => "a registry",
        }
    }
}

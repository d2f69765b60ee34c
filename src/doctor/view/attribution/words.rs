//! Words an attribution. Only a proven cause is called the cause.

use jiff::Timestamp;

use super::{CauseAttribution, CauseFinding, StageOrder};
use crate::cluster::health::Mark;
use crate::cluster::words::{capitalized, counted, times};
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::errors::ExternalSystem;

/// An attribution in words. A list prints the label and the clause, and running text prints the sentence.
pub struct AttributionWords {
    /// `Cause`, or `What came before the crash loop`.
    pub label: String,
    pub clause: String,
    /// The whole statement, without the time of the act and without a full stop.
    pub sentence: String,
    /// When the act happened, if the attribution names one.
    pub at: Option<Mark>,
}

impl CauseAttribution<'_> {
    /// Words the attribution. The times of errors need no date if they have that of `today`.
    pub fn words(&self, today: Option<Timestamp>) -> AttributionWords {
        let moment = |at: Mark| {
            let moment = at.time.map_or_else(|| format!("entry {}", at.index), |time| times::beside(time, today));
            if at.or_earlier { format!("{moment} or earlier") } else { moment }
        };
        let order = match self.order {
            StageOrder::Earlier => "earlier ",
            StageOrder::Later => "later ",
            StageOrder::Unspecified => "",
        };
        let symptom = self.stage.map(|stage| format!("the {order}{}", check_words(&stage.check)));
        let of_symptom = symptom.as_ref().map(|symptom| format!(" of {symptom}")).unwrap_or_default();
        let label = match self.finding {
            CauseFinding::Exposure(_) => "Exposed by".to_owned(),
            CauseFinding::Room(_) => "Capacity".to_owned(),
            CauseFinding::Setting(_) => "Setting".to_owned(),
            CauseFinding::Errors(_) => "Errors".to_owned(),
            CauseFinding::Act(cause) | CauseFinding::ActsOfSender { first: cause, .. } if !cause.is_proven() => {
                format!("What came before{}", symptom.map(|symptom| format!(" {symptom}")).unwrap_or_default())
            }
            _ => format!("Cause{of_symptom}"),
        };
        let clause = match self.finding {
            CauseFinding::Act(cause) => cause.text.clone(),
            CauseFinding::ActsOfSender { first, others } => {
                format!("{}, and sent {}", first.text, counted(others, "similar request"))
            }
            CauseFinding::Exposure(exposure) => format!("{}, which only made the job start again", exposure.text),
            CauseFinding::Room(room) => room.words(),
            CauseFinding::Setting(setting) => setting.text.clone(),
            CauseFinding::Errors(facts) => {
                let errors = facts.errors.iter().map(|error| {
                    format!("{} (from {})", facts.words_beside_reason(&error.failure, today), moment(error.since))
                });
                errors.into_iter().collect::<Vec<_>>().join(", and then ")
            }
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
        };
        let (label, sentence) = match self.finding {
            CauseFinding::Act(_)
            | CauseFinding::ActsOfSender { .. }
            | CauseFinding::Exposure(_)
            | CauseFinding::Room(_)
            | CauseFinding::Setting(_)
            | CauseFinding::Errors(_) => (label.clone(), format!("{label}: {clause}")),
            CauseFinding::OutsideLog(_) | CauseFinding::Unknown => {
                (label, format!("The cause{of_symptom} is {clause}"))
            }
            CauseFinding::NeverWorked { .. } => ("Background".to_owned(), capitalized(&clause)),
            CauseFinding::NotShared => (label, capitalized(&clause)),
        };
        let at = match self.finding {
            CauseFinding::Act(cause) | CauseFinding::ActsOfSender { first: cause, .. } => Some(cause.shown_at()),
            CauseFinding::Exposure(exposure) => Some(exposure.at),
            CauseFinding::Room(room) => Some(room.at),
            _ => None,
        };
        AttributionWords { label, clause, sentence, at }
    }
}

/// Returns a noun for the symptom of a check, such as `failed placement` for `unplaceable`.
pub(crate) fn check_words(check: &str) -> String {
    let noun = CheckId::named(check).and_then(|check| check.info().noun);
    noun.map_or_else(|| check.replace('_', " "), str::to_owned)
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

//! The JSON in which a ledger stores a problem. Old rows are converted here, so no other code sees their form.
//!
//! That JSON is the one of a [`Problem`], with the rest of the record under the key `links`. A row of the table
//! `problem` also has the sentences, for SQL queries. A revision or a checkpoint does not. Neither has durations,
//! because those grow with every entry.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::check::ProblemCheck;
use super::ending::ProblemEnding;
use super::hint::ProblemHint;
use super::links::ProblemLinks;
use super::problem::Problem;
use super::record::ProblemRecord;
use super::repair::ProblemRepair;
use crate::cluster::health::Mark;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::errors::ExternalSystem;
use crate::doctor::types::commands::NextCommand;
use crate::doctor::types::terms::{ProblemEvidence, ProblemObject, ProblemSeverity};

/// The keys that are read from a ledger of any release, or from the output of `doctor --json`.
#[derive(Deserialize)]
pub(super) struct StoredProblem {
    #[serde(default)]
    id: String,
    #[serde(default)]
    incident: String,
    check: String,
    severity: ProblemSeverity,
    open: bool,
    namespace: Option<String>,
    object: String,
    object_kind: ProblemObject,
    since: Mark,
    until: Option<Mark>,
    earliest_end: Option<Mark>,
    #[serde(default)]
    may_have_continued: bool,
    ending: Option<Box<ProblemEnding>>,
    seconds: Option<i64>,
    outage: bool,
    #[serde(default)]
    never_worked: bool,
    #[serde(default)]
    text: String,
    #[serde(default)]
    explanation: String,
    cause: Option<ProblemCause>,
    outside_log: Option<ExternalSystem>,
    next: String,
    repair: Option<ProblemRepair>,
    #[serde(default)]
    hints: Vec<String>,
    evidence: ProblemEvidence,
    #[serde(default)]
    links: ProblemLinks,
}

#[derive(Serialize)]
struct WrittenProblem<'r> {
    #[serde(flatten)]
    problem: Problem,
    links: Cow<'r, ProblemLinks>,
}

impl From<StoredProblem> for ProblemRecord {
    fn from(stored: StoredProblem) -> Self {
        let mut links = stored.links;
        // Older releases stored the suggested command and the hints only as text.
        if !stored.next.is_empty() {
            links.clues.next.get_or_insert(NextCommand::Released(stored.next));
        }
        if links.hints.is_empty() {
            links.hints = stored.hints.into_iter().map(ProblemHint::plain).collect();
        }
        ProblemRecord {
            id: stored.id,
            check: ProblemCheck::named(stored.check),
            severity: stored.severity,
            open: stored.open,
            namespace: stored.namespace,
            object: stored.object,
            object_kind: stored.object_kind,
            since: stored.since,
            until: stored.until,
            earliest_end: stored.earliest_end,
            may_have_continued: stored.may_have_continued,
            ending: stored.ending,
            outage: stored.outage,
            never_worked: stored.never_worked,
            sentence: if links.facts.is_some() { String::new() } else { stored.text },
            count_explanation: stored.explanation,
            cause: stored.cause,
            outside_log: stored.outside_log,
            repair: stored.repair,
            evidence: stored.evidence,
            links,
        }
    }
}

/// A caller who deserializes a problem gets the words and the duration that its JSON has.
impl From<StoredProblem> for Problem {
    fn from(stored: StoredProblem) -> Self {
        Problem {
            text: stored.text.clone(),
            next: stored.next.clone(),
            seconds: stored.seconds,
            incident: stored.incident.clone(),
            ..Problem::outline(stored.into())
        }
    }
}

impl ProblemRecord {
    /// Returns the JSON for a row of the table `problem`.
    pub(crate) fn as_row(&self) -> impl Serialize {
        // A problem that a ledger has closed without seeing its end keeps the words that it last had.
        let was_closed_unseen = !self.links.is_in_past_tense
            && self.until.is_some_and(|until| until.or_earlier)
            && self.stage_facts().any(|stage| stage.until.is_none());
        let mut written = self.written();
        written.problem.add_words(self.open || was_closed_unseen);
        written
    }

    fn written(&self) -> WrittenProblem<'_> {
        let mut links = Cow::Borrowed(&self.links);
        // Without facts, the hints and an old command are plain text, which the problem's own keys already have.
        if self.links.facts.is_none() {
            let links = links.to_mut();
            links.hints.clear();
            links.clues.next.take_if(|command| matches!(command, NextCommand::Released(_)));
        }
        WrittenProblem { problem: Problem::outline(self.clone()), links }
    }
}

impl Serialize for ProblemRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.written().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ProblemRecord {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        StoredProblem::deserialize(deserializer).map(ProblemRecord::from)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use super::*;
    use crate::doctor::problems::facts::OtherTargets;
    use crate::doctor::problems::samples::{EXIT, failure, moment};

    /// Returns a problem that other runs share, because it then has other words once it has ended.
    fn open_problem(end_of_stage: Option<Mark>) -> ProblemRecord {
        let mut problem = failure("web", 100, "birch", EXIT, Vec::new());
        let facts = Arc::make_mut(problem.links.facts.as_mut().unwrap());
        facts.others = Some(OtherTargets { count: 2, are_runs: true, own_start: None });
        facts.stages[0].until = end_of_stage;
        problem
    }

    #[test]
    fn a_row_that_ends_at_a_snapshot_keeps_its_open_words_only_if_a_stage_has_no_end() {
        let end = moment(200).as_upper_bound();
        for (end_of_stage, keeps_open_words) in [(None, true), (Some(end), false)] {
            let open = open_problem(end_of_stage);
            let closed = ProblemRecord { open: false, until: Some(end), ..open.clone() };
            assert_ne!(open.text(), closed.text());
            let expected = if keeps_open_words { open.text() } else { closed.text() };
            assert_eq!(json!(closed.as_row())["text"], expected);
        }
    }

    #[test]
    fn an_empty_next_is_not_read_as_a_command() {
        let command_of = |row: &Value| ProblemRecord::deserialize(row).unwrap().links.clues.next;
        let mut row = json!(open_problem(None));
        assert_eq!(row["next"], "");
        assert_eq!(command_of(&row), None);
        row["next"] = json!("raftscope audit");
        assert_eq!(command_of(&row), Some(NextCommand::Released("raftscope audit".to_owned())));
    }
}

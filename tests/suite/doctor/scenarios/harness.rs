//! Compares a scenario's claims with `doctor`, and fails a scenario that leaves one of its three parts out.

use jiff::ToSpan;
use serde::Deserialize;
use serde_json::Value;

use crate::support::commands::run;
use crate::support::doctor_json::{Problem, Severity};
use crate::support::story::Story;

pub fn problems_in(report: &Value) -> Vec<Problem> {
    Vec::deserialize(&report["problems"]).unwrap()
}

/// Something that `doctor` can examine.
pub trait Cluster {
    fn problems(&self) -> Vec<Problem>;

    /// Returns the problems once any shortfall has lasted long enough to be listed, if this cluster's time can pass.
    fn later_problems(&self) -> Vec<Problem> {
        self.problems()
    }

    fn has(&self, object: &str) -> bool;
}

impl Cluster for Story {
    fn problems(&self) -> Vec<Problem> {
        let output = self.answer_to(&["doctor", "--all", "--json"]);
        let report = output.json();
        // Every deletion of a sticky claim has the first doubt, and a single unfinished snapshot has the second.
        let doubts = ["which claim on a sticky volume Nomad deleted", ".tmp: there is no state.bin"];
        let is_quiet = output.stderr.lines().all(|line| doubts.iter().any(|doubt| line.contains(doubt)));
        assert!(report["complete"] == true && is_quiet, "the log is not sound: {}", output.stderr);
        problems_in(&report)
    }

    fn later_problems(&self) -> Vec<Problem> {
        self.clone().wait(2.minutes()).problems()
    }

    fn has(&self, object: &str) -> bool {
        self.has_object(object)
    }
}

/// What a scenario has shown of its check so far.
#[derive(Default)]
pub struct Scenario {
    check: &'static str,
    /// The problem that [`Scenario::fires`] has found.
    problem: Option<Problem>,
    has_stated_cause: bool,
    has_ended: bool,
    has_look_alike: bool,
    /// The sentences for the snapshot, each on a line with a label.
    sentences: String,
}

impl Scenario {
    /// Runs the steps, and returns what `doctor` has said of the problem.
    pub fn play(check: &'static str, steps: fn(&mut Scenario)) -> String {
        let mut scenario = Scenario { check, ..Scenario::default() };
        steps(&mut scenario);
        assert!(scenario.problem.is_some(), "the scenario must call `fires`");
        assert!(scenario.has_stated_cause, "the scenario must call `has_cause` or `has_no_cause`");
        assert!(scenario.has_ended, "the scenario must call `ends`");
        assert!(scenario.has_look_alike, "the scenario must call `spares`");
        scenario.sentences
    }

    /// Asserts that the check leads an open problem of the object.
    #[track_caller]
    pub fn fires(&mut self, cluster: &impl Cluster, object: &str, severity: Severity) -> &mut Self {
        assert!(self.problem.is_none(), "a scenario follows only one problem");
        let mut problems = of_object(cluster.problems(), object);
        let Some(position) = problems.iter().position(|problem| problem.open && problem.lead.check == self.check)
        else {
            panic!("the check does not fire for {object}: {problems:#?}");
        };
        let problem = problems.swap_remove(position);
        assert_eq!(problem.severity, severity, "{problem:#?}");
        self.sentences += &format!("open: {}\n", problem.lead.text);
        self.assert_explains_any_shortfall(of_object(cluster.later_problems(), object));
        self.problem = Some(problem);
        self
    }

    #[track_caller]
    pub fn has_cause(&mut self) {
        let cause = self.problem().lead.cause.as_ref().expect("the problem has no cause");
        self.sentences += &format!("cause: {}\n", cause.text);
        self.has_stated_cause = true;
    }

    #[track_caller]
    pub fn has_no_cause(&mut self) {
        assert!(self.problem().lead.cause.is_none(), "the problem has a cause: {:#?}", self.problem());
        self.has_stated_cause = true;
    }

    /// Asserts that the check has never fired for an object that exists. `difference` says why it must not.
    #[track_caller]
    pub fn spares(&mut self, cluster: &impl Cluster, object: &str, difference: &str) {
        assert!(cluster.has(object), "the look-alike {object} does not exist");
        let found = self.found_in(cluster, object);
        assert!(found.is_empty(), "the check fires for {object}, although {difference}: {found:#?}");
        self.has_look_alike = true;
    }

    /// Asserts that the problem is listed as ended. Its text in the snapshot must be in the past tense.
    #[track_caller]
    pub fn ends(&mut self, story: &Story) {
        let found = self.found_in(story, &self.problem().subject.object);
        let [Problem { open: false, lead, .. }] = &found[..] else { panic!("the problem does not end: {found:#?}") };
        self.sentences += &format!("ended: {}\n", lead.text);
        self.has_ended = true;
    }

    /// Takes the place of [`Scenario::ends`] for a problem of the files beside the log, which have no history. Only a
    /// ledger that has seen the story `before` the repair can list the problem as ended.
    #[track_caller]
    pub fn ends_in_ledger(&mut self, before: &Story, after: &Story) {
        assert!(self.found_in(after, &self.problem().subject.object).is_empty(), "the problem does not end");
        let dir = tempfile::tempdir().unwrap();
        let ledger = dir.path().join("ledger.db");
        let ledger = ledger.to_str().unwrap();
        for story in [before, after] {
            story.answer_to(&["audit", "--db", ledger]);
        }
        let mut found = problems_in(&run(&["doctor", "--all", "--json", ledger]).json());
        found.retain(|problem| problem.involves(self.check));
        let [Problem { open: false, lead, .. }] = &found[..] else { panic!("the problem does not end: {found:#?}") };
        self.sentences += &format!("ended: {}\n", lead.text);
        self.has_ended = true;
    }

    /// Takes the place of [`Scenario::ends`] for a running cluster, which does not list a problem that has ended.
    #[cfg(feature = "live")]
    #[track_caller]
    pub fn disappears(&mut self, cluster: &crate::live_cluster::server::PlayedCluster) {
        let found = self.found_in(cluster, &self.problem().subject.object);
        assert!(found.is_empty(), "the problem does not end: {found:#?}");
        self.has_ended = true;
    }

    #[track_caller]
    fn problem(&self) -> &Problem {
        self.problem.as_ref().expect("the check has not fired yet")
    }

    fn found_in(&self, cluster: &impl Cluster, object: &str) -> Vec<Problem> {
        let mut problems = of_object(cluster.problems(), object);
        problems.retain(|problem| problem.involves(self.check));
        problems
    }

    /// A check that lacks its role leaves the job's shortfall to a second, vague problem.
    #[track_caller]
    fn assert_explains_any_shortfall(&self, mut problems: Vec<Problem>) {
        problems.retain(|problem| problem.open);
        let (own, others): (Vec<_>, Vec<_>) = problems.iter().partition(|problem| problem.involves(self.check));
        let is_unexplained = others.iter().any(|problem| problem.involves("too_few_running"));
        assert!(own.is_empty() || !is_unexplained, "the check may need the role `ExplainsShortfall`: {problems:#?}");
    }
}

fn of_object(mut problems: Vec<Problem>, object: &str) -> Vec<Problem> {
    problems.retain(|problem| problem.subject.object == object);
    problems
}

mod tests {
    use super::*;

    const CHECK: &str = "node_ineligible";

    fn fire(check: &mut Scenario) -> Story {
        let mut story = Story::new();
        check.fires(story.make_ineligible("ash"), "ash", Severity::Warning).has_cause();
        story
    }

    #[test]
    #[should_panic = "must call `fires`"]
    fn an_empty_scenario_fails() {
        Scenario::play(CHECK, |_| {});
    }

    #[test]
    #[should_panic = "must call `ends`"]
    fn a_scenario_needs_an_end() {
        Scenario::play(CHECK, |check| drop(fire(check)));
    }

    #[test]
    #[should_panic = "must call `spares`"]
    fn a_scenario_needs_a_look_alike() {
        Scenario::play(CHECK, |check| {
            let mut story = fire(check);
            check.ends(story.make_eligible("ash"));
        });
    }

    #[test]
    #[should_panic = "does not end"]
    fn a_moment_before_the_problem_is_not_its_end() {
        Scenario::play(CHECK, |check| {
            fire(check);
            check.ends(&Story::new());
        });
    }

    #[test]
    #[should_panic = "does not exist"]
    fn a_look_alike_must_exist() {
        Scenario::play(CHECK, |check| check.spares(&Story::new(), "cedar", "it is eligible"));
    }
}

//! Counts the comparisons of one law, and reports its violations.

use std::collections::BTreeMap;

use super::recording::{Effort, chosen_folder};
use crate::support::cases::fixtures;

/// One statement that a law makes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rule {
    pub text: &'static str,
    /// A full run on the fixtures must make at least this many comparisons.
    pub minimum: usize,
}

#[derive(Default)]
struct Tally {
    compared: usize,
    violated: usize,
}

pub struct Score(BTreeMap<Rule, Tally>);

impl Score {
    pub fn new(rules: &[Rule]) -> Self {
        Score(rules.iter().map(|rule| (*rule, Tally::default())).collect())
    }

    /// `describe` says what is wrong, and gives the commands that show it.
    pub fn check(&mut self, rule: Rule, holds: bool, describe: impl FnOnce() -> String) {
        let tally = self.0.get_mut(&rule).unwrap();
        tally.compared += 1;
        if !holds {
            tally.violated += 1;
            println!("violation of \"{}\": {}", rule.text, describe().replace('\n', "\n    "));
        }
    }

    #[track_caller]
    pub fn finish(self) {
        for (rule, tally) in &self.0 {
            println!("score of \"{}\": {} of {} comparisons fail", rule.text, tally.violated, tally.compared);
        }
        assert!(self.0.values().all(|tally| tally.violated == 0), "the law is violated");
        let compared: usize = self.0.values().map(|tally| tally.compared).sum();
        if chosen_folder().is_some_and(|folder| folder != fixtures()) {
            assert!(compared > 0, "no recording has what this law needs");
        } else if Effort::of_run() == Effort::Sample {
            assert!(compared >= 10, "the sample has only {compared} comparisons");
        } else {
            for (rule, tally) in &self.0 {
                assert!(tally.compared >= rule.minimum, "\"{}\" has too few comparisons", rule.text);
            }
        }
    }
}

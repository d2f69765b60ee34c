//! Tries a law on recordings, counts its comparisons, and reports its violations, so that one run shows them all.

use std::collections::BTreeMap;

use serde_json::Value;

use super::selection::{Effort, chosen_folder};
use crate::support::cases::fixtures;

const SHOWN_CHARS: usize = 400;
/// A sample must make this many comparisons, unless the law's rules ask for fewer even in a full run.
const SAMPLE_MINIMUM: usize = 10;

/// One statement that a law makes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rule {
    pub text: &'static str,
    /// A full run on the fixtures must make at least this many comparisons.
    pub minimum: usize,
}

/// The only rule of a law that is not divided into several. The methods named `require` count for this rule.
pub const WHOLE_LAW: Rule = Rule { text: "the law holds", minimum: 1 };

/// Calls `check` for each recording, and then fails if a rule was violated or compared too seldom.
#[track_caller]
pub fn try_law<R>(rules: &[Rule], recordings: &[R], mut check: impl FnMut(&R, &mut Tally)) {
    let mut tally = Tally::new(rules);
    for recording in recordings {
        check(recording, &mut tally);
    }
    tally.finish();
}

#[derive(Default)]
struct RuleCounts {
    compared: usize,
    violated: usize,
}

pub struct Tally(BTreeMap<Rule, RuleCounts>);

impl Default for Tally {
    fn default() -> Self {
        Tally::new(&[WHOLE_LAW])
    }
}

impl Tally {
    fn new(rules: &[Rule]) -> Self {
        Tally(rules.iter().map(|rule| (*rule, RuleCounts::default())).collect())
    }

    /// `describe` says what is wrong, and gives the commands that show it.
    pub fn check(&mut self, rule: Rule, holds: bool, describe: impl FnOnce() -> String) {
        let counts = self.0.get_mut(&rule).expect("the law does not list this rule");
        counts.compared += 1;
        if !holds {
            counts.violated += 1;
            println!("violation of \"{}\": {}", rule.text, describe().replace('\n', "\n    "));
        }
    }

    /// Counts a comparison that has found nothing wrong.
    #[cfg(all(target_os = "linux", feature = "live", feature = "parquet"))]
    pub fn count_comparison(&mut self) {
        self.check(WHOLE_LAW, true, String::new);
    }

    /// `lines` are the commands that show the violation.
    pub fn require(&mut self, holds: bool, complaint: &str, lines: &[&str]) {
        self.check(WHOLE_LAW, holds, || format!("{complaint}\n{}", lines.join("\n")));
    }

    pub fn require_equal(&mut self, what: &str, found: &Value, expected: &Value, lines: &[&str]) {
        self.require(found == expected, &format!("{what} is {}, and not {}", brief(found), brief(expected)), lines);
    }

    /// Requires that `whole` has each row of `part`, at least as often. An empty `part` does not count as a comparison.
    pub fn require_within(&mut self, complaint: &str, part: &[Value], whole: &[Value], lines: &[&str]) {
        if part.is_empty() {
            return;
        }
        let mut left = BTreeMap::<String, usize>::new();
        for row in whole {
            *left.entry(row.to_string()).or_default() += 1;
        }
        let mut lacking = Vec::new();
        for row in part {
            match left.get_mut(&row.to_string()) {
                Some(count) if *count > 0 => *count -= 1,
                _ => lacking.push(row),
            }
        }
        let example = lacking.first().copied().map(brief).unwrap_or_default();
        let complaint = format!("{complaint}: {} of {}, such as {example}", lacking.len(), part.len());
        self.require(lacking.is_empty(), &complaint, lines);
    }

    /// Requires the same rows in any order.
    pub fn require_same(&mut self, what: &str, found: &[Value], expected: &[Value], lines: &[&str]) {
        self.require_within(&format!("{what} lacks rows"), expected, found, lines);
        self.require_within(&format!("{what} has other rows"), found, expected, lines);
    }

    #[track_caller]
    pub fn finish(self) {
        for (rule, counts) in &self.0 {
            println!("score of \"{}\": {} of {} comparisons fail", rule.text, counts.violated, counts.compared);
        }
        let violated: usize = self.0.values().map(|counts| counts.violated).sum();
        assert!(violated == 0, "the law has {violated} violations, which are printed above");
        let compared: usize = self.0.values().map(|counts| counts.compared).sum();
        if chosen_folder().is_some_and(|folder| folder != fixtures()) {
            assert!(compared > 0, "no recording has what this law needs");
        } else if Effort::of_run() == Effort::Sample {
            let in_full_run: usize = self.0.keys().map(|rule| rule.minimum).sum();
            assert!(compared >= in_full_run.min(SAMPLE_MINIMUM), "the sample has only {compared} comparisons");
        } else {
            for (rule, counts) in &self.0 {
                assert!(counts.compared >= rule.minimum, "\"{}\" has too few comparisons", rule.text);
            }
        }
    }
}

fn brief(value: &Value) -> String {
    value.to_string().chars().take(SHOWN_CHARS).collect()
}

mod tests {
    use super::*;

    #[test]
    #[should_panic = "the law has 2 violations"]
    fn all_violations_are_counted() {
        try_law(&[WHOLE_LAW], &[false, true, false], |holds, tally| tally.require(*holds, "it is false", &[]));
    }

    #[test]
    #[should_panic]
    fn a_law_that_compares_nothing_fails() {
        try_law(&[WHOLE_LAW], &["a recording"], |_, tally| tally.require_same("the list", &[], &[], &[]));
    }
}

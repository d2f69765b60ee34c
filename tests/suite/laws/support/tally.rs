//! Collects the violations of a law, so that one run shows them all.

use std::collections::BTreeMap;

use serde_json::Value;

const SHOWN_CHARS: usize = 400;

#[derive(Default)]
pub struct Tally {
    /// Counts the comparisons, apart from those of two empty lists.
    compared: usize,
    violations: Vec<String>,
}

impl Tally {
    pub fn count_comparison(&mut self) {
        self.compared += 1;
    }

    /// `lines` are the commands that show the violation.
    pub fn require(&mut self, holds: bool, complaint: &str, lines: &[&str]) {
        self.count_comparison();
        if !holds {
            self.violations.push(format!("- {complaint}\n    {}", lines.join("\n    ")));
        }
    }

    pub fn require_equal(&mut self, what: &str, found: &Value, expected: &Value, lines: &[&str]) {
        self.require(found == expected, &format!("{what} is {}, and not {}", brief(found), brief(expected)), lines);
    }

    /// Requires that `whole` has each row of `part`, at least as often.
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

    pub fn finish(self) {
        let Tally { compared, violations } = self;
        println!("{compared} comparisons");
        assert!(violations.is_empty(), "{} violations:\n{}", violations.len(), violations.join("\n"));
        assert!(compared > 0, "the law has compared nothing");
    }
}

fn brief(value: &Value) -> String {
    value.to_string().chars().take(SHOWN_CHARS).collect()
}

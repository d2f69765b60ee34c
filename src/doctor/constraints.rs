//! Judges a job's constraints as the scheduler would, where the node's properties are enough for that.

use std::fmt;

use regex_lite::Regex;

use crate::entry::body::details::ConstraintDetails;

#[derive(Debug)]
pub(super) struct Constraint {
    left: String,
    operator: String,
    right: String,
    pattern: Option<Regex>,
}

pub(super) fn is_glob_match(pattern: &str, text: &str) -> bool {
    if pattern == "*" || !pattern.contains('*') {
        return pattern == "*" || pattern == text;
    }
    let parts: Vec<String> = pattern.split('*').map(regex_lite::escape).collect();
    Regex::new(&format!("^{}$", parts.join(".*"))).is_ok_and(|pattern| pattern.is_match(text))
}

impl Constraint {
    pub fn of(details: &ConstraintDetails<'_>) -> Self {
        let [left, operator, right] = [&details.left, &details.operator, &details.right].map(ToString::to_string);
        let pattern = (operator == "regexp").then(|| Regex::new(&right).ok()).flatten();
        Constraint { left, operator, right, pattern }
    }

    /// `property` looks up a name such as `meta.rack`. `None` if only Nomad can judge the constraint.
    pub fn admits<'v>(&'v self, property: impl Fn(&str) -> Option<&'v str>) -> Option<bool> {
        let [left, right] = [&self.left, &self.right].map(|side| {
            let name = side.strip_prefix("${").and_then(|name| name.strip_suffix('}'));
            name.map_or(Some(side.as_str()), &property)
        });
        let has = |set: &str, item: &str| set.split(',').any(|member| member.trim() == item.trim());
        Some(match (&*self.operator, left.zip(right)) {
            // These depend on other allocations, and evaluations always name them.
            ("distinct_hosts" | "distinct_property", _) => true,
            ("is_set", _) => left.is_some(),
            ("is_not_set", _) => left.is_none(),
            ("!=" | "not", _) => left != right,
            (_, None) => false,
            ("=" | "==" | "is", Some((left, right))) => left == right,
            ("regexp", Some((left, _))) => self.pattern.as_ref()?.is_match(left),
            ("set_contains" | "set_contains_all", Some((set, items))) => items.split(',').all(|item| has(set, item)),
            ("set_contains_any", Some((set, items))) => items.split(',').any(|item| has(set, item)),
            // Servers add such a constraint to each job that uses Consul or Vault.
            ("semver" | "version", Some((version, bound))) => release(version)? >= release(bound.strip_prefix(">=")?)?,
            _ => return None,
        })
    }
}

/// The numbers of a plain version, without trailing zeros.
fn release(text: &str) -> Option<Vec<u64>> {
    let numbers = text.split('+').next()?.trim().trim_end_matches(".0").split('.');
    numbers.map(|number| number.parse().ok()).collect()
}

impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{} {} {}", self.left, self.operator, self.right).trim())
    }
}

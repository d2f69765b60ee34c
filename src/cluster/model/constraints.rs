//! Judges a job's constraints as the scheduler would, where the node's properties are enough for that.

mod versions;

use std::cmp::Ordering;
use std::fmt;

use regex_lite::Regex;

use super::JobModel;
use crate::entry::body::details::ConstraintDetails;
use crate::entry::redact::holds_marker;

#[derive(Debug)]
pub struct Constraint {
    pub left: String,
    pub operator: String,
    pub right: String,
    pattern: Option<Regex>,
}

/// Returns true if the text matches a pattern in which `*` stands for any number of characters.
pub fn is_glob_match(pattern: &str, text: &str) -> bool {
    if pattern == "*" {
        return true;
    }
    if !pattern.contains('*') {
        return pattern == text;
    }
    let parts: Vec<String> = pattern.split('*').map(regex_lite::escape).collect();
    Regex::new(&format!("^{}$", parts.join(".*"))).is_ok_and(|pattern| pattern.is_match(text))
}

/// A constraint that keeps allocations apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DistinctRule<'j> {
    Hosts,
    Property { name: &'j str, allowed: &'j str },
}

impl<'j> JobModel<'j> {
    /// Returns the rules of the job, and those of this group if the job has it.
    pub fn distinct_rules(self, group: &str) -> Vec<DistinctRule<'j>> {
        let of_group = self.group(group).map(|group| group.row());
        let mut rules = Vec::new();
        for block in [self.row()].into_iter().chain(of_group) {
            let rows = block.list("Constraints");
            if wants_distinct_hosts(rows.iter().map(|row| (row.text("Operand"), row.text("RTarget")))) {
                rules.push(DistinctRule::Hosts);
            }
            for row in rows.iter().filter(|row| row.text("Operand") == "distinct_property") {
                rules.push(DistinctRule::Property { name: row.text("LTarget"), allowed: row.text("RTarget") });
            }
        }
        rules
    }
}

/// Returns true if the constraints of a job or a group ask for distinct hosts. Each item is an operator and its value.
/// Only the first `distinct_hosts` counts, and a value that is not a boolean in Go, such as `no`, turns it on.
fn wants_distinct_hosts<'c>(mut constraints: impl Iterator<Item = (&'c str, &'c str)>) -> bool {
    let first = constraints.find(|(operator, _)| *operator == "distinct_hosts");
    first.is_some_and(|(_, value)| !matches!(value, "false" | "False" | "FALSE" | "f" | "F" | "0"))
}

/// The allocations that a `distinct_hosts` constraint keeps apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DistinctHosts {
    OfJob,
    OfGroup,
}

impl DistinctHosts {
    pub fn of(of_job: &[ConstraintDetails<'_>], of_group: &[ConstraintDetails<'_>]) -> Option<Self> {
        let is_on = |rules: &[ConstraintDetails<'_>]| {
            wants_distinct_hosts(rules.iter().map(|rule| (&*rule.operator, &*rule.right)))
        };
        if is_on(of_job) {
            Some(DistinctHosts::OfJob)
        } else if is_on(of_group) {
            Some(DistinctHosts::OfGroup)
        } else {
            None
        }
    }
}

/// A `distinct_property` constraint.
#[derive(Debug)]
pub struct DistinctProperty {
    /// The property of a node, such as `${meta.rack}`.
    pub property: String,
    /// How many allocations may share one value.
    pub allowed: usize,
    /// True if the allocations of all groups count together.
    pub is_for_job: bool,
}

impl DistinctProperty {
    pub fn of(details: &ConstraintDetails<'_>, is_for_job: bool) -> Option<Self> {
        (details.operator == "distinct_property").then(|| DistinctProperty {
            property: details.left.to_string(),
            allowed: if details.right.is_empty() { 1 } else { details.right.parse().unwrap_or(0) },
            is_for_job,
        })
    }
}

/// Looks up a text such as `${meta.rack}`. Other text stands for itself.
pub fn resolve<'v>(text: &'v str, property: impl Fn(&str) -> Option<&'v str>) -> Option<&'v str> {
    property_in(text).map_or(Some(text), property)
}

/// Returns `meta.rack` for `${meta.rack}`, and `None` for a text that stands for itself.
pub fn property_in(text: &str) -> Option<&str> {
    let name = text.strip_prefix("${")?;
    Some(name.strip_suffix('}').unwrap_or(name))
}

/// Compiles a pattern. Returns `None` if it comes from the node, or if Go may read it differently from Rust.
fn portable_pattern(text: &str) -> Option<Regex> {
    let is_portable = text.is_ascii() && !["${", r"\<", r"\>", r"\b{", "{,"].iter().any(|part| text.contains(part));
    if is_portable { Regex::new(text).ok() } else { None }
}

impl Constraint {
    /// Returns true if either side is this property of a node, such as `meta.rack`.
    pub fn reads(&self, property: &str) -> bool {
        [&self.left, &self.right].contains(&&format!("${{{property}}}"))
    }

    /// Returns the first property of a node that the constraint reads, such as `meta.rack`.
    pub fn property(&self) -> Option<&str> {
        property_in(&self.left).or(property_in(&self.right))
    }

    /// Returns whether the constraint holds if its left side compares to its right side as `order` says. Returns `None`
    /// if the operator is about neither equality nor order.
    pub fn admits_order(&self, order: Ordering) -> Option<bool> {
        match &*self.operator {
            "=" | "==" | "is" => Some(order.is_eq()),
            "!=" | "not" => Some(order.is_ne()),
            operator => satisfies(order, operator),
        }
    }

    pub fn of(details: &ConstraintDetails<'_>) -> Self {
        let [left, operator, right] = [&details.left, &details.operator, &details.right].map(ToString::to_string);
        let pattern = if operator == "regexp" { portable_pattern(&right) } else { None };
        Constraint { left, operator, right, pattern }
    }

    /// Returns whether a node meets the constraint, or `None` if only Nomad can judge that. `property` looks up a name
    /// such as `meta.rack` on the node.
    pub fn admits<'v>(&'v self, property: impl Fn(&str) -> Option<&'v str>) -> Option<bool> {
        let [left, right] = [&self.left, &self.right].map(|side| resolve(side, &property));
        let has = |set: &str, item: &str| set.split(',').any(|member| member.trim() == item.trim());
        Some(match (&*self.operator, left.zip(right)) {
            // Apart from needing the property, these two depend on other allocations and not on the node.
            ("distinct_hosts", _) => true,
            ("is_set" | "distinct_property", _) => left.is_some(),
            ("is_not_set", _) => left.is_none(),
            // A value that raftscope has hidden in its own output is unknown.
            _ if [left, right].into_iter().flatten().any(holds_marker) => return None,
            // Nomad 1.11 takes a missing property for an empty one here, but that is not documented.
            ("!=" | "not", None) if left.or(right) == Some("") => return None,
            ("!=" | "not", _) => left != right,
            (_, None) => false,
            ("=" | "==" | "is", Some((left, right))) => left == right,
            // Go and Rust may match other text differently.
            ("regexp", Some((left, _))) if !left.is_ascii() => return None,
            ("regexp", Some((left, _))) => self.pattern.as_ref()?.is_match(left),
            ("set_contains" | "set_contains_all", Some((set, items))) => items.split(',').all(|item| has(set, item)),
            ("set_contains_any", Some((set, items))) => items.split(',').any(|item| has(set, item)),
            // Servers add such a constraint to each job that uses Consul or Vault.
            ("semver", Some((version, bounds))) => versions::meets(version, bounds, true)?,
            ("version", Some((version, bounds))) => versions::meets(version, bounds, false)?,
            (operator, Some((left, right))) => {
                let as_values = satisfies(compare(left, right)?, operator)?;
                // Early servers compared numbers as text. Every server that knows node pools compares their values.
                let has_pools = property("node.pool").is_some_and(|pool| !pool.is_empty());
                if !has_pools && satisfies(left.cmp(right), operator)? != as_values {
                    return None;
                }
                as_values
            }
        })
    }
}

/// Compares two numbers by value, and anything else as text. Returns `None` for numbers that Go may read differently.
fn compare(left: &str, right: &str) -> Option<Ordering> {
    if let (Ok(left), Ok(right)) = (left.parse::<i64>(), right.parse::<i64>()) {
        return Some(left.cmp(&right));
    }
    let is_hexadecimal = |text: &str| text.trim_start_matches(['+', '-']).to_ascii_lowercase().starts_with("0x");
    match (left.parse::<f64>(), right.parse::<f64>()) {
        (Ok(left), Ok(right)) if left.is_finite() && right.is_finite() => left.partial_cmp(&right),
        (Ok(_), Ok(_)) => None,
        _ if is_hexadecimal(left) || is_hexadecimal(right) => None,
        _ => Some(left.cmp(right)),
    }
}

/// Returns whether an order satisfies the operator, or `None` if the operator is not about order.
fn satisfies(order: Ordering, operator: &str) -> Option<bool> {
    match operator {
        "<" => Some(order.is_lt()),
        "<=" => Some(order.is_le()),
        ">" => Some(order.is_gt()),
        ">=" => Some(order.is_ge()),
        _ => None,
    }
}

impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{} {} {}", self.left, self.operator, self.right).trim())
    }
}

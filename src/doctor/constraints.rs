//! Holds a task group's constraints against nodes, to name what an evaluation leaves unnamed.

use std::fmt;

use regex_lite::Regex;

use super::stored::named;
use super::view::NodeView;
use crate::rows::Row;

/// Where a task group may run, whatever room it needs.
pub(super) struct Requirements {
    pub datacenters: Vec<String>,
    pub pool: String,
    pub constraints: Vec<Constraint>,
    pub drivers: Vec<String>,
}

pub(super) struct Constraint {
    left: String,
    operator: String,
    right: String,
    pattern: Option<Regex>,
}

impl Requirements {
    pub fn of(job: &Row, group: &str) -> Self {
        let group = named(job, "TaskGroups", group);
        let constraints = [job, group].into_iter().chain(group.list("Tasks")).flat_map(|row| row.list("Constraints"));
        Requirements {
            datacenters: job.list("Datacenters").iter().filter_map(Row::as_text).map(Into::into).collect(),
            pool: job.text("NodePool").into(),
            constraints: constraints.map(Constraint::of).collect(),
            drivers: group.list("Tasks").iter().map(|task| task.text("Driver").into()).collect(),
        }
    }

    /// Whether the node is in the job's datacenters and pool.
    pub fn reaches(&self, node: NodeView<'_>) -> bool {
        let is_in_pool = ["", "all", &node.row.node_pool].contains(&&*self.pool) || node.row.node_pool.is_empty();
        is_in_pool && self.datacenters.iter().any(|pattern| is_glob_match(pattern, &node.tracked.datacenter))
    }

    /// `None` if a constraint is one that only Nomad can judge.
    pub fn admits(&self, node: NodeView<'_>) -> Option<bool> {
        let verdicts = || self.constraints.iter().map(|constraint| constraint.admits(node));
        if !self.reaches(node) || self.missing_drivers(node).next().is_some() || verdicts().any(|v| v == Some(false)) {
            return Some(false);
        }
        verdicts().all(|verdict| verdict.is_some()).then_some(true)
    }

    pub fn missing_drivers<'s>(&'s self, node: NodeView<'s>) -> impl Iterator<Item = &'s String> {
        self.drivers.iter().filter(move |driver| node.tracked.property(&format!("attr.driver.{driver}")).is_none())
    }
}

fn is_glob_match(pattern: &str, text: &str) -> bool {
    if pattern == "*" || !pattern.contains('*') {
        return pattern == "*" || pattern == text;
    }
    let parts: Vec<String> = pattern.split('*').map(regex_lite::escape).collect();
    Regex::new(&format!("^{}$", parts.join(".*"))).is_ok_and(|pattern| pattern.is_match(text))
}

impl Constraint {
    fn of(row: &Row) -> Self {
        let [left, operator, right] = ["LTarget", "Operand", "RTarget"].map(|key| row.text(key).to_owned());
        let pattern = (operator == "regexp").then(|| Regex::new(&right).ok()).flatten();
        Constraint { left, operator, right, pattern }
    }

    pub fn admits(&self, node: NodeView<'_>) -> Option<bool> {
        let [left, right] = [&self.left, &self.right].map(|side| {
            let property = side.strip_prefix("${").and_then(|name| name.strip_suffix('}'));
            property.map_or(Some(side.as_str()), |name| node.tracked.property(name))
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

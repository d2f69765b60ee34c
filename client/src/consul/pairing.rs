//! Pairs each result from Consul with the check in the job that has produced it.
//!
//! Names do not identify a check: they can have variables, and all unnamed checks of a service share one. So each
//! result is compared with each expected check, and the two sides are paired one to one. This is a bipartite matching
//! with augmenting paths. The results with the closest fit choose first. If all checks that fit a result are taken,
//! another result moves to a different check, so that as few checks as possible stay without a result.

use std::cmp::Reverse;

use super::declared::ExpectedCheck;
use super::results::{ConsulCheck, ServiceId};

/// How well a result fits an expected check whose name and service name it matches. Earlier fields weigh more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Closeness {
    has_service_id: bool,
    has_type: bool,
    has_port: bool,
    /// The length of the check's path if the result's output quotes that path, and otherwise 0.
    quoted_path: usize,
    /// The total length of the check's name and its service's name, without their variables.
    literal_text: usize,
}

impl Closeness {
    /// Returns `None` if the result cannot belong to the check.
    fn of(result: &ConsulCheck, expected: &ExpectedCheck<'_>) -> Option<Self> {
        // A name with a variable can also fit a check that is not from the job, such as that of maintenance.
        let needs_id_of_nomad = expected.spec.is_some() && expected.name != result.name;
        if (needs_id_of_nomad && !result.id.starts_with("_nomad-check-"))
            || !fits(&expected.service, &result.service_name)
            || !fits(expected.name, &result.name)
        {
            return None;
        }
        // Nomad runs a script itself, and sends the result to a check of the type `ttl`.
        let kind = if result.kind == "ttl" { "script" } else { &result.kind };
        let path = expected.spec.map_or("", |spec| &spec.path);
        Some(Closeness {
            has_service_id: ServiceId::parse(&result.service_id).is_some_and(|id| fits(&expected.end_of_id, id.end)),
            has_type: expected.spec.is_some_and(|spec| spec.kind.eq_ignore_ascii_case(kind)),
            has_port: expected.port.is_some() && expected.port == quoted_port(&result.output),
            quoted_path: if quoted_url(&result.output).is_some_and(|url| url.ends_with(path)) { path.len() } else { 0 },
            literal_text: [&expected.service, expected.name].into_iter().flat_map(literal_parts).map(str::len).sum(),
        })
    }
}

/// Returns the URL of an HTTP check, which its output names before the response or the error.
fn quoted_url(output: &str) -> Option<&str> {
    Some(output.split_whitespace().find(|word| word.contains("://"))?.trim_end_matches([':', '"']))
}

/// Returns the port that an HTTP or TCP check has tried, which is in the first address in its output.
fn quoted_port(output: &str) -> Option<u16> {
    output.split([' ', '/']).find_map(|word| word.trim_end_matches([':', '"']).rsplit_once(':')?.1.parse().ok())
}

/// Returns the text before, between and after the `${…}` of a template.
fn literal_parts(mut template: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    while let Some((before, rest)) = template.split_once("${")
        && let Some((_, after)) = rest.split_once('}')
    {
        parts.push(before);
        template = after;
    }
    parts.push(template);
    parts
}

/// Returns true if some values of the template's variables give this name.
fn fits(template: &str, name: &str) -> bool {
    let [first, middle @ .., last] = &literal_parts(template)[..] else { return template == name };
    let Some(mut rest) = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else { return false };
    for part in middle {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    true
}

/// A matching of results with expected checks. Both are identified by their positions in the arguments of `new`.
pub(super) struct Pairing {
    /// This table has a row for each result, and a column for each check.
    closeness: Vec<Vec<Option<Closeness>>>,
    /// For each check, this has the result that is paired with it.
    partners: Vec<Option<usize>>,
}

impl Pairing {
    pub fn new(results: &[&ConsulCheck], expected: &[ExpectedCheck<'_>]) -> Self {
        let rows = results.iter().map(|result| expected.iter().map(|check| Closeness::of(result, check)).collect());
        let mut pairing = Pairing { closeness: rows.collect(), partners: vec![None; expected.len()] };
        let mut order: Vec<_> = (0..results.len()).collect();
        order.sort_by_key(|result| Reverse(pairing.closeness[*result].iter().flatten().max()));
        for result in order {
            pairing.assign(result, &mut vec![false; expected.len()]);
        }
        pairing
    }

    /// Returns the checks that a result can belong to, the closest first. The ID of its service rules out the checks
    /// of other services, unless that ID has an unknown form.
    fn candidates(&self, result: usize) -> Vec<usize> {
        let row = &self.closeness[result];
        let is_id_known = row.iter().flatten().any(|fit| fit.has_service_id);
        let is_possible = |check: &usize| row[*check].is_some_and(|fit| fit.has_service_id == is_id_known);
        let mut checks: Vec<_> = (0..row.len()).filter(is_possible).collect();
        checks.sort_by_key(|check| Reverse(row[*check]));
        checks
    }

    /// Gives a result a check, and moves other results if necessary. Returns false if that is impossible. `tried` marks
    /// the checks that this search has visited.
    fn assign(&mut self, result: usize, tried: &mut [bool]) -> bool {
        let mut checks = self.candidates(result);
        // Free checks come first.
        checks.sort_by_key(|check| self.has_result(*check));
        for check in checks {
            if tried[check] {
                continue;
            }
            tried[check] = true;
            let is_available = match self.partners[check] {
                Some(other_result) => self.assign(other_result, tried),
                None => true,
            };
            if is_available {
                self.partners[check] = Some(result);
                return true;
            }
        }
        false
    }

    pub fn has_result(&self, check: usize) -> bool {
        self.partners[check].is_some()
    }

    /// Returns the check of a result, with any others that it could have been paired with just as well.
    pub fn checks_of(&self, result: usize) -> Vec<usize> {
        let mut checks = self.candidates(result);
        let paired = self.partners.iter().position(|partner| *partner == Some(result));
        let Some(chosen) = paired.or(checks.first().copied()) else { return checks };
        // Another check is just as good if a swap would change nothing for this result or for that check's result.
        checks.retain(|check| {
            let is_indifferent = |result: usize| self.closeness[result][*check] == self.closeness[result][chosen];
            is_indifferent(result) && self.partners[*check].is_none_or(is_indifferent)
        });
        checks
    }
}

#[cfg(test)]
mod tests {
    use super::fits;

    #[test]
    fn a_variable_stands_for_any_text_and_the_rest_must_match() {
        for (template, name) in [("web", "web"), ("${A}", "web"), ("${A}-db-${B}", "a-db-1"), ("${A}${B}", "x")] {
            assert!(fits(template, name), "{template}");
        }
        for (template, name) in [("web", "web2"), ("${A}-db-${B}", "a-web-1"), ("ab${A}bc", "abc"), ("${A", "x")] {
            assert!(!fits(template, name), "{template}");
        }
    }
}

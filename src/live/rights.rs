//! Learns what the token may read. Nomad leaves rows out of a list without saying so, and only the token's own rules
//! can prove that a list is whole.
//!
//! In doubt, a right counts as missing. That costs another request or a note, but never gives a false result.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::api::{ApiPath, NamedRow, NomadApi};
use super::failure::{LiveError, RequestFailure};
use super::traffic::together;
use crate::cluster::model::constraints::is_glob_match;

/// A right within a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NamespaceRight {
    ListJobs,
    ReadJob,
    ReadHostVolumes,
    /// The token may list the variables at every path.
    ListVariables,
}

impl NamespaceRight {
    /// Returns the name that the right has in a policy.
    pub fn name(self) -> &'static str {
        match self {
            NamespaceRight::ListJobs => "list-jobs",
            NamespaceRight::ReadJob => "read-job",
            NamespaceRight::ReadHostVolumes => "host-volume-read",
            NamespaceRight::ListVariables => "variables list",
        }
    }
}

/// What all policies of a token say about one name or pattern of namespaces.
#[derive(Debug, Default)]
struct NamespaceRule {
    policies: BTreeSet<String>,
    capabilities: BTreeSet<String>,
    /// The capabilities for each pattern of paths.
    variables: BTreeMap<String, BTreeSet<String>>,
}

impl NamespaceRule {
    fn grants(&self, right: NamespaceRight) -> bool {
        if self.policies.contains("deny") || self.capabilities.contains("deny") {
            return false;
        }
        let can_list = |granted: &BTreeSet<String>| {
            !granted.contains("deny") && (granted.contains("list") || granted.contains("read"))
        };
        match right {
            NamespaceRight::ListVariables => self.variables.contains_key("*") && self.variables.values().all(can_list),
            _ => {
                self.policies.contains("read")
                    || self.policies.contains("write")
                    || self.capabilities.contains(right.name())
            }
        }
    }
}

#[derive(Debug, Default)]
struct NamespaceRules(BTreeMap<String, NamespaceRule>);

impl NamespaceRules {
    fn add(&mut self, policy: ParsedPolicy) {
        for parsed in policy.namespaces.into_iter().flatten() {
            let rule = self.0.entry(parsed.name).or_default();
            if let Some(policy) = parsed.policy {
                rule.policies.insert(policy);
            }
            rule.capabilities.extend(parsed.capabilities.into_iter().flatten());
            for path in parsed.variables.and_then(|variables| variables.paths).into_iter().flatten() {
                rule.variables.entry(path.path_spec).or_default().extend(path.capabilities.into_iter().flatten());
            }
        }
    }

    /// Nomad uses the rule with the exact name, or else the closest pattern. To be safe, this requires the right from
    /// every pattern that matches.
    fn grant_in(&self, namespace: &str, right: NamespaceRight) -> bool {
        if let Some(rule) = self.0.get(namespace) {
            return rule.grants(right);
        }
        let mut fitting = self.0.iter().filter(|(pattern, _)| is_glob_match(pattern, namespace)).peekable();
        fitting.peek().is_some() && fitting.all(|(_, rule)| rule.grants(right))
    }

    fn grant_everywhere(&self, right: NamespaceRight) -> bool {
        self.0.contains_key("*") && self.0.values().all(|rule| rule.grants(right))
    }
}

/// The rules of a policy as Nomad has parsed them.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ParsedPolicy {
    namespaces: Option<Vec<ParsedNamespace>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ParsedNamespace {
    name: String,
    policy: Option<String>,
    capabilities: Option<Vec<String>>,
    variables: Option<ParsedVariables>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ParsedVariables {
    paths: Option<Vec<ParsedPath>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ParsedPath {
    path_spec: String,
    capabilities: Option<Vec<String>>,
}

/// The fields of the token that matter here. Its secret is in the same answer, and is not kept.
#[derive(Deserialize)]
struct OwnToken {
    #[serde(rename = "AccessorID")]
    accessor: String,
    #[serde(rename = "Type")]
    kind: String,
}

#[derive(Deserialize)]
struct PolicyAnswer {
    #[serde(rename = "RulesJSON")]
    rules: Option<ParsedPolicy>,
}

enum TokenPower {
    /// The cluster has no ACLs.
    Unchecked,
    Management,
    /// The rules are empty if they could not be read or understood.
    Rules(NamespaceRules),
}

pub(super) struct TokenRights {
    power: TokenPower,
    /// The namespaces in which the token has any right.
    pub namespaces: BTreeSet<String>,
    /// This is set if a failed request has left the rights unknown.
    pub warning: Option<String>,
}

impl TokenRights {
    /// The caller adds the namespaces, which it reads at the same time.
    pub fn read(api: &NomadApi) -> Result<Self, LiveError> {
        let (token, policies) = together(
            || api.get_of_token::<OwnToken>(&ApiPath::new("acl/token/self")),
            || api.get_of_token::<Option<Vec<NamedRow>>>(&ApiPath::new("acl/policies")),
        );
        let power = match token {
            Ok(token) if token.accessor == "acls-disabled" => Ok(TokenPower::Unchecked),
            Ok(token) if token.kind == "management" => Ok(TokenPower::Management),
            Ok(_) => policies.and_then(|names| read_rules(api, &names.unwrap_or_default())).map(TokenPower::Rules),
            Err(error) => Err(error),
        };
        let mut warning = None;
        let power = match power {
            Err(error) if error.is_refusal_with("ACL support disabled") => TokenPower::Unchecked,
            // A workload identity cannot read its own rules, and a proxy may hide these endpoints.
            Err(error) if error.is_temporary() || matches!(error.failure(), Some(RequestFailure::Refused { .. })) => {
                warning = error.is_temporary().then(|| format!("the token's rights are unknown: {error}"));
                TokenPower::Rules(NamespaceRules::default())
            }
            other => other?,
        };
        Ok(TokenRights { power, namespaces: BTreeSet::new(), warning })
    }

    pub fn is_management(&self) -> bool {
        matches!(self.power, TokenPower::Management)
    }

    pub fn has_in(&self, namespace: &str, right: NamespaceRight) -> bool {
        if let TokenPower::Rules(rules) = &self.power { rules.grant_in(namespace, right) } else { true }
    }

    pub fn has_everywhere(&self, right: NamespaceRight) -> bool {
        if let TokenPower::Rules(rules) = &self.power { rules.grant_everywhere(right) } else { true }
    }

    /// Returns true if the list of namespaces is whole.
    pub fn sees_all_namespaces(&self) -> bool {
        self.has_everywhere(NamespaceRight::ListJobs)
    }
}

fn read_rules(api: &NomadApi, names: &[NamedRow]) -> Result<NamespaceRules, LiveError> {
    let read = |row: &NamedRow| Ok(api.get_of_token::<PolicyAnswer>(&ApiPath::of("acl/policy", &row.name, ""))?.rules);
    // If any policy lacks parsed rules, none is used, because that one could deny what the others grant.
    let policies: Option<Vec<_>> = api.each("policies", names, read)?.into_iter().collect();
    let mut rules = NamespaceRules::default();
    for policy in policies.into_iter().flatten() {
        rules.add(policy);
    }
    Ok(rules)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::NamespaceRight::*;
    use super::*;

    /// Each rule is a policy of its own.
    fn rules(namespaces: &[&Value]) -> NamespaceRules {
        let mut rules = NamespaceRules::default();
        for rule in namespaces {
            rules.add(ParsedPolicy::deserialize(json!({"Namespaces": [rule]})).unwrap());
        }
        rules
    }

    #[test]
    fn only_a_rule_for_all_namespaces_without_an_exception_proves_a_list_whole() {
        let all = &json!({"Name": "*", "Policy": "read"});
        assert!(rules(&[all]).grant_everywhere(ReadJob));
        assert!(rules(&[&json!({"Name": "*", "Capabilities": ["read-job"]})]).grant_everywhere(ReadJob));
        assert!(!rules(&[&json!({"Name": "shop", "Policy": "write"})]).grant_everywhere(ReadJob));
        for exception in [
            json!({"Name": "hr", "Policy": "deny"}),
            json!({"Name": "h*", "Capabilities": ["deny"]}),
            json!({"Name": "hr", "Capabilities": ["submit-job"]}),
        ] {
            let rules = rules(&[all, &exception]);
            assert!(!rules.grant_everywhere(ReadJob) && !rules.grant_in("hr", ReadJob), "{exception}");
            assert!(rules.grant_in("shop", ReadJob), "{exception}");
        }
    }

    #[test]
    fn variables_are_whole_only_if_every_path_may_be_listed() {
        let with_paths = |paths: &[(&str, &str)]| {
            let paths = paths.iter().map(|(path, right)| json!({"PathSpec": path, "Capabilities": [right]}));
            rules(&[&json!({"Name": "*", "Policy": "read", "Variables": {"Paths": paths.collect::<Vec<_>>()}})])
        };
        assert!(with_paths(&[("*", "list")]).grant_in("shop", ListVariables));
        for paths in [&[][..], &[("app/*", "list")], &[("*", "list"), ("keys/*", "deny")]] {
            assert!(!with_paths(paths).grant_in("shop", ListVariables), "{paths:?}");
        }
    }
}

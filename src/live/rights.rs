//! Learns what the token may read. Nomad leaves rows out of a list without saying so, and only the token's own rules
//! can prove that a list is whole.
//!
//! Every answer errs towards "no", which costs another request or a note, and never a false result.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::{Map, Value};

use super::api::{ApiPath, NamedRow, NomadApi};
use super::failure::{LiveError, RequestFailure};
use crate::model::constraints::is_glob_match;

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
    /// The name in a policy.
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
        let can_list = |own: &BTreeSet<String>| !own.contains("deny") && (own.contains("list") || own.contains("read"));
        match right {
            _ if self.policies.contains("deny") || self.capabilities.contains("deny") => false,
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
    /// Adds a policy in HCL or JSON. It returns `None` for one that it does not understand.
    fn add(&mut self, rules: &str) -> Option<()> {
        let policy: Value = serde_json::from_str(rules).ok().or_else(|| hcl::from_str(rules).ok())?;
        for (name, block) in labelled(policy.as_object()?, "namespace")? {
            let rule = self.0.entry(name.to_owned()).or_default();
            rule.policies.extend(texts(block, "policy"));
            rule.capabilities.extend(texts(block, "capabilities"));
            for variables in fields(block, "variables") {
                for variables in blocks(variables)? {
                    for (path, block) in labelled(variables, "path")? {
                        rule.variables.entry(path.to_owned()).or_default().extend(texts(block, "capabilities"));
                    }
                }
            }
        }
        Some(())
    }

    /// Nomad takes the rule with the very name, or else the closest pattern. Here, every pattern that fits must agree.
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

type PolicyBlock = Map<String, Value>;

fn fields<'p>(block: &'p PolicyBlock, name: &'p str) -> impl Iterator<Item = &'p Value> {
    block.iter().filter(move |(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

fn texts<'p>(block: &'p PolicyBlock, name: &'p str) -> impl Iterator<Item = String> {
    let items =
        fields(block, name).flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
    items.filter_map(Value::as_str).map(str::to_owned)
}

/// A block that is repeated becomes a list.
fn blocks(value: &Value) -> Option<Vec<&PolicyBlock>> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().map(Value::as_object).collect()
}

/// Returns each block of this kind with its label, or `None` if one has no label.
fn labelled<'p>(parent: &'p PolicyBlock, kind: &'p str) -> Option<Vec<(&'p str, &'p PolicyBlock)>> {
    let mut found = Vec::new();
    for value in fields(parent, kind) {
        for (label, content) in blocks(value)?.into_iter().flatten() {
            found.extend(blocks(content)?.into_iter().map(|block| (label.as_str(), block)));
        }
    }
    Some(found)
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
#[serde(rename_all = "PascalCase")]
struct PolicyText {
    rules: String,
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
}

impl TokenRights {
    pub fn read(api: &NomadApi, namespaces: BTreeSet<String>) -> Result<Self, LiveError> {
        let power = match api.get::<OwnToken>(&ApiPath::new("acl/token/self")) {
            Ok(token) if token.accessor == "acls-disabled" => Ok(TokenPower::Unchecked),
            Ok(token) if token.kind == "management" => Ok(TokenPower::Management),
            Ok(_) => read_rules(api).map(TokenPower::Rules),
            Err(error) => Err(error),
        };
        let power = match power {
            Err(error) if error.says("ACL support disabled") => TokenPower::Unchecked,
            // A workload identity cannot read its own rules, and a proxy may hide these endpoints.
            Err(error) if matches!(error.failure(), Some(RequestFailure::Refused { .. })) => {
                TokenPower::Rules(NamespaceRules::default())
            }
            other => other?,
        };
        Ok(TokenRights { power, namespaces })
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

fn read_rules(api: &NomadApi) -> Result<NamespaceRules, LiveError> {
    let names = api.list::<NamedRow>("policies", &ApiPath::new("acl/policies"))?;
    let policies =
        api.each("policies", &names, |row| api.get::<PolicyText>(&ApiPath::of("acl/policy", &row.name, "")))?;
    let mut rules = NamespaceRules::default();
    // A policy that is not understood could deny what the others grant.
    let are_understood = policies.iter().all(|policy| rules.add(&policy.rules).is_some());
    Ok(if are_understood { rules } else { NamespaceRules::default() })
}

#[cfg(test)]
mod tests {
    use super::NamespaceRight::*;
    use super::*;

    fn rules(policies: &[&str]) -> NamespaceRules {
        let mut rules = NamespaceRules::default();
        policies.iter().for_each(|policy| rules.add(policy).unwrap());
        rules
    }

    #[test]
    fn only_a_rule_for_all_namespaces_without_an_exception_proves_a_list_whole() {
        let all = r#"namespace "*" { policy = "read" }"#;
        assert!(rules(&[all]).grant_everywhere(ReadJob));
        assert!(rules(&[r#"{"namespace": [{"*": [{"capabilities": ["read-job"]}]}]}"#]).grant_everywhere(ReadJob));
        assert!(!rules(&[r#"namespace "shop" { policy = "write" }"#]).grant_everywhere(ReadJob));
        for exception in [
            r#"namespace "hr" { policy = "deny" }"#,
            r#"namespace "h*" { capabilities = ["deny"] }"#,
            r#"namespace "hr" { capabilities = ["submit-job"] }"#,
        ] {
            let rules = rules(&[all, exception]);
            assert!(!rules.grant_everywhere(ReadJob) && !rules.grant_in("hr", ReadJob), "{exception}");
            assert!(rules.grant_in("shop", ReadJob), "{exception}");
        }
    }

    #[test]
    fn variables_are_whole_only_if_every_path_may_be_listed() {
        let with_paths = |paths: &[(&str, &str)]| {
            let path = |(path, right): &(&str, &str)| format!("path \"{path}\" {{ capabilities = [\"{right}\"] }}\n");
            let paths = String::from_iter(paths.iter().map(path));
            rules(&[&format!("namespace \"*\" {{\npolicy = \"read\"\nvariables {{\n{paths}}}\n}}")])
        };
        assert!(with_paths(&[("*", "list")]).grant_in("shop", ListVariables));
        for paths in [&[][..], &[("app/*", "list")], &[("*", "list"), ("keys/*", "deny")]] {
            assert!(!with_paths(paths).grant_in("shop", ListVariables), "{paths:?}");
        }
    }

    #[test]
    fn a_policy_in_an_unknown_form_is_not_guessed_at() {
        for policy in [r#"namespace { policy = "deny" }"#, r#"namespace "*" { policy = "read" x = 1 }"#] {
            assert!(NamespaceRules::default().add(policy).is_none(), "{policy}");
        }
    }

    #[test]
    fn the_recommended_policy_grants_every_right() {
        let rules = rules(&[&std::fs::read_to_string("deploy/nomad/raftscope-read.policy.hcl").unwrap()]);
        assert!([ListJobs, ReadJob, ReadHostVolumes, ListVariables].iter().all(|right| rules.grant_everywhere(*right)));
    }
}

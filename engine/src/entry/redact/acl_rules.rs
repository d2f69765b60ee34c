//! Finds the few places in ACL rules and selectors where somebody can have left a secret.

use std::borrow::Cow;

/// Shorter words in a rule are taken for names of namespaces, jobs and the like.
const SHORTEST_TOKEN: usize = 24;

/// Passes comments, URLs and very long words through `hide`, and keeps the rest as it is.
pub(super) fn redact<'t>(mut rules: &'t str, mut hide: impl FnMut(&'t str) -> Cow<'t, str>) -> String {
    let mut out = String::with_capacity(rules.len());
    while let Some(first) = rules.chars().next() {
        let is_line_comment = first == '#' || rules.starts_with("//");
        let is_block_comment = rules.starts_with("/*");
        let mut later = rules.char_indices().skip(1);
        let end = match first {
            _ if is_line_comment => rules.find('\n'),
            _ if is_block_comment => rules.find("*/").map(|at| at + 2),
            '"' => {
                let mut is_escaped = false;
                let closes = |&(_, c): &(usize, char)| {
                    let closes = c == '"' && !is_escaped;
                    is_escaped = c == '\\' && !is_escaped;
                    closes
                };
                later.find(closes).map(|(at, _)| at + 1)
            }
            _ => later.find(|(_, c)| "\"#/".contains(*c)).map(|(at, _)| at),
        };
        let (part, rest) = rules.split_at(end.unwrap_or(rules.len()));
        let mut words = part.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
        if is_line_comment || is_block_comment || part.contains("://") || words.any(|word| word.len() >= SHORTEST_TOKEN)
        {
            out.push_str(&hide(part));
        } else {
            out.push_str(part);
        }
        rules = rest;
    }
    out
}

#[cfg(test)]
mod tests {
    use crate::entry::redact::{Redactor, Secrecy};

    fn shown(key: &str, text: &str) -> String {
        let (mut redactor, mut out) = (Redactor::hiding(), Vec::new());
        redactor.marker("Meta", b"production");
        redactor.marker("SecretID", b"0b1c2d3e-aaaa-bbbb-cccc-0123456789ab");
        redactor.write(Secrecy::ROW.value(key.as_bytes()).0, text.as_bytes(), &mut out);
        serde_json::from_slice(&out).unwrap()
    }

    #[test]
    fn rules_and_selectors_stay_intact() {
        for (key, text) in [
            ("Rules", r#"namespace "production" { variables { path "a/*" { capabilities=["read"] } } }"#),
            ("Rules", r#"path "jobs/*" {} path "nomad/jobs/MyInvoiceMailer2" {} namespace "production" {}"#),
            ("Selector", "value.team==platform and production in list.groups"),
        ] {
            assert_eq!(shown(key, text), text);
        }
    }

    #[test]
    fn secrets_in_rules_are_hidden() {
        for (text, want) in [
            ("node {} # password=hunter2\nagent {}", "node {} # password=[Credential#3]\nagent {}"),
            ("path \"\\\"\" /* é\n pw=x */ {}", "path \"\\\"\" /* é\n pw=[Credential#3] */ {}"),
            (r#"path "https://me:pw@h/" {}"#, r#"path "https://[Credential#3]@h/" {}"#),
            (r#"path "0b1c2d3e-aaaa-bbbb-cccc-0123456789ab" {}"#, r#"path "[SecretID#2]" {}"#),
        ] {
            assert_eq!(shown("Rules", text), want);
        }
    }
}

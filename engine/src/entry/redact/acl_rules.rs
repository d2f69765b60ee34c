//! Finds the few places in ACL rules and selectors where somebody can have left a secret.
//!
//! The rules stay intact. Only their comments, URLs and words of 24 or more characters are searched.

use raftscope_client::hiding::syntax::quoted;

/// The length from which a word in a rule can be a token. Shorter words are taken to be names, such as those of jobs.
const SHORTEST_TOKEN: usize = 24;

/// Returns the parts of the rules that can hold a secret.
pub(super) fn suspect_parts(mut rules: &str) -> impl Iterator<Item = &str> {
    let parts = std::iter::from_fn(move || {
        if rules.is_empty() {
            return None;
        }
        let (part, rest) = rules.split_at(end_of_first_part(rules).unwrap_or(rules.len()));
        rules = rest;
        Some(part)
    });
    parts.filter(|part| can_hold_secret(part))
}

/// Finds the end of the comment, the quoted string or the code with which the rules begin. Code ends where a comment or
/// a string can begin. `None` means that the part extends to the end of the rules.
fn end_of_first_part(rules: &str) -> Option<usize> {
    if is_line_comment(rules) {
        rules.find('\n')
    } else if rules.starts_with("/*") {
        rules.find("*/").map(|at| at + 2)
    } else if rules.starts_with('"') {
        let (_, after_string) = quoted(rules);
        Some(rules.len() - after_string.len())
    } else {
        rules.char_indices().skip(1).find(|(_, c)| "\"#/".contains(*c)).map(|(at, _)| at)
    }
}

/// Returns true for a comment, and for a part with a URL or a very long word.
fn can_hold_secret(part: &str) -> bool {
    let mut words = part.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
    let is_comment = is_line_comment(part) || part.starts_with("/*");
    is_comment || part.contains("://") || words.any(|word| word.len() >= SHORTEST_TOKEN)
}

fn is_line_comment(text: &str) -> bool {
    text.starts_with('#') || text.starts_with("//")
}

#[cfg(test)]
mod tests {
    use crate::entry::redact::{Redactor, Secrecy};

    fn shown(key: &str, text: &str) -> String {
        let mut redactor = Redactor::hiding();
        let mut out = Vec::new();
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

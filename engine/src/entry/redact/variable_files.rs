//! Finds the credentials in a file of variables, in HCL or JSON.
//!
//! A text is a credential if its key suggests one, or the key of any list or map around it does. The scanner knows only
//! texts, keys, brackets and comments, so it also reads a file that is not valid.

use std::borrow::Cow;

use raftscope_client::hiding::syntax::quoted;

use super::credentials::values_of_credentials;
use super::name_hints::suggests_credential_variable;

/// Returns the credentials in `rest`. `is_secret` is true if all of it is the value of a credential.
pub(super) fn credentials(mut rest: &str, mut is_secret: bool) -> Vec<String> {
    let mut secrets = Vec::new();
    // The stack has an item for each open bracket, which is true if the content of that bracket is secret.
    let mut brackets = Vec::new();
    while let Some(first) = rest.chars().next() {
        if let Some(after) = after_comment(rest) {
            rest = after;
        } else if let Some((text, after)) = split_text(rest) {
            rest = after;
            let is_key = after.trim_start().starts_with(['=', ':']);
            if is_key {
                is_secret = brackets.last() == Some(&true) || suggests_credential_variable(&text);
            } else if is_secret {
                secrets.extend(text.lines().map(|line| line.trim().to_owned()));
            } else {
                // The text can be a configuration file with credentials of its own.
                secrets.extend(values_of_credentials(&text).into_iter().map(|value| unescaped(value).into_owned()));
            }
        } else {
            rest = rest.split_at(first.len_utf8()).1;
            match first {
                '[' | '{' => brackets.push(is_secret),
                ']' | '}' => is_secret = brackets.pop().unwrap_or_default(),
                _ => {}
            }
        }
    }
    secrets
}

/// Returns the text after the comment with which `text` begins, or `None` if it begins with no comment.
fn after_comment(text: &str) -> Option<&str> {
    let end = if text.starts_with("/*") {
        "*/"
    } else if text.starts_with('#') || text.starts_with("//") {
        "\n"
    } else {
        return None;
    };
    Some(text.split_once(end).map_or("", |(_, rest)| rest))
}

/// Splits off the quoted string, heredoc or bare word at the start of `text`.
fn split_text(text: &str) -> Option<(Cow<'_, str>, &str)> {
    if text.starts_with('"') {
        let (quotation, rest) = quoted(text);
        return Some((unescaped(quotation), rest));
    }
    if let Some(heredoc) = text.strip_prefix("<<") {
        let (delimiter, body) = heredoc.split_once('\n').unwrap_or((heredoc, ""));
        let delimiter = delimiter.trim_start_matches('-').trim();
        let length = body.split_inclusive('\n').take_while(|line| line.trim() != delimiter).map(str::len).sum();
        let (content, rest) = body.split_at(length);
        return Some((content.into(), rest.split_once('\n').map_or("", |(_, rest)| rest)));
    }
    let length = text.find(|c: char| !c.is_alphanumeric() && !"-_.".contains(c)).unwrap_or(text.len());
    let (word, rest) = text.split_at(length);
    if word.is_empty() { None } else { Some((word.into(), rest)) }
}

fn unescaped(quotation: &str) -> Cow<'_, str> {
    serde_json::from_str::<String>(&format!("\"{quotation}\"")).map_or(quotation.into(), Cow::Owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_is_found_in_each_form_of_value() {
        for variable in [
            r#"api_tokens = ["Heron313"]"#,
            "db_password = <<EOT\nHeron313\nEOT",
            "db_password = <<-EOT\r\n  Heron313\r\n  EOT\r",
            "api_token\t=\t\"Heron313\"",
            r#"db_credentials = { value = "Heron313" }"#,
            r#"db = { password = "Heron313", site = "paris" }"#,
            r#"{"api_tokens": [{"value": "Heron313"}], "site": "paris"}"#,
            "# a \" in a comment\ntoken = /* \" */ \"Heron\\u003313\"",
            "settings = <<EOT\npassword: \"Heron313\"\nEOT",
        ] {
            let file = format!("site = \"frankfurt\"\n{variable}\nauth_hosts = [\"keycloak\"]\n");
            assert_eq!(credentials(&file, false), ["Heron313"], "{variable}");
        }
    }
}

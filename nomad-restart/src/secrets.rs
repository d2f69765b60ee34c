//! Hides credentials in the output of checks and in task events. The record repeats those texts, and a token that can
//! read the record may not be allowed to read the job.
//!
//! The search is the one that raftscope uses for the output of tasks. A record is stored in the cluster, so this module
//! also hides some things that the search leaves readable: whole queries, IDs, and the values of more names.

use std::ops::Range;

use raftscope_client::hiding::keys::ends_with_word;
use raftscope_client::hiding::signs::is_among;
use raftscope_client::hiding::syntax::{
    KeySeparator, KeyedText, around, keyed_texts, quotation, quoted, range_in, until,
};
use raftscope_client::hiding::{SecretSearch, is_prose, without_colours};

use crate::model::Group;

const MARKER: &str = "[hidden]";
/// These words in a name suggest that its value is a credential. They are called labels here.
const LABELS: [&str; 9] =
    ["passw", "passphrase", "passcode", "pwd", "secret", "token", "credential", "authorization", "cookie"];
/// These labels also begin ordinary words, such as `passing` and `keycloak`.
const SHORT_LABELS: [&str; 3] = ["pass", "key", "keys"];
/// The value of these labels has several parts, and lasts to the end of its line.
const HEADERS: [&str; 3] = ["authorization", "cookie", "cookies"];
/// A shorter value from `env` is not searched for, because it could be part of an ordinary word.
const SHORTEST_VALUE: usize = 6;
const SHORTEST_ID: usize = 20;

/// Hides the credentials in an allocation's text, including those that its task group sets in `env`.
pub fn hide(text: &str, group: &Group) -> String {
    let text = without_colours(text);
    let queries: Vec<&str> = text.split(|c: char| c.is_whitespace() || "\"'".contains(c)).filter_map(query).collect();
    let mut ranges = shared_search(&text, &queries);
    // Every search reads the same text, because hiding one credential can remove the label of another.
    let mut secrets = queries;
    secrets.extend(keyed_texts(&text).filter_map(labelled_value));
    secrets.extend(text.split_whitespace().filter_map(password_with_quote));
    secrets.extend(text.split(|c: char| !c.is_ascii_alphanumeric() && !"_+-".contains(c)).filter(|word| is_id(word)));
    for (name, value) in group.environment() {
        if contains_label(name) && value.len() >= SHORTEST_VALUE {
            secrets.extend(text.matches(value.as_str()));
        }
    }
    ranges.extend(secrets.into_iter().filter(|secret| !secret.is_empty()).map(|secret| range_in(&text, secret)));
    hide_ranges(&text, ranges)
}

/// Returns the secrets that raftscope's search finds. In `Get "URL": cause`, that search would take the cause for a
/// part of the query's last value. So it reads a copy of the text in which a line ends after such a query.
fn shared_search(text: &str, queries: &[&str]) -> Vec<Range<usize>> {
    let mut copy = text.to_owned();
    for query in queries {
        let (_, after_query) = around(text, query);
        if after_query.starts_with("\": ") {
            let end = range_in(text, query).end;
            copy.replace_range(end..=end, "\n");
        }
    }
    let mut search = SecretSearch::default();
    let secrets = search.read(&copy);
    search.spans(&copy, secrets).into_iter().map(|span| span.range).collect()
}

/// Returns the value of a name that has a label anywhere, as `passhash` and `token_url` do.
fn labelled_value(keyed: KeyedText<'_>) -> Option<&str> {
    let name = keyed.key.rsplit(['.', '-']).next()?;
    let is_labelled = match keyed.separator {
        KeySeparator::Equals => contains_label(name),
        KeySeparator::Colon => has_whole_label(name),
        KeySeparator::SpacedColon => {
            has_whole_label(name) && !ends_with_word(name, "error exception") && !is_prose(keyed)
        }
        KeySeparator::Space => {
            (keyed.key.starts_with('-') && has_whole_label(name)) || name.eq_ignore_ascii_case("bearer")
        }
        KeySeparator::Comma | KeySeparator::Tag => false,
    };
    is_labelled.then(|| value_of(name, keyed.rest.trim_start()))
}

/// Returns the value at the start of `text`, whose key is `name`. A quotation lasts to its closing quote, even in a
/// later line.
fn value_of<'t>(name: &str, text: &'t str) -> &'t str {
    let name = name.to_ascii_lowercase();
    if let Some(quotation) = quotation(text) {
        let is_unescaped = text.starts_with(['"', '\'']);
        let (_, after_inside) = around(text, quotation.inside);
        let is_unclosed = after_inside == quotation.after;
        if is_unescaped && is_unclosed {
            let (lines, _) = quoted(text);
            return lines;
        }
        return quotation.inside;
    }
    if HEADERS.iter().any(|header| name.ends_with(header)) {
        return until(text, |c| c == '\n');
    }
    match text.split_once(' ') {
        Some((scheme, credential)) if is_among(scheme, "basic bearer") => until(credential, char::is_whitespace),
        _ => until(text, char::is_whitespace),
    }
}

fn contains_label(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    LABELS.iter().chain(&SHORT_LABELS).any(|label| name.contains(label))
}

/// Returns true if a name has a label that is not just the start of an ordinary word.
fn has_whole_label(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    let mut short = SHORT_LABELS.iter().flat_map(|label| lower.match_indices(label));
    LABELS.iter().any(|label| lower.contains(label))
        || short.any(|(start, label)| !name[start + label.len()..].starts_with(char::is_lowercase))
}

/// Returns the password in a login such as `me:a"b@host`. The shared search takes its quote for the end of a string.
fn password_with_quote(word: &str) -> Option<&str> {
    let (login, _) = word.rsplit_once('@')?;
    let (_, password) = login.rsplit_once(':')?;
    password.trim_start_matches(['"', '\\']).contains('"').then_some(password)
}

fn query(url: &str) -> Option<&str> {
    let (_, address) = url.split_once("://")?;
    address.split_once('?').map(|(_, query)| query)
}

/// Returns true for a generated ID, which has digits in more places than a name does. Such an ID can be a credential,
/// as the UUID of an ACL token is.
fn is_id(word: &str) -> bool {
    let numbers = word.split(|c: char| !c.is_ascii_digit()).filter(|digits| !digits.is_empty());
    word.len() >= SHORTEST_ID && numbers.count() >= 3
}

/// Replaces each range with a marker. Ranges that overlap share one.
fn hide_ranges(text: &str, mut ranges: Vec<Range<usize>>) -> String {
    ranges.sort_by_key(|range| range.start);
    let mut shown = String::new();
    let mut position = 0;
    for range in ranges {
        if range.start >= position {
            shown += &text[position..range.start];
            shown += MARKER;
        }
        position = position.max(range.end);
    }
    shown + &text[position..]
}

#[cfg(test)]
mod tests {
    use raftscope_client::hiding::{CREDENTIAL_FORMS, READABLE_LINES};
    use serde_json::json;

    use super::*;

    fn hidden(text: &str) -> String {
        hide(text, &serde_json::from_value(json!({ "Tasks": [] })).unwrap())
    }

    #[test]
    fn every_form_of_credential_is_hidden() {
        for secret in ["otterquartz", "Falcon-meadow37"] {
            for form in CREDENTIAL_FORMS.lines() {
                let shown = hidden(&form.replace("SECRET", secret));
                assert!(!shown.contains(&secret[..5]) && !shown.contains(&secret[5..]), "{shown}");
            }
        }
    }

    #[test]
    fn lines_without_secrets_lose_only_their_ids() {
        for line in READABLE_LINES.lines() {
            assert_eq!(hidden(line), line.replace("4bf92f3577b34da6a3ce929d0e0e4736", MARKER));
        }
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(8),
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn a_password_is_hidden_after_any_text(text in r#"(key|token|é|€|%C3|://|": |[ :=@?"'\\\n]){0,24}"#) {
            let shown = hidden(&format!("{text}\npassword=otterquartz"));
            proptest::prop_assert!(!shown.contains("otter"), "{shown}");
        }
    }

    #[test]
    fn a_value_is_hidden_to_its_end() {
        for text in [
            "error: password_file=\"sea\notter\" was refused",
            "token_url: Basic otter",
            "mycookie: a=1; b=otter",
            "dial me:sea\"otter@tcp(db)",
        ] {
            assert!(!hidden(text).contains("otter"), "{text}");
        }
    }

    #[test]
    fn credentials_are_hidden_and_reasons_stay() {
        let task = json!({ "Env": { "DB_PASSWORD": "sea otter", "STATE": "refused" } });
        let group: Group = serde_json::from_value(json!({ "Tasks": [task] })).unwrap();
        for (text, shown) in [
            ("get \"https://me:otter@host/a?sig=otter\": 404", "get \"https://[hidden]@host/a?[hidden]\": 404"),
            ("me:otter@tcp(db) is down", "[hidden]@tcp(db) is down"),
            (r#"{"api_key": "an otter", "up": false}"#, r#"{"api_key": "[hidden]", "up": false}"#),
            ("Authorization: Basic otter", "Authorization: [hidden]"),
            ("Authorization: Token otter", "Authorization: [hidden]"),
            ("Cookie: a=1; session=otter\nrefused", "Cookie: [hidden]\nrefused"),
            ("postgres://me:ab/cd@host", "postgres://[hidden]@host"),
            ("postgres://me:12/cd@host", "postgres://[hidden]@host"),
            ("postgres://me:a/b?c@host", "postgres://[hidden]"),
            ("postgres://me@srv:ab/cd@db", "postgres://[hidden]@db"),
            ("postgres://me:pw@db/x?user=a@b&sig=otter", "postgres://[hidden]@db/x?[hidden]"),
            (
                r#"{"db":"postgres://me:pw@db","password":"p@ssword"}"#,
                r#"{"db":"postgres://[hidden]@db","password":"[hidden]"}"#,
            ),
            ("password: open", "password: [hidden]"),
            ("keydata=otter passhash=otter", "keydata=[hidden] passhash=[hidden]"),
            ("me:ab/cd@tcp(db)", "[hidden]@tcp(db)"),
            ("http://host:80/a?to=a@b&sig=otter", "http://host:80/a?[hidden]"),
            (r#"\"password\":\"river otter\",1"#, r#"\"password\":\"[hidden]\",1"#),
            (r#"\"password\":\"a\\\"b c\",1"#, r#"\"password\":\"[hidden]\",1"#),
            (r#""password":"a\"bc",1"#, r#""password":"[hidden]",1"#),
            (r#""password":"river ott"#, r#""password":"[hidden]"#),
            ("KeyError: password=otter", "KeyError: password=[hidden]"),
            ("bad token: no-otter here", "bad token: [hidden]"),
            ("DB_PASS=invalid keyData: otter", "DB_PASS=[hidden] keyData: [hidden]"),
            ("app --db-password otter failed", "app --db-password [hidden] failed"),
            ("sea otter was refused", "[hidden] was refused"),
            ("unknown 03a4a6d2-d996-2cf3-87d5-ea12d680a12b", "unknown [hidden]"),
        ] {
            assert_eq!(hide(text, &group), shown);
        }
        for text in [
            "Exit Code: 9",
            "Get \"http://127.0.0.1:80/up\": EOF",
            "cannot pull shop-backend-service-v2:1.2",
            "KeyError: 'DB_HOST'",
            "failed to derive vault token: permission denied",
            "dial tcp keycloak:8080",
            "passing: 0",
        ] {
            assert_eq!(hide(text, &group), text);
        }
    }
}

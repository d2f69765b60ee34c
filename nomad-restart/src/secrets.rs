//! Hides credentials in the output of checks and in task events. The record repeats those texts, and a token that can
//! read the record may not be allowed to read the job.

use std::cmp::Reverse;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};

use crate::model::Group;

const MARKER: &str = "[hidden]";
/// These words in a name suggest that its value is a credential.
const LABELS: &str = "pass|pwd|secret|token|key|credential|authorization|cookie";
/// A shorter value of the environment could be part of an ordinary word.
const SHORTEST_VALUE: usize = 6;

static PATTERNS: LazyLock<Result<Patterns, regex_lite::Error>> = LazyLock::new(Patterns::new);

struct Patterns {
    label: Regex,
    /// Each of these matches a credential between the groups `before` and `after`.
    credentials: Vec<Regex>,
    long_word: Regex,
}

impl Patterns {
    fn new() -> Result<Patterns, regex_lite::Error> {
        let value = r#"(?:"[^"]*"|'[^']*'|(?:bearer |basic )?\S+)"#;
        let credentials = vec![
            Regex::new(r"(?<before>://)[^\s/]+(?<after>@)")?,
            Regex::new(r"(?<before>\w:)[^\s/]+(?<after>@)")?,
            Regex::new(r#"(?<before>://[^\s?]+\?)[^\s"']+"#)?,
            Regex::new(&format!(r#"(?i)(?<before>(?:{LABELS})\w*\\?["']?\s*[:=]\s*){value}"#))?,
            Regex::new(&format!(r"(?i)(?<before>\s-[\w-]*(?:{LABELS})\w* |bearer ){value}"))?,
        ];
        Ok(Patterns {
            label: Regex::new(&format!("(?i){LABELS}"))?,
            credentials,
            long_word: Regex::new(r"[\w+-]{20,}")?,
        })
    }
}

/// `group` is that of the allocation from which the text comes.
pub fn hide(text: &str, group: &Group) -> String {
    let Ok(patterns) = &*PATTERNS else { return MARKER.to_owned() };
    let labelled = group.environment().filter(|(name, _)| patterns.label.is_match(name));
    let mut values = Vec::from_iter(labelled.map(|(_, value)| value).filter(|value| value.len() >= SHORTEST_VALUE));
    // One value can contain another.
    values.sort_by_key(|value| Reverse(value.len()));
    let mut text = values.into_iter().fold(text.to_owned(), |text, value| text.replace(value, MARKER));
    for pattern in &patterns.credentials {
        text = pattern.replace_all(&text, format!("${{before}}{MARKER}${{after}}")).into_owned();
    }
    let hide_if_random = |word: &Captures| if looks_random(&word[0]) { MARKER.to_owned() } else { word[0].to_owned() };
    patterns.long_word.replace_all(&text, hide_if_random).into_owned()
}

/// A generated token, such as a UUID, has digits in more places than a name does.
fn looks_random(word: &str) -> bool {
    word.split(|c: char| !c.is_ascii_digit()).filter(|digits| !digits.is_empty()).count() >= 3
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn credentials_are_hidden_and_reasons_stay() {
        let task = json!({ "Env": { "DB_PASSWORD": "sea otter", "STATE": "refused" } });
        let group: Group = serde_json::from_value(json!({ "Tasks": [task] })).unwrap();
        for (text, shown) in [
            ("get \"https://me:otter@host/a?sig=otter\": 404", "get \"https://[hidden]@host/a?[hidden]\": 404"),
            ("me:otter@tcp(db) is down", "me:[hidden]@tcp(db) is down"),
            (r#"{"api_key": "an otter", "up": false}"#, r#"{"api_key": [hidden], "up": false}"#),
            ("Authorization: Basic otter", "Authorization: [hidden]"),
            ("app --db-password otter failed", "app --db-password [hidden] failed"),
            ("sea otter was refused", "[hidden] was refused"),
            ("unknown 03a4a6d2-d996-2cf3-87d5-ea12d680a12b", "unknown [hidden]"),
        ] {
            assert_eq!(hide(text, &group), shown);
        }
        for text in ["Exit Code: 9", "Get \"http://127.0.0.1:80/up\": EOF", "cannot pull shop-backend-service-v2:1.2"] {
            assert_eq!(hide(text, &group), text);
        }
    }
}

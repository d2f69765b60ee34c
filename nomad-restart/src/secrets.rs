//! Hides credentials in the output of checks and in task events. The record repeats those texts, and a token that can
//! read the record may not be allowed to read the job.

use std::ops::Range;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};

use crate::model::Group;

const MARKER: &str = "[hidden]";
/// These words in a name suggest that its value is a credential.
const LABELS: &str = "pass|pwd|secret|token|key|credential|authorization|cookie";
/// The end of such a name in a text. `pass` and `key` also begin ordinary words, such as `passing` and `keycloak`.
const NAME_END: &str = concat!(
    r"(?:(?:pass(?:w|phrase|code)|pwd|secret|token|credential|authorization|cookie)\w*",
    r"|(?:pass|keys?)(?-i:[A-Z\d_]\w*)?)",
);
/// The forms of a value. A closing quote is optional, because the text may have been cut off.
const VALUES: [&str; 5] = [
    r#""(?:\\.|[^"\\])*"?"#,
    r"'(?:\\.|[^'\\])*'?",
    // A string inside another string has escaped quotes. If it is nested more deeply, the rest of the line is hidden.
    r#"\\"(?:\\{3}.|\\[^"]|[^\\])*(?:\\")?"#,
    r#"\\+["'].*"#,
    r"(?:bearer |basic )?\S+",
];
/// Errors often report a failure to fetch one of these. A password is not listed, because it can be any word.
const FETCHED: &str = "secret|token|key|credential|authorization|cookie";
/// After a label in [`FETCHED`] and a colon, these words begin the cause of an error.
const CAUSES: &str = "access|cannot|connection|context|could|dial|eof|error|expired|failed|forbidden|invalid|missing|\
                      no|not|open|permission|rpc|timeout|unable|unauthorized|unexpected|unknown";
/// A shorter value of the environment could be part of an ordinary word.
const SHORTEST_VALUE: usize = 6;

static PATTERNS: LazyLock<Result<Patterns, regex_lite::Error>> = LazyLock::new(Patterns::new);

struct Patterns {
    label: Regex,
    /// Each of these matches a credential as the group `value`.
    credentials: Vec<Regex>,
    /// This recognizes a match that is the reason for a failure, although it looks like a labelled value.
    reason: Regex,
    long_word: Regex,
}

impl Patterns {
    fn new() -> Result<Patterns, regex_lite::Error> {
        let value = format!("(?<value>{})", VALUES.join("|"));
        let separator = r#"\\*["']?\s*[:=]\s*"#;
        let credentials = vec![
            Regex::new(r#"://(?<value>[^\s/:@\[]*:\d*[^\s\d/?"]\S*|[^\s/]+)@"#)?,
            Regex::new(r"\w:(?<value>[^\s/]+)@")?,
            Regex::new(r"\w:(?<value>\S+)@(?:tcp|unix)\(")?,
            Regex::new(r#"://[^\s?]+\?(?<value>[^\s"']+)"#)?,
            // A password can look like a port and a path.
            Regex::new(r#"://(?<value>[^\s/:]*:[^\s"]*)@"#)?,
            Regex::new(&format!(r"(?i)(?:authorization|cookies?){separator}(?<value>[^\r\n]+)"))?,
            Regex::new(&format!("(?i){NAME_END}{separator}{value}"))?,
            Regex::new(&format!(r"(?i)(?:{LABELS})\w*={value}"))?,
            Regex::new(&format!(r"(?i)(?:\s-[\w-]*{NAME_END} |bearer ){value}"))?,
        ];
        Ok(Patterns {
            label: Regex::new(&format!("(?i){LABELS}"))?,
            credentials,
            reason: Regex::new(&format!(
                r"^(?:\w+(?:Error|Exception): |(?i:(?:{FETCHED})\w*: (?:{CAUSES}))[:,.]?(?:\s|$))"
            ))?,
            long_word: Regex::new(r"[\w+-]{20,}")?,
        })
    }

    /// Returns the ranges of the credentials that a pattern finds.
    fn find(&self, pattern: &Regex, text: &str) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        let mut position = 0;
        while let Some(found) = pattern.captures_at(text, position)
            && let Some(value) = found.name("value")
        {
            if self.reason.is_match(&found[0]) {
                // The reason itself can contain a credential.
                position = value.start();
            } else {
                ranges.push(value.range());
                position = value.end();
            }
        }
        ranges
    }
}

/// Hides the credentials in an allocation's text, including those that its task group sets in `env`.
pub fn hide(text: &str, group: &Group) -> String {
    let Ok(patterns) = &*PATTERNS else { return MARKER.to_owned() };
    let labelled = group.environment().filter(|(name, _)| patterns.label.is_match(name));
    let values = labelled.map(|(_, value)| value).filter(|value| value.len() >= SHORTEST_VALUE);
    // Every search reads the original text, because hiding one credential can remove the label of another.
    let known = values.flat_map(|value| text.match_indices(value)).map(|(start, value)| start..start + value.len());
    let matched = patterns.credentials.iter().flat_map(|pattern| patterns.find(pattern, text));
    let text = hide_ranges(text, known.chain(matched).collect());
    let hide_if_random = |word: &Captures| if looks_random(&word[0]) { MARKER.to_owned() } else { word[0].to_owned() };
    patterns.long_word.replace_all(&text, hide_if_random).into_owned()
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
            ("Authorization: Token otter", "Authorization: [hidden]"),
            ("Cookie: a=1; session=otter\nrefused", "Cookie: [hidden]\nrefused"),
            ("postgres://me:ab/cd@host", "postgres://[hidden]@host"),
            ("postgres://me:12/cd@host", "postgres://[hidden]@host"),
            ("postgres://me:a/b?c@host", "postgres://[hidden]"),
            ("postgres://me@srv:ab/cd@db", "postgres://[hidden]@db"),
            ("postgres://me:pw@db/x?user=a@b&sig=otter", "postgres://[hidden]"),
            (r#"{"db":"postgres://me:pw@db","password":"p@ssword"}"#, r#"{"db":"postgres://[hidden]}"#),
            ("password: open", "password: [hidden]"),
            ("keydata=otter passhash=otter", "keydata=[hidden] passhash=[hidden]"),
            ("me:ab/cd@tcp(db)", "me:[hidden]@tcp(db)"),
            ("http://host:80/a?to=a@b&sig=otter", "http://[hidden]"),
            (r#"\"password\":\"river otter\",1"#, r#"\"password\":[hidden],1"#),
            (r#"\"password\":\"a\\\"b c\",1"#, r#"\"password\":[hidden],1"#),
            (r#""password":"a\"bc",1"#, r#""password":[hidden],1"#),
            (r#""password":"river ott"#, r#""password":[hidden]"#),
            ("KeyError: password=otter", "KeyError: password=[hidden]"),
            ("bad token: no-otter here", "bad token: [hidden] here"),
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

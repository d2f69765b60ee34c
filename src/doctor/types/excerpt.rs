//! Finds the informative part of a long error.
//!
//! Nomad, its drivers and its neighbours are written in Go, where each caller puts its own clause and a colon before an
//! error. The last clause therefore says what went wrong, and the first clause with a name says what was being done.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex_lite::Regex;

/// An error of at most this many characters is quoted whole. An excerpt is longer only if its two informative clauses
/// are.
const LONGEST: usize = 120;

/// Patterns for what says nothing about the fault, each with its replacement: the rest of a long ID, and the words that
/// Docker and Vault put around every error.
const FILLERS: [(&str, &str); 3] = [
    (r"\b([0-9a-f]{8})(?:[0-9a-f]{24,}|(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})", "$1…"),
    (r"Error response from daemon: |Error making API request\. (?:URL: )?|: unknown$", ""),
    (r"\. Errors: (?:\* \d+ errors? occurred: )?(?:\* )?", ": "),
];

static FILLER_PATTERNS: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    FILLERS.iter().filter_map(|(pattern, replacement)| Some((Regex::new(pattern).ok()?, *replacement))).collect()
});

/// Returns the error itself if it is short. Otherwise, `…` takes the place of the clauses that say least.
pub(crate) fn excerpt(error: &str) -> Cow<'_, str> {
    if length(error) <= LONGEST {
        return error.into();
    }
    let mut error = error.to_owned();
    for (pattern, replacement) in FILLER_PATTERNS.iter() {
        error = pattern.replace_all(&error, *replacement).into_owned();
    }
    let clauses = clauses(&error);
    let kept = choose(&clauses);
    let mut text = String::new();
    for (position, clause) in clauses.iter().enumerate() {
        if kept.contains(&position) {
            text += &without_middle(clause);
            text += if position + 1 < clauses.len() { ": " } else { "" };
        } else if !text.ends_with("… ") {
            text += "… ";
        }
    }
    text.into()
}

fn length(text: &str) -> usize {
    text.chars().count()
}

/// Splits an error at its colons. A value stays with its label, as in `Code: 403` or `not allowed: [a]`. A clause that
/// two callers added in a row counts once.
fn clauses(error: &str) -> Vec<String> {
    let mut clauses: Vec<String> = Vec::new();
    for part in error.split(": ") {
        match clauses.last_mut() {
            Some(last) if last == part => {}
            Some(last) if is_value_of(last, part) => {
                *last += &format!(": {part}");
            }
            _ => clauses.push(part.to_owned()),
        }
    }
    clauses
}

fn is_value_of(clause: &str, part: &str) -> bool {
    let is_label_of_code = ["code", "Code", "status", "Status"].iter().any(|label| clause.ends_with(label));
    (is_label_of_code && part.starts_with(|c: char| c.is_ascii_digit()))
        || (part.starts_with('[') && part.ends_with(']'))
}

/// Returns the positions of the clauses to keep.
fn choose(clauses: &[String]) -> Vec<usize> {
    let last = clauses.len().saturating_sub(1);
    let with_name = clauses.iter().position(|clause| clause.contains(['/', '"', '`', '(']));
    let mut kept = vec![last];
    if let Some(position) = with_name
        && position != last
    {
        kept.push(position);
    }
    // The clause before the last often names the operation that failed, and the first names the system.
    keep_if_room(&mut kept, last.saturating_sub(1), clauses);
    keep_if_room(&mut kept, 0, clauses);
    for position in (0..last).rev() {
        if !keep_if_room(&mut kept, position, clauses) {
            break;
        }
    }
    kept
}

/// Adds a clause to the `kept` ones, and returns false instead if the excerpt would become too long.
fn keep_if_room(kept: &mut Vec<usize>, position: usize, clauses: &[String]) -> bool {
    if kept.contains(&position) {
        return true;
    }
    let wanted = kept.iter().chain([&position]).filter_map(|position| clauses.get(*position));
    let fits = wanted.map(|clause| length(clause) + ": ".len()).sum::<usize>() <= LONGEST;
    if fits {
        kept.push(position);
    }
    fits
}

fn without_middle(clause: &str) -> String {
    let all = length(clause);
    let half = LONGEST / 2;
    if all > LONGEST {
        clause.chars().take(half).chain(['…']).chain(clause.chars().skip(all - half)).collect()
    } else {
        clause.to_owned()
    }
}

/// Returns the words that errors of one pattern have in common, with `…` where they differ. Paths that differ keep the
/// beginning that they share, such as the registry of several images.
pub(crate) fn common_words<'e>(errors: impl IntoIterator<Item = &'e str>) -> String {
    let mut errors: Vec<_> = errors.into_iter().map(str::split_whitespace).collect();
    let Some(first) = errors.pop() else { return String::new() };
    let mut words = Vec::new();
    for word in first {
        let others: Vec<_> = errors.iter_mut().map(|words| words.next().unwrap_or_default()).collect();
        words.push(common_part(word, &others));
    }
    words.join(" ")
}

/// Returns the word if the `others` are the same, and otherwise the beginning of a path that they all share.
fn common_part(word: &str, others: &[&str]) -> String {
    if others.iter().all(|other| *other == word) {
        return word.to_owned();
    }
    let mut beginnings = word.rmatch_indices(['/', '(']).filter_map(|(at, _)| word.get(..=at));
    let beginning =
        beginnings.find(|beginning| others.iter().all(|other| other.starts_with(beginning))).unwrap_or_default();
    let is_closing = |c: char| ",.:;".contains(c) || (!beginning.is_empty() && ")\"`".contains(c));
    let end = word.get(word.trim_end_matches(is_closing).len()..).unwrap_or_default();
    format!("{beginning}…{end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_error_stays_whole() {
        let error = "Error response from daemon: no such image: unknown";
        assert_eq!(excerpt(error), error);
    }

    #[test]
    fn a_long_error_keeps_its_end_and_what_it_names() {
        let error = format!(
            "Failed to start container {}: Error response from daemon: failed to create task for container: \
             open /etc/app: OCI runtime create failed: runc create failed: unable to start container process: \
             error setting rlimit type 7: operation not permitted: unknown",
            "0123456789abcdef".repeat(4)
        );
        let expected = "Failed to start container 01234567…: … open /etc/app: … error setting rlimit type 7: \
                        operation not permitted";
        assert_eq!(excerpt(&error), expected);
    }

    #[test]
    fn a_status_code_stays_with_its_request() {
        let error = "Template failed: vault.read(kv/a): vault.read(kv/a): Error making API request. URL: \
                     GET http://vault/v1/kv/a Code: 403. Errors: * 1 error occurred: * permission denied";
        let expected = "Template failed: vault.read(kv/a): GET http://vault/v1/kv/a Code: 403: permission denied";
        assert_eq!(excerpt(error), expected);
    }

    #[test]
    fn an_error_without_clauses_keeps_both_ends() {
        let shown = excerpt(&format!("begin {} end", "é".repeat(500))).into_owned();
        assert!(shown.starts_with("begin é") && shown.ends_with("é end") && length(&shown) == LONGEST + 1, "{shown}");
    }

    #[test]
    fn errors_keep_what_they_share() {
        let errors = [
            "Failed to pull `hub.test/web:2`: read tcp 10.0.0.1:51->10.9.9.9:443: i/o timeout",
            "Failed to pull `hub.test/api:7`: read tcp 10.0.0.2:77->10.9.9.9:443: i/o timeout",
        ];
        assert_eq!(common_words(errors), "Failed to pull `hub.test/…`: read tcp …: i/o timeout");
    }
}

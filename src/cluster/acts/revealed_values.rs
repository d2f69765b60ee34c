//! The secret values that `--unsafe-show-secrets` adds to the description of an update.
//!
//! They are kept beside the ordinary description, so no decision depends on the option. Sentences contain them, so a
//! reader whose acts or problems reach a ledger or a metric must leave them hidden.

use std::collections::HashSet;

use super::job_texts::excerpts;
use crate::rows::Row;

const MAX_CHARS: usize = 300;

/// Whether the description of an update has the old and the new value of a secret setting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SecretValues {
    #[default]
    Hidden,
    Shown,
}

/// The old and the new value of a secret setting. A value is empty if it is not set. This type must never implement
/// `Serialize`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RevealedValues {
    pub from: String,
    pub to: String,
}

impl SecretValues {
    /// Returns `None` if the values stay hidden, or if they differ only in white space.
    pub(super) fn reveal(self, old: &Row, new: &Row) -> Option<Box<RevealedValues>> {
        if self == SecretValues::Hidden {
            return None;
        }
        let old_text = text_of(old);
        let new_text = text_of(new);
        let removed_lines = lines_not_in(&old_text, &new_text);
        let added_lines = lines_not_in(&new_text, &old_text);
        // If both texts have the same lines, as after a reordering, only the whole texts show the difference.
        let [from, to] = if removed_lines == added_lines {
            excerpts(&old_text, &new_text, MAX_CHARS)
        } else {
            excerpts(&removed_lines, &added_lines, MAX_CHARS)
        };
        (from != to).then(|| Box::new(RevealedValues { from, to }))
    }
}

fn text_of(value: &Row) -> String {
    match value {
        _ if value.is_empty() => String::new(),
        Row::Text(text) => text.to_string(),
        _ => serde_json::to_string(value).unwrap_or_default(),
    }
}

/// Joins the lines of `text`, with an ellipsis in place of each run of lines that `other` has too.
fn lines_not_in(text: &str, other: &str) -> String {
    let shared: HashSet<_> = other.lines().collect();
    let mut lines: Vec<_> = text.lines().map(|line| if shared.contains(line) { "…" } else { line }).collect();
    lines.dedup_by(|line, previous| *line == "…" && *previous == "…");
    lines.join(" ")
}

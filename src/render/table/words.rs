//! Wraps the text of a cell.
//!
//! Text between backticks stays on one line, because it is usually a command. A cell can also quote a long value, such
//! as the rules of an ACL policy, and that wraps as other text does.

use crate::render::text::columns_of;
use crate::render::wrap;

/// Longer text between backticks is taken for a value.
const WIDEST_COMMAND: usize = 40;

/// Stands for a backtick of a long value while it is wrapped. Cells cannot contain it, because control characters are
/// escaped.
const HIDDEN_BACKTICK: &str = "\u{1}";

/// Wraps `text` into lines of at most `width` columns. A longer word gets a line of its own.
pub(super) fn lines(text: &str, width: usize) -> Vec<String> {
    wrap::lines(&with_values_unquoted(text), width).iter().map(|line| line.replace(HIDDEN_BACKTICK, "`")).collect()
}

/// Returns the narrowest width to which `text` can be wrapped.
pub(super) fn widest(text: &str) -> usize {
    wrap::widest_word(&with_values_unquoted(text))
}

fn with_values_unquoted(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, opened)) = rest.split_once('`')
        && let Some((quoted, after)) = opened.split_once('`')
    {
        let backtick = if columns_of(quoted) > WIDEST_COMMAND { HIDDEN_BACKTICK } else { "`" };
        result.extend([before, backtick, quoted, backtick]);
        rest = after;
    }
    result + rest
}

//! Wraps the text of a cell.
//!
//! Text between backticks stays on one line, because it is usually a command. A cell can also quote a long value, such
//! as the rules of an ACL policy, and that breaks at its spaces.

use crate::render::text::columns_of;
use crate::render::wrap;

/// Longer text between backticks is taken for a value.
const WIDEST_COMMAND: usize = 40;

/// Wraps `text` into lines of at most `width` columns. A longer word gets a line of its own.
pub(super) fn lines(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for line in wrap::lines(text, width) {
        if columns_of(&line) <= width.max(WIDEST_COMMAND) {
            lines.push(line);
            continue;
        }
        let mut words = line.split(' ');
        let mut current = words.next().unwrap_or_default().to_owned();
        for word in words {
            let longer = format!("{current} {word}");
            if columns_of(&longer) <= width {
                current = longer;
            } else {
                lines.push(std::mem::replace(&mut current, word.to_owned()));
            }
        }
        lines.push(current);
    }
    lines
}

/// Returns the narrowest width to which `text` can be wrapped.
pub(super) fn widest(text: &str) -> usize {
    let widest = wrap::widest_word(text);
    if widest <= WIDEST_COMMAND {
        return widest;
    }
    lines(text, 1).iter().map(|word| columns_of(word)).max().unwrap_or_default()
}

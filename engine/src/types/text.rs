//! Shortens text for display.

use std::borrow::Cow;

/// The first `most` characters, followed by `…` if there are more.
pub fn cut(text: &str, most: usize) -> Cow<'_, str> {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}…", text.split_at(end).0).into(),
        None => text.into(),
    }
}

/// True for characters that move the cursor, hide text or turn its direction round.
#[doc(hidden)]
pub fn is_tricky(c: char) -> bool {
    matches!(c,
        '\0'..='\x1f' | '\x7f'..='\u{9f}'      // C0, DEL and C1 controls
        | '\u{ad}'                             // soft hyphen
        | '\u{61c}' | '\u{200b}'..='\u{200f}'  // zero width and direction marks
        | '\u{2028}'..='\u{202e}'              // line separators, bidirectional embedding and override
        | '\u{2060}'..='\u{206f}'              // invisible operators, bidirectional isolates
        | '\u{feff}' | '\u{fff9}'..='\u{fffb}' // byte order mark, interlinear annotation
        | '\u{e0000}'..='\u{e007f}') // tags
}

//! Prepares text for display: shortens it, and recognises characters that are unsafe in a terminal.

use std::borrow::Cow;

/// Returns the first `max_chars` characters, followed by `…` if there are more.
pub fn cut(text: &str, max_chars: usize) -> Cow<'_, str> {
    match text.char_indices().nth(max_chars) {
        Some((end, _)) => {
            let (kept, _) = text.split_at(end);
            format!("{kept}…").into()
        }
        None => text.into(),
    }
}

/// Returns true for a character that moves the cursor, hides text or reverses its direction.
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

//! Shortens a long name with an ellipsis.

use unicode_width::UnicodeWidthStr;

/// The part of a long name that an ellipsis replaces.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clip {
    Start,
    Middle,
    End,
}

impl Clip {
    /// Shortens a text to `width` columns, including the ellipsis.
    pub(super) fn apply(self, text: &str, width: usize) -> String {
        if text.width() <= width {
            return text.to_owned();
        }
        let room = width.saturating_sub(1);
        let head_room = match self {
            Clip::Start => 0,
            Clip::Middle => room / 2,
            Clip::End => room,
        };
        // Keep the longest head and the longest tail that fit into their room.
        let splits = text.char_indices().filter_map(|(at, _)| text.split_at_checked(at));
        let head = splits.clone().map(|(head, _)| head).take_while(|head| head.width() <= head_room).last();
        let tail = splits.rev().map(|(_, tail)| tail).take_while(|tail| tail.width() <= room - head_room).last();
        format!("{}…{}", head.unwrap_or_default(), tail.unwrap_or_default())
    }
}

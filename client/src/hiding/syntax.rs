//! Finds keys, quotations and brackets in text of any format, which may be malformed or cut.

use std::ops::Range;

/// The characters between a word and the text that may be its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeySeparator {
    /// `key=value`, `key = value` or `key => value`.
    Equals,
    /// `key:value`.
    Colon,
    /// `key: value`, which is also how an error wraps its cause.
    SpacedColon,
    /// `--key value`, or two words of a sentence.
    Space,
    /// `"key", "value"`, `{key, "value"}` or `--key, value`.
    Comma,
    /// `<key>value`.
    Tag,
}

/// A word that may be a key, with the text around it.
#[derive(Clone, Copy)]
pub struct KeyedText<'t> {
    /// All text before the key.
    pub before: &'t str,
    pub key: &'t str,
    pub separator: KeySeparator,
    /// The text from the start of the value to the end of the whole text.
    pub rest: &'t str,
}

pub const QUOTES: [char; 3] = ['"', '\'', '`'];

pub fn is_in_key(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-' | '.')
}

/// Returns the position of `part` in `text`. It compares addresses, so `part` must be a slice of `text`.
pub fn range_in(text: &str, part: &str) -> Range<usize> {
    let start = (part.as_ptr() as usize).saturating_sub(text.as_ptr() as usize).min(text.len());
    start..text.len().min(start + part.len())
}

/// Returns the text before and after `part`, which must be a slice of `text`.
pub fn around<'t>(text: &'t str, part: &str) -> (&'t str, &'t str) {
    let Range { start, end } = range_in(text, part);
    (text.get(..start).unwrap_or_default(), text.get(end..).unwrap_or_default())
}

/// Returns the text before the first character that `ends` accepts, or the whole text.
pub fn until(text: &str, ends: impl FnMut(char) -> bool) -> &str {
    text.split_at(text.find(ends).unwrap_or(text.len())).0
}

/// Returns each word that a separator follows, also inside the values of other keys.
pub fn keyed_texts(text: &str) -> impl Iterator<Item = KeyedText<'_>> {
    text.split(|c| !is_in_key(c)).filter(|word| !word.is_empty()).filter_map(move |word| {
        // In escaped text, the `n` of a line feed touches the next word.
        let is_after_escape = around(text, word).0.ends_with('\\');
        let key = if is_after_escape { word.strip_prefix(['n', 'r', 't']).unwrap_or(word) } else { word };
        let (before, after) = around(text, key);
        let after_quotes = after.trim_start_matches(['\\', '"', '\'', ']']);
        let after_spaces = after_quotes.trim_start_matches([' ', '\t']);
        let (separator, length) = match after_spaces.as_bytes() {
            [b':', b':', ..] | [b':', b'/', b'/', ..] => return None,
            [b'=' | b'-', b'>', ..] | [b':', b'=', ..] => (KeySeparator::Equals, 2),
            [b'=', ..] => (KeySeparator::Equals, 1),
            [b':', b' ' | b'\t' | b'\n', ..] => (KeySeparator::SpacedColon, 1),
            [b':', ..] => (KeySeparator::Colon, 1),
            [b',', ..] if before.ends_with(QUOTES) || before.ends_with('{') || key.starts_with('-') => {
                (KeySeparator::Comma, 1)
            }
            [b'>', ..] if before.ends_with(['<', ':']) => (KeySeparator::Tag, 1),
            _ if after_spaces.len() < after_quotes.len() => (KeySeparator::Space, 0),
            _ => return None,
        };
        Some(KeyedText { before, key, separator, rest: after_spaces.get(length..)?.trim_start_matches([' ', '\t']) })
    })
}

/// The inside of quotes or brackets, and the text after them.
pub struct EnclosedText<'t> {
    pub inside: &'t str,
    pub after: &'t str,
}

/// Reads the quotation with which a text begins. Its quotes can be escaped any number of times. An open quotation
/// lasts to the end of its line.
pub fn quotation(text: &str) -> Option<EnclosedText<'_>> {
    let opening = text.trim_start_matches('\\');
    let escapes = text.len() - opening.len();
    let body = opening.strip_prefix(QUOTES)?;
    let mut backslashes = 0;
    for (at, letter) in body.char_indices().take_while(|(_, letter)| *letter != '\n') {
        // Each round of escaping doubles the backslashes of the content, and adds one before each quote.
        if opening.starts_with(letter) && backslashes % (2 * escapes + 2) == escapes {
            return Some(EnclosedText { inside: body.get(..at - escapes)?, after: body.get(at + 1..)? });
        }
        backslashes = if letter == '\\' { backslashes + 1 } else { 0 };
    }
    let (inside, after) = body.split_at(body.find('\n').unwrap_or(body.len()));
    Some(EnclosedText { inside, after })
}

/// Splits a text that begins with a quote into what is between the quotes and what follows them. Unlike [`quotation`],
/// this continues past the end of a line, and it allows one level of escapes, in double quotes only.
pub fn quoted(text: &str) -> (&str, &str) {
    let mut letters = text.chars();
    let quote = letters.next();
    let inner = letters.as_str();
    let mut is_escaped = false;
    for (at, letter) in inner.char_indices() {
        if Some(letter) == quote && !is_escaped {
            return (&inner[..at], &inner[at + letter.len_utf8()..]);
        }
        is_escaped = letter == '\\' && !is_escaped && quote == Some('"');
    }
    (inner, "")
}

/// Reads the brackets with which a text begins. Open brackets end with their line, unless the next line is indented.
pub fn brackets(text: &str) -> Option<EnclosedText<'_>> {
    let body = text.strip_prefix(['{', '[', '('])?;
    let mut depth = 0_usize;
    let mut rest = body;
    loop {
        let mut letters = rest.chars();
        let letter = letters.next();
        let inside = body.split_at(body.len() - rest.len()).0;
        let mut after = letters.as_str();
        match letter {
            None => return Some(EnclosedText { inside, after }),
            Some('\n') if !after.starts_with([' ', '\t']) => return Some(EnclosedText { inside, after: rest }),
            Some('}' | ']' | ')') if depth == 0 => return Some(EnclosedText { inside, after }),
            Some('}' | ']' | ')') => depth -= 1,
            Some('{' | '[' | '(') => depth += 1,
            Some('"' | '\'' | '\\') => {
                after = match quotation(rest) {
                    Some(quoted) => quoted.after,
                    None => after.trim_start_matches('\\'),
                };
            }
            Some(_) => {}
        }
        rest = after;
    }
}

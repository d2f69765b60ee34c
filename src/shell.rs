//! Quotes the words of suggested commands.

use std::borrow::Cow;

/// Returns `text` as one word of a shell command. Ordinary names and paths stay as they are.
///
/// Control characters are written as `$'\033'`, so that the command is safe to print and to paste.
pub fn quote(text: &str) -> Cow<'_, str> {
    match shlex::try_quote(text) {
        Ok(word) if !text.contains(char::is_control) => word,
        // shlex passes control characters through, and a terminal would obey them.
        _ => Cow::Owned(format!("$'{}'", text.chars().map(escape).collect::<String>())),
    }
}

fn escape(character: char) -> String {
    if character.is_control() || matches!(character, '\'' | '\\' | '!') {
        character.to_string().bytes().map(|byte| format!("\\{byte:03o}")).collect()
    } else {
        character.to_string()
    }
}

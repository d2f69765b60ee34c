//! Quotes the words of suggested commands.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::path::Path;

use crate::evidence::Evidence;
use crate::types::text::is_tricky;

/// Returns `text` as one word of a shell command. Ordinary names and paths stay as they are.
///
/// Control and invisible characters are written as `$'\033'`, so that the command is safe to print and to paste.
pub fn quote(text: &str) -> Cow<'_, str> {
    match shlex::try_quote(text) {
        Ok(word) if !text.contains(is_tricky) => word,
        // shlex passes control characters through, and a terminal would obey them.
        _ => Cow::Owned(format!("$'{}'", text.chars().map(escape).collect::<String>())),
    }
}

/// Returns the `--backup` options that make a suggested command read the same backups as `evidence`. Each option
/// begins with a space.
#[doc(hidden)]
pub fn backup_options(evidence: &Evidence) -> String {
    let sources: BTreeSet<_> = evidence.snapshots.iter().filter_map(|snapshot| snapshot.backup_source()).collect();
    let option = |source: &Path| {
        let name = source.to_string_lossy();
        // After a space, a name that begins with a dash would be taken for another option.
        let separator = if name.starts_with('-') { '=' } else { ' ' };
        format!(" --backup{separator}{}", quote(&name))
    };
    sources.into_iter().map(option).collect()
}

/// Escapes a character for use inside `$'…'`.
fn escape(character: char) -> String {
    if is_tricky(character) || matches!(character, '\'' | '\\' | '!') {
        character.to_string().bytes().map(|byte| format!("\\{byte:03o}")).collect()
    } else {
        character.to_string()
    }
}

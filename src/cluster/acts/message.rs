//! Prepares free text from an entry, such as the message of a drain, so that an act can keep it.

use crate::entry::redact::Redactor;
use crate::types::text::cut;

const MAX_CHARS: usize = 300;

/// Returns the text as one line without credentials, or `None` if it is empty.
pub(crate) fn message(text: &str) -> Option<String> {
    let line = Redactor::hiding().without_credentials(text).split_whitespace().collect::<Vec<_>>().join(" ");
    (!line.is_empty()).then(|| cut(&line, MAX_CHARS).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_one_line_without_credentials() {
        assert_eq!(message("see\n https://me:pw@host/a").unwrap(), "see https://[Credential#1]@host/a");
        assert_eq!(message(" \n"), None);
    }
}

//! Free text that an entry carries, as an act may keep it.

use crate::entry::redact::Redactor;
use crate::types::text::cut;

const LONGEST: usize = 300;

/// One line without credentials; `None` if it is empty.
pub(crate) fn message(text: &str) -> Option<String> {
    let line = Redactor::hiding().without_credentials(text).split_whitespace().collect::<Vec<_>>().join(" ");
    (!line.is_empty()).then(|| cut(&line, LONGEST).into_owned())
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

//! Gathers the secrets of rows, so that their copies in other fields can be hidden.

use super::Row;
use crate::entry::redact::{RecordSecrets, Secrecy, SecretCollector};

impl Row {
    /// Returns the secrets of rows that are printed together, such as one row before and after a change.
    #[doc(hidden)]
    pub fn secrets_of<'r>(rows: impl IntoIterator<Item = &'r Row>, secrecy: Secrecy) -> RecordSecrets {
        let mut secrets = SecretCollector::default();
        for row in rows {
            row.collect_secrets(secrecy, &mut secrets);
        }
        secrets.finish()
    }

    #[doc(hidden)]
    pub fn collect_secrets(&self, secrecy: Secrecy, secrets: &mut SecretCollector) {
        match self {
            Row::Text(text) => secrets.add(secrecy, text.as_bytes()),
            Row::Number(number) if secrecy.hides_number().is_some() => {
                secrets.add(secrecy, number.to_string().as_bytes());
            }
            Row::List(items) => {
                for item in items {
                    item.collect_secrets(secrecy.item(), secrets);
                }
            }
            Row::Object(fields) => {
                for (key, value) in fields {
                    value.collect_secrets(value.secrecy_in(secrecy, key), secrets);
                }
            }
            Row::Null | Row::Bool(_) | Row::Number(_) => {}
        }
    }

    /// Returns the secrecy of this value as the field `key` of an object whose secrecy is `parent`. Most fields are
    /// empty and have nothing to hide, which saves looking up their key.
    #[inline]
    pub(super) fn secrecy_in(&self, parent: Secrecy, key: &str) -> Secrecy {
        match self {
            Row::Bool(_) => Secrecy::Open,
            _ if self.is_empty() || self.as_int() == Some(0) => Secrecy::Open,
            Row::Number(_) => parent.of_number(key.as_bytes()),
            _ => {
                let (secrecy, _form) = parent.value(key.as_bytes());
                secrecy
            }
        }
    }
}

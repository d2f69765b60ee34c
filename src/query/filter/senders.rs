//! Decides which senders `by=` selects.
//!
//! A value is compared with the sender as rows show it: the name of a token, a workload identity, `server`, `client` or
//! `unknown token`. The beginning of an accessor also selects its token. No value selects a row without a sender.

use std::borrow::Cow;

use super::known::tokens_of;
use super::{Condition, EntryType, Filter, Key, TOKENLESS_SENDERS, Value, carried};
use crate::cluster::acts::ActReader;
use crate::cluster::acts::senders::{Sender, Senders, is_internal, token};
use crate::entry::message_type::numbers::{ACL_TOKEN_BOOTSTRAP, ACL_TOKEN_UPSERT};
use crate::evidence::Record;
use crate::types::Index;

pub(super) const TOKEN_UPSERT: EntryType = EntryType::Command(ACL_TOKEN_UPSERT);
pub(super) const TOKEN_BOOTSTRAP: EntryType = EntryType::Command(ACL_TOKEN_BOOTSTRAP);

/// The secret of an ACL token, as the evidence spells it.
#[derive(Clone, Debug)]
pub(super) struct KnownSecret {
    pub secret: String,
    /// The first entry at which the token can have existed. Earlier entries with the secret count as `unknown token`.
    pub since: Index,
}

impl Value {
    pub(super) fn fits_sender(&self, name: &str, accessor: Option<&str>) -> bool {
        self.fits(name) || accessor.is_some_and(|accessor| self.begins(accessor))
    }

    pub(super) fn fits_tokenless_sender(&self) -> bool {
        TOKENLESS_SENDERS.iter().any(|name| self.fits(name))
    }
}

/// Returns the name of the identity that an entry carries. An ACL token gives `unknown token`.
pub(super) fn identity_name(record: &Record<'_>) -> String {
    Senders::default().name(record.data)
}

/// Returns the secret of the token that a login creates. The leader writes that entry, but it counts as the token's
/// own.
fn secret_of_login(record: &Record<'_>) -> Option<String> {
    let is_login = carried::entry_type(record) == TOKEN_UPSERT
        && !is_internal(record.data)
        && ActReader::sender_without_context(record) == Sender::Server;
    if !is_login {
        return None;
    }
    tokens_of(record).into_iter().next().map(|[.., secret]| secret)
}

impl Filter {
    pub(super) fn sender_conditions(&self) -> impl Iterator<Item = &Condition> {
        self.conditions.iter().filter(|condition| condition.key == Key::By)
    }

    /// Returns what [`Facts::sender`](super::Facts::sender) must be for a row about this entry. It reads the entry
    /// only if the filter has a condition on `by`.
    #[doc(hidden)]
    pub fn sender_of_entry(&self, record: &Record<'_>) -> Option<Cow<'static, str>> {
        if !self.needs_sender() {
            return None;
        }
        for secret in [token(record.data), secret_of_login(record)].into_iter().flatten() {
            if let Some(known) = self.token_secrets.borrow().get(&secret.to_ascii_lowercase())
                && known.since <= record.index
            {
                return Some(known.secret.clone().into());
            }
        }
        // Only a decoded entry shows whether a server or a client sent it, and decoding is slow.
        let mut values = self.sender_conditions().flat_map(|condition| &condition.values);
        if !values.any(Value::fits_tokenless_sender) {
            return Some(self.shown_sender(&identity_name(record), ""));
        }
        Some(self.shown_sender(&ActReader::sender_without_context(record).to_string(), ""))
    }

    /// Returns what [`Facts::sender`](super::Facts::sender) must be for a row that shows this sender. Only a token has
    /// an accessor.
    #[doc(hidden)]
    pub fn shown_sender(&self, name: &str, accessor: &str) -> Cow<'static, str> {
        let accessor = if accessor.is_empty() { None } else { Some(accessor) };
        if !name.is_empty() {
            self.learn_sender(name, accessor);
        }
        accessor.unwrap_or(name).to_owned().into()
    }

    /// Lets `by` match the rows of this sender. Such rows have its accessor, or else its name, in place of a secret.
    pub(crate) fn learn_sender(&self, name: &str, accessor: Option<&str>) {
        for condition in self.sender_conditions() {
            if condition.values.iter().any(|value| value.fits_sender(name, accessor)) {
                condition.learned.borrow_mut().insert(accessor.unwrap_or(name).to_owned());
            }
        }
    }

    /// Checks only the conditions on `by`. `sender` has the form of [`Facts::sender`](super::Facts::sender).
    pub(crate) fn matches_sender(&self, sender: &str) -> bool {
        self.sender_conditions().all(|condition| condition.learned.borrow().contains(sender) != condition.negated)
    }
}

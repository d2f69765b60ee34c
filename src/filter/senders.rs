//! Lets `by=` select the entries of servers and clients, which carry no ACL token.

use std::borrow::Cow;

use super::{Filter, Key, TOKENLESS_SENDERS, Value};
use crate::acts::ActReader;
use crate::acts::senders::token;
use crate::evidence::Record;

impl Value {
    pub(super) fn is_tokenless_sender(&self) -> bool {
        matches!(self.pieces(), Some([name]) if TOKENLESS_SENDERS.contains(&name.as_str()))
    }
}

impl Filter {
    /// Returns what [`Facts::sender`](super::Facts::sender) must be for a row about this entry. It reads the entry
    /// only if the filter has a condition on `by`.
    #[doc(hidden)]
    pub fn sender_of_entry(&self, record: &Record<'_>) -> Option<Cow<'static, str>> {
        if !self.needs_sender() {
            return None;
        }
        let secret = token(record.data);
        let conditions = self.conditions.iter().filter(|condition| condition.key == Key::By);
        let needs_role = conditions.flat_map(|condition| &condition.values).any(Value::is_tokenless_sender);
        if !needs_role || secret.as_ref().is_some_and(|secret| self.token_secrets.borrow().contains(secret)) {
            return secret.map(Cow::Owned);
        }
        Some(self.shown_sender(&ActReader::sender_without_context(record).to_string(), ""))
    }

    /// Returns what [`Facts::sender`](super::Facts::sender) must be for a row that shows this sender. Only a token has
    /// an accessor.
    #[doc(hidden)]
    pub fn shown_sender(&self, name: &str, accessor: &str) -> Cow<'static, str> {
        let accessor = Some(accessor).filter(|accessor| !accessor.is_empty());
        if !name.is_empty() {
            self.learn_sender(name, accessor);
        }
        accessor.unwrap_or(name).to_owned().into()
    }
}

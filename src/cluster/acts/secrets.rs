//! Remembers which ACL token has which secret.
//!
//! An operator can choose the secret of a bootstrap token. After a rebuild or an ACL reset, one secret can therefore
//! have had several tokens. An entry belongs to the token that had the secret at that entry.

use std::collections::HashMap;

use crate::types::Index;

/// The name that Nomad gives the token of `nomad acl bootstrap`.
pub(crate) const BOOTSTRAP_TOKEN: &str = "Bootstrap Token";

/// A token that has or had a secret.
pub(super) struct SecretHolder {
    pub accessor: String,
    /// The token cannot have sent an entry before this one. It is 0 if its creation is unknown.
    pub created: Index,
}

/// The holders of each secret. The key is the secret in lower case, and a later holder in a list takes precedence.
#[derive(Default)]
pub(super) struct SecretHolders(HashMap<String, Vec<SecretHolder>>);

impl SecretHolders {
    /// Notes that a state or a bootstrap proves who has the secret.
    pub fn confirm(&mut self, secret: &str, holder: SecretHolder) {
        let holders = self.holders_mut(secret);
        holders.retain(|listed| listed.accessor != holder.accessor);
        holders.push(holder);
    }

    /// Notes a token that has the secret unless another one does. It displaces only tokens that are deleted.
    pub fn suggest(&mut self, secret: &str, holder: SecretHolder, is_deleted: impl Fn(&str) -> bool) {
        let holders = self.holders_mut(secret);
        if holders.iter().all(|listed| listed.accessor != holder.accessor) {
            holders.insert(0, holder);
        }
        if holders.len() > 1 {
            // Deleted tokens move to the front, where they have the lowest precedence.
            holders.sort_by_cached_key(|listed| !is_deleted(&listed.accessor));
        }
    }

    /// Returns the accessor of the token that had the secret at the entry `at`, or that has it now if `at` is `None`.
    pub fn accessor(&self, secret: &str, at: Option<Index>) -> Option<&str> {
        let holders = self.0.get(&secret.to_ascii_lowercase())?;
        let holder = holders.iter().rfind(|holder| at.is_none_or(|at| holder.created <= at))?;
        Some(&holder.accessor)
    }

    pub fn retain(&mut self, keep: impl Fn(&SecretHolder) -> bool) {
        self.0.retain(|_, holders| {
            holders.retain(&keep);
            !holders.is_empty()
        });
    }

    fn holders_mut(&mut self, secret: &str) -> &mut Vec<SecretHolder> {
        self.0.entry(secret.to_ascii_lowercase()).or_insert_with(|| Vec::with_capacity(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holder(accessor: &str, created: u64) -> SecretHolder {
        SecretHolder { accessor: accessor.into(), created: Index(created) }
    }

    #[test]
    fn a_suggested_holder_displaces_only_a_deleted_one() {
        let mut holders = SecretHolders::default();
        holders.confirm("secret", holder("first", 5));
        holders.suggest("SECRET", holder("second", 0), |_| false);
        assert_eq!(holders.accessor("secret", Some(Index(9))), Some("first"));
        holders.suggest("secret", holder("second", 0), |accessor| accessor == "first");
        assert_eq!(holders.accessor("secret", Some(Index(9))), Some("second"));
    }
}

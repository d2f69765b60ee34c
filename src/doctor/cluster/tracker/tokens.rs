//! Remembers how the ACL tokens that expire are used, because Nomad deletes such a token soon after it has expired.
//!
//! An expired token is a problem only if it was in use, and nothing has replaced it.

use std::sync::Arc;

use foldhash::HashMap;
use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::Tracker;
use crate::cluster::health::Mark;
use crate::cluster::health::acts::ActTarget;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::health::thresholds::EXPIRED_TOKEN_MEMORY;
use crate::doctor::cluster::targets::CheckTarget;
use crate::entry::body::details::TokenDetails;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::types::Index;

#[derive(Default, Serialize, Deserialize)]
pub struct TrackedTokens {
    /// The tokens that expire, by their accessors.
    tokens: HashMap<Arc<str>, TrackedToken>,
    /// The accessor of the last such token that was used under each name.
    by_name: HashMap<String, Arc<str>>,
    /// The accessor of the last such token that changed each object.
    #[serde(with = "crate::cluster::acts::pairs")]
    by_target: HashMap<ActTarget, Arc<str>>,
}

#[derive(Serialize, Deserialize)]
pub struct TrackedToken {
    pub name: String,
    /// When the token expires. The index of this mark means nothing.
    pub expires: Mark,
    /// `None` until a request has used the token.
    pub uses: Option<TokenUses>,
    /// Somebody deleted it, made another token of its name, or does its work with another token.
    pub is_replaced: bool,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct TokenUses {
    pub first: Mark,
    pub last: Mark,
    pub count: usize,
}

impl TrackedTokens {
    pub fn get(&self, accessor: &str) -> Option<&TrackedToken> {
        self.tokens.get(accessor)
    }

    /// Returns the accessors of the tokens that have been used.
    pub fn used(&self) -> impl Iterator<Item = &Arc<str>> {
        self.tokens.iter().filter(|(_, token)| token.uses.is_some()).map(|(accessor, _)| accessor)
    }

    /// Begins to follow a token, if it expires.
    fn learn(&mut self, token: &TokenDetails<'_>) {
        if !token.expires.is_zero() {
            let name = token.name.to_string();
            let expires = Mark::of_go_time(Index(0), token.expires);
            self.tokens.entry(token.accessor.to_ascii_lowercase().into()).or_insert(TrackedToken {
                name,
                expires,
                uses: None,
                is_replaced: false,
            });
        }
    }
}

impl Tracker {
    /// Takes a token that an entry has written. It replaces an earlier token of its name. The token of a login is not
    /// followed, because it expires by design.
    pub(super) fn token_written(&mut self, token: &TokenDetails<'_>, is_login: bool) {
        if let Some(namesake) = self.tokens.by_name.get(&*token.name).cloned()
            && !namesake.eq_ignore_ascii_case(&token.accessor)
        {
            self.replace_token(&namesake);
        }
        if !is_login {
            self.tokens.learn(token);
        }
    }

    pub(super) fn replace_token(&mut self, accessor: &str) {
        if let Some(token) = self.tokens.tokens.get_mut(accessor) {
            token.is_replaced = true;
            self.touched.push(CheckTarget::Token(accessor.into()));
        }
    }

    /// Takes a request with this token. If an expired token last changed the same `target`, this one has replaced it.
    pub(super) fn token_used(&mut self, accessor: &str, target: Option<ActTarget>) {
        let now = self.health.now();
        let earlier = target.as_ref().and_then(|target| self.tokens.by_target.get(target));
        let has_expired = |other: &&Arc<str>| {
            let age = self.tokens.get(other).and_then(|token| now.since(token.expires));
            age.is_some_and(|nanos| nanos > 0)
        };
        if let Some(earlier) = earlier.filter(has_expired).cloned() {
            self.replace_token(&earlier);
        }
        let Some(token) = self.tokens.tokens.get_mut(accessor) else { return };
        let uses = token.uses.get_or_insert(TokenUses { first: now, last: now, count: 1 });
        uses.count += usize::from(uses.last.index != now.index);
        uses.last = now;
        if !token.name.is_empty() {
            self.tokens.by_name.insert(token.name.clone(), accessor.into());
        }
        if let Some(target) = target {
            self.tokens.by_target.insert(target, accessor.into());
        }
        self.touched.push(CheckTarget::Token(accessor.into()));
    }

    pub fn load_tokens(&mut self, state: &State, stored: &StoredValues<'_>) {
        for (_, row) in state.rows(TableName::AclTokens) {
            let value = stored.value(row.origin);
            let token: TokenDetails<'_> = value.read();
            // The entry that replaced a token can lie in a gap.
            let namesake = self.tokens.by_name.get(&*token.name).and_then(|used| self.tokens.tokens.get_mut(used));
            if let Some(namesake) = namesake {
                namesake.is_replaced |= namesake.uses.is_some_and(|uses| uses.last.index < row.indexes.create);
            }
            // By default, the token of a login is named after the type of its auth method.
            if !["OIDC-", "JWT-"].iter().any(|prefix| token.name.starts_with(prefix)) {
                self.tokens.learn(&token);
            }
        }
    }

    /// Forgets an unused token when it expires, and a used one some time later.
    pub(super) fn forget_expired_tokens(&mut self) {
        let TrackedTokens { tokens, by_name, by_target } = &mut self.tokens;
        let now = self.health.now();
        tokens.retain(|_, token| {
            let memory = if token.uses.is_some() { EXPIRED_TOKEN_MEMORY } else { SignedDuration::ZERO };
            now.elapsed(token.expires).is_none_or(|age| age < memory)
        });
        by_name.retain(|_, accessor| tokens.contains_key(accessor));
        by_target.retain(|_, accessor| tokens.contains_key(accessor));
    }
}

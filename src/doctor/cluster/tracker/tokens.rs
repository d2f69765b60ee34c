//! How the ACL tokens that expire are used. Nomad deletes such a token soon after it has expired.

use std::sync::Arc;

use foldhash::HashMap;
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
    /// By accessor.
    tokens: HashMap<Arc<str>, TrackedToken>,
    /// The accessors of those that were used, by name and by what they changed last.
    by_name: HashMap<String, Arc<str>>,
    #[serde(with = "crate::cluster::acts::pairs")]
    by_target: HashMap<ActTarget, Arc<str>>,
}

#[derive(Serialize, Deserialize)]
pub struct TrackedToken {
    pub name: String,
    /// Only its time counts.
    pub expires: Mark,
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

    pub fn used(&self) -> impl Iterator<Item = &Arc<str>> {
        self.tokens.iter().filter(|(_, token)| token.uses.is_some()).map(|(accessor, _)| accessor)
    }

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
    /// The token of a login expires by design.
    pub(super) fn token_written(&mut self, token: &TokenDetails<'_>, is_login: bool) {
        if let Some(namesake) =
            self.tokens.by_name.get(&*token.name).filter(|other| !other.eq_ignore_ascii_case(&token.accessor)).cloned()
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

    pub(super) fn token_used(&mut self, accessor: &str, target: Option<ActTarget>) {
        let now = self.health.now();
        let earlier = target.as_ref().and_then(|target| self.tokens.by_target.get(target));
        let has_expired =
            |other: &&Arc<str>| self.tokens.get(other).is_some_and(|token| now.since(token.expires) > Some(0));
        if let Some(earlier) = earlier.filter(has_expired).cloned() {
            self.replace_token(&earlier);
        }
        let Some(token) = self.tokens.tokens.get_mut(accessor) else { return };
        let uses = token.uses.get_or_insert(TokenUses { first: now, last: now, count: 1 });
        uses.count += usize::from(uses.last.index != now.index);
        uses.last = now;
        self.tokens.by_name.extend((!token.name.is_empty()).then(|| (token.name.clone(), accessor.into())));
        self.tokens.by_target.extend(target.map(|target| (target, accessor.into())));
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

    pub(super) fn forget_expired_tokens(&mut self) {
        let TrackedTokens { tokens, by_name, by_target } = &mut self.tokens;
        let now = self.health.now();
        let memory = |token: &TrackedToken| token.uses.map(|_| EXPIRED_TOKEN_MEMORY).unwrap_or_default();
        tokens.retain(|_, token| now.elapsed(token.expires) < Some(memory(token)));
        by_name.retain(|_, accessor| tokens.contains_key(accessor));
        by_target.retain(|_, accessor| tokens.contains_key(accessor));
    }
}

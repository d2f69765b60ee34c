//! Names the tokens that ran `nomad-restart`.

use std::collections::HashMap;

use raftscope::entry::message::Message;
use raftscope::fsm::state::State;
use raftscope::history::senders::{Senders, TokenOwner, token};
use raftscope::replay::{Rebased, Replayed, Subscriber};
use raftscope::restarts::RestartDriver;
use raftscope::rows::Bodies;
use raftscope::types::{Index, Term};

struct WriteToken {
    secret: String,
    owner: Option<TokenOwner>,
}

/// The token of each write of a variable.
pub struct VariableSenders<'b> {
    senders: Senders<'b>,
    writes: HashMap<Index, WriteToken>,
}

impl<'b> VariableSenders<'b> {
    pub fn new(bodies: &'b dyn Bodies) -> Self {
        VariableSenders { senders: Senders::out_of(bodies), writes: HashMap::new() }
    }

    pub fn name(&self, driver: &mut RestartDriver) {
        let mut tokens: Vec<_> = driver.entries.iter().filter_map(|index| self.writes.get(index)).collect();
        tokens.dedup_by(|a, b| a.secret == b.secret);
        let mut names =
            tokens.iter().map(|token| token.owner.as_ref().map_or("unknown token", TokenOwner::shown).to_owned());
        driver.by = names.next();
        driver.continued_by = names.collect();
        driver.accessor = tokens.first().and_then(|token| token.owner.as_ref()).map(|owner| owner.accessor.clone());
    }

    /// The secret of the token that sent the first batch, for `--filter by=`.
    pub fn secret(&self, driver: &RestartDriver) -> Option<&str> {
        Some(&self.writes.get(driver.entries.first()?)?.secret)
    }
}

impl Subscriber for VariableSenders<'_> {
    fn base(&mut self, state: &State, _: Index, _: Term) {
        self.senders.base(state);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.senders.base(rebased.state);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.senders.entry(&entry);
        if let Some(Ok(Message::VarApplyState(_))) = entry.message
            && let Some(secret) = token(entry.record.data)
        {
            let owner = self.senders.of(&entry).flatten().cloned();
            self.writes.insert(entry.record.index, WriteToken { secret, owner });
        }
    }
}

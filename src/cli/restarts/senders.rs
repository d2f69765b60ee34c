//! Names the tokens that ran `nomad-restart`.

use std::collections::{HashMap, HashSet};

use raftscope::entry::message::Message;
use raftscope::fsm::state::State;
use raftscope::history::senders::{Senders, token};
use raftscope::replay::{Rebased, Replayed, Subscriber};
use raftscope::restarts::RestartDriver;
use raftscope::rows::Bodies;
use raftscope::types::{Index, Term};

struct WriteToken {
    secret: String,
    name: String,
    accessor: Option<String>,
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
        tokens.dedup_by(|a, b| (&a.name, &a.accessor) == (&b.name, &b.accessor));
        let mut names = tokens.iter().map(|token| token.name.clone());
        driver.by = names.next();
        driver.continued_by = names.collect();
        driver.accessor = tokens.first().and_then(|token| token.accessor.clone());
    }

    pub fn keep_only(&mut self, writes: &HashSet<Index>) {
        self.writes.retain(|index, _| writes.contains(index));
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
            let name = self.senders.name(entry.record.data);
            let accessor = self.senders.of(&entry).flatten().map(|owner| owner.accessor.clone());
            self.writes.insert(entry.record.index, WriteToken { secret, name, accessor });
        }
    }
}

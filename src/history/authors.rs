//! Senders, for readers of a log that need no history.

use crate::acts::senders::{Sender, Senders};
use crate::entry::message::Message;
use crate::fsm::state::State;
use crate::replay::{Replay, Replayed};
use crate::rows::Bodies;

/// A token or a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Author {
    pub name: String,
    /// Empty for a workload.
    pub accessor: String,
}

impl Author {
    fn of(sender: &Sender) -> Option<Self> {
        sender.is_user().then(|| Author { name: sender.to_string(), accessor: sender.accessor().to_owned() })
    }
}

pub(crate) struct Authors<'b>(Senders<'b>);

impl<'b> Authors<'b> {
    /// For a replay that has not run yet.
    pub fn new(replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        let mut senders = Senders::out_of(bodies);
        senders.up_to_base(replay);
        Authors(senders)
    }

    pub fn rebase(&mut self, state: &State) {
        self.0.base(state);
    }

    pub fn entry(&mut self, entry: &Replayed<'_>) {
        self.0.entry(entry);
    }

    pub fn unreplayed(&mut self, message: &Message<'_>, data: &[u8]) {
        self.0.request(message, data);
    }

    pub fn of_request(&self, data: &[u8]) -> Option<Author> {
        Author::of(&self.0.of_token(data))
    }

    pub fn of_accessor(&self, accessor: &str) -> Option<Author> {
        Author::of(&self.0.of_accessor(accessor)).filter(|_| !accessor.is_empty())
    }

    /// The name, with the short accessor if other tokens share it.
    pub fn distinct(&self, author: &Author) -> String {
        self.0.namesakes.distinct(&author.name, &author.accessor)
    }
}

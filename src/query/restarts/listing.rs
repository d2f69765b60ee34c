//! Lists restarts for the command `restarts`, each with its sender and with the task group that fared worst.

use std::sync::Arc;

use serde::Serialize;

use super::collect::FoundRestarts;
use super::groups::OfGroup;
use super::runs::RunSenders;
use super::story::{RestartStep, story_with};
use super::threshold::Amount;
use super::{Collector, Moment, Restart, Worst};
use crate::cluster::acts::RunChange;
use crate::cluster::acts::senders::Senders;
use crate::cluster::words::run_change;
use crate::entry::message::Message;
use crate::fsm::state::State;
use crate::query::filter::Filter;
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, Term};

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ListedRestart {
    #[serde(flatten)]
    pub restart: Restart,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub least: Option<OfGroup<Worst>>,
    /// The group that `restart.below` describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub below_group: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changes: Vec<LoggedChange>,
}

#[derive(Clone, Debug, Serialize)]
struct LoggedChange {
    #[serde(flatten)]
    at: Moment,
    #[serde(flatten)]
    change: RunChange,
}

impl ListedRestart {
    /// Returns the steps of the restart, and the changes of its status.
    pub fn story(&self) -> Vec<RestartStep> {
        story_with(&self.restart, self.changes.iter().map(|logged| (logged.at, run_change(&logged.change))))
    }

    /// Returns a text such as `cancelled by bob`, if the token that stopped the restart did not send its last batch.
    pub fn stopped_by_other(&self) -> Option<String> {
        let driver = &self.restart.driver;
        let change = &self.changes.last()?.change;
        let is_other = driver.continued_by.last().or(driver.by.as_ref()).is_some_and(|name| *name != change.by);
        (change.verb.is_interruption() && is_other).then(|| run_change(change))
    }

    /// Returns the accessor or name by which `filter` recognises the sender of the restart.
    pub fn sender_for(&self, filter: &Filter) -> Option<&str> {
        let name = self.restart.driver.by.as_deref()?;
        let accessor = self.restart.driver.accessor.as_deref();
        filter.learn_sender(name, accessor);
        Some(accessor.unwrap_or(name))
    }
}

/// [`FoundRestarts`], with the details of each.
#[non_exhaustive]
pub struct RestartList {
    pub restarts: Vec<ListedRestart>,
    pub singles: Vec<ListedRestart>,
    pub notes: Vec<String>,
}

/// A [`Collector`] that knows the senders.
pub struct RestartLister<'b> {
    collector: Collector,
    senders: Senders<'b>,
    writers: RunSenders,
}

impl<'b> RestartLister<'b> {
    pub fn new(bodies: &'b dyn Bodies) -> Self {
        RestartLister {
            collector: Collector::default(),
            senders: Senders::out_of(bodies),
            writers: RunSenders::default(),
        }
    }

    /// The restarts so far. `min_running` asks for the time below a threshold.
    pub fn list(&self, min_running: Option<Amount>) -> RestartList {
        let FoundRestarts { restarts, singles, notes } = self.collector.finish(min_running);
        let listed = |mut restart: Restart| {
            self.writers.name(&mut restart.driver);
            let changes = self.collector.run_changes(&restart, &self.writers).into_iter();
            ListedRestart {
                least: self.collector.least(&restart),
                below_group: min_running.and_then(|amount| self.collector.group_below(&restart, amount)),
                changes: changes.map(|(at, change)| LoggedChange { at, change }).collect(),
                restart,
            }
        };
        let [restarts, singles] = [restarts, singles].map(|list| list.into_iter().map(listed).collect());
        RestartList { restarts, singles, notes }
    }

    /// See [`Collector::forget_settled`].
    pub fn forget_settled(&mut self, state: &State) {
        if self.collector.forget_settled(state) {
            self.writers.keep_only(&self.collector.driver_writes());
        }
    }
}

impl Subscriber for RestartLister<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.collector.base(state, index, term);
        self.senders.base(state);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.collector.rebase(rebased);
        self.senders.base(rebased.state);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.collector.entry(entry);
        self.senders.entry(&entry);
        if let Some(Ok(Message::VarApplyState(_))) = entry.message {
            self.writers.insert(entry.record.index, self.senders.of_token(entry.record.data));
        }
    }
}

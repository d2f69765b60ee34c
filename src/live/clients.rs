//! Asks clients through a server, without letting those that are frozen or slow hold up the answer.

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use super::api::NomadApi;
use super::failure::LiveError;
use crate::health::live_checks::TIME_FOR_CLIENTS;

/// After this many clients have not answered, no further one is asked. That bounds the wait for a frozen rack.
const MOST_SILENT_CLIENTS: usize = 4;

/// The IDs of the nodes whose clients have not answered in time.
#[derive(Default)]
pub(super) struct SilentClients(Mutex<HashSet<String>>);

impl SilentClients {
    fn nodes(&self) -> MutexGuard<'_, HashSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Why there is no answer from a client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClientFailure {
    Denied,
    Silent,
    /// The client no longer has the allocation or its file.
    Gone,
    Refused,
    /// It was not asked, because the others had used up the time.
    OutOfTime,
}

impl ClientFailure {
    fn of(error: &LiveError) -> Self {
        match error {
            _ if error.is_denied() => ClientFailure::Denied,
            _ if error.is_missing() => ClientFailure::Gone,
            _ if error.is_timeout() || error.says("No path to node") => ClientFailure::Silent,
            _ => ClientFailure::Refused,
        }
    }
}

pub(super) struct ClientAnswer<'i, I, T> {
    pub item: &'i I,
    pub result: Result<T, ClientFailure>,
}

impl NomadApi {
    /// Runs `ask` for each item. A client is asked only until it fails to answer, be it now or in an earlier call.
    pub fn ask_clients<'i, I: Sync, T: Send>(
        &self,
        what: &'static str,
        items: impl IntoIterator<Item = &'i I>,
        node_of: impl Fn(&I) -> String,
        ask: impl Fn(&I) -> Result<T, LiveError> + Sync,
    ) -> Result<Vec<ClientAnswer<'i, I, T>>, LiveError> {
        let mut by_node: BTreeMap<String, Vec<&I>> = BTreeMap::new();
        items.into_iter().for_each(|item| by_node.entry(node_of(item)).or_default().push(item));
        let timeouts = AtomicUsize::new(self.silent_clients.nodes().len().min(MOST_SILENT_CLIENTS - 1));
        let start = Instant::now();
        let answer = |node: &String, item: &I| {
            if timeouts.load(Ordering::Relaxed) >= MOST_SILENT_CLIENTS || self.silent_clients.nodes().contains(node) {
                return Err(ClientFailure::Silent);
            }
            if start.elapsed() > TIME_FOR_CLIENTS {
                return Err(ClientFailure::OutOfTime);
            }
            ask(item).map_err(|error| {
                if error.is_timeout() {
                    self.silent_clients.nodes().insert(node.clone());
                    timeouts.fetch_add(1, Ordering::Relaxed);
                }
                ClientFailure::of(&error)
            })
        };
        let answers = self.each(what, &Vec::from_iter(by_node), |(node, items)| {
            Ok(Vec::from_iter(items.iter().map(|item| ClientAnswer { item: *item, result: answer(node, item) })))
        })?;
        Ok(answers.into_iter().flatten().collect())
    }
}

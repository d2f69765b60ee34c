//! Sends requests to Nomad clients through a server, without letting frozen or slow clients hold up the answer.

use std::collections::HashSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use super::api::NomadApi;
use super::failure::LiveError;
use crate::cluster::health::live_checks::TIME_FOR_CLIENTS;

/// After this many clients have not answered, no further one is asked. That bounds the wait for a frozen rack.
const MAX_SILENT_CLIENTS: usize = 4;

/// The IDs of the nodes whose clients are silent.
#[derive(Default)]
pub(super) struct SilentClients(Mutex<HashSet<String>>);

impl SilentClients {
    pub fn nodes(&self) -> MutexGuard<'_, HashSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Why there is no answer from a client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClientFailure {
    Denied,
    /// The client has not answered in time, or the servers have no connection to it.
    Silent,
    /// The client was not asked, because too many others were silent.
    Skipped,
    /// The client no longer has the allocation or its file.
    Gone,
    Refused,
    /// The client was not asked, because the others had used up the time.
    OutOfTime,
}

impl ClientFailure {
    fn of(error: &LiveError) -> Self {
        if error.is_denied() {
            ClientFailure::Denied
        } else if error.is_timeout() || error.is_no_path() {
            ClientFailure::Silent
        } else if error.is_missing() {
            ClientFailure::Gone
        } else {
            ClientFailure::Refused
        }
    }
}

pub(super) struct ClientAnswer<'i, I, T> {
    pub item: &'i I,
    pub result: Result<T, ClientFailure>,
}

impl NomadApi {
    /// Runs `ask` for each item. A client that has failed to answer, in this call or an earlier one, is not asked
    /// again.
    pub fn ask_clients<'i, I: Sync, T: Send>(
        &self,
        what: &'static str,
        items: impl IntoIterator<Item = &'i I>,
        node_of: impl Fn(&I) -> String + Sync,
        ask: impl Fn(&I) -> Result<T, LiveError> + Sync,
    ) -> Result<Vec<ClientAnswer<'i, I, T>>, LiveError> {
        // Each client first gets one request, which shows whether it answers, and only then the others.
        let mut seen = HashSet::new();
        let (first, rest): (Vec<&I>, Vec<&I>) = items.into_iter().partition(|item| seen.insert(node_of(item)));
        // Earlier calls count towards the limit, but leave room for one more timeout.
        let timeouts = AtomicUsize::new(self.silent_clients.nodes().len().min(MAX_SILENT_CLIENTS - 1));
        let start = Instant::now();
        let answer = |node: &String, item: &I| {
            if self.silent_clients.nodes().contains(node) {
                return Err(ClientFailure::Silent);
            }
            if timeouts.load(Ordering::Relaxed) >= MAX_SILENT_CLIENTS {
                return Err(ClientFailure::Skipped);
            }
            if start.elapsed() > TIME_FOR_CLIENTS {
                return Err(ClientFailure::OutOfTime);
            }
            let error = match ask(item) {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let failure = ClientFailure::of(&error);
            if failure == ClientFailure::Silent {
                let is_newly_silent = self.silent_clients.nodes().insert(node.clone());
                if is_newly_silent && error.is_timeout() {
                    timeouts.fetch_add(1, Ordering::Relaxed);
                }
            }
            Err(failure)
        };
        let read = |item: &&'i I| Ok(ClientAnswer { item: *item, result: answer(&node_of(item), item) });
        let mut answers = self.each(what, &first, read)?;
        answers.extend(self.each(what, &rest, read)?);
        Ok(answers)
    }
}

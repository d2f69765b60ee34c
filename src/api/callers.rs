//! Remembers what each client has asked so far, because a few answers depend on it.
//!
//! The `nomad` program can poll for a change that will never come, or try to connect to a node of the real cluster. The
//! earlier requests of a client show when it is about to do either.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use super::ApiCall;
use super::reply::{ApiError, ApiResult};
use super::request::ApiRequest;

/// How often a client may ask whether one evaluation or deployment has finished.
const MAX_POLLS: usize = 3;

/// Who sent a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Caller {
    /// A client of the Unix socket, identified by its process ID.
    Process(i32),
    /// A client of the TCP port, identified by its connection. That works because `nomad` keeps its connection open.
    Connection(u64),
    /// A page of the web UI.
    Page,
    Unknown,
}

#[derive(Default)]
pub(super) struct Callers {
    /// The callers whose last request looked up a node by a prefix of its ID.
    looked_up_node: RefCell<HashSet<Caller>>,
    polls: RefCell<HashMap<Poll, usize>>,
}

#[derive(PartialEq, Eq, Hash)]
struct Poll {
    caller: Caller,
    path: String,
}

impl Callers {
    pub fn has_refused_poll(&self) -> bool {
        self.polls.borrow().values().any(|count| *count > MAX_POLLS)
    }

    pub fn remember(&self, request: &ApiRequest) {
        if request.caller != Caller::Unknown && request.path == "/v1/nodes" && request.text("prefix").is_some() {
            self.looked_up_node.borrow_mut().insert(request.caller);
        } else {
            self.looked_up_node.borrow_mut().remove(&request.caller);
        }
    }
}

impl ApiCall<'_> {
    /// Returns true if the caller will only display a node's address, and will not connect to it.
    ///
    /// `nomad node status` looks a node up by prefix and then reads it, whereas commands that connect to a node take
    /// its ID from an allocation. A page cannot connect to a node, because its Content-Security-Policy forbids that.
    pub(super) fn only_shows_node_address(&self) -> bool {
        let caller = self.request.caller;
        caller == Caller::Page || self.api.callers.looked_up_node.borrow().contains(&caller)
    }

    /// Counts a request that asks whether an unfinished evaluation or deployment has finished. The first few succeed,
    /// so that `-monitor` can print the progress. Later ones fail, because the client would otherwise ask forever.
    pub(super) fn count_poll(&self) -> ApiResult<()> {
        let caller = self.request.caller;
        if caller == Caller::Page {
            return Ok(());
        }
        let mut polls = self.api.callers.polls.borrow_mut();
        let count = polls.entry(Poll { caller, path: self.request.path.clone() }).or_default();
        *count += 1;
        if *count > MAX_POLLS { Err(ApiError::Frozen(self.index)) } else { Ok(()) }
    }
}

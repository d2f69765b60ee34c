//! What each client has asked so far. A few answers depend on it.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use super::ApiCall;
use super::reply::{ApiError, ApiResult};
use super::request::ApiRequest;

/// How often a client may ask whether one evaluation or deployment has finished.
const POLLS: usize = 3;

/// Who sent a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Caller {
    Process(i32),
    /// TCP does not name the process, but `nomad` keeps its connection open.
    Connection(u64),
    /// A page of the web UI.
    Page,
    Unknown,
}

#[derive(Default)]
pub(super) struct Callers {
    /// Those whose last request looked up a node by its prefix.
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
        self.polls.borrow().values().any(|count| *count > POLLS)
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
    /// `nomad node status` looks a node up and then reads it. Commands that dial a node take its ID from an allocation.
    /// A page cannot dial one: its Content-Security-Policy forbids that.
    pub(super) fn only_shows_node_address(&self) -> bool {
        let caller = self.request.caller;
        caller == Caller::Page || self.api.callers.looked_up_node.borrow().contains(&caller)
    }

    /// Counts a request of a monitor for something unfinished. The first ones are answered, so that it can print the
    /// progress. Later ones fail, or it would ask forever.
    pub(super) fn count_poll(&self) -> ApiResult<()> {
        let caller = self.request.caller;
        if caller == Caller::Page {
            return Ok(());
        }
        let mut polls = self.api.callers.polls.borrow_mut();
        let count = polls.entry(Poll { caller, path: self.request.path.clone() }).or_default();
        *count += 1;
        if *count > POLLS { Err(ApiError::Frozen(self.index)) } else { Ok(()) }
    }
}

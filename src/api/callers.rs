//! What each client process has asked so far. Two answers depend on it.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use super::ApiCall;
use super::reply::{ApiError, ApiResult};
use super::request::ApiRequest;

/// How often a process may ask whether one resource has changed.
const POLLS: usize = 3;

#[derive(Default)]
pub(super) struct Callers {
    /// The processes whose last request looked up a node by its prefix.
    looked_up_node: RefCell<HashSet<i32>>,
    polls: RefCell<HashMap<Poll, usize>>,
}

#[derive(PartialEq, Eq, Hash)]
struct Poll {
    pid: Option<i32>,
    path: String,
}

impl Callers {
    pub fn has_refused_poll(&self) -> bool {
        self.polls.borrow().values().any(|count| *count > POLLS)
    }

    pub fn remember(&self, request: &ApiRequest) {
        let Some(pid) = request.pid else { return };
        if request.path == "/v1/nodes" && request.text("prefix").is_some() {
            self.looked_up_node.borrow_mut().insert(pid);
        } else {
            self.looked_up_node.borrow_mut().remove(&pid);
        }
    }
}

impl ApiCall<'_> {
    /// `nomad node status` looks a node up and then reads it. Commands that dial a node take its ID from an allocation.
    pub(super) fn follows_node_lookup(&self) -> bool {
        self.request.pid.is_some_and(|pid| self.api.callers.looked_up_node.borrow().contains(&pid))
    }

    /// Counts a request that waits for a change. The first ones are answered, so that a monitor can see that its work
    /// is finished. Later ones fail, or it would ask forever.
    pub(super) fn count_poll(&self) -> ApiResult<()> {
        let mut polls = self.api.callers.polls.borrow_mut();
        let count = polls.entry(Poll { pid: self.request.pid, path: self.request.path.clone() }).or_default();
        *count += 1;
        if *count > POLLS { Err(ApiError::Frozen(self.api.replay.reached.index)) } else { Ok(()) }
    }
}

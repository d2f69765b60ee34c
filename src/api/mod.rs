//! Answers Nomad's read API from a replayed state, and serves Nomad's web UI on top of it (docs/browsing.md).
//!
//! `ReadApi` holds the replay. `socket.rs` offers the API on a Unix socket, and `port.rs` on a loopback port that
//! requires a token. `server.rs` translates HTTP, and `routes.rs` picks the handler. The handlers are grouped by
//! resource, as in `jobs.rs` and `nodes.rs`. `paging.rs` sorts, filters and pages lists, and `reply.rs` writes the JSON
//! and hides secrets. The web UI is in `ui/`.
//!
//! Rows are built when a request needs them, so the API is ready as soon as the replay ends.

mod access;
mod allocs;
mod callers;
mod deployments;
mod evals;
mod fuzzy_search;
mod job_diff;
mod job_statuses;
mod jobs;
mod namespaces;
mod node_pools;
mod nodes;
mod paging;
mod plugins;
mod policies;
mod port;
mod progress_deadline;
mod reply;
mod request;
mod routes;
mod scaling;
mod search;
mod server;
mod servers;
mod services;
mod session;
mod socket;
#[doc(hidden)]
pub mod ui;
mod variables;
mod volumes;

use std::cell::RefCell;
use std::path::{Path, PathBuf};

#[doc(hidden)]
pub use port::ApiPort;
pub use socket::ApiSocket;

use crate::entry::redact::Redactor;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replay;
use crate::rows::{LogBodies, Row, StateRow};
use crate::types::{Index, Version};
use callers::Callers;
use reply::{ApiError, ApiResult};
use request::ApiRequest;
use servers::RaftConfigurations;

/// Answers requests from the state that a replay has reached.
pub struct ReadApi {
    replay: Replay,
    /// All requests share the redactor, so that a secret has the same marker, such as `[Env#1]`, in every answer.
    redactor: RefCell<Redactor>,
    callers: Callers,
    configurations: RaftConfigurations,
    /// The evidence as the user named it, for the commands that pages suggest.
    path: PathBuf,
}

impl ReadApi {
    pub fn new(replay: Replay, mut redactor: Redactor) -> Self {
        redactor.learn_variables(|variables| variables.learn_replay(&replay));
        ReadApi {
            replay,
            redactor: redactor.into(),
            callers: Callers::default(),
            configurations: RaftConfigurations::default(),
            path: "PATH".into(),
        }
    }

    /// Sets the path of the evidence in the commands that pages suggest.
    #[doc(hidden)]
    pub fn suggesting(self, path: &Path) -> Self {
        ReadApi { path: path.to_owned(), ..self }
    }

    /// Returns true if a client kept polling for a change until it got an error.
    pub fn has_refused_poll(&self) -> bool {
        self.callers.has_refused_poll()
    }

    /// Answers a request from `state`, which is the state after the entry `index`.
    fn answer(&self, request: &ApiRequest, state: &State, index: Index) -> ApiResult {
        let bodies = LogBodies::of(&self.replay.evidence);
        let reply = routes::answer(&ApiCall { api: self, state, index, bodies, request });
        self.callers.remember(request);
        reply
    }
}

/// One request, and everything that its handler reads.
struct ApiCall<'a> {
    api: &'a ReadApi,
    state: &'a State,
    /// The last entry that was applied to the state.
    index: Index,
    bodies: LogBodies<'a>,
    request: &'a ApiRequest,
}

impl ApiCall<'_> {
    /// Builds a row as the API of the replayed Nomad version would return it.
    fn build(&self, row: StateRow) -> ApiResult<Row> {
        let mut row = row.build(&self.bodies)?;
        if !self.is_old_server() {
            unset_zeros(&mut row);
        }
        Ok(row)
    }

    /// Returns true if the API imitates Nomad 1.7.7 rather than 1.11.3, in the cases where the two answer differently.
    fn is_old_server(&self) -> bool {
        self.api.replay.chosen.rules.version < Version::new(1, 9, 0)
    }

    /// Builds a row of one of the small tables. If the row is missing, the error says "`noun` not found".
    fn stored(&self, table: TableName, key: &RowKey, noun: &'static str) -> ApiResult<Row> {
        let row = self.state.row(table, key).ok_or(ApiError::NotFound(noun))?;
        self.build(StateRow::Other(table, key.clone(), row.clone()))
    }

    /// Returns the keys of a small table that begin with the requested prefix, in order.
    fn keys(&self, table: TableName) -> impl Iterator<Item = &RowKey> {
        self.state.rows(table).map(|(key, _)| key).filter(|key| self.request.matches_name(&key.id))
    }
}

/// Replaces a bandwidth or a mapped port of 0 with null, at any depth. Newer servers leave those fields out, so `nomad`
/// prints null for them, and the web UI prints nothing.
fn unset_zeros(row: &mut Row) {
    for (list, key) in [("Networks", "MBits"), ("Ports", "To")] {
        for item in row.list_mut(list).iter_mut().filter(|item| item[key].as_int() == Some(0)) {
            item.set(key, Row::Null);
        }
    }
    match row {
        Row::Object(fields) => {
            for (_, value) in fields.iter_mut() {
                unset_zeros(value);
            }
        }
        Row::List(items) => {
            for item in items {
                unset_zeros(item);
            }
        }
        _ => {}
    }
}

/// Returns the *stub* of a row, which is the short form that lists show. `keys` has its fields, separated by spaces.
fn stub_of(row: &Row, keys: &'static str) -> Row {
    Row::object(keys.split_whitespace().map(|key| (key, row[key].clone())))
}

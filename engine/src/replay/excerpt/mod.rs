//! Replays an *excerpt*, which is a filtered or hand-written log, as if its missing entries changed nothing
//! (docs/internals/evidence.md).
//!
//! The state machine works as Nomad's does, so two steps prepare its input. `assumptions` finds the rows that the
//! entries need but do not create, and the replay starts from a state with those rows. `parents` finds the parent jobs
//! among them. `narrow` removes from an entry the parts that are about objects outside the excerpt.

mod assumptions;
mod narrow;
mod parents;

use std::mem;

use super::ReplaySource;
use super::notes::Notes;
use crate::error::Error;
use crate::evidence::window::StoreKind;
use crate::types::Index;

pub(super) use assumptions::first_state;
pub(super) use narrow::apply;

impl ReplaySource {
    /// Treats the log as an excerpt. Fails unless it is a log in JSON.
    #[doc(hidden)]
    pub fn ignore_gaps(&mut self, mut notes: impl Notes) -> Result<(), Error> {
        let evidence = &mut self.evidence;
        if evidence.window.store != StoreKind::Json {
            let kind = if evidence.window.store == StoreKind::Snapshot { "a state" } else { "a server's own log" };
            return Err(Error::Usage(format!(
                "--ignore-gaps needs a filtered or hand-written log in JSON, but {} is {kind}; leave the option out",
                evidence.window.path
            )));
        }
        if !mem::take(&mut evidence.snapshots).is_empty() {
            notes.note("--ignore-gaps does not use the snapshots beside the log");
        }
        self.proven = Index(0);
        evidence.wrap_log(assumptions::find(&*evidence.log)?);
        Ok(())
    }
}

//! Answers the state machine's questions about the log and its snapshots.

use std::ops::ControlFlow;

use serde_json::Value;

use crate::entry::message_type::{FIRST_ENTERPRISE_RECORD, is_enterprise_command};
use crate::evidence::excerpt::Excerpt;
use crate::evidence::msgpack::DecodeError;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Log, Record, Scanned};
use crate::fsm::lookup::EvidenceLookup;
use crate::fsm::row::{Eval, Origin};
use crate::rows::{Bodies, LogBodies, StateRow};
use crate::types::Index;

pub(super) struct LogLookup<'e> {
    log: &'e dyn Log,
    snapshots: &'e [Snapshot],
    bodies: LogBodies<'e>,
}

impl<'e> LogLookup<'e> {
    pub fn new(log: &'e dyn Log, snapshots: &'e [Snapshot]) -> Self {
        LogLookup { log, snapshots, bodies: LogBodies::new(log).with_snapshots(snapshots) }
    }

    pub fn excerpt(&self) -> Option<&Excerpt> {
        self.log.facts().excerpt
    }
}

impl EvidenceLookup for LogLookup<'_> {
    fn value(&self, origin: Origin) -> Option<Vec<u8>> {
        let body = self.bodies.body(origin).ok()?;
        body.bytes.get(body.offset..).map(<[u8]>::to_vec)
    }

    fn whole_eval(&self, eval: &Eval) -> Option<Value> {
        serde_json::to_value(StateRow::Eval(eval.clone().into()).build(&self.bodies).ok()?).ok()
    }

    fn explain(&self, record: &Record<'_>, error: DecodeError) -> Option<String> {
        self.log.facts().json?.explain(record.index, record.data, error)
    }

    /// Looks for an entry or a record of Nomad Enterprise. Evidence that cannot be read may have one too.
    fn may_be_enterprise(&self) -> bool {
        let mut is_found = false;
        let mut stop_if = |is_enterprise: bool| {
            is_found |= is_enterprise;
            if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        let scan = self.log.scan(Index(1)..=Index(u64::MAX), &mut |scanned| {
            stop_if(matches!(scanned, Scanned::Entry(record) if is_enterprise_command(&record)))
        });
        let mut has_failed = scan.is_err();
        for snapshot in self.snapshots.iter().filter(|snapshot| snapshot.is_usable()) {
            has_failed |= snapshot.records(&mut |record| stop_if(record.kind >= FIRST_ENTERPRISE_RECORD)).is_err();
        }
        is_found || has_failed
    }
}

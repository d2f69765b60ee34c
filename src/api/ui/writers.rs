//! Says who wrote a variable. Nomad's state has only the index and the time of the last write.

use std::collections::HashMap;

use serde::Serialize;

use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::senders::Namesakes;
use crate::cluster::acts::{Act, ActValidity, Action, Mark};
use crate::cluster::words::Event;
use crate::render::text::visible;
use crate::types::Index;

#[derive(Serialize)]
pub(super) struct PageWrite {
    /// This is empty if the entry names no sender.
    by: String,
    when: String,
    /// A restored backup can give another variable the same index.
    path: String,
}

/// The writes of variables, by their entries.
pub(super) struct VariableWriters(HashMap<Index, PageWrite>);

impl VariableWriters {
    pub(super) fn among(acts: &[Act], namesakes: &Namesakes) -> Self {
        let mut writes = HashMap::new();
        for act in acts {
            let Action::Object(object, _) = &act.action else { continue };
            if object.kind != ObjectKind::Variable || act.validity > ActValidity::Unproven {
                continue;
            }
            let event = Event::from(act);
            let by = visible(&namesakes.distinct(&event.by, &event.accessor)).into();
            let at = Mark { index: event.index, time: event.time.map(|at| at.time), or_earlier: false };
            writes.insert(event.index, PageWrite { by, when: at.words(None), path: object.key.id.to_string() });
        }
        VariableWriters(writes)
    }

    pub(super) fn at(&self, entry: Index) -> Option<&PageWrite> {
        self.0.get(&entry)
    }
}

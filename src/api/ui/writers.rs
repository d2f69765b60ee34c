//! Finds who wrote each variable, for the web UI. Nomad's state has only the index and the time of the last write.

use std::collections::HashMap;

use serde::Serialize;

use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::senders::Namesakes;
use crate::cluster::acts::{Act, ActValidity, Action, Mark};
use crate::cluster::words::Event;
use crate::render::text::visible;
use crate::types::Index;

/// One write of a variable, as a page gets it.
#[derive(Serialize)]
pub(super) struct PageWrite {
    /// The sender of the entry. This is empty if the entry names none.
    by: String,
    when: String,
    /// The variable's path. A page needs it because a restored backup can give another variable the same index.
    path: String,
}

/// The writes of variables, by the index of their entry.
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

//! The bodies of requests about service registrations, which are the message types 47 to 49 (docs/nomad/fsm.md 1).

use crate::entry::content::WithContent;
use crate::entry::wire::{WireText, wire_struct};

wire_struct! {
    ServiceBody {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
        node_id: WireText<'a> = "NodeID",
        alloc_id: WireText<'a> = "AllocID",
    }
    ServiceUpsert {
        services: Vec<WithContent<ServiceBody<'a>>> = "Services",
    }
    ServiceDeleteById {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
    }
    ServiceDeleteByNode {
        node_id: WireText<'a> = "NodeID",
    }
}

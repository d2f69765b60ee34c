//! The bodies of requests about namespaces, node pools and configurations (docs/nomad/fsm.md 2.0, 2.1, 2.9), and small
//! structs that several requests share.

use crate::entry::wire::{WireText, wire_struct};

wire_struct! {
    /// Decodes only the name of a struct.
    NamedBody {
        name: WireText<'a> = "Name",
    }
    /// Decodes only the ID of a struct.
    IdBody {
        id: WireText<'a> = "ID",
    }
    /// A request to delete objects by their names.
    NamesBody {
        names: Vec<WireText<'a>> = "Names",
    }
    NamespaceUpsert {
        namespaces: Vec<NamedBody<'a>> = "Namespaces",
    }
    #[doc(hidden)]
    NamespaceQuota {
        quota: WireText<'a> = "Quota",
    }
    NamespaceDelete {
        namespaces: Vec<WireText<'a>> = "Namespaces",
    }
    NodePoolUpsert {
        pools: Vec<NamedBody<'a>> = "NodePools",
    }
    SetConfig {
        config: ConfigBody<'a> = "Config",
        cas: bool = "CAS",
    }
    /// The configuration of the schedulers or of autopilot. Of autopilot's, only `modify_index` is read.
    ConfigBody {
        pause_eval_broker: bool = "PauseEvalBroker",
        modify_index: u64 = "ModifyIndex",
    }
}

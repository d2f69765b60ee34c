//! Namespaces, node pools and configurations (docs/nomad/fsm.md 2.0, 2.1, 2.9), and what several requests have.

use crate::entry::wire::{WireText, wire_struct};

wire_struct! {
    /// Whatever is known by its name alone.
    NamedBody {
        name: WireText<'a> = "Name",
    }
    /// Whatever is known by its ID alone.
    IdBody {
        id: WireText<'a> = "ID",
    }
    /// A request to delete what has these names.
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
    /// The configuration of the schedulers, or of autopilot, which has only the index.
    ConfigBody {
        pause_eval_broker: bool = "PauseEvalBroker",
        modify_index: u64 = "ModifyIndex",
    }
}

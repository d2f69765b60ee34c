//! The bodies of requests about cluster metadata, root keys, variables, and the accessors of Vault and Consul tokens
//! (docs/nomad/fsm.md 1, docs/nomad/state-rows.md 6.5).

use super::misc::IdBody;
use crate::entry::wire::{Wire, WireText, wire_struct};
use crate::evidence::msgpack::{Reader, Result};

wire_struct! {
    ClusterMetadata {
        cluster_id: WireText<'a> = "ClusterID",
    }
    /// A key of the keyring, with or without its wrapped material.
    RootKeyBody {
        key_id: WireText<'a> = "KeyID",
        state: WireText<'a> = "State",
    }
    RootKeyMetaUpsert {
        key: Option<RootKeyBody<'a>> = "RootKeyMeta",
        rekey: bool = "Rekey",
    }
    WrappedRootKeyUpsert {
        key: Option<RootKeyBody<'a>> = "WrappedRootKeys",
        rekey: bool = "Rekey",
    }
    RootKeyDelete {
        key_id: WireText<'a> = "KeyID",
    }
    VariableBody {
        namespace: WireText<'a> = "Namespace",
        path: WireText<'a> = "Path",
        lock: Option<IdBody<'a>> = "Lock",
        data: Size = "Data",
        modify_index: u64 = "ModifyIndex",
    }
    VarApplyState {
        /// The operation: `set`, `cas`, `delete`, `delete-cas`, `lock-acquire` or `lock-release`.
        op: WireText<'a> = "Op",
        var: Option<VariableBody<'a>> = "Var",
    }
    Accessors {
        accessors: Vec<AccessorBody<'a>> = "Accessors",
    }
    /// The accessor that identifies a token's row. A Vault token has `accessor`, and a Consul token `accessor_id`.
    AccessorBody {
        accessor: WireText<'a> = "Accessor",
        accessor_id: WireText<'a> = "AccessorID",
    }
    /// The submitted source of one version of a job, as a snapshot stores it.
    SubmissionBody {
        version: u64 = "Version",
        job_modify_index: u64 = "JobModifyIndex",
    }
}

/// The length of a text or a byte string, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size(pub i64);

impl Size {
    pub(crate) fn bytes(self) -> i64 {
        self.0
    }
}

impl<'a> Wire<'a> for Size {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        Ok(Size(r.raw()?.len() as i64))
    }
}

//! The objects that a request writes as a whole, such as policies, variables and root keys. [`writes`] lists those of
//! one request.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::entry::message::Message;
use crate::entry::wire::WireText;
use crate::fsm::row::{Origin, Source};
use crate::fsm::table::{RowKey, TableName, TableRow};
use crate::rows::{Bodies, Row, StateRow};
use crate::types::Index;

/// Declares `ObjectKind` from lines of a variant, its table, its noun and its prefix.
macro_rules! kinds {
    ($($kind:ident $table:ident $noun:literal $prefix:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub(crate) enum ObjectKind {
            $($kind,)*
        }

        impl ObjectKind {
            pub const ALL: &[ObjectKind] = &[$(ObjectKind::$kind,)*];

            pub fn table(self) -> TableName {
                match self {
                    $(ObjectKind::$kind => TableName::$table,)*
                }
            }

            pub fn noun(self) -> &'static str {
                match self {
                    $(ObjectKind::$kind => $noun,)*
                }
            }

            /// Returns the prefix that selects this kind in a name, as in `policy:web`.
            pub fn prefix(self) -> &'static str {
                match self {
                    $(ObjectKind::$kind => $prefix,)*
                }
            }
        }
    };
}

kinds! {
    Policy AclPolicies "ACL policy" "policy",
    Token AclTokens "ACL token" "token",
    Role AclRoles "ACL role" "role",
    AuthMethod AclAuthMethods "ACL auth method" "auth-method",
    BindingRule AclBindingRules "ACL binding rule" "binding-rule",
    Namespace Namespaces "namespace" "namespace",
    NodePool NodePools "node pool" "pool",
    Variable Variables "variable" "variable",
    RootKey RootKeys "root key" "key",
    Service ServiceRegistrations "service" "service",
    CsiVolume CsiVolumes "volume" "volume",
    CsiPlugin CsiPlugins "CSI plugin" "plugin",
    HostVolume HostVolumes "host volume" "host-volume",
    SchedulerConfig SchedulerConfig "scheduler configuration" "config",
    AutopilotConfig AutopilotConfig "autopilot configuration" "config",
}

impl ObjectKind {
    /// Returns true if other regions copy objects of this kind from the authoritative region.
    pub fn is_replicated(self) -> bool {
        use ObjectKind::{AuthMethod, BindingRule, Namespace, NodePool, Policy, Role, Token};
        matches!(self, Policy | Token | Role | AuthMethod | BindingRule | Namespace | NodePool)
    }
}

/// A policy, variable, root key, service, volume or the like.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClusterObject {
    pub(crate) kind: ObjectKind,
    /// The key of the object's row. A service has many rows, so its name is the key.
    pub(crate) key: RowKey,
    pub(crate) name: String,
}

impl ClusterObject {
    /// Takes the object's name from `row`. If there is no row, or it has no name, the ID is the name.
    pub(crate) fn new(kind: ObjectKind, key: &RowKey, row: Option<&Row>) -> Self {
        let field = if kind == ObjectKind::Service { "ServiceName" } else { "Name" };
        let name = row.map(|row| row.text(field)).filter(|name| !name.is_empty()).unwrap_or(&key.id);
        let key = if kind == ObjectKind::Service { RowKey::new(key.namespace.clone(), name) } else { key.clone() };
        ClusterObject { kind, key, name: name.to_owned() }
    }

    pub(crate) fn plugin(id: &str) -> Self {
        ClusterObject::new(ObjectKind::CsiPlugin, &RowKey::new("", id), None)
    }

    pub(crate) fn pool(name: &str) -> Self {
        ClusterObject::new(ObjectKind::NodePool, &RowKey::new("", name), None)
    }
}

/// Formats the object as a user would type it to select only this object, as in `policy:web`.
impl fmt::Display for ClusterObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.key.namespace {
            "" => write!(f, "{}:{}", self.kind.prefix(), self.key.id),
            _ => write!(f, "{}:{}", self.kind.prefix(), self.key),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ObjectId {
    pub kind: ObjectKind,
    pub key: RowKey,
}

/// One row that a request writes or deletes.
#[derive(Clone, Debug)]
pub(crate) struct ObjectWrite {
    pub id: ObjectId,
    /// The position of the new value in the request. It is `None` for a deletion.
    pub value: Option<Origin>,
}

impl ObjectWrite {
    /// Returns the new value as the request carries it.
    pub fn row(&self, bodies: &dyn Bodies) -> Option<Row> {
        let origin = Some(self.value?);
        let row = Arc::new(TableRow {
            indexes: Default::default(),
            origin,
            first: origin,
            content: Default::default(),
            detail: Default::default(),
        });
        StateRow::Other(self.id.kind.table(), self.id.key.clone(), row).build(bodies).ok()
    }
}

/// Returns the rows that the request at `index` asks to write or delete.
pub(crate) fn writes(message: &Message<'_>, index: Index) -> Vec<ObjectWrite> {
    use ObjectKind as K;
    let write = |kind: K, namespace: &str, id: &str, at: Option<u64>| ObjectWrite {
        id: ObjectId { kind, key: kind.table().row_key(namespace, id) },
        value: at.map(|offset| Origin { source: Source::Entry(index), offset }),
    };
    let put = |kind, id: &str, at| write(kind, "", id, Some(at));
    let delete = |kind, ids: &[WireText<'_>]| ids.iter().map(|id| write(kind, "", id, None)).collect();
    match message {
        Message::AclPolicyUpsert(m) => m.policies.iter().map(|p| put(K::Policy, &p.name, p.at)).collect(),
        Message::AclPolicyDelete(m) => delete(K::Policy, &m.names),
        Message::AclTokenUpsert(m) => m.tokens.iter().map(|t| put(K::Token, &t.accessor_id, t.at)).collect(),
        Message::AclTokenBootstrap(m) => m.token.iter().map(|t| put(K::Token, &t.accessor_id, t.at)).collect(),
        Message::AclTokenDelete(m) => delete(K::Token, &m.accessor_ids),
        Message::AclRoleUpsert(m) => m.roles.iter().map(|r| put(K::Role, &r.body.id, r.body.at)).collect(),
        Message::AclRoleDelete(m) => delete(K::Role, &m.ids),
        Message::AclAuthMethodUpsert(m) => {
            m.methods.iter().map(|a| put(K::AuthMethod, &a.body.name, a.body.at)).collect()
        }
        Message::AclAuthMethodDelete(m) => delete(K::AuthMethod, &m.names),
        Message::AclBindingRuleUpsert(m) => {
            m.rules.iter().map(|r| put(K::BindingRule, &r.body.id, r.body.at)).collect()
        }
        Message::AclBindingRuleDelete(m) => delete(K::BindingRule, &m.ids),
        Message::NamespaceUpsert(m) => m.namespaces.iter().map(|n| put(K::Namespace, &n.name, n.at)).collect(),
        Message::NamespaceDelete(m) => delete(K::Namespace, &m.namespaces),
        Message::NodePoolUpsert(m) => m.pools.iter().map(|p| put(K::NodePool, &p.name, p.at)).collect(),
        Message::NodePoolDelete(m) => delete(K::NodePool, &m.names),
        Message::VarApplyState(m) => {
            let is_write = !m.op.starts_with("delete");
            m.var.iter().map(|v| write(K::Variable, &v.namespace, &v.path, is_write.then_some(v.at))).collect()
        }
        Message::RootKeyMetaUpsert(m) => m.key.iter().map(|k| put(K::RootKey, &k.key_id, k.at)).collect(),
        Message::WrappedRootKeyUpsert(m) => m.key.iter().map(|k| put(K::RootKey, &k.key_id, k.at)).collect(),
        Message::RootKeyDelete(m) => vec![write(K::RootKey, "", &m.key_id, None)],
        Message::ServiceUpsert(m) => {
            m.services.iter().map(|s| write(K::Service, &s.body.namespace, &s.body.id, Some(s.body.at))).collect()
        }
        Message::ServiceDeleteById(m) => vec![write(K::Service, &m.namespace, &m.id, None)],
        Message::CsiVolumeRegister(m) => {
            m.volumes.iter().map(|v| write(K::CsiVolume, &v.namespace, &v.id, Some(v.at))).collect()
        }
        Message::CsiVolumeDeregister(m) => m.ids.iter().map(|id| write(K::CsiVolume, &m.namespace, id, None)).collect(),
        Message::HostVolumeRegister(m) => {
            m.volume.iter().map(|v| write(K::HostVolume, &v.namespace, &v.id, Some(v.at))).collect()
        }
        Message::HostVolumeDelete(m) => vec![write(K::HostVolume, &m.namespace, &m.volume_id, None)],
        Message::SchedulerConfig(m) => vec![put(K::SchedulerConfig, "", m.config.at)],
        Message::Autopilot(m) => vec![put(K::AutopilotConfig, "", m.config.at)],
        _ => Vec::new(),
    }
}

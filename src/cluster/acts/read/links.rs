//! The links of tokens, roles and binding rules. An act on a policy is in the history of each of them that leads to it.

use std::collections::{BTreeSet, HashMap};

use super::ActReader;
use crate::cluster::acts::object::{ClusterObject, ObjectId, ObjectKind};
use crate::cluster::acts::{Grants, ObjectRef, TargetKind, short};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, global};
use crate::rows::Row;
use crate::types::Index;

const LINKING: [ObjectKind; 3] = [ObjectKind::Token, ObjectKind::Role, ObjectKind::BindingRule];

#[derive(Default)]
pub(super) struct Links {
    of: HashMap<ObjectId, LinksOfObject>,
    /// A token has only the IDs of its roles.
    role_names: HashMap<RowKey, String>,
}

struct LinksOfObject {
    /// A snapshot does not show the links before the last change of a row.
    since: Index,
    to: Vec<ObjectId>,
}

impl Links {
    /// `row` is `None` after a deletion.
    pub fn set(&mut self, id: &ObjectId, row: Option<&Row>, since: Index) {
        if id.kind == ObjectKind::Role {
            match row {
                Some(row) => self.role_names.insert(id.key.clone(), row.text("Name").to_owned()),
                None => self.role_names.remove(&id.key),
            };
        }
        match row.map(|row| linked(id.kind, row)).filter(|to| !to.is_empty()) {
            Some(to) => self.of.insert(id.clone(), LinksOfObject { since, to }),
            None => self.of.remove(id),
        };
    }

    /// `None` if the row has neither policies nor roles.
    pub fn grants(&self, row: &Row) -> Option<Grants> {
        let name = |id: &str| self.role_names.get(&global(id)).cloned().unwrap_or_else(|| short(&id));
        let grants = Grants {
            policies: policies(row).map(str::to_owned).collect(),
            roles: row.list("Roles").iter().map(|role| name(role.text("ID"))).collect(),
        };
        (!grants.policies.is_empty() || !grants.roles.is_empty()).then_some(grants)
    }

    /// The objects that link to `object` at the entry `at`, directly or through a role.
    pub fn leading_to(&self, object: &ClusterObject, at: Index) -> Vec<ObjectRef> {
        if !matches!(object.kind, ObjectKind::Policy | ObjectKind::Role | ObjectKind::AuthMethod) {
            return Vec::new();
        }
        let linking = |is_target: &dyn Fn(&ObjectId) -> bool| -> BTreeSet<&ObjectId> {
            let found = self.of.iter().filter(|(_, links)| links.since <= at && links.to.iter().any(is_target));
            found.map(|(id, _)| id).collect()
        };
        let direct = linking(&|to| to.kind == object.kind && to.key == object.key);
        let indirect = linking(&|to| direct.contains(to));
        let reference = |id: &&ObjectId| ObjectRef {
            kind: TargetKind::Object(id.kind),
            namespace: String::new(),
            id: id.key.id.to_string(),
        };
        direct.union(&indirect).map(reference).collect()
    }
}

impl ActReader<'_> {
    pub(super) fn learn_links(&mut self, state: &State) {
        self.links = Links::default();
        for kind in LINKING {
            for (key, stored) in state.rows(kind.table()) {
                let id = ObjectId { kind, key: key.clone() };
                let row = self.object_row(&id, stored);
                self.links.set(&id, row.as_ref(), stored.indexes.modify);
            }
        }
    }
}

fn linked(kind: ObjectKind, row: &Row) -> Vec<ObjectId> {
    let id = |kind, id: &str| ObjectId { kind, key: global(id) };
    match kind {
        ObjectKind::Token | ObjectKind::Role => {
            let roles = row.list("Roles").iter().map(|role| id(ObjectKind::Role, role.text("ID")));
            policies(row).map(|name| id(ObjectKind::Policy, name)).chain(roles).collect()
        }
        ObjectKind::BindingRule => {
            let policy = (row.text("BindType") == "policy").then(|| id(ObjectKind::Policy, row.text("BindName")));
            policy.into_iter().chain([id(ObjectKind::AuthMethod, row.text("AuthMethod"))]).collect()
        }
        _ => Vec::new(),
    }
}

/// A token lists names, and a role lists links that have a name.
fn policies(row: &Row) -> impl Iterator<Item = &str> {
    row.list("Policies").iter().map(|policy| policy.as_text().unwrap_or_else(|| policy.text("Name")))
}

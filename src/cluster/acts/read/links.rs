//! Tracks the links from ACL tokens, roles and binding rules to policies, roles and auth methods. An act on a policy is
//! also in the history of each object that links to it.

use std::collections::{BTreeSet, HashMap};

use super::ActReader;
use crate::cluster::acts::object::{ClusterObject, ObjectId, ObjectKind};
use crate::cluster::acts::{Grants, ObjectRef, TargetKind, short};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, global};
use crate::rows::Row;
use crate::types::Index;

const KINDS_WITH_LINKS: [ObjectKind; 3] = [ObjectKind::Token, ObjectKind::Role, ObjectKind::BindingRule];

#[derive(Default)]
pub(super) struct Links {
    by_object: HashMap<ObjectId, LinksOfObject>,
    /// The name of each role, because a token has only the IDs of its roles.
    role_names: HashMap<RowKey, String>,
}

struct LinksOfObject {
    /// The last change of the object's row. A snapshot does not show the links before that.
    since: Index,
    to: Vec<ObjectId>,
}

impl Links {
    /// Replaces the links of an object with those in `row`, which is `None` after a deletion.
    pub fn set(&mut self, id: &ObjectId, row: Option<&Row>, since: Index) {
        if id.kind == ObjectKind::Role {
            match row {
                Some(row) => self.role_names.insert(id.key.clone(), row.text("Name").to_owned()),
                None => self.role_names.remove(&id.key),
            };
        }
        let to = row.map(|row| linked(id.kind, row)).unwrap_or_default();
        if to.is_empty() {
            self.by_object.remove(id);
        } else {
            self.by_object.insert(id.clone(), LinksOfObject { since, to });
        }
    }

    /// Returns the policies and roles of a token or role, or `None` if it has neither.
    pub fn grants(&self, row: &Row) -> Option<Grants> {
        let name = |id: &str| self.role_names.get(&global(id)).cloned().unwrap_or_else(|| short(&id));
        let grants = Grants {
            policies: policies(row).map(str::to_owned).collect(),
            roles: row.list("Roles").iter().map(|role| name(role.text("ID"))).collect(),
        };
        (!grants.policies.is_empty() || !grants.roles.is_empty()).then_some(grants)
    }

    /// Returns the objects that link to `object` at the entry `at`, directly or through a role.
    pub fn leading_to(&self, object: &ClusterObject, at: Index) -> Vec<ObjectRef> {
        if !matches!(object.kind, ObjectKind::Policy | ObjectKind::Role | ObjectKind::AuthMethod) {
            return Vec::new();
        }
        let direct = self.linking_to(at, |to| to.kind == object.kind && to.key == object.key);
        let indirect = self.linking_to(at, |to| direct.contains(to));
        let reference = |id: &&ObjectId| ObjectRef {
            kind: TargetKind::Object(id.kind),
            namespace: String::new(),
            id: id.key.id.to_string(),
        };
        direct.union(&indirect).map(reference).collect()
    }

    /// Returns the objects that have a link at the entry `at` which `is_target` accepts.
    fn linking_to(&self, at: Index, is_target: impl Fn(&ObjectId) -> bool) -> BTreeSet<&ObjectId> {
        let linking = self.by_object.iter().filter(|(_, links)| links.since <= at && links.to.iter().any(&is_target));
        linking.map(|(id, _)| id).collect()
    }
}

impl ActReader<'_> {
    pub(super) fn learn_links(&mut self, state: &State) {
        self.links = Links::default();
        for kind in KINDS_WITH_LINKS {
            for (key, stored) in state.rows(kind.table()) {
                let id = ObjectId { kind, key: key.clone() };
                let row = self.object_row(&id, stored);
                self.links.set(&id, row.as_ref(), stored.indexes.modify);
            }
        }
    }
}

/// Returns the objects to which the row of a token, role or binding rule links.
fn linked(kind: ObjectKind, row: &Row) -> Vec<ObjectId> {
    let id = |kind, id: &str| ObjectId { kind, key: global(id) };
    match kind {
        ObjectKind::Token | ObjectKind::Role => {
            let roles = row.list("Roles").iter().map(|role| id(ObjectKind::Role, role.text("ID")));
            policies(row).map(|name| id(ObjectKind::Policy, name)).chain(roles).collect()
        }
        ObjectKind::BindingRule => {
            let auth_method = id(ObjectKind::AuthMethod, row.text("AuthMethod"));
            if row.text("BindType") == "policy" {
                vec![id(ObjectKind::Policy, row.text("BindName")), auth_method]
            } else {
                vec![auth_method]
            }
        }
        _ => Vec::new(),
    }
}

/// Returns the names of the policies in a row. A token lists names, and a role lists links that have a name.
fn policies(row: &Row) -> impl Iterator<Item = &str> {
    row.list("Policies").iter().map(|policy| policy.as_text().unwrap_or_else(|| policy.text("Name")))
}

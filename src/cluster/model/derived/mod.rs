//! Separates what the author of a job wrote from what Nomad derives from it.
//!
//! A stored job does not mark the difference. These rules come from submitting jobs to real servers and reading them
//! back. Where an author could have written the same, a part counts as derived only if its source changed with it.

mod constraints;

pub use constraints::JobFeature;

use super::fields::blocks::name_of;
use super::fields::{FieldClass, JobLevel, differences, is_same, part_named, values_at};
use crate::rows::Row;

/// Each task without a block of this name gets a copy of its group's.
pub(crate) const INHERITED_BY_TASKS: &str = "RestartPolicy";

/// In a comparison, this stands for the name that Nomad gives a check.
const UNNAMED_CHECK: &str = "(unnamed)";

/// Servers fill in these fields of a `scaling` block.
const SCALING_RECORDS: [&str; 4] = ["ID", "Target", "CreateIndex", "ModifyIndex"];

/// The tasks and ports of Connect's proxies and gateways have names that begin with one of these.
const PROXY_PREFIXES: [&str; 4] = ["connect-proxy", "connect-ingress", "connect-terminating", "connect-mesh"];

/// Two versions of a job, without the differences that Nomad made. They are only fit to be compared with each other.
pub(crate) struct AuthoredUpdate {
    pub old: Row,
    pub new: Row,
    /// The stored versions differ in a derived field or constraint.
    pub has_derived_change: bool,
}

impl AuthoredUpdate {
    pub fn of(before: &Row, after: &Row) -> Self {
        let [mut old, mut new] = [before, after].map(Row::clone);
        let mut has_derived_change = clear_fields_of_nomad(&mut old, &mut new, JobLevel::Job);
        lift_shared_update_block(&mut old, &mut new);
        for_each_pair(&mut old, &mut new, "TaskGroups", |old, new| {
            if is_same(old, new) {
                return;
            }
            has_derived_change |= clear_derived_constraints(old, new);
            clear_proxies(old, new);
            clear_copies_in_tasks(old, new);
            for_each_pair(old, new, "Services", clear_copies_in_service);
            for_each_pair(old, new, "Tasks", |old, new| {
                has_derived_change |= clear_fields_of_nomad(old, new, JobLevel::Task);
                for_each_pair(old, new, "Services", clear_copies_in_service);
            });
            for group in [old, new] {
                clear_generated_names(group);
                // A stop switches scaling off until the job is started again.
                if before["Stop"] == Row::Bool(true) {
                    clear(group, &["Scaling", "Enabled"]);
                }
            }
        });
        AuthoredUpdate { old, new, has_derived_change }
    }
}

/// Nomad calls an unnamed check `service: "web" check`, which only repeats the name of its service.
pub(crate) fn is_default_check_name(name: &str) -> bool {
    name == UNNAMED_CHECK || name.starts_with("service: \"")
}

/// Removes from a stored group what a server would add a second time or refuse, if the group were submitted again.
pub(crate) fn prepare_for_submission(group: &mut Row) {
    let added =
        group.list("Constraints").iter().rposition(|constraint| constraints::is_for_identities(constraint, group));
    if let (Some(position), Some(Row::List(constraints))) = (added, group.get_mut("Constraints")) {
        constraints.remove(position);
    }
    if let Some(Row::Object(fields)) = group.get_mut("Scaling") {
        fields.retain(|(key, _)| !SCALING_RECORDS.contains(&&**key));
    }
}

/// Clears the differing fields that Nomad sets. Returns true if one of them is derived, and not mere bookkeeping.
fn clear_fields_of_nomad(old: &mut Row, new: &mut Row, level: JobLevel) -> bool {
    let changed = differences(old, new).map(|(key, _)| key);
    let fields: Vec<_> = changed.filter(|key| level.is_set_by_nomad(key)).map(str::to_owned).collect();
    for field in &fields {
        clear(old, &[field]);
        clear(new, &[field]);
    }
    fields.iter().any(|field| level.has_class(field, FieldClass::Derived))
}

/// Moves the `update` block from the groups to the job, if all groups have the same one. Nomad stores a job's block in
/// each group, and only in part in the job, so a shared block was the job's.
fn lift_shared_update_block(old: &mut Row, new: &mut Row) {
    let shared = |job: &Row| {
        let (first, others) = job.list("TaskGroups").split_first()?;
        let is_shared = !others.is_empty() && others.iter().all(|other| other["Update"] == first["Update"]);
        (is_shared && first["Update"].is_object()).then(|| first["Update"].clone())
    };
    let (Some(old_block), Some(new_block)) = (shared(old), shared(new)) else { return };
    for (job, block) in [(old, old_block), (new, new_block)] {
        job.set("Update", block);
        clear(job, &["TaskGroups", "Update"]);
    }
}

/// Removes from a group and its tasks the constraints that either version derives. Returns true if those differ.
fn clear_derived_constraints(old: &mut Row, new: &mut Row) -> bool {
    const PATHS: [&[&str]; 2] = [&["Constraints"], &["Tasks", "Constraints"]];
    // Each constraint takes a search of the group, and no real group has this many.
    const MAX_CONSTRAINTS: usize = 200;
    let [of_old, of_new] = [&*old, &*new].map(|group| {
        let all = PATHS.iter().flat_map(|path| values_at(&[group], path)).take(MAX_CONSTRAINTS);
        all.filter(|constraint| constraints::is_derived(constraint, group)).cloned().collect::<Vec<_>>()
    });
    for group in [old, new] {
        for path in PATHS {
            remove_items(group, path, |constraint| of_old.contains(constraint) || of_new.contains(constraint));
        }
    }
    // Servers add them in a random order.
    of_old.iter().any(|constraint| !of_new.contains(constraint))
        || of_new.iter().any(|constraint| !of_old.contains(constraint))
}

/// Clears the changes of Connect proxies that would otherwise appear twice. A proxy's task comes and goes with its
/// `connect` block, so it is removed if only one version has it. A task that stays shows the changes of `sidecar_task`,
/// so that block is cleared.
fn clear_proxies(old: &mut Row, new: &mut Row) {
    let is_unpaired_proxy = |task: &Row, other: &Row| {
        is_of_proxy(task.text("Kind")) && part_named(other.list("Tasks"), name_of(task)).is_null()
    };
    remove_items(old, &["Tasks"], |task| is_unpaired_proxy(task, new));
    remove_items(new, &["Tasks"], |task| is_unpaired_proxy(task, old));
    let has_changed = |task: &Row| !is_same(task, part_named(old.list("Tasks"), name_of(task)));
    if new.list("Tasks").iter().any(|task| is_of_proxy(task.text("Kind")) && has_changed(task)) {
        for group in [old, new] {
            clear(group, &["Services", "Connect", "SidecarTask"]);
        }
    }
}

fn is_of_proxy(name: &str) -> bool {
    PROXY_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Clears the restart settings that tasks inherit, and the default identities that their other blocks bring along.
fn clear_copies_in_tasks(old: &mut Row, new: &mut Row) {
    let [old_policy, new_policy] = [&*old, &*new].map(|group| group[INHERITED_BY_TASKS].clone());
    let has_other_consul = !is_same(&old["Consul"], &new["Consul"]);
    for_each_pair(old, new, "Tasks", |old, new| {
        for (key, of_group) in differences(&old_policy, &new_policy) {
            if old[INHERITED_BY_TASKS][key] == *of_group.old && new[INHERITED_BY_TASKS][key] == *of_group.new {
                clear(old, &[INHERITED_BY_TASKS, key]);
                clear(new, &[INHERITED_BY_TASKS, key]);
            }
        }
        let comes_or_goes = |block| old[block].is_empty() != new[block].is_empty();
        let follows_vault = comes_or_goes("Vault");
        let follows_consul = has_other_consul || comes_or_goes("Consul") || comes_or_goes("Templates");
        let is_default = |identity: &Row, other: &Row| {
            let name = name_of(identity);
            let follows =
                (follows_vault && name.starts_with("vault_")) || (follows_consul && name.starts_with("consul_"));
            follows && part_named(other.list("Identities"), name).is_null()
        };
        remove_items(old, &["Identities"], |identity| is_default(identity, new));
        remove_items(new, &["Identities"], |identity| is_default(identity, old));
    });
}

/// Clears what follows from other settings of a service: the default identity, which only a service in Consul gets, and
/// the fields that its checks inherit.
fn clear_copies_in_service(old: &mut Row, new: &mut Row) {
    if old["Provider"] != new["Provider"] {
        clear(old, &["Identity"]);
        clear(new, &["Identity"]);
    }
    for field in ["OnUpdate", "TaskName"] {
        let is_inherited = |service: &Row| service.list("Checks").iter().all(|check| check[field] == service[field]);
        if is_inherited(old) && is_inherited(new) {
            clear(old, &["Checks", field]);
            clear(new, &["Checks", field]);
        }
    }
}

/// Clears the names, IDs and ports that Nomad makes up for the blocks of a group.
fn clear_generated_names(group: &mut Row) {
    remove_items(group, &["Networks", "DynamicPorts"], |port| {
        port.int("To") == -1 && (is_of_proxy(port.text("Label")) || is_port_of_exposed_check(port.text("Label")))
    });
    for field in SCALING_RECORDS {
        clear(group, &["Scaling", field]);
        clear(group, &["Tasks", "ScalingPolicies", field]);
    }
    for service in group.list_mut("Services") {
        clear_names_in_service(service);
    }
    for task in group.list_mut("Tasks") {
        for service in task.list_mut("Services") {
            clear_names_in_service(service);
        }
    }
}

fn clear_names_in_service(service: &mut Row) {
    clear(service, &["Identity", "Name"]);
    clear(service, &["Identity", "ServiceName"]);
    for check in service.list_mut("Checks") {
        if is_default_check_name(name_of(check)) {
            check.set("Name", UNNAMED_CHECK);
        }
        if is_port_of_exposed_check(check.text("PortLabel")) {
            clear(check, &["PortLabel"]);
        }
    }
    edit(service, &["Connect", "SidecarService", "Proxy", "Expose"], &|expose| {
        remove_items(expose, &["Paths"], |path| is_port_of_exposed_check(path.text("ListenerPort")));
        if expose["Paths"].is_empty() {
            *expose = Row::Null;
        }
    });
}

/// A check with `expose = true` gets a port such as `svc_web_ck_ba3f3b`.
fn is_port_of_exposed_check(label: &str) -> bool {
    label.starts_with("svc_") && label.contains("_ck_")
}

/// Visits the items of a list that both versions have under the same name.
fn for_each_pair(old: &mut Row, new: &mut Row, list: &str, mut visit: impl FnMut(&mut Row, &mut Row)) {
    for new in new.list_mut(list) {
        if let Some(old) = old.list_mut(list).iter_mut().find(|old| name_of(old) == name_of(new)) {
            visit(old, new);
        }
    }
}

fn clear(row: &mut Row, path: &[&str]) {
    edit(row, path, &|value| *value = Row::Null);
}

fn remove_items(row: &mut Row, path: &[&str], is_removed: impl Fn(&Row) -> bool) {
    edit(row, path, &|list| {
        if let Row::List(items) = list {
            items.retain(|item| !is_removed(item));
        }
    });
}

/// Changes each value at the end of a path, which leads through every item of the lists on the way.
fn edit(row: &mut Row, path: &[&str], change: &dyn Fn(&mut Row)) {
    let Some((field, rest)) = path.split_first() else { return change(row) };
    if let Row::List(items) = row {
        for item in items.iter_mut() {
            edit(item, path, change);
        }
    } else if let Some(value) = row.get_mut(field) {
        edit(value, rest, change);
    }
}

//! Tests what the recorded answers of real servers do not cover: tables without a recording, damaged messages, and
//! filters.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::id::Id;
use super::outcome::Outcome;
use super::rules::Rules;
use super::table::{RowKey, TableName, TableRow, global};
use super::*;
use crate::entry::message_type::{number_of, numbers};
use crate::entry::record_type;
use crate::evidence::json::encode::encoded;
use crate::rows::bodies::Body;
use crate::rows::{self, Bodies, RowError};
use crate::types::{JobKey, Term};

/// A server that applies entries. Its first entry has the index 10.
struct Server {
    fsm: Fsm,
    index: u64,
    payloads: BTreeMap<Index, Vec<u8>>,
}

impl Bodies for Server {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        let Source::Entry(index) = origin.source else { panic!("no entry: {origin:?}") };
        Ok(Body { bytes: self.payloads[&index][..].into(), offset: origin.offset as usize })
    }
}

impl Server {
    fn new(version: &str) -> Self {
        Server { fsm: Fsm::new(Rules::for_version(version.parse().unwrap())), index: 9, payloads: BTreeMap::new() }
    }

    /// Applies a message of the type with this name, and returns its outcome as a word.
    fn apply(&mut self, message_type: &str, body: Value) -> &'static str {
        self.index += 1;
        let data = [vec![number_of(message_type).unwrap()], encoded(&body)].concat();
        let record = record(self.index, &data);
        let before = self.fsm.state().table_indexes().clone();
        let step = self.fsm.apply(&record, Message::read(&data).as_ref());
        if matches!(step.outcome, Outcome::Refused(_)) {
            assert!(step.changes.is_empty(), "a refused entry wrote {:?}", step.changes);
            assert_eq!(&before, self.fsm.state().table_indexes());
        }
        self.payloads.insert(Index(self.index), data);
        step.outcome.word()
    }

    /// Returns the doubt about the last entry.
    fn doubt(&self) -> Option<&ReplayDoubt> {
        self.fsm.state().doubt_about(Index(self.index))
    }

    fn register(&mut self, job: &Value) -> &'static str {
        self.apply("JobRegister", json!({"Job": job, "Namespace": "default"}))
    }

    /// Applies a plan's new and changed allocations.
    fn place(&mut self, job: &Value, allocs: &[Value]) -> &'static str {
        self.apply("ApplyPlanResults", json!({"AllocsUpdated": allocs, "Job": job}))
    }

    /// Returns the rows of a table as `state` prints them.
    fn printed(&self, table: TableName) -> Vec<Value> {
        rows::all(table, self.fsm.state())
            .into_iter()
            .map(|(_, row)| serde_json::to_value(row.build(self).unwrap()).unwrap())
            .collect()
    }

    /// Returns a row that must exist.
    fn row(&self, table: TableName, key: &RowKey) -> &TableRow {
        self.fsm.state().row(table, key).unwrap()
    }

    fn count(&self, table: TableName) -> usize {
        self.fsm.state().rows(table).count()
    }

    /// Returns the index of a table, or 0 if the table was never written.
    fn table(&self, name: &str) -> u64 {
        self.fsm.state().table_indexes().get(name).map_or(0, |index| index.0)
    }
}

fn record(index: u64, data: &[u8]) -> Record<'_> {
    Record { index: Index(index), term: Term(2), kind: LogType::Command, data, appended_at: None }
}

fn time(seconds: i64) -> String {
    jiff::Timestamp::from_second(seconds).unwrap().to_string()
}

/// Returns the job `shop` with one group.
fn job(group: Value) -> Value {
    json!({"ID": "shop", "Namespace": "default", "Type": "service", "TaskGroups": [group]})
}

/// Returns a running allocation of the job and group.
fn alloc(id: &str, job: &str, group: &str) -> Value {
    json!({"ID": id, "Namespace": "default", "JobID": job, "TaskGroup": group, "EvalID": "e", "NodeID": "node-1",
        "DesiredStatus": "run", "ClientStatus": "running", "AllocatedResources": {}})
}

fn deregister(purge: bool) -> Value {
    json!({"JobID": "shop", "Namespace": "default", "Purge": purge})
}

fn shop() -> JobKey {
    JobKey::new("default", "shop")
}

fn scaled_job(max: i64) -> Value {
    let policy =
        json!({"ID": "pol-1", "Type": "", "Min": 1, "Max": max, "Enabled": true, "Policy": {"cooldown": "1m"}});
    job(json!({"Name": "web", "Count": 2, "Scaling": policy}))
}

#[test]
fn a_scaling_policy_is_written_only_when_it_changes() {
    let mut server = Server::new("2.0.5");
    let policy =
        |server: &Server| server.row(TableName::ScalingPolicies, &global("pol-1")).scaling_policy().unwrap().clone();
    let in_job = |server: &Server| server.fsm.state().job(&shop()).unwrap().groups[0].scaling.clone().unwrap();
    let indexes = |server: &Server| {
        [policy(server), in_job(server)].map(|policy| (policy.indexes.create.0, policy.indexes.modify.0))
    };
    server.register(&scaled_job(5));
    assert!(Arc::ptr_eq(&policy(&server), &in_job(&server)));
    assert_eq!((&*policy(&server).kind, &*policy(&server).group), ("horizontal", "web"));
    assert_eq!(indexes(&server), [(10, 10); 2]);

    server.register(&scaled_job(5));
    assert_eq!((indexes(&server), server.table("scaling_policy")), ([(10, 10), (0, 0)], 10));
    server.register(&scaled_job(8));
    assert_eq!(indexes(&server), [(10, 12); 2]);

    server.apply("JobDeregister", deregister(false));
    assert_eq!((policy(&server).enabled, indexes(&server)[0]), (false, (10, 13)));
    server.apply("JobDeregister", deregister(true));
    assert_eq!((server.count(TableName::ScalingPolicies), server.table("scaling_policy")), (0, 14));
}

#[test]
fn before_1_10_2_a_stop_leaves_scaling_policies_alone() {
    let mut server = Server::new("1.9.5");
    server.register(&scaled_job(5));
    server.apply("JobDeregister", deregister(false));
    assert_eq!(server.printed(TableName::ScalingPolicies)[0]["Enabled"], true);
    assert_eq!(server.table("scaling_policy"), 10);
    server.register(&job(json!({"Name": "web", "Count": 2})));
    assert_eq!((server.count(TableName::ScalingPolicies), server.table("scaling_policy")), (0, 12));
}

#[test]
fn a_scaling_policy_is_printed_alike_in_its_table_and_its_job() {
    let mut server = Server::new("2.0.5");
    server.register(&scaled_job(5));
    server.apply("JobDeregister", deregister(false));
    let policy = json!({"ID": "pol-1", "Type": "horizontal", "Min": 1, "Max": 5, "Enabled": false,
        "Target": {"Group": "web", "Job": "shop", "Namespace": "default"}, "Policy": {"cooldown": "1m"},
        "CreateIndex": 10, "ModifyIndex": 11});
    assert_eq!(server.printed(TableName::ScalingPolicies), std::slice::from_ref(&policy));
    assert_eq!(server.printed(TableName::Jobs)[0]["TaskGroups"][0]["Scaling"], policy);
    let versions = server.printed(TableName::JobVersions);
    assert_eq!(versions[1]["TaskGroups"][0]["Scaling"], policy);
    assert_eq!(versions[0]["TaskGroups"][0]["Scaling"]["Enabled"], true);
}

#[test]
fn twenty_scaling_events_of_a_group_are_kept_newest_first() {
    let mut server = Server::new("2.0.5");
    for _ in 0..25 {
        let event = json!({"Namespace": "default", "JobID": "shop", "TaskGroup": "web", "ScalingEvent": {"Count": 3}});
        assert_eq!(server.apply("ScalingEventRegister", event), "applied");
    }
    let events = &server.row(TableName::ScalingEvents, &shop()).scaling_events().unwrap()[0].1;
    let indexes: Vec<u64> = events.iter().map(|event| event.create_index.0).collect();
    assert_eq!(indexes, (15..=34).rev().collect::<Vec<_>>());
}

fn node(healthy: bool, plugins: &[&str]) -> Value {
    let info = |id: &&str| {
        let info = json!({"PluginID": id, "AllocID": "alloc-1", "Healthy": healthy, "Provider": "ceph",
            "ProviderVersion": "1", "RequiresControllerPlugin": false, "ControllerInfo": null, "NodeInfo": {"ID": "x"}});
        ((*id).to_owned(), info)
    };
    let plugins: serde_json::Map<String, Value> = plugins.iter().map(info).collect();
    json!({"Node": {"ID": "node-1", "Status": "ready", "CSINodePlugins": plugins,
        "HostVolumes": {"data": {"Name": "data", "ID": "vol-1"}}}})
}

/// Returns the job `shop`, whose only group runs the node plugin `ceph0`.
fn plugin_job(count: i64) -> Value {
    let task = json!({"Name": "plugin", "CSIPluginConfig": {"ID": "ceph0", "Type": "node"}});
    job(json!({"Name": "nodes", "Count": count, "Tasks": [task]}))
}

#[test]
fn a_plugin_exists_while_a_node_or_a_job_runs_it() {
    let mut server = Server::new("2.0.5");
    server.apply("NodeRegister", node(false, &["ceph0"]));
    assert_eq!(server.count(TableName::CsiPlugins), 0, "an unhealthy one makes no row");
    server.apply("NodeRegister", node(true, &["ceph0"]));
    server.register(&plugin_job(3));
    let numbers = |server: &Server| {
        let row = server.row(TableName::CsiPlugins, &global("ceph0"));
        let nodes = &row.plugin().unwrap().nodes;
        (nodes.healthy, nodes.expected, row.indexes.create.0, row.indexes.modify.0)
    };
    assert_eq!(numbers(&server), (1, 3, 11, 12));
    server.register(&plugin_job(2));
    assert_eq!(numbers(&server), (1, 2, 11, 13));
    server.apply("NodeRegister", node(false, &["ceph0"]));
    assert_eq!(numbers(&server), (0, 2, 11, 14), "a node that was there stays, unhealthy");
    assert_eq!(server.apply("CSIPluginDelete", json!({"ID": "ceph0"})), "refused");
    server.apply("NodeRegister", node(true, &[]));
    assert_eq!(numbers(&server).0, 0);
    server.apply("JobDeregister", deregister(true));
    assert_eq!((server.count(TableName::CsiPlugins), server.table("csi_plugins")), (0, 17));
    assert_eq!(server.apply("CSIPluginDelete", json!({"ID": "ceph0"})), "no_effect");
}

fn volume(id: &str) -> Value {
    json!({"ID": id, "Namespace": "default", "ExternalID": id, "PluginID": "ceph0", "Provider": "ceph",
        "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]})
}

fn claim(alloc: &str, mode: i64, state: i64) -> Value {
    json!({"VolumeID": "v", "Namespace": "", "AllocationID": alloc, "Claim": mode, "State": state,
        "AccessMode": "single-node-writer", "AttachmentMode": "file-system", "Timestamp": 77})
}

/// Returns a server with a plugin, the volume `v`, and the running allocations `a` and `b`.
fn with_volume() -> Server {
    let mut server = Server::new("2.0.5");
    server.apply("NodeRegister", node(true, &["ceph0"]));
    assert_eq!(server.apply("CSIVolumeRegister", json!({"Volumes": [volume("v")]})), "applied");
    server.register(&plugin_job(1));
    server.place(&plugin_job(1), &["a", "b"].map(|id| alloc(id, "shop", "nodes")));
    server
}

#[test]
fn a_volume_is_claimed_by_as_many_as_its_access_mode_allows() {
    let mut server = with_volume();
    let volume =
        |server: &Server| server.row(TableName::CsiVolumes, &JobKey::new("default", "v")).volume().unwrap().clone();
    assert_eq!(server.apply("CSIVolumeClaim", claim("nobody", 1, 0)), "refused");
    assert_eq!(server.apply("CSIVolumeClaim", claim("a", 1, 0)), "applied");
    let taken = volume(&server);
    assert_eq!((&*taken.access_mode, taken.write_allocs.len(), taken.modify_time), ("single-node-writer", 1, 77));
    assert!(taken.plugin.schedulable);
    assert_eq!(server.apply("CSIVolumeClaim", claim("a", 1, 0)), "applied", "the same claim again");
    assert_eq!(server.apply("CSIVolumeClaim", claim("b", 1, 0)), "refused");
    assert_eq!(
        server.apply("CSIVolumeDeregister", json!({"VolumeIDs": ["v"], "Namespace": "default", "Force": true})),
        "refused"
    );
    assert_eq!(server.apply("CSIVolumeClaim", claim("a", 2, 1)), "applied");
    assert_eq!(volume(&server).past_claims.len(), 1);
    assert_eq!(
        server.apply("CSIVolumeClaimBatch", json!({"Claims": [claim("a", 2, 3), claim("x", 1, 0)]})),
        "partially_applied"
    );
    let free = volume(&server);
    assert!(!free.is_in_use() && free.access_mode.is_empty() && free.past_claims.is_empty());
    assert_eq!(server.apply("CSIVolumeDeregister", json!({"VolumeIDs": ["v"], "Namespace": "default"})), "applied");
    assert_eq!(server.table("csi_volumes"), 21);
}

#[test]
fn a_volume_update_cannot_change_its_identity() {
    let mut server = with_volume();
    let mut changed = volume("v");
    changed["ExternalID"] = json!("another");
    assert_eq!(server.apply("CSIVolumeRegister", json!({"Volumes": [volume("w"), changed]})), "refused");
    assert_eq!(server.count(TableName::CsiVolumes), 1);
    let mut foreign = volume("w");
    foreign["Namespace"] = json!("nowhere");
    assert_eq!(server.apply("CSIVolumeRegister", json!({"Volumes": [foreign]})), "refused");
    assert_eq!(server.apply("NamespaceDelete", json!({"Namespaces": ["default"]})), "refused");
}

#[test]
fn the_claim_of_an_ended_allocation_becomes_a_past_claim() {
    let mut server = with_volume();
    server.apply("CSIVolumeClaim", claim("a", 1, 0));
    server.apply("AllocClientUpdate", json!({"Alloc": [{"ID": "a", "ClientStatus": "complete", "NodeID": "node-1"}]}));
    server.apply("CSIVolumeClaim", claim("", 2, 4));
    let volume = server.row(TableName::CsiVolumes, &JobKey::new("default", "v")).volume().unwrap();
    assert!(volume.past_claims.contains(&Id::new("a")) && volume.is_in_use());
}

#[test]
fn a_claimed_volume_and_its_plugin_are_printed() {
    let mut server = with_volume();
    assert_eq!(server.printed(TableName::CsiVolumes)[0]["ReadAllocs"], Value::Null);
    server.apply("CSIVolumeClaim", claim("a", 1, 0));
    let row = &server.printed(TableName::CsiVolumes)[0];
    assert_eq!((&row["WriteAllocs"], &row["ReadAllocs"]), (&json!({"a": null}), &json!({})));
    assert_eq!((&row["Topologies"], &row["Secrets"]), (&json!([]), &json!({})));
    assert_eq!(row["MountOptions"], json!({"FSType": "", "MountFlags": null}));
    assert_eq!((&row["AccessMode"], &row["Schedulable"]), (&json!("single-node-writer"), &json!(true)));
    assert_eq!((&row["CreateIndex"], &row["ModifyIndex"], &row["ModifyTime"]), (&json!(11), &json!(14), &json!(77)));
    let plugin = &server.printed(TableName::CsiPlugins)[0];
    assert_eq!(plugin["NodeJobs"], json!({"default": {"shop": {"Namespace": "default", "ID": "shop", "Expected": 1}}}));
    assert_eq!((&plugin["Nodes"]["node-1"]["Provider"], &plugin["Controllers"]), (&json!("ceph"), &json!({})));
    assert_eq!((&plugin["CreateTime"], &plugin["NodesHealthy"]), (&Value::Null, &json!(1)));
}

#[test]
fn a_token_keeps_the_secret_and_time_of_its_first_write() {
    let mut server = Server::new("2.0.5");
    let tokens = json!({"Tokens": [{"AccessorID": "t", "SecretID": "s"}]});
    server.apply("ACLTokenUpsert", tokens.clone());
    server.apply("ACLTokenUpsert", tokens);
    let token = server.row(TableName::AclTokens, &global("t"));
    let sources = [token.first, token.origin].map(|origin| origin.unwrap().source);
    assert_eq!(sources, [Source::Entry(Index(10)), Source::Entry(Index(11))]);
    assert_eq!((token.indexes.create.0, token.indexes.modify.0), (10, 11));
    assert_eq!(server.apply("ACLTokenDelete", json!({"AccessorIDs": ["unknown"]})), "no_effect");
    assert_eq!(server.table("acl_token"), 12, "moves even when nothing matched");
}

#[test]
fn a_bootstrap_needs_the_index_of_the_one_before() {
    let mut server = Server::new("2.0.5");
    let bootstrap = |reset: u64| json!({"Token": {"AccessorID": "t"}, "ResetIndex": reset});
    let outcomes: Vec<_> = [0, 0, 9, 10].map(|reset| server.apply("ACLTokenBootstrap", bootstrap(reset))).into();
    assert_eq!(outcomes, ["applied", "refused", "refused", "applied"]);
    assert_eq!(server.table("acl_token_bootstrap"), 13);
}

#[test]
fn unchanged_acl_rows_are_not_written_again() {
    let mut server = Server::new("2.0.5");
    let role = |name: &str, id: &str| json!({"ACLRoles": [{"ID": id, "Name": name, "Policies": [{"Name": "p"}]}]});
    assert_eq!(server.apply("ACLRolesUpsert", role("r", "1")), "refused");
    server.apply("ACLPolicyUpsert", json!({"Policies": [{"Name": "p"}]}));
    assert_eq!(server.apply("ACLRolesUpsert", role("r", "1")), "applied");
    assert_eq!(server.apply("ACLRolesUpsert", role("r", "1")), "no_effect");
    assert_eq!((server.table("acl_policy"), server.table("acl_roles")), (11, 12));
    assert_eq!(server.apply("ACLRolesUpsert", role("r", "2")), "refused", "the name is taken");
    assert_eq!(server.apply("ACLRolesUpsert", role("q", "1")), "applied");

    let method = |name: &str| json!({"AuthMethods": [{"Name": name, "Type": "OIDC", "Default": true}]});
    let outcomes: Vec<_> = ["m", "m", "n"].map(|name| server.apply("ACLAuthMethodsUpsert", method(name))).into();
    assert_eq!(outcomes, ["applied", "no_effect", "refused"]);
    let rule = |method: &str| json!({"ACLBindingRules": [{"ID": "b", "AuthMethod": method}]});
    assert_eq!(
        [server.apply("ACLBindingRulesUpsert", rule("x")), server.apply("ACLBindingRulesUpsert", rule("m"))],
        ["refused", "applied"]
    );
    assert_eq!(server.apply("ACLBindingRulesDelete", json!({"ACLBindingRuleIDs": ["b", "c"]})), "refused");
    assert_eq!(server.apply("ACLBindingRulesDelete", json!({"ACLBindingRuleIDs": ["b"]})), "applied");
    assert_eq!(server.apply("ACLAuthMethodsDelete", json!({"Names": ["m"]})), "applied");
    assert_eq!(server.apply("ACLRolesDeleteByID", json!({"ACLRoleIDs": ["1"]})), "applied");
}

#[test]
fn one_time_tokens_are_deleted_when_used_or_expired() {
    let mut server = Server::new("2.0.5");
    for (id, ends) in [("a", 100), ("b", 200), ("c", 300)] {
        assert_eq!(server.apply("OneTimeTokenUpsert", json!({"AccessorID": id, "ExpiresAt": time(ends)})), "applied");
    }
    assert_eq!(server.apply("OneTimeTokenUpsert", json!({"AccessorID": "d"})), "refused");
    assert_eq!(server.apply("OneTimeTokenExpire", json!({"Timestamp": time(200)})), "applied");
    assert_eq!((server.count(TableName::OneTimeTokens), server.table("one_time_token")), (1, 14));
    assert_eq!(server.apply("OneTimeTokenDelete", json!({"AccessorIDs": ["a"]})), "no_effect");
    assert_eq!(server.apply("OneTimeTokenDelete", json!({"AccessorIDs": ["c"]})), "applied");
    assert_eq!((server.count(TableName::OneTimeTokens), server.table("one_time_token")), (0, 16));
}

#[test]
fn a_key_that_becomes_active_deactivates_the_others() {
    let mut server = Server::new("2.0.5");
    let key =
        |id: &str, state: &str, rekey: bool| json!({"WrappedRootKeys": {"KeyID": id, "State": state}, "Rekey": rekey});
    let state = |server: &Server, id: &str| {
        let row = server.row(TableName::RootKeys, &global(id));
        (row.root_key().unwrap().to_string(), row.indexes.modify.0)
    };
    server.apply("WrappedRootKeysUpsert", key("one", "active", false));
    server.apply("WrappedRootKeysUpsert", key("two", "prepublished", false));
    server.apply("WrappedRootKeysUpsert", key("three", "active", false));
    assert_eq!([state(&server, "one"), state(&server, "two")], [("inactive".into(), 12), ("prepublished".into(), 11)]);
    assert_eq!(server.apply("WrappedRootKeysUpsert", key("four", "inactive", true)), "refused");
    server.apply("WrappedRootKeysUpsert", key("four", "active", true));
    assert_eq!([state(&server, "one"), state(&server, "three")], [("rekeying".into(), 14), ("rekeying".into(), 14)]);
    assert_eq!(server.apply("WrappedRootKeysDelete", json!({"KeyID": "none"})), "no_effect");
    assert_eq!(Server::new("1.9.7").apply("WrappedRootKeysDelete", json!({"KeyID": "none"})), "no_effect");
    assert_eq!(Server::new("1.8.4").apply("WrappedRootKeysDelete", json!({"KeyID": "none"})), "refused");
    assert_eq!(server.apply("WrappedRootKeysDelete", json!({"KeyID": "ONE"})), "applied");
    assert_eq!(server.table("root_keys"), 16);
    let mut old = Server::new("1.6.2");
    old.apply("RootKeyMetaUpsert", json!({"RootKeyMeta": {"KeyID": "one", "State": "active"}}));
    assert_eq!((old.table("root_key_meta"), old.table("root_keys")), (10, 0));
}

#[test]
fn a_variable_is_written_only_where_its_index_and_lock_allow() {
    let mut server = Server::new("2.0.5");
    let var = |op: &str, index: u64, data: &str, lock: Value| json!({"Op": op, "Var": {"Namespace": "default", "Path": "p", "ModifyIndex": index, "Data": data, "Lock": lock}});
    let lock = json!({"ID": "mine"});
    let mut run =
        |op: &str, index, data: &str, lock: &Value| server.apply("VarApplyState", var(op, index, data, lock.clone()));
    assert_eq!(run("cas", 5, "four", &Value::Null), "no_effect");
    assert_eq!(run("cas", 0, "four", &Value::Null), "applied");
    assert_eq!(run("lock-acquire", 0, "", &lock), "applied");
    assert_eq!(run("set", 0, "longer", &Value::Null), "no_effect");
    assert_eq!(run("set", 0, "longer", &lock), "applied");
    assert_eq!(run("lock-release", 0, "", &json!({"ID": "other"})), "no_effect");
    assert_eq!(run("lock-release", 0, "", &lock), "applied");
    assert_eq!(run("lock-release", 0, "", &lock), "refused");
    let quota = |server: &Server| *server.row(TableName::VariablesQuotas, &global("default")).quota().unwrap();
    assert_eq!((quota(&server), server.table("variables")), (6, 16));
    assert_eq!(server.apply("VarApplyState", var("delete-cas", 1, "", Value::Null)), "no_effect");
    assert_eq!(server.apply("VarApplyState", var("delete", 0, "", Value::Null)), "applied");
    assert_eq!((server.count(TableName::Variables), quota(&server)), (0, 0));
    assert_eq!(server.apply("VarApplyState", var("other", 0, "", Value::Null)), "refused");
}

#[test]
fn before_1_9_a_child_shares_the_scaling_policy_of_its_parent() {
    for (version, target) in [("1.7.7", "shop"), ("1.9.0", "shop/dispatch-1")] {
        let mut server = Server::new(version);
        let scaling =
            json!({"ID": "p", "Type": "horizontal", "Target": {"Namespace": "default", "Job": "shop", "Group": "g"}});
        let mut job = job(json!({"Name": "g", "Scaling": scaling}));
        server.register(&job);
        job["ID"] = "shop/dispatch-1".into();
        server.register(&job);
        assert_eq!(server.printed(TableName::ScalingPolicies)[0]["Target"]["Job"], target);
        assert_eq!(server.printed(TableName::Jobs)[1]["TaskGroups"][0]["Scaling"]["Target"]["Job"], target);
    }
}

#[test]
fn before_1_8_a_purge_moves_the_index_of_allocations_only_if_it_deletes_some() {
    for (allocs, index) in [(vec![], 11), (vec![alloc("a", "shop", "g")], 12)] {
        let mut server = Server::new("1.7.7");
        let job = job(json!({"Name": "g", "Count": 1}));
        server.register(&job);
        server.place(&job, &allocs);
        server.apply("JobDeregister", deregister(true));
        assert_eq!(server.table("allocs"), index);
    }
}

#[test]
fn service_registrations_end_with_their_allocation() {
    let mut server = with_volume();
    let services = json!({"Services": [{"ID": "s", "Namespace": "default", "AllocID": "a", "NodeID": "node-1"}]});
    assert_eq!(server.apply("ServiceRegistrationUpsert", services.clone()), "applied");
    assert_eq!(server.apply("ServiceRegistrationUpsert", services.clone()), "no_effect");
    assert_eq!(
        server.apply("ServiceRegistrationUpsert", json!({"Job": {}})),
        "no_effect",
        "a body of another type says nothing"
    );
    assert_eq!(server.table("service_registrations"), 14);
    server.apply("AllocClientUpdate", json!({"Alloc": [{"ID": "a", "ClientStatus": "failed", "NodeID": "node-1"}]}));
    assert_eq!((server.count(TableName::ServiceRegistrations), server.table("service_registrations")), (0, 17));
    server.apply("ServiceRegistrationUpsert", services.clone());
    assert_eq!(
        server.apply("ServiceRegistrationDeleteByID", json!({"ID": "other", "Namespace": "default"})),
        "refused"
    );
    assert_eq!(server.apply("ServiceRegistrationDeleteByNodeID", json!({"NodeID": "node-1"})), "applied");
    assert_eq!(server.apply("ServiceRegistrationDeleteByNodeID", json!({"NodeID": "node-1"})), "no_effect");
}

#[test]
fn a_node_makes_its_host_volumes_ready_and_takes_them_along_on_request() {
    let mut server = Server::new("2.0.5");
    let volume = json!({"Volume": {"ID": "vol-1", "Namespace": "default", "Name": "data", "NodeID": "node-1", "State": "pending"}});
    assert_eq!(server.apply("HostVolumeRegister", volume.clone()), "refused", "no such node");
    let mut bare = node(true, &[]);
    bare["Node"]["HostVolumes"] = Value::Null;
    server.apply("NodeRegister", bare);
    assert_eq!(server.apply("HostVolumeRegister", volume), "applied");
    let state = |server: &Server| {
        let row = server.row(TableName::HostVolumes, &JobKey::new("default", "vol-1"));
        row.host_volume().unwrap().state.as_str().to_owned()
    };
    assert_eq!(state(&server), "pending");
    server.apply("NodeRegister", node(true, &[]));
    assert_eq!((state(&server), server.table("host_volumes")), ("ready".into(), 13));
    server.apply("NodeDeregister", json!({"NodeID": "node-1"}));
    assert_eq!((server.count(TableName::HostVolumes), server.table("host_volumes")), (1, 13));
    let mut asking = node(true, &[]);
    asking["Node"]["GCVolumesOnNodeGC"] = true.into();
    server.apply("NodeRegister", asking);
    server.apply("NodeDeregister", json!({"NodeID": "node-1"}));
    assert_eq!((server.count(TableName::HostVolumes), server.table("host_volumes")), (0, 16));
}

#[test]
fn a_sticky_group_claims_its_volume_and_hands_the_claim_on() {
    let mut server = Server::new("2.0.5");
    server.apply("NodeRegister", node(true, &[]));
    let volume = json!({"Name": "v", "Type": "host", "Source": "data", "Sticky": true});
    let job = job(json!({"Name": "g", "Count": 1, "Volumes": {"v": volume}}));
    server.register(&job);
    for (id, bumped) in [("a", 12), ("a", 12), ("b", 14)] {
        server.place(&job, &[alloc(id, "shop", "g")]);
        assert_eq!(server.table("task_volume"), bumped);
    }
    assert_eq!(server.count(TableName::TaskGroupHostVolumeClaims), 1);
    assert_eq!(server.apply("HostVolumeDelete", json!({"VolumeID": "vol-1", "Namespace": "default"})), "applied");
}

#[test]
fn before_1_11_3_a_sticky_claim_stays_with_the_last_allocation_of_its_first_plan() {
    let mut server = Server::new("1.11.2");
    server.apply("NodeRegister", node(true, &[]));
    let job = job(json!({"Name": "g", "Volumes": {"v": {"Type": "host", "Source": "data", "Sticky": true}}}));
    server.register(&job);
    server.place(&job, &["a", "b"].map(|id| alloc(id, "shop", "g")));
    server.place(&job, &[alloc("c", "shop", "g")]);
    assert_eq!(server.printed(TableName::TaskGroupHostVolumeClaims)[0]["AllocID"], "b");
}

#[test]
fn a_compare_and_set_of_a_configuration_needs_the_stored_index() {
    let mut server = Server::new("2.0.5");
    for kind in ["Autopilot", "SchedulerConfig"] {
        let config =
            |cas: bool, index: u64| json!({"CAS": cas, "Config": {"ModifyIndex": index, "PauseEvalBroker": true}});
        assert_eq!(server.apply(kind, config(true, 0)), "no_effect");
        assert_eq!(server.apply(kind, config(false, 0)), "applied");
        let at = server.index;
        assert_eq!(server.apply(kind, config(true, at - 1)), "no_effect");
        assert_eq!(server.apply(kind, config(true, at)), "applied");
    }
    assert!(server.fsm.state().pause_eval_broker());
    let cluster = |id: &str| json!({"ClusterID": id});
    assert_eq!(
        [server.apply("ClusterMetadata", cluster("c")), server.apply("ClusterMetadata", cluster("d"))],
        ["applied", "refused"]
    );
}

#[test]
fn accessors_are_rows_up_to_1_9() {
    let accessors = json!({"Accessors": [{"Accessor": "x", "AccessorID": "y"}]});
    let mut old = Server::new("1.9.5");
    assert_eq!(
        [
            old.apply("VaultAccessorRegister", accessors.clone()),
            old.apply("ServiceIdentityAccessorRegister", accessors.clone())
        ],
        ["applied"; 2]
    );
    assert_eq!([old.count(TableName::VaultAccessors), old.count(TableName::SiTokenAccessors)], [1, 1]);
    assert_eq!(
        [
            old.apply("VaultAccessorDeregister", accessors.clone()),
            old.apply("VaultAccessorDeregister", accessors.clone())
        ],
        ["applied", "refused"]
    );
    assert_eq!((old.table("vault_accessors"), old.table("si_token_accessors")), (12, 11));
    assert_eq!(Server::new("2.0.5").apply("VaultAccessorRegister", accessors), "no_effect");
}

#[test]
fn a_reverted_job_gets_the_submission_of_that_version() {
    let mut server = Server::new("2.0.5");
    let job = |version: u64, source: Value| {
        json!({"Job": {"ID": "shop", "Namespace": "default", "Type": "service", "Version": version},
            "Namespace": "default", "Submission": source})
    };
    server.apply("JobRegister", job(0, json!({"Source": "first"})));
    for _ in 0..7 {
        server.apply("JobRegister", job(0, json!({"Source": "next"})));
    }
    let kept = |server: &Server| {
        let row = server.row(TableName::JobSubmissions, &shop());
        row.submissions().unwrap().iter().map(|s| (s.version, s.origin.source)).collect::<Vec<_>>()
    };
    assert_eq!(kept(&server).iter().map(|(version, _)| *version).collect::<Vec<_>>(), [7, 6, 5, 4, 3, 2]);
    server.apply("JobRegister", job(3, Value::Null));
    assert_eq!(kept(&server)[0], (8, Source::Entry(Index(13))));
    server.apply("JobDeregister", deregister(true));
    assert_eq!(server.count(TableName::JobSubmissions), 0);
}

#[test]
fn a_policy_and_a_token_without_a_hash_are_printed_with_theirs() {
    let mut server = Server::new("2.0.5");
    server.apply("ACLPolicyUpsert", json!({"Policies": [{"Name": "p", "Description": "d", "Rules": "namespace {}"}]}));
    let token = |secret: &str| {
        json!({"Tokens": [{"AccessorID": "t", "SecretID": secret, "Name": "n", "Type": "client", "Policies": ["p"],
            "Roles": [{"ID": "r1"}], "ExpirationTTL": 90_000_000_000_i64}]})
    };
    server.apply("ACLTokenUpsert", token("first"));
    server.apply("ACLTokenUpsert", token("second"));
    assert_eq!(server.printed(TableName::AclPolicies)[0]["Hash"], "rW8W/J/i3dpESlcMEJABsWR1DRX/iATMgtYl6WIF+zI=");
    let row = &server.printed(TableName::AclTokens)[0];
    assert_eq!(
        (&row["Hash"], &row["SecretID"]),
        (&json!("jlYHDxAZnsl4ot43gOG8TAEhhhBmu6z3TbC0QmOvLvo="), &json!("first"))
    );
    assert_eq!((&row["ExpirationTTL"], &row["ModifyIndex"]), (&json!("1m30s"), &json!(12)));
}

#[test]
fn a_restore_takes_records_as_they_are_and_counts_what_it_leaves_out() {
    let rules = Rules::for_version("1.2.0".parse().unwrap());
    let mut restore = restore::Restore::new(&rules, Index(50));
    let mut restore_record = |kind: u8, value: Value| {
        restore.record(kind, 100, &encoded(&value));
    };
    restore_record(record_type::TIME_TABLE, json!([{"Index": 1}]));
    restore_record(record_type::INDEX, json!({"Key": "deployment", "Value": 40}));
    restore_record(
        record_type::JOB_SUMMARY,
        json!({"JobID": "p", "Namespace": "default", "Children": {"Running": -3}, "Summary": {"g": {"Lost": 2}}}),
    );
    restore_record(
        record_type::JOB_SUMMARY,
        json!({"JobID": "q", "Namespace": "default", "Children": null, "CreateIndex": 4, "ModifyIndex": 9}),
    );
    restore_record(
        record_type::DEPLOYMENT,
        json!({"ID": "d", "Namespace": "default", "JobID": "gone", "Status": "running", "ModifyIndex": 30}),
    );
    restore_record(record_type::VAULT_ACCESSOR, json!({"Accessor": "x", "CreateIndex": 3}));
    restore_record(record_type::NODE_POOL, json!({"Name": "gpu"}));
    restore_record(70, json!({"Name": "quota"}));
    restore_record(record_type::EVAL, json!({"ID": 7}));
    let restored = restore.finish();
    assert_eq!((&restored.unknown, &restored.too_new), (&BTreeMap::from([(70, 1)]), &BTreeMap::from([(28, 1)])));
    assert_eq!(restored.undecodable.iter().map(|(kind, at, _)| (*kind, *at)).collect::<Vec<_>>(), [(3, 100)]);
    assert!(!restored.is_accepted());
    let state = &restored.state;
    let summary = |id: &str| state.summary(&JobKey::new("default", id)).unwrap().clone();
    assert_eq!(summary("p").children.map(row::Children::as_array), Some([0, -3, 0]));
    assert_eq!(summary("p").group("g").unwrap().lost, 2);
    assert_eq!((summary("q").children, summary("q").indexes.modify), (None, Index(9)));
    let deployment = state.deployment(&Id::new("d")).unwrap();
    assert_eq!((deployment.status.as_str(), deployment.indexes.modify), ("cancelled", Index(40)));
    assert_eq!(state.table_indexes().get("deployment"), Some(&Index(40)), "the index row does not move");
    assert_eq!(state.rows(TableName::VaultAccessors).count(), 1);
    assert!(state.row(TableName::NodePools, &global("gpu")).is_some());
}

#[test]
fn a_damaged_body_is_harmless_if_servers_ignore_its_type() {
    let cases = [
        ("2.0.5", numbers::ALLOC_UPDATE, "no_effect"),
        ("1.4.2", numbers::ALLOC_UPDATE, "undecodable"),
        ("1.10.0", numbers::VAULT_ACCESSOR_REGISTER, "no_effect"),
        ("1.9.7", numbers::VAULT_ACCESSOR_REGISTER, "undecodable"),
        ("1.0.3", numbers::EVENT_SINK_DELETE, "no_effect"),
        ("2.0.5", numbers::JOB_REGISTER, "undecodable"),
    ];
    for (version, kind, outcome) in cases {
        let mut fsm = Server::new(version).fsm;
        let data = [kind, 0x81, 0xa5];
        let step = fsm.apply(&record(10, &data), Message::read(&data).as_ref());
        assert_eq!(step.outcome.word(), outcome, "{version}, type {kind}");
    }
}

#[test]
fn an_evaluation_that_a_running_allocation_names_is_not_deleted_by_filter() {
    let mut server = Server::new("2.0.5");
    let job = |id: &str| json!({"ID": id, "Namespace": "default", "Type": "batch", "TaskGroups": [{"Name": "g"}]});
    let eval = |id: &str, job: &str| json!({"ID": id, "Namespace": "default", "JobID": job, "Status": "pending"});
    for id in ["a", "b"] {
        server.apply(
            "JobRegister",
            json!({"Job": job(id), "Namespace": "default", "Eval": eval(&format!("eval-{id}"), id)}),
        );
    }
    // The allocation is of b and names the evaluation of a.
    let mut alloc = alloc("alloc", "b", "g");
    alloc["EvalID"] = json!("eval-a");
    server.place(&job("b"), &[alloc]);
    server.apply("SchedulerConfig", json!({"Config": {"PauseEvalBroker": true}}));
    server.apply("EvalDelete", json!({"Filter": "Namespace == default", "PerPage": 10}));
    let left: Vec<_> = server.fsm.state().evals().map(|eval| eval.id.to_string()).collect();
    assert_eq!(left, ["eval-a"]);
}

#[test]
fn a_filter_says_which_evaluations_are_deleted() {
    let left = |filter: &str| {
        let mut server = Server::new("2.0.5");
        let evals = [("a", "web", "complete"), ("b", "web/periodic-1", "failed"), ("c", "api", "complete")]
            .map(|(id, job, status)| json!({"ID": id, "Namespace": "default", "JobID": job, "Status": status}));
        server.apply("EvalUpdate", json!({"Evals": evals}));
        server.apply("SchedulerConfig", json!({"Config": {"PauseEvalBroker": true}}));
        server.apply("EvalDelete", json!({"Filter": filter, "PerPage": 10}));
        let mut left: Vec<_> = server.fsm.state().evals().map(|eval| eval.id.to_string()).collect();
        left.sort();
        left.concat()
    };
    for (filter, expected) in [
        ("Status == failed or Status == complete and JobID == api", "a"),
        ("(Status == failed or Status == complete) and JobID == api", "ab"),
        ("not JobID contains web", "ab"),
        ("JobID not contains `web`", "ab"),
        ("\"periodic\" in JobID", "ac"),
        ("periodic not in JobID and Status != failed", "b"),
        ("NodeID is empty", ""),
        ("NodeID is not empty", "abc"),
    ] {
        assert_eq!(left(filter), expected, "{filter}");
    }
}

#[test]
fn a_tag_belongs_to_one_version_and_an_untag_takes_it_from_the_newest() {
    let mut server = Server::new("2.0.5");
    let tag = json!({"Name": "kept"});
    for _ in 0..2 {
        server.register(&json!({"ID": "a", "Namespace": "default", "Type": "batch", "VersionTag": tag}));
    }
    let request = |tag: &Value| json!({"JobID": "a", "Namespace": "default", "Name": "kept", "Tag": tag, "Version": 0});
    assert_eq!(server.apply("JobVersionTag", request(&tag)), "refused", "another version has it too");
    assert_eq!(server.apply("JobVersionTag", request(&Value::Null)), "applied");
    let tags: Vec<_> = server.printed(TableName::JobVersions).iter().map(|row| row["VersionTag"].is_null()).collect();
    assert_eq!(tags, [false, true]);
}

#[test]
fn a_job_gets_the_defaults_of_its_version() {
    for (version, count, identity) in [
        ("1.5.5", 0, false),
        ("1.5.6", 1, false),
        ("1.6.10", 1, false),
        ("1.7.0", 1, true),
        ("1.9.3", 1, true),
        ("1.9.4", 0, true),
    ] {
        let mut server = Server::new(version);
        let group = json!({"Name": "g", "Count": 0, "Tasks": [{"Name": "t"}]});
        server.register(&json!({"ID": "a", "Namespace": "default", "Type": "system", "TaskGroups": [group]}));
        for table in [TableName::Jobs, TableName::JobVersions] {
            let group = &server.printed(table)[0]["TaskGroups"][0];
            assert_eq!(group["Count"], count, "{version}");
            assert_eq!(group["Tasks"][0]["Identity"].is_object(), identity, "{version}");
        }
    }
}

#[test]
fn preserved_resources_pass_through_several_versions() {
    let mut server = Server::new("2.0.5");
    for (cpu, preserve) in [(100, false), (200, true), (300, true)] {
        let group = json!({"Name": "g", "Tasks": [{"Name": "t", "Resources": {"CPU": cpu}}]});
        let job = json!({"ID": "a", "Namespace": "default", "Type": "service", "TaskGroups": [group]});
        server.apply("JobRegister", json!({"Job": job, "Namespace": "default", "PreserveResources": preserve}));
    }
    assert_eq!(server.printed(TableName::Jobs)[0]["TaskGroups"][0]["Tasks"][0]["Resources"]["CPU"], 100);
}

#[test]
fn a_canceled_evaluation_names_itself_up_to_1_2() {
    for (version, named) in [("1.2.16", "blocked"), ("1.3.16", "done")] {
        let mut server = Server::new(version);
        for (id, status) in [("blocked", "blocked"), ("done", "complete")] {
            server.apply(
                "EvalUpdate",
                json!({"Evals": [{"ID": id, "Namespace": "default", "JobID": "a", "Status": status}]}),
            );
        }
        let row = &server.printed(TableName::Evals)[0];
        assert_eq!(row["StatusDescription"], format!("evaluation \"{named}\" successful"), "{version}");
    }
}

#[test]
fn the_table_indexes_that_a_purge_moves_depend_on_the_version() {
    for (version, allocs, plugins) in [("1.1.12", 0, 11), ("1.1.18", 0, 10), ("1.6.10", 0, 10), ("1.8.4", 11, 10)] {
        let mut server = Server::new(version);
        server.register(&json!({"ID": "shop", "Namespace": "default", "Type": "batch"}));
        server.apply("JobDeregister", deregister(true));
        assert_eq!((server.table("allocs"), server.table("csi_plugins")), (allocs, plugins), "{version}");
    }
}

#[test]
fn an_allocation_that_turns_unhealthy_moves_the_deadline_too() {
    let mut server = Server::new("2.0.5");
    let job = job(json!({"Name": "g", "Count": 1}));
    server.register(&job);
    let deployment = json!({"ID": "d", "Namespace": "default", "JobID": "shop", "Status": "running",
        "TaskGroups": {"g": {"ProgressDeadline": 1_000_000_000, "DesiredTotal": 1}}});
    let mut alloc = alloc("x", "shop", "g");
    alloc["DeploymentID"] = json!("d");
    server.apply("ApplyPlanResults", json!({"AllocsUpdated": [alloc], "Job": job, "Deployment": deployment}));
    for (healthy, at, deadline) in [(true, 100, "1970-01-01T00:01:41Z"), (false, 200, "1970-01-01T00:03:21Z")] {
        let status = json!({"Healthy": healthy, "Timestamp": time(at)});
        server.apply(
            "AllocClientUpdate",
            json!({"Alloc": [{"ID": "x", "ClientStatus": "running", "DeploymentStatus": status}]}),
        );
        let row = &server.printed(TableName::Deployments)[0]["TaskGroups"]["g"];
        assert_eq!(row["RequireProgressBy"], deadline);
    }
}

#[test]
fn a_purge_crashes_the_server_where_an_allocations_job_has_lost_its_group() {
    let mut server = Server::new("2.0.5");
    for group in ["web", "api"] {
        let job = job(json!({"Name": group, "Count": 1}));
        server.register(&job);
        assert_eq!(server.place(&job, &[alloc("x", "shop", "web")]), "applied");
    }
    assert_eq!(server.apply("JobDeregister", deregister(true)), "crashed");
    assert!(server.fsm.state().job(&shop()).is_some());
}

#[test]
fn a_filter_is_in_doubt_unless_it_matches_as_many_as_the_leader_counted() {
    for (limit, doubt) in [
        (1, Some(ReplayDoubt::MoreMatches { limit: 1 })),
        (2, None),
        (3, Some(ReplayDoubt::FewerMatches { deleted: 2, limit: 3 })),
    ] {
        let mut server = Server::new("2.0.5");
        server.apply("EvalUpdate", json!({"Evals": [{"ID": "a", "JobID": "web"}, {"ID": "b", "JobID": "web"}]}));
        server.apply("SchedulerConfig", json!({"Config": {"PauseEvalBroker": true}}));
        assert_eq!(server.apply("EvalDelete", json!({"Filter": "JobID == web", "PerPage": limit})), "applied");
        assert_eq!(server.doubt(), doubt.as_ref());
    }
}

#[test]
fn matches_that_a_page_token_skips_raise_no_doubt() {
    for (last_limit, doubt) in [(2, None), (1, Some(ReplayDoubt::MoreMatches { limit: 1 }))] {
        let mut server = Server::new("2.0.5");
        let evals: Vec<_> = (0..2 * 728 + 2).map(|i| json!({"ID": format!("{i:04}"), "JobID": "web"})).collect();
        let page = |limit: i64, token: &str| json!({"Filter": "JobID == web", "PerPage": limit, "NextToken": token});
        server.apply("EvalUpdate", json!({"Evals": evals}));
        server.apply("SchedulerConfig", json!({"Config": {"PauseEvalBroker": true}}));
        for token in ["", "1000"] {
            server.apply("EvalDelete", page(728, token));
            assert_eq!(server.doubt(), None);
        }
        assert_eq!(server.fsm.state().evals().count(), 1000 - 728);
        server.apply("EvalDelete", page(last_limit, "0900"));
        assert_eq!(server.doubt(), doubt.as_ref());
    }
}

fn with_nine_versions(release: &str) -> Server {
    let mut server = Server::new(release);
    for _ in 0..9 {
        server.register(&job(json!({"Name": "g"})));
        assert_eq!(server.doubt(), None);
    }
    server
}

#[test]
fn only_a_tag_of_a_pruned_version_is_in_doubt() {
    let mut server = with_nine_versions("2.0.5");
    let tag = |version: u64| json!({"JobID": "shop", "Name": "t", "Tag": {"Name": "t"}, "Version": version});
    let untag = json!({"JobID": "shop", "Name": "t"});
    assert_eq!(server.apply("JobVersionTag", tag(99)), "refused");
    for request in [tag(1), untag.clone()] {
        assert_eq!(server.apply("JobVersionTag", request), "applied");
        assert_eq!(server.doubt(), Some(&ReplayDoubt::TagOfPrunedVersion { job: shop(), version: 1 }));
    }
    assert_eq!(server.apply("JobVersionTag", untag), "refused");
    assert_eq!((server.apply("JobVersionTag", tag(8)), server.doubt()), ("applied", None));
    server.apply("JobDeregister", deregister(true));
    assert_eq!(server.apply("JobVersionTag", tag(1)), "refused");
}

#[test]
fn the_stability_of_a_pruned_version_is_in_doubt_since_the_limit_can_be_set() {
    for (release, is_in_doubt) in [("1.6.1", false), ("1.6.2", true)] {
        let mut server = with_nine_versions(release);
        server.apply("JobStability", json!({"JobID": "shop", "Namespace": "default", "JobVersion": 1, "Stable": true}));
        assert_eq!(server.doubt().is_some(), is_in_doubt, "{release}");
    }
}

#[test]
fn a_snapshot_with_more_versions_raises_the_limit() {
    let mut server = Server::new("2.0.5");
    let mut restore = restore::Restore::new(server.fsm.rules(), Index(9));
    let version = |number: u64| encoded(&json!({"ID": "shop", "Namespace": "default", "Version": number}));
    restore.record(record_type::JOB, 0, &version(8));
    for number in 0..9 {
        restore.record(record_type::JOB_VERSION, 0, &version(number));
    }
    server.fsm.go_on_from(restore.finish().state);
    server.register(&job(json!({"Name": "g"})));
    assert!(server.fsm.state().versions(&shop()).iter().map(|row| row.version).eq(1..=9));
    assert_eq!(server.doubt(), None);
}

#[test]
fn deleting_a_sticky_claim_is_refused_if_none_can_be_meant() {
    for (release, in_other_namespace) in [("2.0.3", "applied"), ("2.0.4", "refused")] {
        let mut server = Server::new(release);
        let delete = |namespace: &str| json!({"ClaimID": "c", "Namespace": namespace});
        server.apply("NodeRegister", node(true, &[]));
        let job = job(json!({"Name": "g", "Volumes": {"v": {"Type": "host", "Source": "data", "Sticky": true}}}));
        server.register(&job);
        server.place(&job, &[alloc("a", "shop", "g")]);
        assert_eq!(server.apply("TaskGroupHostVolumeClaimDelete", delete("other")), in_other_namespace);
        server.apply("JobDeregister", deregister(true));
        assert_eq!(server.apply("TaskGroupHostVolumeClaimDelete", delete("default")), "refused");
    }
}

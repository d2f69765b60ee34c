//! Acts on variables, ACL objects, volumes, namespaces, pools, keys and settings. Values are few, so that many writes
//! change nothing.

use std::fs;

use serde_json::{Value, json};

use super::Operator;
use super::jobs::JOBS;
use crate::agent::{eventually, text};
use crate::identities::login_token;
use crate::table_judge::row_key;

impl Operator<'_> {
    /// No table stays empty, whatever the dice say.
    pub(super) fn one_of_everything(&mut self) {
        login_token(self.agent);
        self.send("write a namespace", "PUT", "namespace/shop", json!({"Name": "shop"}));
        for name in &JOBS {
            self.register(name, "default");
        }
        self.scale("default", Some(3));
        self.write_policy("p0", Value::Null);
        self.write_role();
        self.write_auth_method("m0");
        self.write_binding_rule("m0");
        self.register_csi_volume("disk0");
        // Nobody renews this lock, so it expires.
        self.send("lock", "PUT", "var/kept?lock-acquire", json!({"Lock": {"TTL": "10s", "LockDelay": "1s"}}));
        let has_services = || (self.agent.get("service/logs").as_array()?.len() == 3).then_some(());
        eventually(has_services).expect("the system job does not start");
        self.save_backup();
    }

    pub(super) fn object_act(&mut self) {
        match self.dice.below(25) {
            0..=6 => self.variable_act(),
            7..=14 => self.acl_act(),
            15..=17 => self.volume_act(),
            18 => self.eval_act(),
            _ => self.cluster_act(),
        }
    }

    fn description(&mut self) -> &'static str {
        self.pick(&["", "one", "another"])
    }

    fn variable_act(&mut self) {
        let path = format!("var/app/{}?namespace={}", self.dice.below(3), self.namespace());
        let stored = self.agent.send("GET", &path, &Value::Null).unwrap_or_default();
        let mut variable = json!({"Items": {"k": self.pick(&["a", "b", "longer"])}});
        let index = if self.one_in(3) { 1 } else { stored["ModifyIndex"].as_u64().unwrap_or(0) };
        if stored["Lock"].is_object() && !self.one_in(4) {
            variable["Lock"] = json!({"ID": stored["Lock"]["ID"]});
        }
        match self.dice.below(10) {
            0 | 1 => self.send("write a variable", "PUT", &path, variable),
            2 => self.send("check and set", "PUT", &format!("{path}&cas={index}"), variable),
            3 => self.send("delete a variable", "DELETE", &path, Value::Null),
            4 => self.send("check and delete", "DELETE", &format!("{path}&cas={index}"), Value::Null),
            5..=7 => {
                variable["Lock"] = json!({"TTL": "10s", "LockDelay": "1s"});
                if self.one_in(2) {
                    variable["Items"] = Value::Null;
                }
                self.send("lock", "PUT", &format!("{path}&lock-acquire"), variable)
            }
            _ => self.send(
                "unlock",
                "PUT",
                &format!("{path}&lock-release"),
                json!({"Lock": {"ID": stored["Lock"]["ID"]}}),
            ),
        };
    }

    pub(super) fn write_policy(&mut self, name: &str, workload: Value) {
        let rules = "node { policy = \"read\" }";
        let policy = json!({"Name": name, "Description": self.description(), "Rules": rules, "JobACL": workload});
        self.send("write a policy", "PUT", &format!("acl/policy/{name}"), policy);
    }

    fn write_role(&mut self) {
        let name = self.pick(&["r0", "r1"]);
        let policy = self.any("acl/policies", |_| true);
        let id = self.any("acl/roles", |role| role["Name"] == name)["ID"].clone();
        let role =
            json!({"ID": id, "Name": name, "Description": self.description(), "Policies": [{"Name": policy["Name"]}]});
        let path = id.as_str().map_or("acl/role".into(), |id| format!("acl/role/{id}"));
        self.send("write a role", "PUT", &path, role);
    }

    pub(super) fn write_auth_method(&mut self, name: &str) {
        let mut config: Value = serde_json::from_slice(&fs::read(self.agent.path("method.json")).unwrap()).unwrap();
        let (key, value) = self.pick(&[
            ("ExpirationLeeway", r#""1m""#),
            ("NotBeforeLeeway", r#""1m""#),
            ("ClockSkewLeeway", r#""1m""#),
            ("BoundIssuer", r#"["a"]"#),
            ("SigningAlgs", r#"["RS256"]"#),
            ("ClaimMappings", r#"{"a": "b"}"#),
            ("VerboseLogging", "true"),
        ]);
        config[key] = serde_json::from_str(value).unwrap();
        let method = json!({
            "Name": name, "Type": "JWT", "TokenLocality": "local", "MaxTokenTTL": "1h",
            "Default": self.one_in(3), "Config": config,
        });
        self.send("write an auth method", "PUT", &format!("acl/auth-method/{name}"), method);
    }

    fn write_binding_rule(&mut self, method: &str) {
        let description = self.description();
        let id = self.any("acl/binding-rules", |rule| rule["AuthMethod"] == method && rule["Description"] != "")["ID"]
            .clone();
        let rule =
            json!({"ID": id, "AuthMethod": method, "Description": description, "BindType": "policy", "BindName": "p0"});
        let path = id.as_str().map_or("acl/binding-rule".into(), |id| format!("acl/binding-rule/{id}"));
        self.send("write a binding rule", "PUT", &path, rule);
    }

    fn write_token(&mut self) {
        let role = self.any("acl/roles", |_| true);
        let roles: Vec<_> = role.is_object().then(|| json!({"ID": role["ID"]})).into_iter().collect();
        let mut token = json!({"Name": self.description(), "Type": "client", "Policies": ["p0"], "Roles": roles});
        let old = self.any("acl/tokens", |token| token["Type"] == "client");
        if old.is_object() && self.one_in(2) {
            token["AccessorID"] = old["AccessorID"].clone();
            self.send("change a token", "PUT", &format!("acl/token/{}", text(&old, "AccessorID")), token);
        } else {
            token["ExpirationTTL"] = self.pick(&[None, Some("1s"), Some("1h")]).into();
            self.send("create a token", "PUT", "acl/token", token);
        }
    }

    fn delete_any(&mut self, act: &'static str, listing: &str, key: &str) {
        let row = self.any(listing, |row| row["Type"] != "management");
        let path = listing.replace("policies", "policy");
        self.send(act, "DELETE", &format!("{}/{}", path.trim_end_matches('s'), text(&row, key)), Value::Null);
    }

    fn acl_act(&mut self) {
        let policy = self.pick(&["p0", "p1"]);
        let method = self.pick(&["m0", "m1"]);
        match self.dice.below(17) {
            0 => self.write_policy(policy, Value::Null),
            1 => {
                let job = self.pick(&["web", ""]);
                self.write_policy(policy, json!({"Namespace": "default", "JobID": job}));
            }
            2 | 3 => self.write_role(),
            4 | 5 => self.write_auth_method(method),
            6 | 7 => self.write_binding_rule(method),
            8..=10 => self.write_token(),
            11 => self.delete_any("delete a policy", "acl/policies", "Name"),
            12 => self.delete_any("delete a role", "acl/roles", "ID"),
            13 => self.delete_any("delete an auth method", "acl/auth-methods", "Name"),
            14 => self.delete_any("delete a binding rule", "acl/binding-rules", "ID"),
            15 => self.delete_any("delete a token", "acl/tokens", "AccessorID"),
            _ => {
                let token = self.send("one-time token", "PUT", "acl/token/onetime", Value::Null);
                if self.one_in(2) {
                    let request = json!({"OneTimeSecretID": token["OneTimeToken"]["OneTimeSecretID"]});
                    self.send("exchange", "PUT", "acl/token/onetime/exchange", request);
                }
            }
        }
    }

    pub(super) fn create_host_volume(&mut self, node: &str) {
        if !self.has_host_volumes() {
            return;
        }
        let name = self.pick(&["v0", "v1"]);
        let old = self.any("volumes?type=host", |volume| volume["Name"] == name && volume["NodeID"] == node);
        let capability = json!({"AttachmentMode": "file-system", "AccessMode": "single-node-writer"});
        let mut volume = json!({"ID": old["ID"], "Name": name, "NodeID": node, "RequestedCapabilities": [capability]});
        if self.one_in(3) {
            volume["HostPath"] = self.agent.path("").into();
            self.send("register a host volume", "PUT", "volume/host/register", json!({"Volume": volume}));
        } else {
            volume["PluginID"] = "mkdir".into();
            self.send("create a host volume", "PUT", "volume/host/create", json!({"Volume": volume}));
        }
    }

    pub(super) fn delete_claim(&mut self, claim: &Value) {
        let table = "TaskGroupHostVolumeClaims";
        self.send("delete a claim", "DELETE", &format!("volumes/claim/{}", text(claim, "ID")), Value::Null);
        self.put_at_stake(&[format!("{table} {}", row_key(table, claim)), "Indexes task_volume".to_owned()]);
    }

    pub(super) fn register_csi_volume(&mut self, id: &str) {
        let capability = json!({"AttachmentMode": "file-system", "AccessMode": "single-node-writer"});
        let volume = json!({
            "ID": id, "Name": id, "Namespace": "default", "ExternalID": id, "PluginID": "disks",
            "RequestedCapabilities": [capability], "Context": {"zone": self.description()},
        });
        self.send("register a CSI volume", "PUT", &format!("volume/csi/{id}"), json!({"Volumes": [volume]}));
    }

    /// Requests about host volumes wait for the client, so they go to the one that is never frozen.
    fn volume_act(&mut self) {
        let own = self.any("nodes", |node| node["Name"] == "live");
        match self.dice.below(if self.has_host_volumes() { 7 } else { 2 }) {
            0 => {
                let id = self.pick(&["disk0", "disk1"]);
                self.register_csi_volume(id);
            }
            1 => _ = self.send("deregister a CSI volume", "DELETE", "volume/csi/disk1", Value::Null),
            2..=4 => self.create_host_volume(text(&own, "ID")),
            5 => {
                let volume = self.any("volumes?type=host", |volume| volume["NodeID"] == own["ID"]);
                self.send(
                    "delete a host volume",
                    "DELETE",
                    &format!("volume/host/{}", text(&volume, "ID")),
                    Value::Null,
                );
            }
            _ => {
                let claim = self.any("volumes/claims", |_| true);
                self.delete_claim(&claim);
            }
        }
    }

    fn cluster_act(&mut self) {
        let description = self.description();
        match self.dice.below(16) {
            0 | 1 => {
                let name = self.pick(&["default", "shop", "spare"]);
                let quota = self.pick(&["", "", "", "small"]);
                let namespace =
                    json!({"Name": name, "Description": description, "Quota": quota, "Meta": {"team": "a"}});
                self.send("write a namespace", "PUT", &format!("namespace/{name}"), namespace)
            }
            2 => {
                let path = self.pick(&["namespace/spare", "namespace/shop"]);
                self.send("delete a namespace", "DELETE", path, Value::Null)
            }
            3 | 4 => {
                let pool = json!({"Name": self.pick(&["edge", "gpu"]), "Description": description});
                self.send("write a pool", "PUT", "node/pools", pool)
            }
            5 => {
                let path = self.pick(&["node/pool/gpu", "node/pool/edge"]);
                self.send("delete a pool", "DELETE", path, Value::Null)
            }
            6..=8 => {
                let options = self.pick(&["", "", "?full=true", "?publish_time=4000000000000000000"]);
                self.send("rotate", "PUT", &format!("operator/keyring/rotate{options}"), Value::Null)
            }
            9 => {
                let key = self.any("operator/keyring/keys", |key| key["State"] != "active");
                self.send(
                    "remove a key",
                    "DELETE",
                    &format!("operator/keyring/key/{}", text(&key, "KeyID")),
                    Value::Null,
                )
            }
            10 | 11 => self.configure_scheduler(false),
            12 => {
                let stored = self.agent.get("operator/scheduler/configuration")["SchedulerConfig"].take();
                let path =
                    format!("operator/scheduler/configuration?cas={}", self.pick(&[&stored["ModifyIndex"], &json!(1)]));
                self.send("check and configure the scheduler", "PUT", &path, stored)
            }
            13 => self.send("reconcile", "PUT", "system/reconcile/summaries", Value::Null),
            _ => self.send("collect garbage", "PUT", "system/gc", Value::Null),
        };
    }

    pub(super) fn configure_scheduler(&mut self, is_paused: bool) -> Value {
        let algorithm = self.pick(&["binpack", "spread"]);
        let config = json!({"SchedulerAlgorithm": algorithm, "PauseEvalBroker": is_paused});
        self.send("configure the scheduler", "PUT", "operator/scheduler/configuration", config)
    }
}

//! Requests that exclude each other, sent at the same time.

use serde_json::{Value, json};

use super::jobs::unplaceable_job;
use super::operator::{Operator, Request};

/// The objects of a race have this name, which no other act uses.
const NAME: &str = "raced";

impl Operator<'_> {
    pub(super) fn race_act(&mut self) {
        match self.dice.below(5) {
            0 => self.race_for_namespace(),
            1 => self.race_for_pool(),
            2 => self.race_for_policy(),
            3 => self.race_for_auth_method(),
            _ => self.race_for_default_method(),
        }
    }

    fn race(&mut self, mut requests: Vec<Request>) {
        let first = self.dice.below(requests.len());
        requests.rotate_left(first);
        self.send_together(requests);
    }

    fn race_for_namespace(&mut self) {
        let mut job = unplaceable_job(NAME);
        job["Namespace"] = json!(NAME);
        self.send("write a namespace", "PUT", "namespace/raced", json!({"Name": NAME}));
        self.race(vec![
            Request::new("delete a namespace", "DELETE", "namespace/raced", Value::Null),
            Request::new("register", "PUT", "jobs?namespace=raced", json!({"Job": job})),
            Request::new("write a variable", "PUT", "var/raced?namespace=raced", json!({"Items": {"k": "a"}})),
        ]);
        self.let_scheduler_finish("job/raced/evaluations?namespace=raced");
        self.send("purge", "DELETE", "job/raced?namespace=raced&purge=true", Value::Null);
        self.send("delete a variable", "DELETE", "var/raced?namespace=raced", Value::Null);
    }

    fn race_for_pool(&mut self) {
        let mut job = unplaceable_job(NAME);
        job["NodePool"] = json!(NAME);
        self.send("write a pool", "PUT", "node/pools", json!({"Name": NAME}));
        self.race(vec![
            Request::new("delete a pool", "DELETE", "node/pool/raced", Value::Null),
            Request::new("register", "PUT", "jobs", json!({"Job": job})),
        ]);
        self.let_scheduler_finish("job/raced/evaluations");
        self.send("purge", "DELETE", "job/raced?purge=true", Value::Null);
    }

    fn race_for_policy(&mut self) {
        self.write_policy(NAME, Value::Null);
        let role = json!({"Name": format!("{NAME}-{}", self.dice.below(100)), "Policies": [{"Name": NAME}]});
        self.race(vec![
            Request::new("delete a policy", "DELETE", "acl/policy/raced", Value::Null),
            Request::new("write a role", "PUT", "acl/role", role.clone()),
            Request::new("write a role", "PUT", "acl/role", role),
        ]);
    }

    fn race_for_auth_method(&mut self) {
        self.write_auth_method(NAME);
        let rule = json!({"AuthMethod": NAME, "BindType": "policy", "BindName": "p0"});
        self.race(vec![
            Request::new("delete an auth method", "DELETE", "acl/auth-method/raced", Value::Null),
            Request::new("write a binding rule", "PUT", "acl/binding-rule", rule),
        ]);
    }

    pub(super) fn race_for_default_method(&mut self) {
        let types = ["JWT", "OIDC"];
        // Nobody logs in, so the server never asks this address, which is its own.
        let address = format!("http://127.0.0.1:{}", self.agent.ports.http);
        let config = json!({
            "OIDCDiscoveryURL": address, "OIDCClientID": "nomad", "OIDCClientSecret": "secret",
            "AllowedRedirectURIs": [address],
        });
        let requests = types.map(|name| {
            let method = json!({
                "Name": name, "Type": name, "TokenLocality": "local", "MaxTokenTTL": "1h", "Default": true,
                "Config": config,
            });
            Request::new("write an auth method", "PUT", "acl/auth-method", method)
        });
        self.race(requests.into());
        for name in types {
            self.send("delete an auth method", "DELETE", &format!("acl/auth-method/{name}"), Value::Null);
        }
    }
}

//! Steps that change the servers, their settings and their ACL tokens.

use jiff::Span;
use serde_json::{Value, json};

use super::wire::{Request, go_time};
use super::{JobSpec, Story, id_of, nanos};
use crate::support::synth::history::LogType;
use crate::support::synth::requests::configuration;

pub struct Token {
    accessor: String,
}

impl Story {
    pub fn elect_leader(&mut self) -> &mut Self {
        self.term += 1;
        self.append(LogType::Noop, Vec::new())
    }

    pub fn set_voters(&mut self, count: u32) -> &mut Self {
        let addresses: Vec<_> = (1..=count).map(|number| format!("192.0.2.{number}:4647")).collect();
        let ids: Vec<_> = addresses.iter().map(|address| id_of(address)).collect();
        let servers: Vec<_> = addresses.iter().zip(&ids).map(|(address, id)| (&**address, &**id)).collect();
        self.append(LogType::Configuration, configuration(&servers))
    }

    /// Replaces the scheduler's whole configuration.
    pub fn configure_scheduler(&mut self, config: Value) -> &mut Self {
        self.write(Request::SchedulerConfig, json!({"Config": config}))
    }

    /// Creates a node pool, or replaces all its settings.
    pub fn configure_pool(&mut self, name: &str, mut pool: Value) -> &mut Self {
        pool["Name"] = name.into();
        self.write(Request::NodePoolUpsert, json!({"NodePools": [pool]}))
    }

    pub fn reconcile_summaries(&mut self) -> &mut Self {
        self.write(Request::ReconcileSummaries, json!({}))
    }

    pub fn create_token(&mut self, name: &str, lifetime: Span) -> Token {
        self.names.insert(name.into());
        let accessor = self.new_id();
        let token = json!({
            "AccessorID": accessor, "SecretID": id_of(&accessor), "Name": name, "Type": "management",
            "CreateTime": go_time(self.now), "ExpirationTime": go_time(self.now + nanos(lifetime)),
        });
        self.write(Request::TokenUpsert, json!({"Tokens": [token]}));
        Token { accessor }
    }

    pub fn submit_with(&mut self, token: &Token, job: &JobSpec) -> &mut Self {
        self.register(&job.clone().job(json!({"NomadTokenID": token.accessor})), &id_of(&token.accessor))
    }
}

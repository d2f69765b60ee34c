//! Performs seeded acts with Nomad's command line, and notes who did what.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use serde_json::Value;

use crate::agent::{Agent, stdout_of, text};
use crate::dice::Dice;
use crate::identities::{self, Identity};

#[derive(Clone, Debug)]
pub struct Act {
    /// The entries that the server wrote while the command ran.
    pub entries: RangeInclusive<u64>,
    pub sender: Identity,
    /// As `history` calls it.
    pub kind: &'static str,
    /// `NAMESPACE/NAME` of a job or variable, or the ID of anything else.
    pub target: String,
    pub line: String,
}

pub struct Script<'a> {
    pub acts: Vec<Act>,
    agent: &'a Agent,
    dice: Dice,
    users: Vec<Identity>,
    workload: Identity,
    /// The variables and policies that exist.
    objects: BTreeSet<String>,
    is_node_eligible: bool,
}

impl<'a> Script<'a> {
    pub fn new(agent: &'a Agent, dice: Dice) -> Self {
        let (acts, users, workload, objects) = Default::default();
        let mut script = Script { acts, agent, dice, users, workload, objects, is_node_eligible: true };
        let root = Identity::of_token(&agent.root);
        for name in ["alice", "bob", "ci", "ci"] {
            let token =
                script.token(&root, "created", &format!("acl token create -json -type management -name {name}"));
            script.users.push(token);
        }
        script.act(&root, "created", "shop", "namespace apply shop");
        script.log_in(&root);
        agent.write("policy.hcl", "namespace \"*\" {\n  policy = \"write\"\n}\n");
        script.act(&root, "created", "scale", "acl policy apply -namespace default -job scaler scale policy.hcl");
        script.submit(&root, "registered", "default/scaler");
        script.submit(&root, "registered", "default/work");
        script.workload = Identity::of_workload(agent, "scaler");
        script
    }

    fn act(&mut self, sender: &Identity, kind: &'static str, target: &str, line: &str) -> String {
        let first = self.acts.last().map_or_else(|| self.agent.last_index(), |act| *act.entries.end()) + 1;
        let printed = String::from_utf8(stdout_of(&mut self.agent.nomad(&sender.secret, line))).unwrap();
        let entries = first..=self.agent.last_index();
        self.acts.push(Act { entries, sender: sender.clone(), kind, target: target.into(), line: line.into() });
        printed
    }

    fn last(&mut self) -> &mut Act {
        self.acts.last_mut().unwrap()
    }

    fn token(&mut self, sender: &Identity, kind: &'static str, line: &str) -> Identity {
        let token = Identity::of_token(&serde_json::from_str(&self.act(sender, kind, "", line)).unwrap());
        self.last().target = token.accessor.clone();
        token
    }

    fn log_in(&mut self, root: &Identity) {
        let jwt = identities::login_token(self.agent);
        let method = "-name corp -type JWT -token-locality local -max-token-ttl 2h -config @method.json";
        self.act(root, "created", "corp", &format!("acl auth-method create {method}"));
        self.act(root, "created", "", "acl binding-rule create -auth-method corp -bind-type management");
        self.last().target = text(&self.agent.get("acl/binding-rules")[0], "ID").to_owned();
        for _ in 0..2 {
            let token =
                self.token(&Identity::default(), "login", &format!("login -json -method corp -login-token {jwt}"));
            self.last().sender = token.clone();
            self.users.push(token);
        }
    }

    /// Performs one act.
    pub fn step(&mut self) {
        let user = self.users[self.dice.below(self.users.len())].clone();
        let n = self.dice.below(3);
        let unique = self.acts.len();
        match self.dice.below(24) {
            0..=2 => {
                let [put, purge] = [format!("var put -force app/{n} k={unique}"), format!("var purge app/{n}")];
                self.write_or_delete(&user, &format!("default/app/{n}"), &put, &purge);
            }
            3 | 4 => {
                let apply = format!("acl policy apply -description d{unique} p{n} policy.hcl");
                self.write_or_delete(&user, &format!("p{n}"), &apply, &format!("acl policy delete p{n}"));
            }
            5 | 6 => _ = self.act(&user, "dispatched", "default/work", "job dispatch -detach work"),
            7 => {
                let line = format!("operator scheduler set-config -preempt-batch-scheduler={}", n == 0);
                self.act(&user, "changed", "", &line);
            }
            8 => {
                let now = if self.agent.version == "1.7.7" { "" } else { "-now" };
                self.act(&user, "rotated", "", &format!("operator root keyring rotate {now}"));
                let keys = self.agent.get("operator/keyring/keys");
                let active = keys.as_array().unwrap().iter().find(|key| key["State"] == "active").unwrap();
                self.last().target = text(active, "KeyID").to_owned();
            }
            9 => {
                self.is_node_eligible = !self.is_node_eligible;
                let node = text(&self.agent.get("nodes")[0], "ID").to_owned();
                let flag = if self.is_node_eligible { "-enable" } else { "-disable" };
                self.act(&user, "eligibility", &node, &format!("node eligibility {flag} {node}"));
            }
            _ => self.job_step(&user),
        }
    }

    fn write_or_delete(&mut self, user: &Identity, target: &str, write: &str, delete: &str) {
        if self.objects.insert(target.to_owned()) {
            self.act(user, "created", target, write);
        } else if self.dice.below(3) == 0 {
            self.objects.remove(target);
            self.act(user, "deleted", target, delete);
        } else {
            self.act(user, "changed", target, write);
        }
    }

    fn job_step(&mut self, user: &Identity) {
        const JOBS: [&str; 6] =
            ["default/web", "shop/web", "default/api", "shop/cart", "default/mail", "default/queue"];
        let target = JOBS[self.dice.below(JOBS.len())];
        let (namespace, name) = target.split_once('/').unwrap();
        if !self.agent.jobs().iter().any(|job| job["Namespace"] == namespace && job["ID"] == name) {
            return self.submit(user, "registered", target);
        }
        let versions = self.agent.get(&format!("job/{name}/versions?namespace={namespace}"));
        let (job, older) = versions["Versions"].as_array().unwrap().split_first().unwrap();
        // A revert to an equal version would write nothing.
        let other = older.iter().rfind(|version: &&Value| version["Stop"] == false && version["Meta"] != job["Meta"]);
        let scale = (job["TaskGroups"][0]["Count"].as_u64().unwrap() + 1) % 3;
        let flags = format!("-detach -namespace {namespace} {name}");
        let workload = self.workload.clone();
        match (self.dice.below(12), other) {
            (0, _) => _ = self.act(user, "purged", target, &format!("job stop -purge {flags}")),
            _ if job["Stop"] == true => self.submit(user, "started", target),
            (1, _) => _ = self.act(user, "stopped", target, &format!("job stop {flags}")),
            (2..=4, _) => _ = self.act(user, "scaled", target, &format!("job scale {flags} {scale}")),
            (5, _) => _ = self.act(&workload, "scaled", target, &format!("job scale {flags} {scale}")),
            (n @ (6 | 7), Some(other)) => {
                let sender = if n == 6 { user } else { &workload };
                self.act(sender, "reverted", target, &format!("job revert {flags} {}", other["Version"]));
            }
            _ => self.submit(user, "updated", target),
        }
    }

    /// Submits a new version, often in a way that its file alone does not reproduce.
    fn submit(&mut self, user: &Identity, kind: &'static str, target: &str) {
        let (namespace, name) = target.split_once('/').unwrap();
        let unique = self.acts.len();
        self.agent.write("mark.txt", format!("from-file-{unique}"));
        let (variables, mark, mut flags) = match self.dice.below(6) {
            0 => ("", "file(\"mark.txt\")".to_owned(), String::new()),
            1 => ("variable \"m\" { default = \"none\" }", "var.m".to_owned(), format!("-var m=from-flag-{unique}")),
            2 => ("", format!("\"kept-{unique}\""), "-preserve-counts".to_owned()),
            _ => ("", format!("\"plain-{unique}\""), String::new()),
        };
        let mut settings = match name {
            "work" => "type = \"batch\"\n  parameterized {}",
            // A deployment would block scaling.
            _ => "update { max_parallel = 0 }",
        }
        .to_owned();
        match self.dice.below(2) {
            0 => settings += &format!("\n  namespace = \"{namespace}\""),
            _ => flags += &format!(" -namespace {namespace}"),
        }
        // Each task costs three processes, so most jobs wait for a datacenter that does not exist.
        let datacenter = if ["scaler", "work", "api"].contains(&name) { "dc1" } else { "elsewhere" };
        let seconds = if name == "work" { 0 } else { 3600 };
        let file = format!(
            r#"{variables}
job "{name}" {{
  datacenters = ["{datacenter}"]
  {settings}
  meta {{ mark = {mark} }}
  group "g" {{
    count = 1
    task "t" {{
      driver = "raw_exec"
      identity {{ file = true }}
      config {{
        command = "/bin/sleep"
        args    = ["{seconds}"]
      }}
      resources {{ memory = 32 }}
    }}
  }}
}}
"#
        );
        self.agent.write("job.hcl", file);
        self.act(user, kind, target, &format!("job run -detach {flags} job.hcl"));
        std::fs::remove_file(self.agent.path("mark.txt")).unwrap();
    }

    /// Purges `work` and registers `late`, for a restore to undo.
    pub fn swap_jobs(&mut self) {
        let user = self.users[0].clone();
        self.act(&user, "purged", "default/work", "job stop -purge -detach -yes work");
        self.submit(&user, "registered", "default/late");
    }
}

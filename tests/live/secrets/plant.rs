//! Sends a distinct secret to every place where Nomad's API accepts one.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;

use regex_lite::Regex;
use serde_json::{Value, json};

use crate::agent::{Agent, eventually, stdout_of, text};

/// How every planted secret begins. It is in lower case and has no digit, so that it does not look like a token.
pub const PLANTED: &str = "planted-";

/// Nomad encrypts the items of a variable before they reach the log.
pub const ENCRYPTED: &str = "planted-variable-item";

/// A job, its task, and a part of the event that shows that it has failed.
const FAILING_TASKS: [(&str, &str, &str); 6] = [
    ("directory", r#"config { command = "/opt/planted-command-directory/run" }"#, "could not be found"),
    ("program", r#"config { command = "/opt/planted-command-name" }"#, "could not be found"),
    (
        "format",
        r#"config {
             command = "local/planted-no-program"
             args    = ["planted-quoted-argument"]
           }
           template {
             data        = "text"
             destination = "local/planted-no-program"
             perms       = "755"
           }"#,
        "exec format error",
    ),
    (
        "literal",
        r#"config { command = "/bin/true" }
           template {
             data        = "{{ \"planted-template-literal\" | parseBool }}"
             destination = "local/a"
           }"#,
        "invalid syntax",
    ),
    (
        "artifact",
        r#"config { command = "/bin/true" }
           artifact { source = "http://me:planted-download-login@127.0.0.1:CLOSED_PORT/a?sig=planted-download-query" }"#,
        "failed to download",
    ),
    (
        "script",
        r#"config {
             command = "/bin/sleep"
             args    = ["600"]
           }
           service {
             provider = "nomad"
             name     = "script"
             tags     = ["key=planted-registered-tag"]
           }
           template {
             data        = "{{ range nomadVarList \"nomad/jobs/quoted-script\" }}{{ .Path }}{{ end }}"
             destination = "local/a"
             splay       = "0s"
             change_mode = "script"
             wait {
               min = "100ms"
               max = "200ms"
             }
             change_script {
               command = "/opt/planted-script-command"
               args    = ["planted-script-argument"]
             }
           }"#,
        "planted-script-argument",
    ),
];

pub struct Planter<'a> {
    agent: &'a Agent,
    /// Nomad 1.7 lacks some of the places.
    is_new: bool,
    closed_port: String,
    /// All that was sent, and the secrets that the server made in return.
    pub secrets: BTreeSet<String>,
}

impl<'a> Planter<'a> {
    pub fn plant_all(agent: &'a Agent) -> BTreeSet<String> {
        let closed_port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port().to_string();
        let secrets = BTreeSet::from([agent.root_secret().to_owned()]);
        let mut planter = Planter { agent, is_new: agent.version != "1.7.7", closed_port, secrets };
        planter.start_failing_tasks();
        planter.access();
        planter.cluster();
        planter.jobs();
        planter.volumes();
        planter.await_failures();
        planter.drain();
        planter.secrets
    }

    /// Notes the secrets in a text that is about to be sent. Lines that begin with `#1.11` need a newer Nomad.
    fn prepared(&mut self, text: &str) -> String {
        let lines = text.lines().filter(|line| self.is_new || !line.contains("#1.11"));
        let text = lines.collect::<Vec<_>>().join("\n").replace("#1.11", "").replace("CLOSED_PORT", &self.closed_port);
        let planted = Regex::new(&format!("{PLANTED}[a-z-]+")).unwrap();
        self.secrets.extend(planted.find_iter(&text).map(|secret| secret.as_str().to_owned()));
        text
    }

    fn file(&mut self, name: &str, text: &str) {
        self.agent.write(name, self.prepared(text));
    }

    fn nomad(&mut self, line: &str) {
        stdout_of(&mut self.agent.nomad(self.agent.root_secret(), &self.prepared(line)));
    }

    fn put(&mut self, path: &str, body: Value) -> Value {
        self.file("body.json", &body.to_string());
        let mut request = self.agent.nomad(self.agent.root_secret(), &format!("operator api -X PUT /v1/{path}"));
        let answer = stdout_of(request.stdin(File::open(self.agent.path("body.json")).unwrap()));
        serde_json::from_slice(&answer).unwrap_or_else(|_| panic!("{path}: {}", String::from_utf8_lossy(&answer)))
    }

    fn made_by_server(&mut self, answer: &Value, pointer: &str) {
        self.secrets.insert(answer.pointer(pointer).and_then(Value::as_str).unwrap().to_owned());
    }

    fn node_id(&self) -> String {
        text(&self.agent.get("nodes")[0], "ID").to_owned()
    }

    fn start_failing_tasks(&mut self) {
        for (name, task, _) in FAILING_TASKS {
            self.file(
                "job.hcl",
                &include_str!("../jobs/secrets-quoted.hcl").replace("NAME", name).replace("TASK", task),
            );
            self.nomad("job run -detach job.hcl");
        }
    }

    fn await_failures(&mut self) {
        let agent = self.agent;
        let await_event = |name: &str, words: &str| {
            let tasks = || agent.get(&format!("job/quoted-{name}/allocations"))[0]["TaskStates"].to_string();
            assert!(eventually(|| tasks().contains(words).then_some(())).is_some(), "{name}: {}", tasks());
        };
        await_event("script", "Task started");
        self.nomad(&format!("var put nomad/jobs/quoted-script key={ENCRYPTED}"));
        for (name, _, words) in &FAILING_TASKS {
            await_event(name, words);
        }
        // For `restarts` to have something to print.
        self.nomad("job restart -yes -on-error=fail quoted-script");
        await_event("script", "Restart Signaled");
    }

    fn access(&mut self) {
        self.file("policy.hcl", "# password=planted-policy-comment\nnode { policy = \"read\" }");
        self.nomad("acl policy apply -description token=planted-policy-description readers policy.hcl");
        let token = self.put("acl/token", json!({"Name": "reader", "Type": "client", "Policies": ["readers"]}));
        self.made_by_server(&token, "/SecretID");
        let once = self.put("acl/token/onetime", json!({}));
        self.made_by_server(&once, "/OneTimeToken/OneTimeSecretID");

        let url = "http://127.0.0.1:CLOSED_PORT/";
        let method = |name: &str, mut config: Value| {
            config["OIDCClientID"] = "nomad".into();
            config["OIDCDiscoveryURL"] = "http://me:planted-discovery-login@127.0.0.1:CLOSED_PORT/".into();
            config["AllowedRedirectURIs"] = json!([url]);
            json!({"Name": name, "Type": "OIDC", "TokenLocality": "local", "MaxTokenTTL": "1h", "Config": config})
        };
        self.put("acl/auth-method", method("plain", json!({"OIDCClientSecret": "planted-client-secret"})));
        if self.is_new {
            let assertion = json!({"KeySource": "client_secret", "ExtraHeaders": {"key": "planted-assertion-header"}});
            let config =
                json!({"OIDCClientSecret": "planted-secret-that-signs-assertions", "OIDCClientAssertion": assertion});
            self.put("acl/auth-method", method("signed", config));
            let key = String::from_utf8(stdout_of(Command::new("openssl").args(["genrsa", "2048"]))).unwrap();
            self.secrets.insert(key.lines().nth(5).unwrap()[..40].to_owned());
            let assertion = json!({"KeySource": "private_key", "PrivateKey": {"PemKey": key, "KeyID": "first"}});
            self.put("acl/auth-method", method("keyed", json!({"OIDCClientAssertion": assertion})));
        }
    }

    fn cluster(&mut self) {
        self.file("namespace.hcl", "name = \"shop\"\nmeta { key = \"planted-namespace-meta\" }");
        self.nomad("namespace apply namespace.hcl");
        // An update, which history describes field by field.
        let copied = "planted-copied-in-update";
        self.file(
            "namespace.hcl",
            &format!("name = \"shop\"\ndescription = \"{copied}\"\nmeta {{ key = \"{copied}\" }}"),
        );
        self.nomad("namespace apply namespace.hcl");
        self.file("pool.hcl", "node_pool \"edge\" {\nmeta { key = \"planted-pool-meta\" }\n}");
        self.nomad("node pool apply pool.hcl");
        self.nomad("node meta apply key=planted-node-meta");
        let lock = self.put("var/locks/a?lock-acquire", json!({"Items": {"key": ENCRYPTED}, "Lock": {"TTL": "1h"}}));
        self.made_by_server(&lock, "/Lock/ID");
    }

    fn jobs(&mut self) {
        self.file("stored.hcl", include_str!("../jobs/secrets-stored.hcl"));
        for variable in ["planted-variable-file", "planted-second-version"] {
            self.file("stored.vars", &format!("file = \"{variable}\""));
            self.nomad("job run -detach -var flag=planted-variable-flag -var-file stored.vars stored.hcl");
        }
        self.file("payload", "planted-dispatch-payload");
        self.nomad(
            "job dispatch -detach -meta key=planted-dispatch-meta -idempotency-token planted-idempotency stored payload",
        );

        stand_in_for_consul(self.agent);
        self.file("gateway.hcl", include_str!("../jobs/secrets-gateway.hcl"));
        self.nomad("job run -detach gateway.hcl");
        let message = "asked http://me:planted-scaling-message@127.0.0.1:CLOSED_PORT/";
        let event = json!({"Target": {"Group": "plugin"}, "Message": message, "Meta": {"key": "planted-scaling-meta"}});
        self.put("job/gateway/scale", event);
    }

    fn volumes(&mut self) {
        let capability = "capability {\naccess_mode = \"single-node-writer\"\nattachment_mode = \"file-system\"\n}";
        let csi = r#"type = "csi"
            id = "data"
            name = "data"
            external_id = "data"
            plugin_id = "disks"
            secrets { key = "planted-volume-secret" }
            parameters { key = "planted-volume-parameter" }
            context { key = "planted-volume-context" }
            mount_options { mount_flags = ["planted-volume-mount-flag"] }"#;
        self.file("csi.hcl", &format!("{csi}\n{capability}"));
        self.nomad("volume register csi.hcl");
        if self.is_new {
            fs::create_dir(self.agent.path("volume")).unwrap();
            let place = format!("node_id = {:?}\nhost_path = {:?}", self.node_id(), self.agent.path("volume"));
            let host = "type = \"host\"\nname = \"local\"\nparameters { key = \"planted-host-volume-parameter\" }";
            self.file("host.hcl", &format!("{host}\n{place}\n{capability}"));
            self.nomad("volume register host.hcl");
        }
    }

    fn drain(&mut self) {
        let node = self.node_id();
        // The client sends its new meta a few seconds after the change.
        eventually(|| self.agent.get(&format!("node/{node}"))["Meta"].get("key").cloned()).expect("no node meta");
        // The message itself is shown, so the secret is a credential in it.
        let message = "https://user:planted-drain-message@example.invalid/ticket";
        self.nomad(&format!("node drain -enable -detach -yes -m {message} -meta key=planted-drain-meta {node}"));
    }
}

/// A server writes an ingress gateway to Consul before it accepts the job. This answers at the agent's Consul port.
fn stand_in_for_consul(agent: &Agent) {
    let listener = TcpListener::bind(("127.0.0.1", agent.ports.unused)).unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let _ = accept_config_entry(&stream);
        }
    });
}

fn accept_config_entry(mut stream: &TcpStream) -> std::io::Result<()> {
    let mut request = BufReader::new(stream);
    let head: Vec<_> = request.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
    request.read_exact(&mut vec![0; length.unwrap_or(0)])?;
    let status = if head.first().is_some_and(|line| line.starts_with("PUT /v1/config")) { "200 OK" } else { "404 No" };
    write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 4\r\n\r\ntrue")
}

//! The senders of the script: ACL tokens, logins and a workload identity.

use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use crate::agent::{Agent, eventually, stdout_of, text};

/// The default is nobody.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    pub name: String,
    pub accessor: String,
    pub secret: String,
}

impl Identity {
    pub fn of_token(token: &Value) -> Self {
        let [name, accessor, secret] = ["Name", "AccessorID", "SecretID"].map(|key| text(token, key).to_owned());
        Identity { name, accessor, secret }
    }

    /// Waits until the task `t` of the job runs.
    pub fn of_workload(agent: &Agent, job: &str) -> Self {
        let running =
            || Some(agent.get(&format!("job/{job}/allocations"))).filter(|a| a[0]["ClientStatus"] == "running");
        let allocs = eventually(running).expect("the workload does not start");
        let id = text(&allocs[0], "ID");
        let secret = agent.read(&format!("data/alloc/{id}/t/secrets/nomad_token"));
        Identity { name: format!("job {job}, task t, allocation {}", &id[..8]), accessor: String::new(), secret }
    }
}

/// Writes `method.json`, the configuration of a JWT auth method, and returns a token that it accepts.
pub fn login_token(agent: &Agent) -> String {
    let openssl = |line: &str| stdout_of(Command::new("openssl").args(line.split(' ')).current_dir(agent.path("")));
    openssl("genrsa -out login.key 2048");
    let public = String::from_utf8(openssl("rsa -in login.key -pubout")).unwrap();
    agent.write("method.json", json!({"JWTValidationPubKeys": [public], "BoundAudiences": ["nomad"]}).to_string());
    let now = jiff::Timestamp::now().as_second();
    let claims = json!({"sub": "user", "aud": "nomad", "iat": now - 60, "nbf": now - 60, "exp": now + 3600});
    let signed = [json!({"alg": "RS256"}), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    agent.write("login.txt", &signed);
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(openssl("dgst -sha256 -sign login.key login.txt")))
}

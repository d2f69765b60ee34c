//! Makes clients from the environment variables of the `nomad` and `consul` commands.

use std::fs;

use crate::connect::{Tls, boolean_variable, variable};
use crate::http::{Client, Error};

impl Client {
    pub(crate) fn of_nomad() -> Result<Client, Error> {
        let tls = Tls::from_variables("NOMAD", boolean_variable("NOMAD_SKIP_VERIFY") == Some(true));
        let address = variable("NOMAD_ADDR").unwrap_or_default();
        let client = Client::new(&address, "NOMAD_ADDR or --address", &tls, variable("NOMAD_HTTP_AUTH"))?;
        client.with_token("X-Nomad-Token", variable("NOMAD_TOKEN"), "NOMAD_TOKEN")
    }

    pub fn of_consul() -> Result<Client, Error> {
        let mut address = variable("CONSUL_HTTP_ADDR").ok_or_else(|| Error::Other("set CONSUL_HTTP_ADDR".into()))?;
        if boolean_variable("CONSUL_HTTP_SSL") == Some(true) && !address.starts_with("unix://") {
            let host = address.split_once("://").map_or(&*address, |(_, host)| host);
            address = format!("https://{host}");
        }
        let tls = Tls::from_variables("CONSUL", boolean_variable("CONSUL_HTTP_SSL_VERIFY") == Some(false));
        let client = Client::new(&address, "CONSUL_HTTP_ADDR", &tls, variable("CONSUL_HTTP_AUTH"))?;
        if let Some(file) = variable("CONSUL_HTTP_TOKEN_FILE") {
            let token = fs::read_to_string(&file).map_err(|e| Error::Other(format!("{file}: {e}")))?;
            if !token.trim().is_empty() {
                return client.with_token("X-Consul-Token", Some(token.trim().to_owned()), &file);
            }
        }
        client.with_token("X-Consul-Token", variable("CONSUL_HTTP_TOKEN"), "CONSUL_HTTP_TOKEN")
    }
}

/// Returns a warning for each variable of the `consul` command that is set and has no effect.
pub fn consul_warnings() -> Vec<String> {
    let mut warnings = Vec::new();
    for name in ["CONSUL_HTTP_SSL", "CONSUL_HTTP_SSL_VERIFY"] {
        if variable(name).is_some() && boolean_variable(name).is_none() {
            warnings.push(format!("{name} is ignored, because it is not a boolean; set it to true or false"));
        }
    }
    if variable("CONSUL_PARTITION").is_some_and(|partition| partition != "default") {
        warnings.push("CONSUL_PARTITION is ignored; use an agent and a token of that partition".to_owned());
    }
    warnings
}

impl Tls {
    /// Reads the variables whose names begin with `program`, which is `NOMAD` or `CONSUL`.
    fn from_variables(program: &str, tls_skip_verify: bool) -> Self {
        let setting = |name: &str| variable(&format!("{program}_{name}"));
        Tls {
            ca_cert: setting("CACERT"),
            ca_path: setting("CAPATH"),
            client_cert: setting("CLIENT_CERT"),
            client_key: setting("CLIENT_KEY"),
            tls_server_name: setting("TLS_SERVER_NAME"),
            tls_skip_verify,
        }
    }
}

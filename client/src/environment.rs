//! Makes clients from the environment variables of the `nomad` and `consul` commands.

use std::fs;

use crate::connect::{Tls, switch, variable};
use crate::http::{Client, Error};

impl Client {
    pub(crate) fn of_nomad() -> Result<Client, Error> {
        let tls = Tls::from_variables("NOMAD", switch("NOMAD_SKIP_VERIFY") == Some(true));
        let client = Client::new(&variable("NOMAD_ADDR").unwrap_or_default(), &tls, variable("NOMAD_HTTP_AUTH"))?;
        client.with_token("X-Nomad-Token", variable("NOMAD_TOKEN"), "NOMAD_TOKEN")
    }

    pub fn of_consul() -> Result<Client, Error> {
        let mut address = variable("CONSUL_HTTP_ADDR").ok_or_else(|| Error::Other("set CONSUL_HTTP_ADDR".into()))?;
        if switch("CONSUL_HTTP_SSL") == Some(true) && !address.starts_with("unix://") {
            let host = address.split_once("://").map_or(&*address, |(_, host)| host);
            address = format!("https://{host}");
        }
        let tls = Tls::from_variables("CONSUL", switch("CONSUL_HTTP_SSL_VERIFY") == Some(false));
        let read = |file: String| fs::read_to_string(&file).map_err(|e| Error::Other(format!("{file}: {e}")));
        let from_file = variable("CONSUL_HTTP_TOKEN_FILE").map(read).transpose()?;
        let token = from_file.map(|token| token.trim().to_owned()).or_else(|| variable("CONSUL_HTTP_TOKEN"));
        let client = Client::new(&address, &tls, variable("CONSUL_HTTP_AUTH"))?;
        client.with_token("X-Consul-Token", token, "CONSUL_HTTP_TOKEN")
    }
}

impl Tls {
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

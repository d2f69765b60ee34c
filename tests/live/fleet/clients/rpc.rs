//! Nomad's RPC protocol: a header and a body in msgpack, in each direction.

use std::io::{BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;

/// The first byte of a connection chooses its protocol.
const PLAIN_RPC: u8 = 1;

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Request<'a, Body> {
    region: &'static str,
    auth_token: &'a str,
    #[serde(flatten)]
    body: Body,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Header {
    error: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Reply {
    index: u64,
    node_modify_index: Option<u64>,
    signed_identity: Option<String>,
}

/// The connection of one node.
pub struct Connection {
    stream: BufReader<TcpStream>,
    /// A new node has no token. It uses its secret once it is registered, and then any identity that it is given.
    token: Option<String>,
    secret: String,
}

impl Connection {
    pub fn open(port: u16, secret: &str) -> Self {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
        stream.write_all(&[PLAIN_RPC]).unwrap();
        Connection { stream: BufReader::new(stream), token: None, secret: secret.to_owned() }
    }

    pub fn of_registered_node(port: u16, secret: &str) -> Self {
        Connection { token: Some(secret.to_owned()), ..Connection::open(port, secret) }
    }

    /// Returns the index of the entry that changed the node, or 0. The error is the server's refusal.
    pub fn call(&mut self, method: &str, body: impl Serialize) -> Result<u64, String> {
        let mut message = rmp_serde::to_vec_named(&json!({"ServiceMethod": method, "Seq": 0})).unwrap();
        let request = Request { region: "global", auth_token: self.token.as_deref().unwrap_or_default(), body };
        rmp_serde::encode::write_named(&mut message, &request).unwrap();
        self.stream.get_mut().write_all(&message).unwrap();
        let header: Header = rmp_serde::from_read(&mut self.stream).unwrap();
        let reply: Reply = rmp_serde::from_read(&mut self.stream).unwrap();
        if !header.error.is_empty() {
            return Err(header.error);
        }
        self.token = reply.signed_identity.or(self.token.take()).or_else(|| Some(self.secret.clone()));
        Ok(reply.node_modify_index.unwrap_or(reply.index))
    }
}

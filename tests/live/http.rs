//! Requests to an agent's API. Thousands of `curl` processes would take longer than the rest of a test.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;

pub struct Response {
    /// `X-Nomad-Index`.
    pub index: Option<u64>,
    pub body: Value,
}

pub struct RawResponse {
    pub head: String,
    pub body: String,
}

impl RawResponse {
    pub fn is_success(&self) -> bool {
        self.head.starts_with("HTTP/1.0 2")
    }
}

/// Returns the agent's answer, whatever its status. The error says why the request failed.
pub fn send(port: u16, secret: &str, method: &str, path: &str, body: &Value) -> Result<RawResponse, String> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let head = format!("{method} /v1/{path} HTTP/1.0\r\nHost: 127.0.0.1:{port}\r\nX-Nomad-Token: {secret}");
    let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    let response = exchange(port, &request).map_err(|error| error.to_string())?;
    let (head, body) = response.split_once("\r\n\r\n").ok_or("no answer")?;
    Ok(RawResponse { head: head.to_owned(), body: body.to_owned() })
}

/// The error is the agent's answer, or the reason why the request failed.
pub fn request(port: u16, secret: &str, method: &str, path: &str, body: &Value) -> Result<Response, String> {
    let response = send(port, secret, method, path, body)?;
    if !response.is_success() {
        return Err(response.body);
    }
    let index = response.head.lines().find_map(|line| line.strip_prefix("X-Nomad-Index: ")?.parse().ok());
    Ok(Response { index, body: serde_json::from_str(&response.body).unwrap_or_default() })
}

/// Sends a request to a port on loopback, and returns the whole response.
pub fn exchange(port: u16, request: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_secs(60)))?;
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

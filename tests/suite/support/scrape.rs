//! Reads the metrics that a follower serves.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

/// Sends a request such as `GET /metrics`, and returns the whole response.
pub fn http_request(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "{request} HTTP/1.0\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Scrapes for up to a minute, and returns the first text for which `is_done` holds.
#[track_caller]
pub fn scrape_until(address: SocketAddr, is_done: impl Fn(&str) -> bool) -> String {
    let started = Instant::now();
    loop {
        let response = http_request(address, "GET /metrics");
        let (_, text) = response.split_once("\r\n\r\n").unwrap();
        if is_done(text) {
            return text.to_owned();
        }
        assert!(started.elapsed() < Duration::from_secs(60), "{text}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

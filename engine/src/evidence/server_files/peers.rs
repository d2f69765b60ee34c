//! Decodes `peers.json` exactly as strictly as a starting server does (docs/nomad/storage.md 9.1).

use std::fmt;

use serde::de::{DeserializeOwned, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::evidence::place::PlacedFile;

/// A server takes about 100 bytes, so this is ample.
const MAX_LEN: usize = 256 << 10;

/// The byte order marks of UTF-8 and UTF-16, which editors and shells on Windows write.
const BYTE_ORDER_MARKS: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeersFile {
    /// The form of raft protocol 3.
    Servers(Vec<Peer>),
    /// The form of raft protocol 2.
    Addresses(Vec<String>),
    /// The file has nothing but white space.
    Blank,
    ByteOrderMark,
    InvalidJson {
        line: usize,
    },
    /// The JSON is valid, but is neither of the two forms.
    WrongType {
        line: usize,
    },
    Directory,
    /// The file cannot be opened or is too large, so its content is unknown.
    Unread,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    pub id: String,
    pub address: String,
    pub is_non_voter: bool,
}

impl PeersFile {
    pub(super) fn read(file: &PlacedFile) -> Self {
        match file.open().ok().and_then(|file| file.read_up_to(0, MAX_LEN + 1).ok()) {
            Some(bytes) if bytes.len() <= MAX_LEN => PeersFile::parse(&bytes),
            _ => PeersFile::Unread,
        }
    }

    /// Like a server, this accepts invalid UTF-8, reads `null` as an empty value, and ignores all text after the first
    /// value.
    pub fn parse(bytes: &[u8]) -> Self {
        if BYTE_ORDER_MARKS.iter().any(|mark| bytes.starts_with(mark)) {
            return PeersFile::ByteOrderMark;
        }
        if bytes.trim_ascii().is_empty() {
            return PeersFile::Blank;
        }
        let text = String::from_utf8_lossy(bytes);
        if let Err(error) = IgnoredAny::deserialize(&mut serde_json::Deserializer::from_str(&text)) {
            return PeersFile::InvalidJson { line: error.line() };
        }
        match (first_list(&text), first_list(&text)) {
            (Ok(servers), _) => PeersFile::Servers(servers),
            (_, Ok(addresses)) => PeersFile::Addresses(addresses),
            (Err(error), _) if error.is_data() => PeersFile::WrongType { line: error.line() },
            // The text is JSON that only this parser refuses, such as a string with half of a surrogate pair.
            _ => PeersFile::Unread,
        }
    }
}

fn first_list<T: DeserializeOwned + Default>(text: &str) -> serde_json::Result<Vec<T>> {
    let list = Option::<Vec<Option<T>>>::deserialize(&mut serde_json::Deserializer::from_str(text))?;
    Ok(list.into_iter().flatten().map(Option::unwrap_or_default).collect())
}

impl<'de> Deserialize<'de> for Peer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(PeerVisitor)
    }
}

/// Matches keys in any case, and lets the last of two equal keys win.
struct PeerVisitor;

impl<'de> Visitor<'de> for PeerVisitor {
    type Value = Peer;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a server")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Peer, A::Error> {
        let mut peer = Peer::default();
        while let Some(key) = map.next_key::<String>()? {
            match key.to_ascii_lowercase().as_str() {
                "id" => peer.id = map.next_value::<Option<_>>()?.unwrap_or(peer.id),
                "address" => peer.address = map.next_value::<Option<_>>()?.unwrap_or(peer.address),
                "non_voter" => peer.is_non_voter = map.next_value::<Option<_>>()?.unwrap_or(peer.is_non_voter),
                _ => {
                    map.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok(peer)
    }
}

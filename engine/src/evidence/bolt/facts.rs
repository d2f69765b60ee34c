//! The facts that a bolt file records about its own layout and about its server.

use serde::Serialize;

use super::meta::{Meta, Metas};
use super::page::ByteOrder;
use crate::types::Term;

/// Raft's stable store, which holds the term and the vote that a server must remember across a restart
/// (storage.md 3.2).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Stable {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_term: Option<Term>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_vote_term: Option<Term>,
    /// The address of the candidate that this server last voted for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_vote_candidate: Option<String>,
}

impl Stable {
    /// Reads one key of the stable store. `number` decodes a term, which is big endian in `raft.db` and little endian
    /// beside a write-ahead log.
    pub fn take(&mut self, key: &[u8], value: &[u8], number: fn([u8; 8]) -> u64) {
        let term = || value.try_into().ok().map(|raw| Term(number(raw)));
        match key {
            b"CurrentTerm" => self.current_term = term(),
            b"LastVoteTerm" => self.last_vote_term = term(),
            b"LastVoteCand" => self.last_vote_candidate = Some(String::from_utf8_lossy(value).into_owned()),
            _ => {}
        }
    }
}

/// The layout of a bolt file (storage.md 2.3).
#[derive(Clone, Debug, Serialize)]
pub struct BoltFacts {
    pub page_size: u32,
    /// `little` or `big`.
    pub byte_order: &'static str,
    /// The number of the meta page that is in use, 0 or 1.
    pub active_meta: usize,
    pub txid: u64,
    /// The ID of the first page that was never used.
    pub high_water: u64,
    pub freelist_stored: bool,
    pub metas: [MetaState; 2],
}

/// The transaction ID of a meta page, or the reason why the page is invalid.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MetaState {
    Txid(u64),
    Error(String),
}

impl BoltFacts {
    pub fn new(metas: &Metas, (active_meta, meta): (usize, &Meta)) -> Self {
        let state = |n: usize| match &metas.pages[n] {
            Ok(meta) => MetaState::Txid(meta.txid),
            Err(error) => MetaState::Error(error.clone()),
        };
        BoltFacts {
            page_size: meta.page_size,
            byte_order: match metas.order {
                ByteOrder::Little => "little",
                ByteOrder::Big => "big",
            },
            active_meta,
            txid: meta.txid,
            high_water: meta.high_water,
            freelist_stored: meta.freelist.is_some(),
            metas: [state(0), state(1)],
        }
    }
}

//! Tests following a log while a stand-in server appends to it, compacts it and deletes snapshots.

mod commands;
mod feed;
pub mod program;
mod rebuild;
pub mod recordings;
mod replay;

use tempfile::TempDir;

use crate::support::synth::server::{Backend, StandInServer};

const BACKENDS: [Backend; 2] = [Backend::Bolt, Backend::Wal { segment_bytes: 64 << 10 }];

pub fn server(backend: Backend) -> (TempDir, StandInServer) {
    let dir = tempfile::tempdir().unwrap();
    let server = StandInServer::new(dir.path(), backend);
    (dir, server)
}

//! This crate checks how raftscope handles hostile input.
//!
//! Each kind of input has a module with a function `run`, which takes the bytes and panics if an invariant is broken.
//! `look` has the shared checks, which read evidence the way commands do.
//!
//! The fuzz targets call the `run` functions. So does `tests/suite/evidence/fuzzed.rs`; the test suite includes this
//! file as a module by its path.

pub mod apply;
pub mod archive;
pub mod bolt;
pub mod filter;
pub mod jq;
pub mod json;
pub mod listed;
pub mod msgpack;
pub mod output;
pub mod snapshot;
pub mod wal;

mod look;

/// A target: the name of its corpus, and what it does with bytes.
pub type Target = (&'static str, fn(&[u8]));

pub const TARGETS: &[Target] = &[
    ("apply", apply::run),
    ("archive", archive::run),
    ("bolt", bolt::run),
    ("filter", filter::run),
    ("jq", jq::run),
    ("json", json::run),
    ("listed", listed::run),
    ("msgpack", msgpack::run),
    ("output", output::run),
    ("snapshot", snapshot::run),
    ("wal", wal::run),
];

//! These tests run the `nomad-restart` program and check what it does and prints.
//!
//! `program` starts it. The tests in `live` use real Nomad and Consul agents, and run only with `--ignored`. The others
//! use the mock Nomad server in `stand_in`.

#![cfg(unix)]

mod attached;
mod connections;
mod consul_tls;
mod detached;
mod drains;
mod expiry;
mod harm;
mod limits;
mod live;
mod options;
mod overlaps;
mod owed;
mod parents;
mod program;
mod proof;
mod scenarios;
mod stand_in;
mod unreplaced;
mod versions;

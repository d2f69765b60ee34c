//! The HTTP client for Nomad and Consul that raftscope and nomad-restart share. It is not meant for other programs, and
//! any release may change it.
//!
//! `connect` and `proxy` open connections as the `nomad` command does, and `environment` reads the variables of that
//! command and of `consul`. `http` sends any request. raftscope uses only `read_only`, which sends nothing but GET.
//! `consul` reads the health of allocations through either of them.

// No input may cause a panic. `clippy.toml` exempts the tests.
#![warn(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::unreachable)]

mod address;
pub mod certificates;
pub mod connect;
pub mod consul;
pub mod environment;
pub mod http;
mod proxy;
pub mod read_only;
mod server_name;
mod watched;

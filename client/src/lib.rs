//! This crate has what raftscope and nomad-restart share: the HTTP client for Nomad and Consul, and the search for
//! secrets in a text. It is not meant for other programs, and any release may change it.
//!
//! `connect` and `proxy` open connections as the `nomad` command does, and `environment` reads the variables of that
//! command and of `consul`. `http` sends any request. raftscope uses only `read_only`, which sends nothing but GET.
//! `consul` reads the health of allocations through either client. All of these modules need the feature `http`.
//!
//! `hiding` finds secrets, and opens no connection.

// No input may cause a panic. `clippy.toml` exempts the tests.
#![warn(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::unreachable)]

#[cfg(feature = "http")]
mod address;
#[cfg(feature = "http")]
mod body_limits;
#[cfg(feature = "http")]
pub mod certificates;
#[cfg(feature = "http")]
pub mod connect;
#[cfg(feature = "http")]
pub mod consul;
#[cfg(feature = "http")]
pub mod environment;
pub mod hiding;
#[cfg(feature = "http")]
pub mod http;
#[cfg(feature = "http")]
mod proxy;
#[cfg(feature = "http")]
pub mod read_only;
#[cfg(feature = "http")]
mod server_name;

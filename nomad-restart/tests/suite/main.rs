//! Runs the program against a stand-in server, and with `--ignored` against real Nomad and Consul agents.

#![cfg(unix)]

mod live;
mod options;
mod overlaps;
mod program;
mod scenarios;
mod stand_in;

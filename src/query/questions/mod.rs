//! Answers specific questions about a log or a snapshot. Each submodule covers one question.
//!
//! `info`, `contents` and `busiest` describe the evidence and what fills it. `diff` compares two states, `parting`
//! compares two replays of one log, and `changes` describes changed rows field by field. `find` evaluates a jq
//! expression after each entry, and `timeline` tracks a job's status and counts. `spec` recovers a job's specification,
//! and `claims` finds who holds each volume.
//!
//! This module works with the state and its changes. It knows nothing about arguments, output formats or exit codes.

pub mod busiest;
pub mod changes;
#[doc(hidden)]
pub mod claims;
pub mod contents;
pub mod diff;
pub mod find;
#[doc(hidden)]
pub mod identity;
pub mod info;
pub mod parting;
pub mod spec;
pub mod timeline;

//! Answers without options about evidence as real servers leave it: `fixtures/production`, `reports` and `night-1`.

mod all_clear;
mod audit;
mod diff;
mod history;
mod input;
mod ledger;
mod output;
mod spec;
mod version;

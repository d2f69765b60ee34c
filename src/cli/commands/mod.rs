//! Each command has its own file or folder, with its arguments, its `run` method and its columns. `follow/` has what
//! every `--follow` shares.

pub mod at;
pub mod audit;
pub mod compare;
pub mod completions;
pub mod diff;
pub mod doctor;
pub mod export;
pub mod find;
pub mod follow;
pub mod front;
pub mod history;
pub mod info;
pub mod logs;
pub mod man;
pub mod record;
pub mod report;
pub mod restarts;
pub mod rules;
pub mod spec;
pub mod state;
pub mod timeline;
pub mod ui;
pub mod why;

//! The laws by which the commands agree with each other. `docs/internals/judges.md` lists them with their exceptions.
//!
//! `RAFTSCOPE_FULL=1` tries every small recording, and `RAFTSCOPE_RECORDINGS=DIR` every recording in a folder.
//! `RAFTSCOPE_CASE=TEXT,TEXT` keeps the recordings whose path has one of the texts, and `RAFTSCOPE_PROGRAM=PATH` judges
//! another build.

/// Declares the tests of a law. `$check` tries the law on one recording.
macro_rules! law {
    ($check:ident) => {
        #[test]
        fn holds() {
            super::support::trial::run_trials(vec![super::support::recording::first_recording()], $check);
        }

        #[test]
        #[ignore = "slow"]
        fn holds_on_more_recordings() {
            super::support::trial::run_trials(super::support::recording::more_recordings(), $check);
        }
    };
}

mod counts;
mod cut;
mod entries;
mod filters;
mod find;
mod formats;
mod halves;
mod moments;
mod narrowing;
#[cfg(all(target_os = "linux", feature = "live", feature = "parquet"))]
mod options;
mod parts;
mod sentences;
pub mod support;

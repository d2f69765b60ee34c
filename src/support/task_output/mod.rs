//! Makes a short excerpt without secrets from what a task has printed. All functions here are pure, and no diagnosis
//! depends on their results. `docs/internals/doctor.md` has the design.
//!
//! 1. `text.rs` decodes the end of a log.
//! 2. `hiding/` replaces the secrets in all of that text, because a secret is harder to recognise in a part of it.
//! 3. `excerpt/` chooses the lines, and shortens and escapes them.
//!
//! The last two steps use `hiding/` in the crate `raftscope-client`, which knows the words of failures, and finds keys
//! and values.

mod excerpt;
mod hiding;
mod text;

pub use excerpt::{
    MOST_LINES, RankedLine, RunPeriod, SHORT_LINES, StreamExcerpt, choose_excerpt, first_lines, needs_longer_read,
};
pub use hiding::OutputHider;
pub use text::{LONGEST_LINE, LONGEST_READ, decode_log, shape_of};

/// Holds one value for a task's stderr, and one for its stdout.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct BothStreams<T> {
    pub stderr: T,
    pub stdout: T,
}

impl BothStreams<String> {
    pub fn as_strs(&self) -> BothStreams<&str> {
        BothStreams { stderr: &self.stderr, stdout: &self.stdout }
    }
}

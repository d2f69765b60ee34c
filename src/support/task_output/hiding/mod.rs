//! Hides the secrets in the output of a task, and leaves the rest readable.
//!
//! The search is in the crate `raftscope-client`, because nomad-restart shares it. `job.rs` gives it the secret values
//! of the task's job.

mod job;
#[cfg(test)]
mod tests;

use raftscope_client::hiding::SecretSearch;

use super::BothStreams;
use crate::entry::redact::Redactor;
use crate::rows::Row;

/// Replaces the secrets in the output of one job's tasks with markers, such as `[Env#1]`.
pub struct OutputHider {
    search: SecretSearch,
    markers: Redactor,
}

impl OutputHider {
    pub fn for_job(job: &Row) -> Self {
        OutputHider { search: SecretSearch::new(job::secrets_of(job)), markers: Redactor::hiding() }
    }

    /// Hides the secrets in a text from [`decode_log`](super::decode_log).
    pub fn hide(&mut self, text: &str) -> String {
        let suspected = self.search.read(text);
        self.replace(text, suspected)
    }

    /// Hides the secrets in both streams. A credential that has a label in one stream, as in `password=…`, is also
    /// hidden where the other stream has it without a label.
    pub fn hide_in_both(&mut self, streams: BothStreams<&str>) -> BothStreams<String> {
        let in_stdout = self.search.read(streams.stdout);
        // The search remembers what it has read, so it reads both streams before anything is replaced.
        BothStreams { stderr: self.hide(streams.stderr), stdout: self.replace(streams.stdout, in_stdout) }
    }

    fn replace(&mut self, text: &str, suspected: Vec<&str>) -> String {
        self.markers.with_markers(text, self.search.spans(text, suspected))
    }
}

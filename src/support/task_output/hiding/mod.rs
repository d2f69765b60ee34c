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
        let found = self.search.read(text);
        self.replace(text, found)
    }

    /// A credential that one stream labels is also hidden where the other has it without a label.
    pub fn hide_in_both(&mut self, streams: BothStreams<&str>) -> BothStreams<String> {
        let in_stdout = self.search.read(streams.stdout);
        BothStreams { stderr: self.hide(streams.stderr), stdout: self.replace(streams.stdout, in_stdout) }
    }

    fn replace(&mut self, text: &str, found: Vec<&str>) -> String {
        self.markers.with_markers(text, self.search.spans(text, found))
    }
}

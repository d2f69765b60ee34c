//! Makes the quotations from one allocation's logs and check responses, with their secrets hidden.

use crate::cluster::acts::short;
use crate::doctor::{OutputOrigin, QuotedOutput};
use crate::fsm::id::Id;
use crate::live::api::ApiEndpoint;
use crate::support::task_output::{
    BothStreams, LONGEST_READ, OutputHider, RunPeriod, StreamExcerpt, choose_excerpt, decode_log, first_lines,
};

const RESPONSE_LINES: usize = 4;

pub(super) struct AllocQuoter<'q> {
    /// The tokens that raftscope sends to these endpoints are always hidden.
    pub endpoints: &'q [&'q ApiEndpoint],
    /// `None` if the user has asked to see secrets.
    pub hider: Option<OutputHider>,
    pub alloc: &'q Id,
}

impl AllocQuoter<'_> {
    /// Returns a quotation for each stream that is not empty. Readers of JSON rely on stderr coming first.
    pub fn quote_task(&mut self, task: &str, logs: &BothStreams<String>, run: Option<RunPeriod>) -> Vec<QuotedOutput> {
        let [stderr, stdout] = [&logs.stderr, &logs.stdout].map(|log| self.without_own_tokens(log));
        let mut logs = BothStreams { stderr, stdout };
        if let Some(hider) = &mut self.hider {
            logs = hider.hide_in_both(logs.as_strs());
        }
        let BothStreams { stderr, stdout } = choose_excerpt(logs.as_strs(), run);
        let mut streams = vec![(OutputOrigin::Stderr, stderr), (OutputOrigin::Stdout, stdout)];
        streams.retain(|(_, excerpt)| !excerpt.last_lines.is_empty());
        streams
            .into_iter()
            .map(|(origin, excerpt)| QuotedOutput::new(short(self.alloc), origin, task, excerpt))
            .collect()
    }

    pub fn quote_response(&mut self, check: &str, response: &str) -> Option<QuotedOutput> {
        let start = response.as_bytes().chunks(LONGEST_READ).next()?;
        let mut text = self.without_own_tokens(&decode_log(start, false));
        if let Some(hider) = &mut self.hider {
            text = hider.hide(&text);
        }
        let lines = first_lines(&text, RESPONSE_LINES);
        if lines.is_empty() {
            return None;
        }
        let condensed_lines = lines.iter().map(|line| line.text.clone()).collect();
        let excerpt = StreamExcerpt { lines, condensed_lines, ..StreamExcerpt::default() };
        Some(QuotedOutput::new(short(self.alloc), OutputOrigin::Check, check, excerpt))
    }

    fn without_own_tokens(&self, text: &str) -> String {
        self.endpoints.iter().fold(text.to_owned(), |text, endpoint| endpoint.without_own_secrets(&text))
    }
}

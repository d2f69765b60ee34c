//! Counts the entries that a filter could not decide, because the evidence does not show all of their jobs.

use raftscope::types::Index;

use crate::cli::output::terminal::Reporter;

/// A note lists this many indexes.
const MAX_LISTED: usize = 5;

#[derive(Default)]
pub(super) struct Unattributed {
    left_out: Vec<Index>,
    printed: Vec<Index>,
}

impl Unattributed {
    pub fn add(&mut self, index: Index, is_printed: bool) {
        let indexes = if is_printed { &mut self.printed } else { &mut self.left_out };
        indexes.push(index);
    }

    /// Reports the entries that were added since the last call.
    pub fn report(&mut self, reporter: &Reporter) {
        let Unattributed { left_out, printed } = std::mem::take(self);
        if !left_out.is_empty() {
            reporter.note(format!("{} left out, but might match the filter: {}", subject(&left_out), list(&left_out)));
        }
        if !printed.is_empty() {
            reporter.note(format!("{} printed, but might not match the filter: {}", subject(&printed), list(&printed)));
        }
    }
}

fn subject(indexes: &[Index]) -> String {
    match indexes.len() {
        1 => "1 entry cannot be attributed to all of its jobs; it is".to_owned(),
        count => format!("{count} entries cannot be attributed to all of their jobs; they are"),
    }
}

fn list(indexes: &[Index]) -> String {
    let listed: Vec<String> = indexes.iter().take(MAX_LISTED).map(ToString::to_string).collect();
    match indexes.len().saturating_sub(MAX_LISTED) {
        0 => format!("index {}", listed.join(", ")),
        more => format!("index {} and {more} more", listed.join(", ")),
    }
}

//! Names the entry of the first negative count above a table on a terminal, where its row can be screens away.

use raftscope::audit::words::job_name;
use raftscope::render::card::Card;

use super::counts::MARK;
use super::row::LogRow;

/// The table begins without a heading once this many rows wait, so that a long one takes little memory.
const MAX_WAITING_ROWS: usize = 4096;

/// The rows that wait until the heading is known.
#[derive(Default)]
pub(super) struct WaitingRows {
    pub rows: Vec<LogRow>,
    pub heading: Option<Card>,
}

impl WaitingRows {
    pub fn push(&mut self, row: LogRow) {
        if let Some(counts) =
            row.counts.of_parent.iter().chain(&row.counts.others).find(|counts| counts.is_first_negative)
        {
            let name = job_name(&counts.parent);
            self.heading =
                Some(Card::new(format!("A count of {name} goes negative at entry {}, marked {MARK}.", row.index)));
        }
        self.rows.push(row);
    }

    pub fn is_ready(&self) -> bool {
        self.heading.is_some() || self.rows.len() >= MAX_WAITING_ROWS
    }
}

//! What the integration tests share: finding the cases in `fixtures/`, running the program, and comparing its
//! rows with recorded answers.

pub mod answers;
pub mod archives;
#[cfg(unix)]
pub mod browser;
pub mod cases;
pub mod commands;
pub mod declared;
pub mod dice;
pub mod doctor_json;
pub mod fact_tally;
pub mod files;
pub mod findings;
pub mod memo;
pub mod memory;
pub mod parts;
pub mod printed;
pub mod readable;
pub mod recorded_entry;
#[cfg(unix)]
pub mod recordings;
pub mod restart_log;
pub mod rows;
pub mod run;
pub mod sampled_shares;
pub mod sampling;
pub mod schemas;
pub mod scrape;
pub mod served_ui;
pub mod shown;
pub mod source;
pub mod story;
pub mod suggestions;
pub mod synth;
pub mod table_judge;
pub mod transcript;
pub mod typed_log;

pub use sampling::full;

/// Returns `whole` in a full run, and otherwise a tenth of it.
pub fn sample(whole: u64) -> u64 {
    sampling::size((whole / 10).max(1), whole)
}

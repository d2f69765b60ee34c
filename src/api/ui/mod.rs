//! Serves Nomad's own web UI at any moment of a log (docs/browsing.md).
//!
//! `agent.rs` starts an empty agent with the user's `nomad` program, and `files.rs` fetches the UI's files from it.
//! `site.rs` serves them to the browser together with the API. It adds the scripts in `page/` to each page; they draw
//! the *time bar*, with which the user chooses a moment, and send the page's moment with every request.
//!
//! `moments.rs` knows which moments have a state, and `states.rs` provides the state at such a moment.
//! `marks.rs` collects the incidents and acts that the time bar shows, and `writers.rs` the senders of variables.
//!
//! `diagnoses.rs` asks `doctor` about a page's moment, and `incidents.rs` lays out the answer.

mod agent;
mod diagnoses;
mod files;
mod incidents;
mod marks;
mod moments;
mod process_group;
mod site;
mod states;
mod writers;

pub use agent::{NomadProgram, UiError};
pub use diagnoses::DiagnosisQueue;
pub use files::UiFiles;
pub use marks::PendingMarks;
pub use moments::MomentRange;
pub use site::{UiSite, UiSubject};
pub use states::SavedStates;

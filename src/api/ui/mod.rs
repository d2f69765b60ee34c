//! Nomad's own web UI at any moment of a log (docs/at.md).
//!
//! The UI's `files` come from an `agent` of the user's `nomad`. Each page gets the scripts in `page/`, which add the
//! time bar and name the page's moment in every request. `states` has the state of that moment.

mod agent;
mod files;
mod marks;
mod moments;
mod process_group;
mod site;
mod states;

pub use agent::{NomadProgram, UiError};
pub use files::UiFiles;
pub use marks::PendingMarks;
pub use moments::MomentRange;
pub use site::{UiSite, UiSubject};
pub use states::SavedStates;

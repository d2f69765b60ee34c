//! What several checks share: the form of their answer, and the facts and words of common symptoms.

pub mod collected;
pub mod commands;
pub mod diagnosis;
pub mod effect;
pub mod excerpt;
pub mod failures;
pub mod finding;
pub mod inquiry;
pub mod name_list;
pub mod obstacles;
pub mod places;
mod reactions;
pub mod schedule;
pub mod shared_error;
pub mod terms;
pub mod unsound_check;
pub mod waits;
pub mod wording;

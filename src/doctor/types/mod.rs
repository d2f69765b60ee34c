//! The types in which the checks and all later stages describe a symptom.

pub mod cause_query;
pub mod commands;
pub mod effect;
pub mod excerpt;
pub mod name_list;
pub mod period;
pub mod places;
pub mod shared_error;
pub mod terms;
pub mod wording;

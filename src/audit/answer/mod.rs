//! The parts of an answer that a report lacks.

pub mod broken;
pub mod reconstructed;
pub mod scope;
pub(crate) mod selection;
pub mod summary;

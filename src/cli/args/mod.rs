//! Turns the command line into values, and explains mistakes in it.

pub mod ask;
pub mod flags;
pub mod guess;
pub mod help;
pub mod job_operand;
pub mod mistake;
pub mod operands;
pub mod paths;
pub mod range;
pub mod selection;
pub mod source;
pub mod usage;
pub mod zone;

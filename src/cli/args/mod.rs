//! Turns the command line into values, and explains mistakes in it.

pub mod arguments;
pub mod ask;
pub mod flags;
pub mod guess;
pub mod help;
pub mod invocation;
pub mod job_operand;
pub mod line;
pub mod operands;
pub mod parse;
pub mod paths;
pub mod range;
pub mod selection;
pub mod source;
pub mod traits;
pub mod usage;
pub mod zone;

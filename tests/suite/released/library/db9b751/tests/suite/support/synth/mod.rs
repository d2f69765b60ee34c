//! The released examples look for the log generator at this path.

pub use crate::support::synth::*;

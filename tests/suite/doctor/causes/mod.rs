//! Tests which act `doctor` blames for a problem, how sure it is, and how it says so.

mod cleared_acts;
mod failed_providers;
mod proofs;
mod requirements;
mod wording;

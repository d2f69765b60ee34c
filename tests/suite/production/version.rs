//! The version of Nomad comes from the evidence.

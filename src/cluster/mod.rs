//! Says what Nomad's rows and entries mean: what a job wants, what happened to it, and how much of it works.

pub(crate) mod acts;
pub mod coverage;
pub(crate) mod health;
pub(crate) mod model;
pub(crate) mod placement;
pub mod words;

//! `spec` gives back the job that ran.

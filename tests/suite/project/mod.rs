//! Tests the repository itself: the order of its modules, its manual, its deployment files and its log generator.

mod architecture;
mod deploy;
mod generator;
mod manual;
#[cfg(unix)]
mod pipelines;

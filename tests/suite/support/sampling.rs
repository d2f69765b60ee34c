//! Decides how many cases a wide test tries. A sample is the same in every run.
//!
//! The recorded answers of real state machines, the guards of a release and the search for secrets are never sampled.

/// Returns true if every test is to try all its cases, as in `.ci/run --full`.
pub fn full() -> bool {
    std::env::var_os("RAFTSCOPE_FULL").is_some()
}

/// Returns `whole` in a full run, and otherwise `sampled`.
pub fn size<T>(sampled: T, whole: T) -> T {
    if full() { whole } else { sampled }
}

/// Returns all cases in a full run, and otherwise the first of every `step`.
pub fn every_nth<I: IntoIterator>(step: usize, cases: I) -> impl Iterator<Item = I::Item> {
    cases.into_iter().step_by(size(step, 1))
}

//! Stops an expression before its recursion overflows the stack, which would abort the process.
//!
//! jaq has no limit on its depth, but it asks for its table of terms whenever it evaluates a term. That call checks the
//! stack. It cannot return an error, so it unwinds. As a result, `try` in the expression cannot catch it and go on.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::error::Error;

#[derive(Clone, Copy)]
struct StackLimit {
    /// The address at which the stack was when the limit was set.
    start: usize,
    /// The distance from `start` beyond which an expression is stopped.
    bytes: usize,
}

thread_local! {
    static LIMIT: Cell<Option<StackLimit>> = const { Cell::new(None) };
}

struct StackExhausted;

/// Declares how many bytes of stack this thread has left. Without this call, the depth of an expression has no limit.
pub fn limit_stack(bytes: usize) {
    // Half of the stack is reserved for dropping the nested arguments that the recursion built, which recurses too.
    LIMIT.set(Some(StackLimit { start: stack_address(), bytes: bytes / 2 }));
}

fn stack_address() -> usize {
    let local = 0_u8;
    std::ptr::from_ref(std::hint::black_box(&local)).addr()
}

/// Unwinds to [`guarded`] if the stack has reached its limit.
pub(super) fn check() {
    if LIMIT.get().is_some_and(|limit| limit.start.abs_diff(stack_address()) > limit.bytes) {
        resume_unwind(Box::new(StackExhausted));
    }
}

/// Calls `run`, and returns an error if [`check`] stops it.
pub(super) fn guarded(run: impl FnOnce() -> Result<(), Error>) -> Result<(), Error> {
    match catch_unwind(AssertUnwindSafe(run)) {
        Ok(result) => result,
        Err(payload) if payload.is::<StackExhausted>() => {
            Err(Error::Jq("the recursion is too deep; check that every function stops calling itself".into()))
        }
        Err(payload) => resume_unwind(payload),
    }
}

//! Sends independent requests together, and fewer at once while the server is overloaded.
//!
//! Each sign of overload halves the number of connections. With one connection left, it doubles a pause between the
//! requests, which is what a limit on the rate asks for. Successes slowly undo both.

use std::ops::ControlFlow;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use raftscope_client::connect::MAX_CONNECTIONS;

const SUCCESSES_PER_CONNECTION: usize = 4;
const SHORTEST_SPACING: Duration = Duration::from_millis(25);
const LONGEST_SPACING: Duration = Duration::from_millis(500);

pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn result_of<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| resume_unwind(panic))
}

/// Runs two functions at the same time, and returns both results.
pub(super) fn together<A, B: Send>(first: impl FnOnce() -> A, second: impl FnOnce() -> B + Send) -> (A, B) {
    thread::scope(|scope| {
        let second = scope.spawn(second);
        (first(), result_of(second))
    })
}

/// Runs `read` on the items on several threads. It begins them in order, and begins no more after an error. A
/// work-stealing pool would not keep that order, and would let a thread that waits for an answer hold up others.
pub(super) fn each_together<I: Sync, T: Send, E: Send>(
    items: &[I],
    read: impl Fn(&I) -> Result<T, E> + Sync,
) -> Result<Vec<T>, E> {
    let results = Mutex::new(items.iter().map(|_| None).collect::<Vec<_>>());
    visit_positions(items.len(), &|position| {
        let result = read(&items[position]);
        let flow = if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) };
        locked(&results)[position] = Some(result);
        flow
    });
    results.into_inner().unwrap_or_else(PoisonError::into_inner).into_iter().map_while(|result| result).collect()
}

/// Visits the positions below `count` on several threads. It is not generic, so that it is compiled only once.
fn visit_positions(count: usize, visit: &(dyn Fn(usize) -> ControlFlow<()> + Sync)) {
    let next = AtomicUsize::new(0);
    let work = || {
        loop {
            let position = next.fetch_add(1, Ordering::Relaxed);
            if position >= count {
                return;
            }
            if visit(position).is_break() {
                next.store(count, Ordering::Relaxed);
            }
        }
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (1..count.min(MAX_CONNECTIONS)).map(|_| scope.spawn(work)).collect();
        work();
        for worker in workers {
            result_of(worker);
        }
    });
}

#[derive(Default)]
struct Pace {
    /// How many of the connections are not to be used.
    withheld: usize,
    spacing: Duration,
    successes: usize,
    /// The number of requests that have asked for a connection. Each gets the next number, and is sent in that order.
    queued: usize,
    sent: usize,
    ended: usize,
    /// The first request that was sent at the present pace. The failures of earlier ones say nothing about it.
    slowed_from: usize,
}

impl Pace {
    fn connections(&self) -> usize {
        MAX_CONNECTIONS - self.withheld
    }

    fn slow_down(&mut self) {
        if self.connections() == 1 {
            self.spacing = (self.spacing * 2).clamp(SHORTEST_SPACING, LONGEST_SPACING);
        }
        self.withheld += self.connections() / 2;
        self.successes = 0;
        self.slowed_from = self.sent;
    }

    fn speed_up(&mut self) {
        if self.spacing >= SHORTEST_SPACING {
            self.spacing = self.spacing * 9 / 10;
            return;
        }
        self.spacing = Duration::ZERO;
        self.successes += 1;
        if self.successes.is_multiple_of(SUCCESSES_PER_CONNECTION) {
            self.withheld = self.withheld.saturating_sub(1);
        }
    }
}

#[derive(Default)]
pub(super) struct Throttle {
    pace: Mutex<Pace>,
    changed: Condvar,
}

/// The right to use a connection, until this is dropped.
pub(super) struct ConnectionPermit<'t> {
    throttle: &'t Throttle,
    number: usize,
    /// The caller waits this long before it sends its request.
    pub spacing: Duration,
}

impl Throttle {
    pub fn acquire(&self) -> ConnectionPermit<'_> {
        let mut pace = locked(&self.pace);
        let number = pace.queued;
        pace.queued += 1;
        let must_wait = |pace: &mut Pace| pace.sent != number || pace.sent - pace.ended >= pace.connections();
        let mut pace = self.changed.wait_while(pace, must_wait).unwrap_or_else(PoisonError::into_inner);
        pace.sent += 1;
        self.changed.notify_all();
        ConnectionPermit { throttle: self, number, spacing: pace.spacing }
    }
}

impl ConnectionPermit<'_> {
    pub fn note_success(&self) {
        locked(&self.throttle.pace).speed_up();
    }

    pub fn note_overload(&self) {
        let mut pace = locked(&self.throttle.pace);
        if self.number >= pace.slowed_from {
            pace.slow_down();
        }
    }
}

impl Drop for ConnectionPermit<'_> {
    fn drop(&mut self) {
        locked(&self.throttle.pace).ended += 1;
        self.throttle.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overload_slows_the_pace_and_successes_restore_it() {
        let throttle = Throttle::default();
        let connections = || locked(&throttle.pace).connections();
        let at_once: Vec<_> = (0..MAX_CONNECTIONS).map(|_| throttle.acquire()).collect();
        for permit in at_once {
            permit.note_overload();
        }
        assert_eq!(connections(), MAX_CONNECTIONS / 2);
        for _ in 0..5 {
            throttle.acquire().note_overload();
        }
        assert_eq!((connections(), throttle.acquire().spacing), (1, 2 * SHORTEST_SPACING));
        for _ in 0..100 {
            throttle.acquire().note_success();
        }
        assert_eq!((connections(), throttle.acquire().spacing), (MAX_CONNECTIONS, Duration::ZERO));
    }

    #[test]
    fn nested_work_keeps_its_order_and_the_limit() {
        let throttle = Throttle::default();
        let items: Vec<_> = (0..100).collect();
        let active = AtomicUsize::new(0);
        let read = |item: &i32| {
            let _permit = throttle.acquire();
            let others = active.fetch_add(1, Ordering::SeqCst);
            thread::sleep(Duration::from_millis(2));
            active.fetch_sub(1, Ordering::SeqCst);
            if others < MAX_CONNECTIONS { Ok(*item) } else { Err(others) }
        };
        let both = together(|| each_together(&items, read), || each_together(&items, read));
        assert_eq!(both, (Ok(items.clone()), Ok(items)));
    }
}

//! Processes rows on all cores, and returns the results in the order of the rows.

use rayon::prelude::*;

use super::shared_entries::SharedEntries;
use super::{Bodies, KeyedRow, StateRow};
use crate::evidence::Evidence;

/// The number of rows in a batch. It is small, because two batches are in memory at a time, and one row can take a
/// megabyte.
const BATCH: usize = 256;

/// Runs `make` on each row in the thread pool, and passes the results to `take` on this thread. While `take` consumes
/// one batch, the pool makes the next one.
pub(super) fn in_order<T: Send, E>(
    rows: &[KeyedRow],
    evidence: &Evidence,
    make: impl Fn(&StateRow, &dyn Bodies) -> T + Sync,
    mut take: impl FnMut(T) -> Result<(), E>,
) -> Result<(), E> {
    let mut ready = Vec::new();
    let mut shared = SharedEntries::of(rows, evidence);
    for (number, batch) in rows.chunks(BATCH).enumerate() {
        shared.forget_before(number * BATCH);
        let previous = std::mem::take(&mut ready);
        let made = batch.par_iter().map_init(|| shared.bodies(), |bodies, (_, row)| make(row, bodies));
        rayon::in_place_scope(|scope| {
            scope.spawn(|_| made.collect_into_vec(&mut ready));
            previous.into_iter().try_for_each(&mut take)
        })?;
    }
    ready.into_iter().try_for_each(take)
}

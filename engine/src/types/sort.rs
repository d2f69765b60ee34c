//! Stable sorts that share one copy of the algorithm.
//!
//! Each call of `slice::sort_by` compiles the whole algorithm again, which costs about a fifth of a second in a release
//! build. These methods sort positions in one shared function, and then move the items. They call the comparison
//! indirectly, so the few sorts that show in a profile use the standard methods.

use std::cmp::Ordering;

pub trait CompactSort<T> {
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Computes each key only once.
    fn compact_sort_by_cached_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);

    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|a, b| key(a).cmp(&key(b)));
    }

    fn compact_sort(&mut self)
    where
        T: Ord,
    {
        self.compact_sort_by(T::cmp);
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let sources = sorted_positions(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        rearrange(sources, &mut |a, b| self.swap(a, b));
    }

    fn compact_sort_by_cached_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        if self.len() > 1 {
            let keys: Vec<K> = self.iter().map(key).collect();
            let sources = sorted_positions(keys.len(), &mut |a, b| keys[a].cmp(&keys[b]));
            rearrange(sources, &mut |a, b| self.swap(a, b));
        }
    }
}

/// Empty if the items are in order already, so that the common case allocates nothing.
#[inline(never)]
fn sorted_positions(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..len).all(|next| compare(next - 1, next).is_le()) {
        return Vec::new();
    }
    let mut positions = Vec::from_iter(0..len);
    positions.sort_by(|a, b| compare(*a, *b));
    positions
}

/// Moves the item at `sources[n]` to `n`, one cycle of the permutation at a time.
#[inline(never)]
fn rearrange(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut target = start;
        loop {
            let source = std::mem::replace(&mut sources[target], target);
            if source == start {
                break;
            }
            swap(target, source);
            target = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    type Sort = fn(&mut [(u8, u8)]);

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// Few keys, so that many items are equal and their order shows whether the sort is stable.
        #[test]
        fn the_order_is_that_of_the_standard_sort(keys in prop::collection::vec(0..8_u8, 0..100)) {
            let items = Vec::from_iter(keys.into_iter().zip(0..));
            let mut expected = items.clone();
            expected.sort_by_key(|(key, _)| *key);
            let sorts: [Sort; 3] = [
                |items| items.compact_sort_by_key(|(key, _)| *key),
                |items| items.compact_sort_by_cached_key(|(key, _)| *key),
                |items| items.compact_sort(),
            ];
            for sort in sorts {
                let mut sorted = items.clone();
                sort(&mut sorted);
                prop_assert_eq!(&sorted, &expected);
                sort(&mut sorted);
                prop_assert_eq!(&sorted, &expected);
            }
        }
    }
}

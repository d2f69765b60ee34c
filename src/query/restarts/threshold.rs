//! Implements `--min-running N|P%`, which measures how long too few allocations ran while a job was restarted.

use std::str::FromStr;

use super::counts::{AllocCounts, CountSample, CountSeries};
use super::{Below, Moment};
use crate::types::Index;

/// A number of allocations, or a percentage of those that a group wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Amount {
    Number(u64),
    Percent(u64),
}

impl FromStr for Amount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let percent = text.strip_suffix('%');
        match (percent.unwrap_or(text).trim().parse(), percent) {
            (Ok(number @ 1..=100), Some(_)) => Ok(Amount::Percent(number)),
            (Ok(number @ 1..), None) => Ok(Amount::Number(number)),
            _ => Err(format!(
                "{text:?} is no number of allocations; write a number above 0, or a percentage up to 100 such as 50%"
            )),
        }
    }
}

impl Amount {
    /// Returns the amount out of `count` allocations. A percentage is rounded up, as in `nomad job restart`.
    pub fn of(self, count: i64) -> i64 {
        match self {
            Amount::Number(n) => i64::try_from(n).unwrap_or(i64::MAX),
            Amount::Percent(p) => {
                let parts = i128::from(count.max(0)) * i128::from(p);
                i64::try_from((parts + 99) / 100).unwrap_or(i64::MAX)
            }
        }
    }
}

/// Measures how long fewer allocations than the threshold ran after the entry `first`. A dip that begins after `last`
/// no longer belongs to the restart. `threshold` takes the wanted count, and `end` is the last entry of the log.
pub(super) fn below(
    threshold: impl Fn(i64) -> i64,
    CountSeries { seen, reported }: &CountSeries,
    (first, last): (Index, Index),
    end: Moment,
) -> Option<Below> {
    let AllocCounts { wanted: count, .. } = seen.iter().rev().find(|sample| sample.at.index < first)?.counts;
    let is_low = |counts: AllocCounts| counts.running < threshold(counts.wanted);
    let mut dips = dips_in(seen.iter().filter(|sample| sample.at.index >= first), is_low);
    dips.retain(|dip| dip.from.index <= last);
    dips.extend(dips_in(reported, is_low));
    let until: Option<Vec<Moment>> = dips.iter().map(|dip| dip.until).collect();
    Some(Below {
        threshold: threshold(count),
        count,
        lowest: dips.iter().map(|dip| dip.least).min()?,
        first: dips.iter().map(|dip| dip.from).min_by_key(|from| from.index)?,
        until: until.and_then(|all| all.into_iter().max_by_key(|until| until.index)),
        longest: dips
            .iter()
            .filter_map(|dip| Some(dip.until.unwrap_or(end).time?.saturating_sub(dip.from.time?).max(0)))
            .max(),
    })
}

/// A time in which fewer allocations ran than the threshold.
struct Dip {
    from: Moment,
    until: Option<Moment>,
    least: i64,
}

fn dips_in<'s>(samples: impl IntoIterator<Item = &'s CountSample>, is_low: impl Fn(AllocCounts) -> bool) -> Vec<Dip> {
    let mut dips: Vec<Dip> = Vec::new();
    for &CountSample { at, counts } in samples {
        match (dips.last_mut().filter(|last| last.until.is_none()), is_low(counts)) {
            (Some(open), true) => open.least = open.least.min(counts.running),
            (Some(open), false) => open.until = Some(at),
            (None, true) => dips.push(Dip { from: at, until: None, least: counts.running }),
            (None, false) => {}
        }
    }
    dips
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_is_a_number_or_a_percentage_that_rounds_up() {
        assert_eq!("3".parse::<Amount>().unwrap().of(10), 3);
        assert_eq!("50%".parse::<Amount>().unwrap().of(4), 2);
        assert_eq!("50%".parse::<Amount>().unwrap().of(5), 3);
        assert_eq!("100%".parse::<Amount>().unwrap().of(3), 3);
        assert_eq!("1%".parse::<Amount>().unwrap().of(0), 0);
        for bad in ["", "0", "-1", "101%", "0%", "x", "5%%", "1.5"] {
            assert!(bad.parse::<Amount>().is_err(), "{bad}");
        }
    }
}

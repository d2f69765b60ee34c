//! `--min-running N|P%`: how long fewer allocations ran than wanted while a job was restarted.

use std::str::FromStr;

use super::counts::{AllocCounts, CountSample};
use super::{Below, Moment};
use crate::types::Index;

/// A number of allocations, or a part of what a group wants.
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
    /// The number for `count` allocations; parts are rounded up, as `nomad job restart` does.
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

/// How long, from `first` on, fewer than the threshold ran: as the server saw it, and as clients reported it later. A fall
/// that begins after `last` no longer belongs to the restart. `threshold` takes the wanted count.
pub(super) fn below(
    threshold: impl Fn(i64) -> i64,
    [seen, reported]: &[Vec<CountSample>; 2],
    (first, last): (Index, Index),
    end: Moment,
) -> Option<Below> {
    let AllocCounts { wanted: count, .. } = seen.iter().rev().find(|sample| sample.at.index < first)?.counts;
    let is_low = |counts: AllocCounts| counts.running < threshold(counts.wanted);
    let mut falls = falls_in(seen.iter().filter(|sample| sample.at.index >= first), is_low);
    falls.retain(|fall| fall.from.index <= last);
    falls.extend(falls_in(reported, is_low));
    let until: Option<Vec<Moment>> = falls.iter().map(|fall| fall.until).collect();
    Some(Below {
        threshold: threshold(count),
        count,
        lowest: falls.iter().map(|fall| fall.least).min()?,
        first: falls.iter().map(|fall| fall.from).min_by_key(|from| from.index)?,
        until: until.and_then(|all| all.into_iter().max_by_key(|until| until.index)),
        longest: falls
            .iter()
            .filter_map(|fall| Some(fall.until.unwrap_or(end).time?.saturating_sub(fall.from.time?).max(0)))
            .max(),
    })
}

/// A time in which fewer allocations ran than the threshold.
struct Fall {
    from: Moment,
    until: Option<Moment>,
    least: i64,
}

fn falls_in<'s>(samples: impl IntoIterator<Item = &'s CountSample>, is_low: impl Fn(AllocCounts) -> bool) -> Vec<Fall> {
    let mut falls: Vec<Fall> = Vec::new();
    for &CountSample { at, counts } in samples {
        match (falls.last_mut().filter(|last| last.until.is_none()), is_low(counts)) {
            (Some(open), true) => open.least = open.least.min(counts.running),
            (Some(open), false) => open.until = Some(at),
            (None, true) => falls.push(Fall { from: at, until: None, least: counts.running }),
            (None, false) => {}
        }
    }
    falls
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

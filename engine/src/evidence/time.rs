//! Go's `time.Time` as it stands in entries (storage.md 3.3) and as Go prints it (state-rows.md 1.5).

use std::fmt;

use jiff::Timestamp;
use jiff::tz::Offset;
use serde::{Serialize, Serializer};

/// Seconds between Go's epoch, the start of year 1, and the unix epoch.
pub const GO_TO_UNIX: i64 = 62_135_596_800;

const SECOND: i64 = 1_000_000_000;

/// A moment with the zone it was written in. The default is Go's zero time, the start of year 1 in UTC.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct GoTime {
    /// Seconds since 0001-01-01T00:00:00Z.
    pub seconds: i64,
    pub nanos: u32,
    /// Seconds east of UTC.
    pub zone: i32,
}

impl GoTime {
    /// True for Go's zero time, which stands for "not set".
    pub fn is_zero(self) -> bool {
        self.seconds == 0 && self.nanos == 0
    }

    pub fn from_unix_nanos(nanos: i64) -> Self {
        GoTime { seconds: nanos.div_euclid(SECOND) + GO_TO_UNIX, nanos: nanos.rem_euclid(SECOND) as u32, zone: 0 }
    }

    /// A moment in UTC from unix seconds; out of range saturates.
    pub fn from_unix_seconds(seconds: i64) -> Self {
        GoTime { seconds: seconds.saturating_add(GO_TO_UNIX), nanos: 0, zone: 0 }
    }

    /// Unix nanoseconds; out of range wraps, as in Go.
    pub fn unix_nanos(self) -> i64 {
        self.seconds.wrapping_sub(GO_TO_UNIX).wrapping_mul(SECOND).wrapping_add(i64::from(self.nanos))
    }

    /// This moment and `nanos` more, in the same zone.
    pub fn plus(self, nanos: i64) -> Self {
        let total = i64::from(self.nanos) + nanos.rem_euclid(SECOND);
        let seconds = self.seconds.saturating_add(nanos.div_euclid(SECOND)).saturating_add(total / SECOND);
        GoTime { seconds, nanos: (total % SECOND) as u32, ..self }
    }

    /// When an entry was appended, from a raw value; `None` for the zero time and for what is no time.
    pub fn appended_at(raw: &[u8]) -> Option<Timestamp> {
        Self::from_raw(raw).filter(|time| !time.is_zero())?.timestamp()
    }

    /// The moment in a raw value: 15 or 16 bytes of Go's binary form, or 4, 8 or 12 bytes of
    /// msgpack's; `None` for any other content.
    pub fn from_raw(raw: &[u8]) -> Option<Self> {
        match raw.len() {
            15 | 16 => Self::from_binary(raw),
            4 => Some(Self::from_unix_seconds(i64::from(u32::from_be_bytes(raw.try_into().ok()?)))),
            8 => {
                let n = u64::from_be_bytes(raw.try_into().ok()?);
                Some(GoTime { nanos: (n >> 34) as u32, ..Self::from_unix_seconds((n & 0x3_ffff_ffff) as i64) })
            }
            12 => {
                let (nanos, seconds) = raw.split_at(4);
                let seconds = i64::from_be_bytes(seconds.try_into().ok()?);
                Some(GoTime { nanos: u32::from_be_bytes(nanos.try_into().ok()?), ..Self::from_unix_seconds(seconds) })
            }
            _ => None,
        }
        .filter(|t| t.nanos < 1_000_000_000)
    }

    /// Go's MarshalBinary form: version, seconds, nanoseconds, zone in minutes, and for version 2
    /// its seconds. A zone of -1 minute is UTC.
    fn from_binary(raw: &[u8]) -> Option<Self> {
        if !matches!((raw[0], raw.len()), (1, 15) | (2, 16)) {
            return None;
        }
        let minutes = i16::from_be_bytes(raw[13..15].try_into().ok()?);
        let rest = raw.get(15).map_or(0, |b| i32::from(*b as i8));
        Some(GoTime {
            seconds: i64::from_be_bytes(raw[1..9].try_into().ok()?),
            nanos: u32::from_be_bytes(raw[9..13].try_into().ok()?),
            zone: if minutes == -1 { 0 } else { i32::from(minutes) * 60 + rest },
        })
    }

    /// A time as it is printed; `None` for other text.
    pub fn parse(text: &str) -> Option<Self> {
        let at: Timestamp = text.parse().ok()?;
        let zone = match text.as_bytes() {
            [.., b'Z'] => 0,
            [.., sign @ (b'+' | b'-'), _, _, b':', _, _] => {
                let (hours, minutes) = text.get(text.len().checked_sub(5)?..)?.split_once(':')?;
                let seconds = hours.parse::<i32>().ok()? * 3600 + minutes.parse::<i32>().ok()? * 60;
                if *sign == b'-' { -seconds } else { seconds }
            }
            _ => return None,
        };
        // The nanoseconds of a moment before 1970 count back from its second.
        let nanos = at.as_nanosecond().rem_euclid(SECOND.into());
        let seconds = i64::try_from(at.as_nanosecond().div_euclid(SECOND.into())).ok()?;
        Some(GoTime { seconds: seconds + GO_TO_UNIX, nanos: u32::try_from(nanos).ok()?, zone })
    }

    /// Go's MarshalBinary form, version 1; seconds of the zone are dropped.
    pub fn to_binary(self) -> [u8; 15] {
        let mut out = [1; 15];
        let minutes = if self.zone == 0 { -1 } else { i16::try_from(self.zone / 60).unwrap_or(-1) };
        out[1..9].copy_from_slice(&self.seconds.to_be_bytes());
        out[9..13].copy_from_slice(&self.nanos.to_be_bytes());
        out[13..].copy_from_slice(&minutes.to_be_bytes());
        out
    }

    /// `None` outside what jiff holds.
    fn timestamp(self) -> Option<Timestamp> {
        Timestamp::new(self.seconds.checked_sub(GO_TO_UNIX)?, i32::try_from(self.nanos).ok()?).ok()
    }

    /// The wall clock in the stored zone; `None` outside the years 0 to 9999, which no JSON time can tell.
    fn civil(self) -> Option<jiff::civil::DateTime> {
        let civil = Offset::from_seconds(self.zone).ok()?.to_datetime(self.timestamp()?);
        (0..=9999).contains(&civil.year()).then_some(civil)
    }

    /// This time, or `None` if it cannot be printed: outside the years 0 to 9999, or in a zone beyond a day.
    pub fn printable(self) -> Option<Self> {
        self.civil().map(|_| self)
    }
}

impl fmt::Display for GoTime {
    /// As Go's JSON has it: RFC 3339, the fraction without trailing zeros, `Z` for UTC. A time that is not
    /// [printable](GoTime::printable) shows as Go's zero time.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(civil) = self.civil() else { return f.write_str("0001-01-01T00:00:00Z") };
        write!(f, "{civil}")?;
        if self.zone == 0 {
            return f.write_str("Z");
        }
        let sign = if self.zone < 0 { '-' } else { '+' };
        let minutes = self.zone.unsigned_abs() / 60;
        write!(f, "{sign}{:02}:{:02}", minutes / 60, minutes % 60)
    }
}

impl Serialize for GoTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adding_carries_over_whole_seconds() {
        let time = GoTime::from_unix_nanos(1_999_999_999).plus(2);
        assert_eq!(time, GoTime::from_unix_nanos(2_000_000_001));
        assert_eq!(time.plus(-2_000_000_001), GoTime::from_unix_nanos(0));
    }

    fn binary(seconds: i64, nanos: u32, minutes: i16) -> Vec<u8> {
        let mut raw = vec![1];
        raw.extend((seconds + GO_TO_UNIX).to_be_bytes());
        raw.extend(nanos.to_be_bytes());
        raw.extend(minutes.to_be_bytes());
        raw
    }

    #[test]
    fn gos_binary_form_prints_as_go_prints_it_and_reads_back() {
        for (seconds, nanos, minutes, want) in [
            (1_770_090_300, 551_000_000, -1, "2026-02-03T03:45:00.551Z"),
            (1_770_090_300, 0, -1, "2026-02-03T03:45:00Z"),
            (1_770_090_300, 1, 0, "2026-02-03T03:45:00.000000001Z"),
            (1_770_090_300, 120, 120, "2026-02-03T05:45:00.00000012+02:00"),
            (1_770_090_300, 0, -210, "2026-02-03T00:15:00-03:30"),
            (-1, 500_000_000, -1, "1969-12-31T23:59:59.5Z"),
            (-GO_TO_UNIX, 0, -1, "0001-01-01T00:00:00Z"),
        ] {
            let time = GoTime::from_raw(&binary(seconds, nanos, minutes)).unwrap();
            assert_eq!((time.to_string().as_str(), GoTime::parse(want)), (want, Some(time)));
            assert_eq!(GoTime::from_raw(&time.to_binary()), Some(time));
        }
        for text in ["", "2026-02-03", "2026-02-03T03:45:00", "now"] {
            assert_eq!(GoTime::parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_zone_with_seconds_is_read() {
        let mut raw = binary(1_770_090_300, 0, 60);
        raw[0] = 2;
        raw.push(30);
        let time = GoTime::from_raw(&raw).unwrap();
        assert_eq!(time.zone, 3630);
        assert_eq!(time.to_string(), "2026-02-03T04:45:30+01:00");
    }

    #[test]
    fn msgpacks_own_timestamps_are_read_by_their_length() {
        let want = "2026-02-03T03:45:00.113Z";
        let seconds = 1_770_090_300u64;
        let nanos = 113_000_000u64;
        let eight = (nanos << 34 | seconds).to_be_bytes();
        let twelve = [&(nanos as u32).to_be_bytes()[..], &(seconds as i64).to_be_bytes()].concat();
        assert_eq!(GoTime::from_raw(&eight).unwrap().to_string(), want);
        assert_eq!(GoTime::from_raw(&twelve).unwrap().to_string(), want);
        assert_eq!(GoTime::from_raw(&(seconds as u32).to_be_bytes()).unwrap().to_string(), "2026-02-03T03:45:00Z");
    }

    #[test]
    fn what_cannot_be_a_time_is_refused() {
        for raw in [
            &[][..],
            &[1; 15],
            b"fifteen letters",
            &[1, 0, 0],
            &[0xff; 16],
            &[0xff; 12],
            &binary(0, 1_000_000_000, -1),
            &binary(400_000_000_000, 0, -1),
            &binary(0, 0, i16::MIN),
        ] {
            assert_eq!(GoTime::from_raw(raw).and_then(GoTime::printable), None, "{raw:x?}");
        }
    }
}

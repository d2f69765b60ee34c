//! Go's `time.Time`, as it is encoded in entries (storage.md 3.3) and as Go prints it (state-rows.md 1.5).

use std::fmt;

use jiff::Timestamp;
use jiff::tz::Offset;
use serde::{Serialize, Serializer};

/// The number of seconds between Go's epoch, the start of year 1, and the Unix epoch.
pub const GO_TO_UNIX: i64 = 62_135_596_800;

const NANOS_PER_SECOND: i64 = 1_000_000_000;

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
    /// Returns true for Go's zero time, which stands for "not set".
    pub fn is_zero(self) -> bool {
        self.seconds == 0 && self.nanos == 0
    }

    pub fn from_unix_nanos(nanos: i64) -> Self {
        GoTime {
            seconds: nanos.div_euclid(NANOS_PER_SECOND) + GO_TO_UNIX,
            nanos: nanos.rem_euclid(NANOS_PER_SECOND) as u32,
            zone: 0,
        }
    }

    /// Returns the moment in UTC for these Unix seconds. A value that is out of range saturates.
    pub fn from_unix_seconds(seconds: i64) -> Self {
        GoTime { seconds: seconds.saturating_add(GO_TO_UNIX), nanos: 0, zone: 0 }
    }

    /// Returns the Unix time in nanoseconds. A value that is out of range wraps, as in Go.
    pub fn unix_nanos(self) -> i64 {
        self.seconds.wrapping_sub(GO_TO_UNIX).wrapping_mul(NANOS_PER_SECOND).wrapping_add(i64::from(self.nanos))
    }

    /// Returns the moment that is `nanos` later, in the same zone.
    pub fn plus(self, nanos: i64) -> Self {
        let total = i64::from(self.nanos) + nanos.rem_euclid(NANOS_PER_SECOND);
        let seconds =
            self.seconds.saturating_add(nanos.div_euclid(NANOS_PER_SECOND)).saturating_add(total / NANOS_PER_SECOND);
        GoTime { seconds, nanos: (total % NANOS_PER_SECOND) as u32, ..self }
    }

    /// Decodes the time at which an entry was appended. Returns `None` for the zero time, and for bytes that are not a
    /// time.
    pub fn appended_at(raw: &[u8]) -> Option<Timestamp> {
        Self::from_raw(raw).filter(|time| !time.is_zero())?.timestamp()
    }

    /// Decodes 15 or 16 bytes of Go's binary form, or 4, 8 or 12 bytes of a msgpack timestamp. Returns `None` for any
    /// other bytes.
    pub fn from_raw(raw: &[u8]) -> Option<Self> {
        let time = match raw.len() {
            15 | 16 => Self::from_binary(raw)?,
            4 => Self::from_unix_seconds(i64::from(u32::from_be_bytes(raw.try_into().ok()?))),
            8 => {
                // The upper 30 bits are the nanoseconds, and the lower 34 bits are the seconds.
                let bits = u64::from_be_bytes(raw.try_into().ok()?);
                GoTime { nanos: (bits >> 34) as u32, ..Self::from_unix_seconds((bits & 0x3_ffff_ffff) as i64) }
            }
            12 => {
                let (nanos, seconds) = raw.split_at(4);
                let seconds = i64::from_be_bytes(seconds.try_into().ok()?);
                GoTime { nanos: u32::from_be_bytes(nanos.try_into().ok()?), ..Self::from_unix_seconds(seconds) }
            }
            _ => return None,
        };
        (time.nanos < 1_000_000_000).then_some(time)
    }

    /// Decodes the form that Go's `MarshalBinary` writes: a version, the seconds, the nanoseconds, the zone's offset in
    /// minutes and, in version 2, the further seconds of that offset. An offset of -1 minute means UTC.
    fn from_binary(raw: &[u8]) -> Option<Self> {
        if !matches!((raw[0], raw.len()), (1, 15) | (2, 16)) {
            return None;
        }
        let minutes = i16::from_be_bytes(raw[13..15].try_into().ok()?);
        let zone_seconds = raw.get(15).map_or(0, |byte| i32::from(*byte as i8));
        Some(GoTime {
            seconds: i64::from_be_bytes(raw[1..9].try_into().ok()?),
            nanos: u32::from_be_bytes(raw[9..13].try_into().ok()?),
            zone: if minutes == -1 { 0 } else { i32::from(minutes) * 60 + zone_seconds },
        })
    }

    /// Parses a time as Go prints it. Returns `None` for any other text.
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
        // jiff counts the nanoseconds of a moment before 1970 backwards, whereas Go always counts them forwards.
        let nanos = at.as_nanosecond().rem_euclid(NANOS_PER_SECOND.into());
        let seconds = i64::try_from(at.as_nanosecond().div_euclid(NANOS_PER_SECOND.into())).ok()?;
        Some(GoTime { seconds: seconds + GO_TO_UNIX, nanos: u32::try_from(nanos).ok()?, zone })
    }

    /// Encodes the time as version 1 of Go's `MarshalBinary`, which drops the seconds of the zone's offset.
    pub fn to_binary(self) -> [u8; 15] {
        let mut out = [1; 15];
        let minutes = if self.zone == 0 { -1 } else { i16::try_from(self.zone / 60).unwrap_or(-1) };
        out[1..9].copy_from_slice(&self.seconds.to_be_bytes());
        out[9..13].copy_from_slice(&self.nanos.to_be_bytes());
        out[13..].copy_from_slice(&minutes.to_be_bytes());
        out
    }

    /// Returns `None` if the time is outside of jiff's range.
    fn timestamp(self) -> Option<Timestamp> {
        Timestamp::new(self.seconds.checked_sub(GO_TO_UNIX)?, i32::try_from(self.nanos).ok()?).ok()
    }

    /// Returns the wall clock in the stored zone, or `None` outside the years 0 to 9999, which a time in JSON cannot
    /// express.
    fn civil(self) -> Option<jiff::civil::DateTime> {
        let civil = Offset::from_seconds(self.zone).ok()?.to_datetime(self.timestamp()?);
        (0..=9999).contains(&civil.year()).then_some(civil)
    }

    /// Returns this time, or `None` if it cannot be printed, because its year is not 0 to 9999 or its zone's offset is
    /// more than about a day.
    pub fn printable(self) -> Option<Self> {
        self.civil().map(|_| self)
    }
}

impl fmt::Display for GoTime {
    /// Formats the time as Go's JSON does: RFC 3339, without trailing zeros in the fraction, and with `Z` for UTC. A
    /// time that is not [printable](GoTime::printable) is shown as Go's zero time.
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
    fn bytes_that_are_not_a_time_are_refused() {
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

//! `--tz` and `RAFTSCOPE_TZ`: the zone of the times that people type and read.

use std::env;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use raftscope::replay::clock;

use crate::cli::error::CommandError;

const VARIABLE: &str = "RAFTSCOPE_TZ";

/// Sets the zone for the whole process. This runs before clap, which needs the zone to parse other options.
pub fn set(option: Option<&str>) -> Result<(), CommandError> {
    let variable = env::var(VARIABLE).unwrap_or_default();
    let (source, name) = match option {
        Some(name) => ("--tz", name),
        None if variable.is_empty() => return Ok(()),
        None => (VARIABLE, variable.as_str()),
    };
    clock::set_zone(parse(name.trim()).map_err(|text| CommandError::usage(format!("{source}: {text}")))?);
    Ok(())
}

fn parse(name: &str) -> Result<TimeZone, String> {
    if name.eq_ignore_ascii_case("local") {
        let unknown = |_| "the local time zone is unknown; try Europe/Berlin".to_owned();
        return TimeZone::try_system().map(with_true_label).map_err(unknown);
    }
    if let Some(offset) = clock::parse_offset(name) {
        return Ok(TimeZone::fixed(offset));
    }
    if let Ok(zone) = TimeZone::get(name) {
        return Ok(zone);
    }
    const HINT: &str = "try Europe/Berlin, +01:00, UTC or local";
    match TimeZone::posix(name) {
        // In `CET+1`, people mean an hour ahead of something, whereas POSIX means an hour behind UTC.
        Ok(zone) if is_fixed(&zone) && name.contains(['+', '-']) => {
            Err(format!("ambiguous time zone {name:?}; {HINT}"))
        }
        Ok(zone) => Ok(with_true_label(zone)),
        Err(_) => Err(format!("unknown time zone {name:?}; {HINT}")),
    }
}

fn is_fixed(zone: &TimeZone) -> bool {
    zone.following(Timestamp::UNIX_EPOCH).next().is_none()
}

/// A POSIX zone can give any name to any offset: `TZ=UTC+1` is an hour behind UTC, and calls itself UTC. A zone whose
/// name does not come from the time zone database is therefore labelled with its offset, if it has only one.
fn with_true_label(zone: TimeZone) -> TimeZone {
    if zone.iana_name().is_none() && is_fixed(&zone) {
        TimeZone::fixed(zone.to_offset(Timestamp::UNIX_EPOCH))
    } else {
        zone
    }
}

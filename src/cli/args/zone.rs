//! `--tz` and `RAFTSCOPE_TZ`: the zone of the times that people type and read.

use std::env;
use std::ffi::OsString;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use raftscope::error::Error;
use raftscope::replay::clock;

const VARIABLE: &str = "RAFTSCOPE_TZ";

/// Runs before clap, which needs the zone to parse the values of other options.
pub fn set(args: &[OsString]) -> Result<(), Error> {
    let mut words = args.iter().map(|arg| arg.to_string_lossy());
    let mut given = env::var(VARIABLE).ok().filter(|name| !name.is_empty()).map(|name| (VARIABLE, name));
    while let Some(word) = words.next() {
        let name =
            if word == "--tz" { words.next().map(Into::into) } else { word.strip_prefix("--tz=").map(Into::into) };
        given = name.map(|name| ("--tz", name)).or(given);
    }
    let Some((source, name)) = given else { return Ok(()) };
    clock::set_zone(parse(name.trim()).map_err(|text| Error::Usage(format!("{source}: {text}")))?);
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

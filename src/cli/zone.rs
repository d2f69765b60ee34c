//! `--tz` and `RAFTSCOPE_TZ`: the zone of the times that people type and read.

use std::env;
use std::ffi::OsString;

use jiff::fmt::temporal::DateTimeParser;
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
    let zone = match name.to_ascii_lowercase().as_str() {
        "local" => TimeZone::try_system().map_err(|_| "the local time zone is unknown; try Europe/Berlin".to_owned()),
        "utc" | "z" => Ok(TimeZone::UTC),
        _ => (DateTimeParser::new().parse_time_zone(&name))
            .map_err(|_| format!("unknown time zone {name:?}; try Europe/Berlin, +01:00, UTC or local")),
    };
    clock::set_zone(zone.map_err(|text| Error::Usage(format!("{source}: {text}")))?);
    Ok(())
}

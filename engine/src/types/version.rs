//! The version number of a Nomad release.

use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    pub major: u16,
    pub minor: u16,
    pub patch: u16,
}

impl Version {
    /// The newest version whose behaviour is known.
    pub const NEWEST: Version = Version::new(2, 0, 5);

    /// The oldest version whose behaviour is known.
    pub const OLDEST: Version = Version::new(0, 8, 0);

    pub const fn new(major: u16, minor: u16, patch: u16) -> Self {
        Version { major, minor, patch }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

impl Serialize for Version {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no Nomad version; write it like 1.6.2")]
pub struct VersionError(String);

impl FromStr for Version {
    type Err = VersionError;

    /// Parses a version such as `1.6.2`, `v1.6.2`, `1.6.2+ent` or `1.6.2-rc1`.
    fn from_str(text: &str) -> Result<Self, VersionError> {
        let plain = text.strip_prefix('v').unwrap_or(text);
        let plain = plain.split(['-', '+']).next().unwrap_or_default();
        let numbers: Vec<Option<u16>> = plain.split('.').map(|part| part.parse().ok()).collect();
        match numbers[..] {
            [Some(major), Some(minor), Some(patch)] => Ok(Version::new(major, minor, patch)),
            _ => Err(VersionError(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Version;

    #[test]
    fn prefixes_and_suffixes_are_ignored() {
        assert_eq!("v1.10.9+ent".parse(), Ok(Version::new(1, 10, 9)));
        assert_eq!("2.0.0-beta.1".parse(), Ok(Version::new(2, 0, 0)));
        for bad in ["", "1", "1.2", "1.2.3.4", "a.b.c", "1.-2.3", "1.+2.3"] {
            assert!(bad.parse::<Version>().is_err(), "{bad}");
        }
    }
}

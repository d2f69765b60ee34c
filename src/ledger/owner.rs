//! Finds the names of the cluster and the server that a log belongs to. They label the rows and files of an export.

use std::fmt;
use std::path::{Component, Path};
use std::str::FromStr;

use crate::fsm::state::State;

/// A name has at most this many bytes, so that two names and an extension fit into a file name on every system.
const LONGEST: usize = 100;

/// Nomad's own folders, and those in which systems keep data, have the same names on every server.
const COMMON: &str = "raft server wal snapshots state data nomad opt var lib srv usr etc mnt media tmp home root private \
                      alloc local";

/// These extensions of evidence are no part of a name.
const ENDINGS: [&str; 12] =
    [".gz", ".tgz", ".xz", ".zst", ".tar", ".snap", ".json", ".ndjson", ".db", ".bin", ".wal", ".raft"];

/// The name of a cluster or a server. It has letters, digits, `.`, `-` and `_`. It begins with a letter or a digit,
/// because Spark, Hive and Trino skip files that begin otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerName(String);

impl FromStr for OwnerName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let fits = text.len() <= LONGEST
            && text.starts_with(char::is_alphanumeric)
            && text.chars().all(|c| c.is_alphanumeric() || ".-_".contains(c));
        let rule = "a name has letters, digits, `.`, `-` and `_`, begins with a letter or digit, and has at most";
        if fits { Ok(OwnerName(text.to_owned())) } else { Err(format!("{rule} {LONGEST} bytes")) }
    }
}

impl fmt::Display for OwnerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl OwnerName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogOwner {
    pub cluster: OwnerName,
    pub server: OwnerName,
}

/// Guesses the cluster and the server from a path, because the evidence of several servers is mostly kept in a folder
/// for each. It returns `prod` and `s1` for `prod/s1/server/raft`, and for `prod/s1.tar.gz`.
pub fn hint(path: &Path) -> [Option<OwnerName>; 2] {
    if path == Path::new("-") {
        return [None, None];
    }
    // Links are resolved only if the path has `..`, because the names that somebody typed say more.
    let goes_up = path.components().any(|part| part == Component::ParentDir);
    let path =
        if goes_up { path.canonicalize() } else { std::path::absolute(path) }.unwrap_or_else(|_| path.to_owned());
    let parts: Vec<&str> = path
        .components()
        .filter_map(|part| match part {
            Component::Normal(part) => part.to_str(),
            _ => None,
        })
        .collect();
    let mut names = Vec::new();
    for (position, part) in parts.iter().enumerate() {
        let is_folder_of_snapshot = parts[..position].last() == Some(&"snapshots");
        let is_last = position + 1 == parts.len();
        if !is_folder_of_snapshot
            && let Some(name) = distinctive_name(if is_last { without_endings(part) } else { part })
        {
            names.push(name);
        }
    }
    let server = names.pop();
    [names.pop(), server]
}

/// Returns the ID that a cluster gave itself, or `None` if the state has no ID in the form that Nomad makes.
pub fn cluster_id(state: &State) -> Option<OwnerName> {
    let id = state.cluster_id()?;
    let is_uuid = id.len() == 36 && id.bytes().all(|b| b.is_ascii_hexdigit() || b == b'-');
    if is_uuid { id.parse().ok() } else { None }
}

fn distinctive_name(part: &str) -> Option<OwnerName> {
    if COMMON.split(' ').any(|common| common == part) { None } else { part.parse().ok() }
}

fn without_endings(mut part: &str) -> &str {
    while let Some(stem) = ENDINGS.iter().find_map(|ending| part.strip_suffix(ending)) {
        part = stem;
    }
    part
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folder_of_a_server_gives_its_name_but_common_folders_do_not() {
        for path in [
            "/evidence/prod-eu/s1/server/raft",
            "/evidence/prod-eu/s1.tar.gz",
            "/evidence/prod-eu/s1/raft/snapshots/2-1560-1610940918123/state.bin",
        ] {
            assert_eq!(hint(Path::new(path)), ["prod-eu", "s1"].map(|name| name.parse().ok()), "{path}");
        }
        for path in ["/opt/nomad/data/server/raft", "/var/lib/nomad/server/raft/raft.db", "/", "-"] {
            assert_eq!(hint(Path::new(path)), [None, None], "{path}");
        }
    }

    #[test]
    fn a_name_must_suit_the_file_names_that_query_engines_read() {
        for good in ["global", "eu-west_1", "nomad-1.eu.example.com", "7", "münchen"] {
            assert!(good.parse::<OwnerName>().is_ok(), "{good}");
        }
        for bad in ["", ".hidden", "_temporary", "a/b", "..", "a b", "a\u{1b}[2J", "a=b", &"a".repeat(101)] {
            assert!(bad.parse::<OwnerName>().is_err(), "{bad}");
        }
    }
}

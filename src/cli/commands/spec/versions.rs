//! Lists the versions of a job, for somebody who has asked for one that the evidence lacks.

use std::collections::BTreeSet;

/// This many consecutive numbers, or more, are written as a range.
const SHORTEST_RANGE: usize = 4;

/// Returns a clause such as `its versions are 0, 3 to 8 and 12`, or `None` if there is no version.
pub fn hint(versions: &BTreeSet<u64>) -> Option<String> {
    let versions: Vec<u64> = versions.iter().copied().collect();
    let mut parts = Vec::new();
    for consecutive in versions.chunk_by(|a, b| b - a == 1) {
        match consecutive {
            [first, .., last] if consecutive.len() >= SHORTEST_RANGE => parts.push(format!("{first} to {last}")),
            _ => parts.extend(consecutive.iter().map(u64::to_string)),
        }
    }
    match parts.as_slice() {
        [] => None,
        [version] if versions.len() == 1 => Some(format!("its only version here is {version}")),
        [range] => Some(format!("its versions are {range}")),
        [earlier @ .., last] => Some(format!("its versions are {} and {last}", earlier.join(", "))),
    }
}

//! Reads the ID of a service registration, which is all that the request for its deletion has.
//!
//! A client writes `_nomad-task-ALLOCATION-OWNER-SERVICE-PORT`. The owner is the name of a task, or `group-` and the
//! name of a group. The label of the port can be empty.

const UUID_LENGTH: usize = 36;
/// An ID with more dashes than this has too many readings to say anything.
const MOST_DASHES: usize = 12;

/// Returns the ID of the allocation, and the rest of the registration's ID after it.
fn split_at_alloc(registration: &str) -> Option<(&str, &str)> {
    registration.strip_prefix("_nomad-task-")?.split_at_checked(UUID_LENGTH)
}

/// Returns the ID of the allocation that made the registration.
pub fn registered_alloc(registration: &str) -> Option<&str> {
    split_at_alloc(registration).map(|(alloc, _)| alloc)
}

/// Returns each name that the service can have. There are several if one of the names in the ID contains a dash.
pub fn possible_service_names(registration: &str) -> Vec<&str> {
    let Some((_, rest)) = split_at_alloc(registration) else { return Vec::new() };
    let Some(names) = rest.strip_prefix("-group-").or(rest.strip_prefix('-')) else { return Vec::new() };
    let dashes: Vec<_> = names.match_indices('-').map(|(position, _)| position).collect();
    if dashes.len() > MOST_DASHES {
        return Vec::new();
    }
    let mut readings = Vec::new();
    for (count, start) in dashes.iter().enumerate() {
        readings.extend(dashes.iter().skip(count + 1).filter_map(|end| names.get(start + 1..*end)));
    }
    readings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_lies_between_its_owner_and_its_port() {
        let names = |rest: &str| possible_service_names(&format!("_nomad-task-{:036}-{rest}", 0)).join(" ");
        assert_eq!(names("group-main-rates-http"), "rates");
        assert_eq!(names("app-rates-"), "rates");
        assert_eq!(names("group-main-old-rates-http"), "old old-rates rates");
        assert_eq!(names("rates"), "");
    }
}

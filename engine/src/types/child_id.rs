//! Reads the ID that Nomad gives to the child of a periodic or parameterized job.
//!
//! A periodic launch is `PARENT/periodic-TIME`. A dispatch is `PARENT/dispatch-TIME-RANDOM`, or
//! `PARENT/dispatch-PREFIX-TIME-RANDOM` with `-id-prefix-template`. Both the parent and the prefix can contain digits,
//! hyphens and slashes, so the ID is read from its end. A dispatched job can itself be periodic.

/// The number of hexadecimal digits at the end of a dispatched child's ID.
const RANDOM_DIGITS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LaunchKind {
    Periodic,
    Dispatch,
}

impl LaunchKind {
    /// Returns the text that follows the parent's ID.
    fn marker(self) -> &'static str {
        match self {
            LaunchKind::Periodic => "/periodic-",
            LaunchKind::Dispatch => "/dispatch-",
        }
    }

    /// Reads the time from the text after the marker.
    fn launch_second(self, rest: &str) -> Option<i64> {
        let digits = match self {
            LaunchKind::Periodic => rest,
            LaunchKind::Dispatch => {
                let (rest, random) = rest.rsplit_once('-')?;
                if random.len() != RANDOM_DIGITS || !random.bytes().all(|byte| byte.is_ascii_hexdigit()) {
                    return None;
                }
                rest.rsplit('-').next()?
            }
        };
        digits.parse().ok()
    }
}

/// The parts of a child's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChildId<'a> {
    pub parent: &'a str,
    /// The ID without the parent's, such as `periodic-1610940918`.
    pub name: &'a str,
    pub kind: LaunchKind,
    /// The time of the launch in Unix seconds. An ID that somebody typed can lack it.
    pub launch_second: Option<i64>,
}

impl<'a> ChildId<'a> {
    /// Returns `None` unless the ID has the form of a child's. If it has several readings, the longest parent wins.
    pub fn parse(id: &'a str) -> Option<Self> {
        let is_untimed_launch = |child: &ChildId<'_>| !child.name.contains('/');
        let timed = ChildId::readings(id).find(|child| child.launch_second.is_some());
        timed.or_else(|| ChildId::readings(id).find(is_untimed_launch))
    }

    /// Reads the ID of a job whose ParentID is known. Returns `None` if that parent cannot have launched the job.
    pub fn with_parent(id: &'a str, parent: &str) -> Option<Self> {
        ChildId::readings(id).find(|child| child.parent == parent)
    }

    /// Returns every way to split the ID, beginning with the longest parent. There are several if the parent's ID or
    /// the prefix contains `/dispatch-` or `/periodic-`.
    pub fn readings(id: &'a str) -> impl Iterator<Item = ChildId<'a>> {
        id.rmatch_indices('/').filter_map(|(slash, _)| {
            let (parent, suffix) = id.split_at(slash);
            [LaunchKind::Periodic, LaunchKind::Dispatch].into_iter().find_map(|kind| {
                let launch_second = kind.launch_second(suffix.strip_prefix(kind.marker())?);
                Some(ChildId { parent, name: suffix.strip_prefix('/')?, kind, launch_second })
            })
        })
    }

    /// Returns the ID of the job that a user registered: the ID itself, its parent, or the parent of that one.
    pub fn root(id: &str) -> &str {
        let mut root = id;
        while let Some(child) = ChildId::parse(root) {
            root = child.parent;
        }
        root
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_parent_and_the_time() {
        for (id, parent, second) in [
            ("cron/periodic-1610940918", "cron", Some(1610940918)),
            ("etl/dispatch-1798566584-c0c9ab41", "etl", Some(1798566584)),
            ("etl/dispatch-eu-1798566584-c0c9ab41", "etl", Some(1798566584)),
            ("etl/dispatch-2027-01-1798566584-12345678", "etl", Some(1798566584)),
            ("etl/dispatch-feature/login-1798566584-c0c9ab41", "etl", Some(1798566584)),
            ("etl/dispatch-a/periodic-7-1798566584-c0c9ab41", "etl", Some(1798566584)),
            ("team/etl/dispatch-1798566584-c0c9ab41", "team/etl", Some(1798566584)),
            ("etl/dispatch-a/b-1798566584-c0c9ab41/periodic-17", "etl/dispatch-a/b-1798566584-c0c9ab41", Some(17)),
            ("etl/dispatch-1", "etl", None),
        ] {
            let child = ChildId::parse(id).unwrap();
            assert_eq!((child.parent, child.launch_second), (parent, second), "{id}");
            assert_eq!(format!("{parent}/{}", child.name), id);
        }
    }

    #[test]
    fn other_jobs_are_not_children() {
        for id in ["etl", "team/etl", "dispatch-1798566584-c0c9ab41", "team/dispatch-center/web"] {
            assert_eq!(ChildId::parse(id), None, "{id}");
        }
    }

    #[test]
    fn a_known_parent_decides_between_readings() {
        let id = "etl/dispatch-a/dispatch-b-1798566584-c0c9ab41";
        assert_eq!(ChildId::parse(id).unwrap().parent, "etl/dispatch-a");
        assert_eq!(ChildId::with_parent(id, "etl").unwrap().launch_second, Some(1798566584));
        assert_eq!(ChildId::with_parent(id, "et"), None);
        assert_eq!(ChildId::root("etl/dispatch-a/b-1798566584-c0c9ab41/periodic-17"), "etl");
    }
}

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
    /// Returns the text that follows the parent's ID and a slash.
    fn marker(self) -> &'static str {
        match self {
            LaunchKind::Periodic => "periodic-",
            LaunchKind::Dispatch => "dispatch-",
        }
    }

    /// Returns the kind of a child's [`name`](ChildId::name). The beginning of the name is enough.
    pub fn of_name(name: &str) -> Option<Self> {
        [LaunchKind::Periodic, LaunchKind::Dispatch].into_iter().find(|kind| name.starts_with(kind.marker()))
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
    /// Returns `None` unless the ID has the form of a child's ID. If it can be split in several ways, a split with a
    /// launch time is preferred, and then the one with the longest parent.
    pub fn parse(id: &'a str) -> Option<Self> {
        let timed = ChildId::readings(id).find(|child| child.launch_second.is_some());
        timed.or_else(|| ChildId::readings(id).find(ChildId::is_whole_name))
    }

    /// Returns true if `name` can be the name of a single child. Only the prefix of a dispatch can put a slash into a
    /// name, and such a name has a launch time. Any other slash belongs to a later generation, or to a job that is not
    /// a child.
    fn is_whole_name(&self) -> bool {
        self.launch_second.is_some() || !self.name.contains('/')
    }

    /// Returns true if `parent` can have launched this job itself, and not through one of its children.
    pub fn is_child_of(id: &str, parent: &str) -> bool {
        id.starts_with(parent) && ChildId::with_parent(id, parent).is_some_and(|child| child.is_whole_name())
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
            let name = suffix.strip_prefix('/')?;
            let kind = LaunchKind::of_name(name)?;
            let launch_second = kind.launch_second(name.strip_prefix(kind.marker())?);
            Some(ChildId { parent, name, kind, launch_second })
        })
    }

    /// Returns the parent that an ID names, for a job whose ParentID is not at hand.
    pub fn parent_of(id: &str) -> Option<&str> {
        Some(ChildId::parse(id)?.parent)
    }

    /// Returns true if the text can be a child's ID, or the beginning of one that reaches past the parent.
    pub fn can_begin_with(text: &str) -> bool {
        ChildId::readings(text).next().is_some()
    }

    /// Returns the time for which a periodic job launched this child, in Unix seconds. A dispatch has no such time.
    pub fn scheduled_second(self) -> Option<i64> {
        match self.kind {
            LaunchKind::Periodic => self.launch_second,
            LaunchKind::Dispatch => None,
        }
    }

    /// Returns the ID of the job that a user registered, by going from each child to its parent.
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
    fn only_a_periodic_launch_has_a_scheduled_time() {
        let second = |id| ChildId::parse(id).unwrap().scheduled_second();
        assert_eq!(second("etl/dispatch-a/b-1798566584-c0c9ab41/periodic-17"), Some(17));
        assert_eq!(second("etl/dispatch-a/periodic-7-1798566584-12345678"), None);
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
        assert!(ChildId::is_child_of(id, "etl") && !ChildId::is_child_of(&format!("{id}/periodic-17"), "etl"));
        assert_eq!(ChildId::root("etl/dispatch-a/b-1798566584-c0c9ab41/periodic-17"), "etl");
    }
}

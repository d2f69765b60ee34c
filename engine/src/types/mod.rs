//! This module defines the small types that all other modules share.
//!
//! This file has raft's indexes and terms, and the names of jobs. `child_id` reads the ID of a launched job, `version`
//! represents Nomad releases, `suggest` finds hints for mistyped words, and `text` shortens text for display. `table`
//! lists the tables of Nomad's state, and `shapes` its structs.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::Deref;
use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize, Serializer};

mod child_id;
pub(crate) mod shapes;
pub mod suggest;
pub(crate) mod table;
pub mod text;
mod version;

#[doc(hidden)]
pub use child_id::{ChildId, LaunchKind};
pub use version::Version;

/// The index of an entry in a raft log. Entries are counted from 1, and 0 stands for "before the first entry".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Index(pub u64);

/// A raft term. Terms are counted from 1, and 0 stands for "not known".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Term(pub u64);

/// The first and the last index of a range, or `None` if it is empty.
pub type IndexSpan = Option<(Index, Index)>;

/// The index of an entry, and its term.
pub type Position = (Index, Term);

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Index {
    /// Returns the index after this one. It saturates at the largest index.
    pub fn next(self) -> Self {
        Index(self.0.saturating_add(1))
    }

    /// Returns the index before this one. It saturates at 0.
    pub fn prev(self) -> Self {
        Index(self.0.saturating_sub(1))
    }
}

/// The namespace and the ID of a job. Both are case-sensitive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JobName {
    pub namespace: Arc<str>,
    /// The job's ID. A child's ID has the form `<parent>/periodic-<unix>` or `<parent>/dispatch-…`.
    pub id: Arc<str>,
}

/// The name of a job, as a key for maps and sets.
///
/// Keys are ordered by the bytes of the namespace and then of the ID, as Nomad orders its rows (state-rows.md 2). A key
/// cannot be changed, because its hash is computed only once. A replay looks up each name dozens of times.
#[derive(Clone, Deserialize)]
#[serde(from = "JobName")]
pub struct JobKey {
    name: JobName,
    hash: u64,
}

impl JobKey {
    /// Returns the job that launched this one, if the ID has the form that Nomad gives to children.
    #[doc(hidden)]
    pub fn parent_by_name(&self) -> Option<JobKey> {
        Some(JobKey::new(self.namespace.clone(), ChildId::parent_of(&self.id)?))
    }

    pub fn new(namespace: impl Into<Arc<str>>, id: impl Into<Arc<str>>) -> Self {
        JobName { namespace: namespace.into(), id: id.into() }.into()
    }

    /// Returns the key of a job that a request names. An empty namespace means the default one.
    #[doc(hidden)]
    pub fn canonical(namespace: &str, id: &str) -> Self {
        JobKey::new(if namespace.is_empty() { "default" } else { namespace }, id)
    }
}

impl From<JobName> for JobKey {
    fn from(name: JobName) -> Self {
        // Each process has its own seed, so that nobody can craft names whose hashes collide.
        static SEED: LazyLock<foldhash::fast::RandomState> = LazyLock::new(Default::default);
        let hash = SEED.hash_one((&*name.namespace, &*name.id));
        JobKey { name, hash }
    }
}

impl Deref for JobKey {
    type Target = JobName;

    fn deref(&self) -> &JobName {
        &self.name
    }
}

impl PartialEq for JobKey {
    fn eq(&self, other: &Self) -> bool {
        // Equal strings usually share one allocation.
        let same = |a: &Arc<str>, b: &Arc<str>| Arc::ptr_eq(a, b) || a == b;
        self.hash == other.hash && same(&self.id, &other.id) && same(&self.namespace, &other.namespace)
    }
}

impl Eq for JobKey {}

impl Hash for JobKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

impl PartialOrd for JobKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for JobKey {
    fn cmp(&self, other: &Self) -> Ordering {
        if Arc::ptr_eq(&self.namespace, &other.namespace) {
            return if Arc::ptr_eq(&self.id, &other.id) { Ordering::Equal } else { self.id.cmp(&other.id) };
        }
        self.name.cmp(&other.name)
    }
}

impl Serialize for JobKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.name.serialize(serializer)
    }
}

impl fmt::Debug for JobKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

impl fmt::Display for JobKey {
    /// Formats the key as `namespace/id`, as the recordings do.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.id)
    }
}

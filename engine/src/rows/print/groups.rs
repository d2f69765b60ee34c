//! Caches the drafts of task groups, so that equal groups are converted to JSON only once.
//!
//! Task groups make up most of a job, and the job's children, versions and allocations repeat them. A row is therefore
//! built with null in place of its groups, and the cached draft (see `draft.rs`) is inserted there.
//!
//! The cache's key contains the groups' msgpack. Go writes the keys of a map in random order, so equal groups can have
//! different bytes. Each draft is therefore stored under the bytes with sorted maps. An *alias* stores it again under
//! the bytes as they were written, so that the next lookup of those bytes need not sort them.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, PoisonError, RwLock};

use foldhash::fast::RandomState;

use super::draft::{Draft, DraftWriter, Graft};
use super::sorted::with_sorted_maps;
use crate::entry::redact::Secrecy;
use crate::evidence::msgpack::Reader;
use crate::fsm::row::{JobDefaults, Origin, TaskGroup};
use crate::rows::bodies::{Body, object};
use crate::rows::{Bodies, Row, RowError, StateRow, canonical, job};

const TASK_GROUPS: &str = "TaskGroups";

/// The cache is emptied when it exceeds this size, in bytes.
const CAPACITY: usize = 16 << 20;

/// Task groups are not cached if their msgpack has more bytes than this.
const MAX_GROUPS_SIZE: usize = CAPACITY / 16;

/// Aliases are added only while the cache is smaller than this, because maps can be written in very many orders.
const ROOM_FOR_ALIASES: usize = CAPACITY / 4;

/// Everything that printed task groups depend on, except for [`GroupsDraft::only_for`].
#[derive(Clone, PartialEq, Eq, Hash)]
struct GroupsKey {
    msgpack: Vec<u8>,
    namespace: String,
    job_type: String,
    defaults: Option<JobDefaults>,
    counts: Vec<i64>,
}

struct GroupsDraft {
    draft: Draft,
    /// The job's ID and name, if the defaults may have written them into the groups. No other job can use such a draft.
    only_for: Option<[String; 2]>,
}

impl GroupsDraft {
    fn fits(&self, id_and_name: [&str; 2]) -> bool {
        self.only_for.as_ref().is_none_or(|only_for| *only_for == id_and_name)
    }
}

/// The task groups that [`GroupCache::split`] took out of a row.
pub(super) struct SharedGroups {
    groups: Arc<GroupsDraft>,
    /// The keys that lead from the row to its task groups.
    path: &'static [&'static str],
}

impl SharedGroups {
    pub fn graft_into<'r>(&'r self, row: &'r Row) -> Option<Graft<'r>> {
        let placeholder = self.path.iter().try_fold(row, |row, key| row.get(key))?;
        Some(Graft { placeholder, draft: &self.groups.draft })
    }
}

#[derive(Default)]
struct CachedGroups {
    drafts: HashMap<GroupsKey, Arc<GroupsDraft>, RandomState>,
    size: usize,
}

pub(super) struct GroupCache {
    is_hiding: bool,
    cached: RwLock<CachedGroups>,
}

impl GroupCache {
    pub fn new(is_hiding: bool) -> Self {
        GroupCache { is_hiding, cached: RwLock::default() }
    }

    /// Builds a row with null for its task groups, and finds their draft. Returns `None` if the cache does not apply or
    /// the row cannot be read. The caller then builds the whole row, which reports any error.
    pub fn split(&self, row: &StateRow, bodies: &dyn Bodies) -> Option<(Row, SharedGroups)> {
        match row {
            StateRow::Job(job) | StateRow::JobVersion(_, job) if job::changes_only_counts(job) => {
                let without_groups = WithoutField::new(bodies, job.origin, TASK_GROUPS)?;
                let row = row.build(&without_groups).ok()?;
                let groups = self.find_or_draft(&without_groups, &row, job.defaults, &job.groups)?;
                Some((row, SharedGroups { groups, path: &[TASK_GROUPS] }))
            }
            StateRow::Alloc(alloc) => {
                // In a snapshot, the job is inside the allocation. If the allocation is read first, that read serves
                // both.
                bodies.body(alloc.origin).ok()?;
                let without_groups = WithoutField::new(bodies, alloc.job.as_ref()?.origin, TASK_GROUPS)?;
                let row = row.build(&without_groups).ok()?;
                let groups = self.find_or_draft(&without_groups, &row["Job"], alloc.job_defaults, &[])?;
                Some((row, SharedGroups { groups, path: &["Job", TASK_GROUPS] }))
            }
            _ => None,
        }
    }

    /// Returns the draft of a job's task groups, and adds it to the cache if it is new. `job_row` is the job without
    /// its groups, and `stored_groups` is what the state holds of them.
    fn find_or_draft(
        &self,
        without_groups: &WithoutField<'_>,
        job_row: &Row,
        defaults: Option<JobDefaults>,
        stored_groups: &[TaskGroup],
    ) -> Option<Arc<GroupsDraft>> {
        let mut key = GroupsKey {
            msgpack: without_groups.removed_value().filter(|value| value.len() <= MAX_GROUPS_SIZE)?.to_vec(),
            namespace: job_row.text("Namespace").to_owned(),
            job_type: job_row.text("Type").to_owned(),
            defaults,
            counts: stored_groups.iter().map(|group| group.count).collect(),
        };
        let id_and_name = [job_row.text("ID"), job_row.text("Name")];
        let mut cached = self.get(&key);
        if cached.is_none() {
            let as_written = key.clone();
            key.msgpack = with_sorted_maps(&key.msgpack)?;
            cached = self.get(&key);
            if let Some(groups) = &cached
                && groups.only_for.is_none()
            {
                self.insert_alias(as_written, groups.clone());
            }
        }
        if let Some(groups) = cached
            && groups.fits(id_and_name)
        {
            return Some(groups);
        }

        let mut whole_job = object(without_groups.bodies, "Job", Some(without_groups.origin)).ok()?;
        let mut only_for = None;
        if let Some(defaults) = defaults {
            if canonical::groups_may_name_job(&whole_job) {
                only_for = Some(id_and_name.map(str::to_owned));
            }
            canonical::job(&mut whole_job, defaults);
        }
        job::overlay_groups(&mut whole_job, stored_groups);
        let (secrecy, _form) = Secrecy::ROW.value(TASK_GROUPS.as_bytes());
        let mut writer = DraftWriter::new(self.is_hiding, None);
        writer.value(&whole_job[TASK_GROUPS], secrecy);
        let groups = Arc::new(GroupsDraft { draft: writer.finish(), only_for });
        self.insert(key, groups.clone());
        Some(groups)
    }

    fn get(&self, key: &GroupsKey) -> Option<Arc<GroupsDraft>> {
        self.cached.read().unwrap_or_else(PoisonError::into_inner).drafts.get(key).cloned()
    }

    /// Adds another key for a draft that is already in the cache.
    fn insert_alias(&self, key: GroupsKey, groups: Arc<GroupsDraft>) {
        let mut cached = self.cached.write().unwrap_or_else(PoisonError::into_inner);
        if cached.size < ROOM_FOR_ALIASES {
            cached.size += key.msgpack.len();
            cached.drafts.insert(key, groups);
        }
    }

    fn insert(&self, key: GroupsKey, groups: Arc<GroupsDraft>) {
        let mut cached = self.cached.write().unwrap_or_else(PoisonError::into_inner);
        if cached.size > CAPACITY {
            *cached = CachedGroups::default();
        }
        cached.size += key.msgpack.len() + groups.draft.size();
        cached.drafts.insert(key, groups);
    }
}

/// Wraps a source of bodies, and replaces one field of the struct at `origin` with nil.
struct WithoutField<'b> {
    bodies: &'b dyn Bodies,
    origin: Origin,
    /// The buffer that contains the original struct.
    whole: Arc<[u8]>,
    /// The range of the field's value in `whole`.
    value: Range<usize>,
    /// A copy of the struct with nil in the field.
    rest: Body,
}

impl<'b> WithoutField<'b> {
    /// Returns `None` if the struct lacks the field or cannot be read.
    fn new(bodies: &'b dyn Bodies, origin: Origin, field: &str) -> Option<Self> {
        const NIL: &[u8] = &[0xc0];
        let Body { bytes: whole, offset } = bodies.body(origin).ok()?;
        let mut reader = Reader::at(&whole, offset);
        let mut value = None;
        reader
            .fields(|key, reader| {
                let start = reader.position();
                reader.skip()?;
                if key == field.as_bytes() {
                    value = Some(start..reader.position());
                }
                Ok(())
            })
            .ok()?;
        let value = value?;
        let rest = [reader.between(offset, value.start), NIL, reader.between(value.end, reader.position())].concat();
        Some(WithoutField { bodies, origin, whole, value, rest: Body { bytes: rest.into(), offset: 0 } })
    }

    fn removed_value(&self) -> Option<&[u8]> {
        self.whole.get(self.value.clone())
    }
}

impl Bodies for WithoutField<'_> {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        if origin == self.origin { Ok(self.rest.clone()) } else { self.bodies.body(origin) }
    }
}

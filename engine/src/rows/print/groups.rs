//! Drafts equal task groups once. They make up most of a job, and its children, versions and allocations repeat them.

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

/// The cache starts over at this size, in bytes.
const CAPACITY: usize = 16 << 20;

/// Larger task groups are not cached, in bytes of msgpack.
const LARGEST: usize = CAPACITY / 16;

/// Further orders of maps are added only while the cache is smaller than this, because there can be very many.
const ROOM_FOR_ORDERS: usize = CAPACITY / 4;

/// Everything that printed task groups depend on, except for [`GroupsDraft::only_for`].
#[derive(Clone, PartialEq, Eq, Hash)]
struct GroupsKey {
    /// The cache has each draft with sorted maps, and in some of the orders in which they were written.
    msgpack: Vec<u8>,
    namespace: String,
    job_type: String,
    defaults: Option<JobDefaults>,
    counts: Vec<i64>,
}

struct GroupsDraft {
    draft: Draft,
    /// The job's ID and name, if the defaults wrote them into the groups.
    only_for: Option<[String; 2]>,
}

/// The task groups that [`GroupCache::split`] took out of a row.
pub(super) struct SharedGroups {
    groups: Arc<GroupsDraft>,
    /// The keys that lead to them from the row.
    path: &'static [&'static str],
}

impl SharedGroups {
    pub fn graft_into<'r>(&'r self, row: &'r Row) -> Option<Graft<'r>> {
        let null = self.path.iter().try_fold(row, |row, key| row.get(key))?;
        Some(Graft { null, draft: &self.groups.draft })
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

    /// Builds a row with null for its task groups, and finds their draft. `None` if the row has to be built whole, which
    /// also reports any error.
    pub fn split(&self, row: &StateRow, bodies: &dyn Bodies) -> Option<(Row, SharedGroups)> {
        match row {
            StateRow::Job(job) | StateRow::JobVersion(_, job) if job::changes_only_counts(job) => {
                let cut = WithoutField::new(bodies, job.origin, TASK_GROUPS)?;
                let row = row.build(&cut).ok()?;
                let groups = self.groups(&cut, &row, job.defaults, &job.groups)?;
                Some((row, SharedGroups { groups, path: &[TASK_GROUPS] }))
            }
            StateRow::Alloc(alloc) => {
                // In a snapshot the job is inside the allocation, so reading that first serves both.
                bodies.body(alloc.origin).ok()?;
                let cut = WithoutField::new(bodies, alloc.job.as_ref()?.origin, TASK_GROUPS)?;
                let row = row.build(&cut).ok()?;
                let groups = self.groups(&cut, &row["Job"], alloc.job_defaults, &[])?;
                Some((row, SharedGroups { groups, path: &["Job", TASK_GROUPS] }))
            }
            _ => None,
        }
    }

    /// `head` is the job without its groups, and `known` is what the state holds of them.
    fn groups(
        &self,
        cut: &WithoutField<'_>,
        head: &Row,
        defaults: Option<JobDefaults>,
        known: &[TaskGroup],
    ) -> Option<Arc<GroupsDraft>> {
        let mut key = GroupsKey {
            msgpack: cut.value().filter(|value| value.len() <= LARGEST)?.to_vec(),
            namespace: head.text("Namespace").to_owned(),
            job_type: head.text("Type").to_owned(),
            defaults,
            counts: known.iter().map(|group| group.count).collect(),
        };
        let names = [head.text("ID"), head.text("Name")];
        let mut cached = self.get(&key);
        if cached.is_none() {
            let as_written = key.clone();
            key.msgpack = with_sorted_maps(&key.msgpack)?;
            cached = self.get(&key);
            if let Some(groups) = cached.as_ref().filter(|groups| groups.only_for.is_none()) {
                self.insert_order(as_written, groups.clone());
            }
        }
        if let Some(groups) = cached.filter(|groups| groups.only_for.as_ref().is_none_or(|own| *own == names)) {
            return Some(groups);
        }

        let mut whole = object(cut.bodies, "Job", Some(cut.origin)).ok()?;
        let mut only_for = None;
        if let Some(defaults) = defaults {
            only_for = canonical::groups_may_name_job(&whole).then(|| names.map(str::to_owned));
            canonical::job(&mut whole, defaults);
        }
        job::overlay_groups(&mut whole, known);
        let mut writer = DraftWriter::new(self.is_hiding, None);
        writer.value(&whole[TASK_GROUPS], Secrecy::ROW.value(TASK_GROUPS.as_bytes()).0);
        let groups = Arc::new(GroupsDraft { draft: writer.finish(), only_for });
        self.insert(key, groups.clone());
        Some(groups)
    }

    fn get(&self, key: &GroupsKey) -> Option<Arc<GroupsDraft>> {
        self.cached.read().unwrap_or_else(PoisonError::into_inner).drafts.get(key).cloned()
    }

    /// Adds a key for a draft that the cache has with another order of its maps.
    fn insert_order(&self, key: GroupsKey, groups: Arc<GroupsDraft>) {
        let mut cached = self.cached.write().unwrap_or_else(PoisonError::into_inner);
        if cached.size < ROOM_FOR_ORDERS {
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

/// Bodies in which one field of the struct at `origin` is nil.
struct WithoutField<'b> {
    bodies: &'b dyn Bodies,
    origin: Origin,
    whole: Arc<[u8]>,
    /// The field's value in `whole`.
    value: Range<usize>,
    rest: Body,
}

impl<'b> WithoutField<'b> {
    /// `None` if the struct lacks the field or cannot be read.
    fn new(bodies: &'b dyn Bodies, origin: Origin, field: &str) -> Option<Self> {
        const NIL: &[u8] = &[0xc0];
        let Body { bytes: whole, offset } = bodies.body(origin).ok()?;
        let mut reader = Reader::at(&whole, offset);
        let mut value = None;
        let read = reader.fields(|key, reader| {
            let start = reader.position();
            reader.skip()?;
            if key == field.as_bytes() {
                value = Some(start..reader.position());
            }
            Ok(())
        });
        let value = read.ok().and(value)?;
        let rest = [reader.between(offset, value.start), NIL, reader.between(value.end, reader.position())].concat();
        Some(WithoutField { bodies, origin, whole, value, rest: Body { bytes: rest.into(), offset: 0 } })
    }

    fn value(&self) -> Option<&[u8]> {
        self.whole.get(self.value.clone())
    }
}

impl Bodies for WithoutField<'_> {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        if origin == self.origin { Ok(self.rest.clone()) } else { self.bodies.body(origin) }
    }
}

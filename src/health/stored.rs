//! Reads the parts of rows that the state leaves in the log or the snapshot.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;

use super::needs::JobNeeds;
use crate::entry::body::details::JobDetails;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::fsm::row::Origin;
use crate::rows::bodies::Body;
use crate::rows::{Bodies, Row, RowError, canonical};

pub struct StoredValues<'b> {
    bodies: &'b dyn Bodies,
    jobs: RefCell<HashMap<Origin, Rc<Row>>>,
    /// For each job, the groups whose reschedule policy is unlimited.
    unlimited_groups: RefCell<HashMap<Origin, Vec<String>>>,
    has_failed: Cell<bool>,
}

/// Empty if it cannot be read.
pub struct StoredValue(Option<Body>);

impl StoredValue {
    pub fn read<'v, T: Wire<'v> + Default>(&'v self) -> T {
        self.0.as_ref().map(|body| read_at(&body.bytes, body.offset as u64)).unwrap_or_default()
    }
}

pub fn read_at<'v, T: Wire<'v> + Default>(data: &'v [u8], offset: u64) -> T {
    T::read(&mut Reader::at(data, usize::try_from(offset).unwrap_or(usize::MAX))).unwrap_or_default()
}

impl<'b> StoredValues<'b> {
    pub fn new(bodies: &'b dyn Bodies) -> Self {
        StoredValues {
            bodies,
            jobs: RefCell::default(),
            unlimited_groups: RefCell::default(),
            has_failed: Cell::new(false),
        }
    }

    pub fn value(&self, origin: impl Into<Option<Origin>>) -> StoredValue {
        StoredValue(origin.into().and_then(|origin| self.body(origin).ok()))
    }

    /// A job as it was submitted.
    pub fn job(&self, origin: Origin) -> Option<Rc<Row>> {
        const KEPT: usize = 256;
        let mut jobs = self.jobs.borrow_mut();
        if let Some(job) = jobs.get(&origin) {
            return Some(job.clone());
        }
        if jobs.len() >= KEPT {
            jobs.clear();
        }
        let job = Rc::new(canonical::job_of(origin, None, self).ok()?);
        jobs.insert(origin, job.clone());
        Some(job)
    }

    /// Whether the job says that a group is rescheduled without limit. Each failed allocation raises this question.
    pub fn reschedules_without_limit(&self, job: Origin, group: &str) -> bool {
        const KEPT: usize = 4096;
        let mut known = self.unlimited_groups.borrow_mut();
        if known.len() >= KEPT {
            known.clear();
        }
        let unlimited = known.entry(job).or_insert_with(|| {
            let value = self.value(job);
            let groups = value.read::<JobDetails<'_>>().groups;
            groups.iter().filter(|one| one.reschedule.is_unlimited).map(|one| one.name.to_string()).collect()
        });
        unlimited.iter().any(|name| name == group)
    }

    pub fn needs(&self, job: Origin) -> Rc<JobNeeds> {
        Rc::new(JobNeeds::of(&self.value(job).read()))
    }

    pub fn was_all_readable(&self) -> bool {
        !self.has_failed.get()
    }
}

impl Bodies for StoredValues<'_> {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        self.bodies.body(origin).inspect_err(|_| self.has_failed.set(true))
    }
}

/// The group or task of that name in a list of them; null if there is none.
pub fn named<'r>(owner: &'r Row, list: &str, name: &str) -> &'r Row {
    owner.list(list).iter().find(|item| item.text("Name") == name).unwrap_or(&Row::Null)
}

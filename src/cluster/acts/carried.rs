//! What an entry itself carries: its jobs, evaluations, allocations, nodes and deployments.
//!
//! Only the keys that a filter can ask for are read; everything else is skipped. Facts of a body
//! that ends early are those that stand before the fault.

use std::borrow::Cow;

use super::{EntryType, Facts, JobFact};
use crate::entry::body::restart::{JobRestart, is_its_shape};
use crate::entry::wire::Wire;
use crate::evidence::msgpack::{DecodeError, Reader, Result, Token};
use crate::evidence::{LogType, Record};

/// The facts of an entry, and why its body could not be read to the end.
///
/// The second part is `None` for an entry that was read; the command without a byte has the type
/// [`EntryType::Raft`] of [`LogType::Command`].
pub fn facts<'a>(record: &Record<'a>) -> (Facts<'a>, Option<DecodeError>) {
    let kind = entry_type(record);
    let mut facts = Facts::of(record.index, record.term, kind);
    let error = match (kind, record.data.get(1..)) {
        (EntryType::Command(number), Some(body)) if MAY_BE_RESTARTS.contains(&number) && is_its_shape(body) => {
            job_restart(&mut Reader::new(body), &mut facts).err()
        }
        (EntryType::Command(number), Some(body)) => request(number, &mut Reader::new(body), &mut facts).err(),
        _ => None,
    };
    (facts, error)
}

/// The type of an entry: of a command the low seven bits of its first byte (`docs/nomad/fsm.md` 1).
pub fn entry_type(record: &Record<'_>) -> EntryType {
    match (record.kind, record.data.first()) {
        (LogType::Command, Some(byte)) => EntryType::Command(byte & 0x7f),
        (kind, _) => EntryType::Raft(kind),
    }
}

/// What can be the value of a key and has facts in it.
#[derive(Clone, Copy)]
enum Shape {
    Job,
    /// The ID and the namespace of a job.
    JobKey,
    Eval,
    Alloc,
    Deployment,
    Node,
    /// Something that lies in a namespace and may name a job, an allocation, a node: a service
    /// registration, a volume claim, an accessor, a host volume, a variable.
    Thing,
    EvalId,
    AllocId,
    NodeId,
    DeploymentId,
    Namespace,
}

/// The keys of requests, with what they hold. Where a key holds an array or a map, each item or
/// each key is meant (`docs/nomad/fsm.md` 3, `docs/nomad/storage.md` 4).
fn of_request(number: u8, key: &[u8]) -> Option<Shape> {
    Some(match (number, key) {
        (7, b"Evals") => Shape::EvalId,
        (7 | 27, b"Allocs") => Shape::AllocId,
        (_, b"Job") => Shape::Job,
        (_, b"Eval" | b"Evals" | b"PreemptionEvals") => Shape::Eval,
        (_, b"EvalID") => Shape::EvalId,
        (_, b"Alloc" | b"AllocsStopped" | b"AllocsUpdated" | b"AllocsPreempted" | b"NodePreemptions") => Shape::Alloc,
        (_, b"HealthyAllocationIDs" | b"UnhealthyAllocationIDs") => Shape::AllocId,
        (_, b"Deployment" | b"DeploymentUpdate" | b"DeploymentUpdates") => Shape::Deployment,
        (_, b"Deployments" | b"DeploymentID") => Shape::DeploymentId,
        (0, b"Node") => Shape::Node,
        (_, b"NodeID" | b"NodeIDs" | b"NodeEvents" | b"IneligibleNodes") => Shape::NodeId,
        (29, b"Updates") => Shape::NodeId,
        (64, b"Namespaces") => Shape::Thing,
        (65, b"Namespaces") => Shape::Namespace,
        (11 | 12 | 33 | 34, b"Accessors") | (47, b"Services") | (39, b"Claims") => Shape::Thing,
        (35, b"Volumes") | (75, b"Volume") | (50, b"Var") => Shape::Thing,
        (37, b"AllocationID") => Shape::AllocId,
        _ => return None,
    })
}

/// Numbers that builds with another table can have given to job restarts: those behind the releases of before.
const MAY_BE_RESTARTS: std::ops::RangeInclusive<u8> = 41..=127;

/// A job restart of the early design: known by its keys, since its number is not fixed.
fn job_restart<'a>(r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    let restart = JobRestart::read(r)?;
    for id in restart.restarted {
        push(&mut facts.allocs, id);
    }
    facts.add_job(JobFact { namespace: Some(restart.namespace), job: Some(restart.job_id), ..JobFact::default() });
    Ok(())
}

fn request<'a>(number: u8, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    // The request's own `JobID` and `Namespace` name a job.
    let names_a_job = matches!(number, 5 | 18 | 38 | 61);
    let mut own = JobFact::default();
    r.fields(|key, r| {
        match key {
            b"JobID" if names_a_job => own.job = Some(r.text()?),
            b"Namespace" if names_a_job => own.namespace = Some(r.text()?),
            b"AuthToken" => facts.sender = Some(r.text()?).filter(|token| !token.is_empty()),
            b"Jobs" if number == 26 => job_keys(r, facts)?,
            _ => match of_request(number, key) {
                Some(shape) => each(shape, r, facts)?,
                None => r.skip()?,
            },
        }
        Ok(())
    })?;
    if own.job.is_some() {
        facts.add_job(own);
    }
    Ok(())
}

/// One value of a shape, or each item of an array of them.
fn each<'a>(shape: Shape, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    match r.clone().token()? {
        Token::Array(_) => r.items(|r| one(shape, r, facts)).map(|_| ()),
        _ => one(shape, r, facts),
    }
}

/// One value of a shape, or each key of a map of IDs. Whatever has another form is skipped.
fn one<'a>(shape: Shape, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    let mut ahead = r.clone();
    match ahead.token()? {
        Token::Map(n) => match shape {
            // Maps by ID: node events, drain updates, desired transitions.
            Shape::EvalId | Shape::AllocId | Shape::NodeId | Shape::DeploymentId | Shape::Namespace => {
                *r = ahead;
                for _ in 0..n {
                    id(shape, r.text()?, facts);
                    r.skip()?;
                }
                Ok(())
            }
            _ => object(shape, r, facts),
        },
        Token::Raw(_) => {
            id(shape, r.text()?, facts);
            Ok(())
        }
        _ => r.skip(),
    }
}

/// Text where a shape is expected: an ID, for the shapes that are IDs.
fn id<'a>(shape: Shape, id: Cow<'a, str>, facts: &mut Facts<'a>) {
    match shape {
        Shape::EvalId => push(&mut facts.evals, id),
        Shape::AllocId => push(&mut facts.allocs, id),
        Shape::NodeId => push(&mut facts.nodes, id),
        Shape::DeploymentId => push(&mut facts.deployments, id),
        Shape::Namespace => facts.add_job(JobFact { namespace: Some(id), ..JobFact::default() }),
        _ => {}
    }
}

/// Adds an ID; empty ones name nothing.
fn push<'a>(ids: &mut Vec<Cow<'a, str>>, id: Cow<'a, str>) {
    if !id.is_empty() && ids.last() != Some(&id) {
        ids.push(id);
    }
}

fn object<'a>(shape: Shape, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    use Shape::{Alloc, Deployment, Eval, Job, JobKey, Node, Thing};
    let mut job = JobFact::default();
    if let Job = shape {
        let empty = || Some(Cow::Borrowed(""));
        job = JobFact { namespace: empty(), job: None, parent: empty(), status: empty() };
    }
    r.fields(|key, r| {
        match (shape, key) {
            (Eval, b"ID") | (Alloc, b"EvalID") => push(&mut facts.evals, r.text()?),
            (Alloc, b"ID") | (Thing, b"AllocID" | b"AllocationID") => push(&mut facts.allocs, r.text()?),
            (Node, b"ID") | (Eval | Alloc | Thing, b"NodeID") => push(&mut facts.nodes, r.text()?),
            (Deployment, b"ID") | (Deployment | Eval | Alloc, b"DeploymentID") => {
                push(&mut facts.deployments, r.text()?);
            }
            (Job | JobKey, b"ID") | (Eval | Alloc | Deployment | Thing, b"JobID") => job.job = Some(r.text()?),
            // A namespace itself is named by its name.
            (Thing, b"Name") if facts.kind == EntryType::Command(64) => job.namespace = Some(r.text()?),
            (Job | JobKey | Eval | Alloc | Deployment | Thing, b"Namespace") => job.namespace = Some(r.text()?),
            (Job, b"ParentID") => job.parent = Some(r.text()?),
            (Job, b"Status") => job.status = Some(r.text()?),
            // The copy's status is as old as the copy and says nothing of the job (nomad #9386).
            (Alloc, b"Job") => {
                r.fields(|key, r| match key {
                    b"ParentID" => r.text().map(|id| job.parent = Some(id)),
                    _ => r.skip(),
                })?;
            }
            _ => r.skip()?,
        }
        Ok(())
    })?;
    match shape {
        Job => facts.add_job(job),
        Thing if job.namespace.is_some() || job.job.is_some() => facts.add_job(job),
        Thing => {}
        _ if job.job.as_deref().is_some_and(|id| !id.is_empty()) => {
            // An omitted namespace is an empty one.
            job.namespace.get_or_insert_default();
            facts.add_job(job);
        }
        _ => {}
    }
    Ok(())
}

/// The keys of a batch deregister's jobs: maps of ID and Namespace (`docs/nomad/storage.md` 4.2).
fn job_keys<'a>(r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    for _ in 0..r.map()?.unwrap_or_default() {
        object(Shape::JobKey, r, facts)?;
        r.skip()?;
    }
    Ok(())
}

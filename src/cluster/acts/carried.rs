//! Reads the jobs, evaluations, allocations, nodes and deployments that an entry names, without decoding its message.
//!
//! Only the keys that a filter can ask for are read; everything else is skipped. If a body ends early, the facts
//! before that point are kept.

use std::borrow::Cow;

use super::{EntryType, Facts, JobFact};
use crate::entry::body::restart::{JobRestart, is_its_shape};
use crate::entry::message_type::numbers::{
    BATCH_NODE_DRAIN, CSI_VOLUME_CLAIM, CSI_VOLUME_CLAIM_BATCH, CSI_VOLUME_REGISTER, DESIRED_TRANSITION, EVAL_DELETE,
    HOST_VOLUME_REGISTER, JOB_BATCH_DEREGISTER, JOB_DEREGISTER, JOB_STABILITY, NAMESPACE_DELETE, NAMESPACE_UPSERT,
    NODE_REGISTER, SCALING_EVENT, SERVICE_UPSERT, SI_ACCESSOR_DEREGISTER, SI_ACCESSOR_REGISTER, VARIABLE_APPLY,
    VAULT_ACCESSOR_DEREGISTER, VAULT_ACCESSOR_REGISTER, VERSION_TAG,
};
use crate::entry::wire::Wire;
use crate::evidence::msgpack::{DecodeError, Reader, Result, Token};
use crate::evidence::{LogType, Record};

/// Returns the facts of an entry, and the error if its body could not be read to the end.
///
/// A command without any data has the type [`EntryType::Raft`] of [`LogType::Command`].
pub fn facts<'a>(record: &Record<'a>) -> (Facts<'a>, Option<DecodeError>) {
    let kind = entry_type(record);
    let mut facts = Facts::of(record.index, record.term, kind);
    let error = match (kind, record.data.get(1..)) {
        (EntryType::Command(number), Some(body)) if POSSIBLE_RESTART_TYPES.contains(&number) && is_its_shape(body) => {
            read_job_restart(&mut Reader::new(body), &mut facts).err()
        }
        (EntryType::Command(number), Some(body)) => read_request(number, &mut Reader::new(body), &mut facts).err(),
        _ => None,
    };
    (facts, error)
}

/// Returns the type of an entry. A command has it in the low seven bits of its first byte (`docs/nomad/fsm.md` 1).
pub fn entry_type(record: &Record<'_>) -> EntryType {
    match (record.kind, record.data.first()) {
        (LogType::Command, Some(byte)) => EntryType::Command(byte & 0x7f),
        (kind, _) => EntryType::Raft(kind),
    }
}

/// The kinds of value in a request that have facts in them.
#[derive(Clone, Copy)]
enum Shape {
    Job,
    /// The ID and the namespace of a job.
    JobKey,
    Eval,
    Alloc,
    Deployment,
    Node,
    /// Another object that is in a namespace and may name a job, an allocation or a node: a service registration, a
    /// volume, a volume claim, an accessor or a variable.
    Other,
    EvalId,
    AllocId,
    NodeId,
    DeploymentId,
    Namespace,
}

/// Returns the shape of the value under a key of a request. If the key holds an array or a map of IDs, the shape is
/// that of each item or each key (`docs/nomad/fsm.md` 3, `docs/nomad/storage.md` 4).
fn shape_under_key(number: u8, key: &[u8]) -> Option<Shape> {
    Some(match (number, key) {
        (EVAL_DELETE, b"Evals") => Shape::EvalId,
        (EVAL_DELETE | DESIRED_TRANSITION, b"Allocs") => Shape::AllocId,
        (_, b"Job") => Shape::Job,
        (_, b"Eval" | b"Evals" | b"PreemptionEvals") => Shape::Eval,
        (_, b"EvalID") => Shape::EvalId,
        (_, b"Alloc" | b"AllocsStopped" | b"AllocsUpdated" | b"AllocsPreempted" | b"NodePreemptions") => Shape::Alloc,
        (_, b"HealthyAllocationIDs" | b"UnhealthyAllocationIDs") => Shape::AllocId,
        (_, b"Deployment" | b"DeploymentUpdate" | b"DeploymentUpdates") => Shape::Deployment,
        (_, b"Deployments" | b"DeploymentID") => Shape::DeploymentId,
        (NODE_REGISTER, b"Node") => Shape::Node,
        (_, b"NodeID" | b"NodeIDs" | b"NodeEvents" | b"IneligibleNodes") => Shape::NodeId,
        (BATCH_NODE_DRAIN, b"Updates") => Shape::NodeId,
        (NAMESPACE_DELETE, b"Namespaces") => Shape::Namespace,
        (NAMESPACE_UPSERT, b"Namespaces")
        | (
            VAULT_ACCESSOR_REGISTER | VAULT_ACCESSOR_DEREGISTER | SI_ACCESSOR_REGISTER | SI_ACCESSOR_DEREGISTER,
            b"Accessors",
        )
        | (SERVICE_UPSERT, b"Services")
        | (CSI_VOLUME_CLAIM_BATCH, b"Claims")
        | (CSI_VOLUME_REGISTER, b"Volumes")
        | (HOST_VOLUME_REGISTER, b"Volume")
        | (VARIABLE_APPLY, b"Var") => Shape::Other,
        (CSI_VOLUME_CLAIM, b"AllocationID") => Shape::AllocId,
        _ => return None,
    })
}

/// The message types that a private build of Nomad can have given to job restarts. Earlier releases had taken the lower
/// numbers.
const POSSIBLE_RESTART_TYPES: std::ops::RangeInclusive<u8> = 41..=127;

/// Reads a job restart of the early design. It is recognised by its keys, because its message type is not fixed.
fn read_job_restart<'a>(r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    let restart = JobRestart::read(r)?;
    for id in restart.restarted {
        push(&mut facts.allocs, id);
    }
    facts.add_job(JobFact { namespace: Some(restart.namespace), job: Some(restart.job_id), ..JobFact::default() });
    Ok(())
}

fn read_request<'a>(number: u8, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    // In these requests, the fields `JobID` and `Namespace` at the top level name a job.
    let names_a_job = matches!(number, JOB_DEREGISTER | JOB_STABILITY | SCALING_EVENT | VERSION_TAG);
    let mut named_job = JobFact::default();
    r.fields(|key, r| {
        match key {
            b"JobID" if names_a_job => named_job.job = Some(r.text()?),
            b"Namespace" if names_a_job => named_job.namespace = Some(r.text()?),
            b"AuthToken" => {
                let token = r.text()?;
                facts.sender = if token.is_empty() { None } else { Some(token) };
            }
            b"Jobs" if number == JOB_BATCH_DEREGISTER => read_job_keys(r, facts)?,
            _ => match shape_under_key(number, key) {
                Some(shape) => read_values(shape, r, facts)?,
                None => r.skip()?,
            },
        }
        Ok(())
    })?;
    if named_job.job.is_some() {
        facts.add_job(named_job);
    }
    Ok(())
}

/// Reads one value of a shape, or each item of an array of such values.
fn read_values<'a>(shape: Shape, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    match r.clone().token()? {
        Token::Array(_) => r.items(|r| read_value(shape, r, facts)).map(|_| ()),
        _ => read_value(shape, r, facts),
    }
}

/// Reads one value of a shape, or each key of a map of IDs. A value of any other form is skipped.
fn read_value<'a>(shape: Shape, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    let mut ahead = r.clone();
    match ahead.token()? {
        Token::Map(n) => match shape {
            // Node events, drain updates and desired transitions are maps whose keys are IDs.
            Shape::EvalId | Shape::AllocId | Shape::NodeId | Shape::DeploymentId | Shape::Namespace => {
                *r = ahead;
                for _ in 0..n {
                    add_id(shape, r.text()?, facts);
                    r.skip()?;
                }
                Ok(())
            }
            _ => read_object(shape, r, facts),
        },
        Token::Raw(_) => {
            add_id(shape, r.text()?, facts);
            Ok(())
        }
        _ => r.skip(),
    }
}

/// Adds a text to the facts, if the shape is that of an ID or a namespace.
fn add_id<'a>(shape: Shape, id: Cow<'a, str>, facts: &mut Facts<'a>) {
    match shape {
        Shape::EvalId => push(&mut facts.evals, id),
        Shape::AllocId => push(&mut facts.allocs, id),
        Shape::NodeId => push(&mut facts.nodes, id),
        Shape::DeploymentId => push(&mut facts.deployments, id),
        Shape::Namespace => facts.add_job(JobFact { namespace: Some(id), ..JobFact::default() }),
        _ => {}
    }
}

/// Adds an ID to the list, unless it is empty or repeats the last one.
fn push<'a>(ids: &mut Vec<Cow<'a, str>>, id: Cow<'a, str>) {
    if !id.is_empty() && ids.last() != Some(&id) {
        ids.push(id);
    }
}

fn read_object<'a>(shape: Shape, r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    use Shape::{Alloc, Deployment, Eval, Job, JobKey, Node, Other};
    let mut job = JobFact::default();
    if let Job = shape {
        let empty = || Some(Cow::Borrowed(""));
        job = JobFact { namespace: empty(), job: None, parent: empty(), status: empty() };
    }
    r.fields(|key, r| {
        match (shape, key) {
            (Eval, b"ID") | (Alloc, b"EvalID") => push(&mut facts.evals, r.text()?),
            (Alloc, b"ID") | (Other, b"AllocID" | b"AllocationID") => push(&mut facts.allocs, r.text()?),
            (Node, b"ID") | (Eval | Alloc | Other, b"NodeID") => push(&mut facts.nodes, r.text()?),
            (Deployment, b"ID") | (Deployment | Eval | Alloc, b"DeploymentID") => {
                push(&mut facts.deployments, r.text()?);
            }
            (Job | JobKey, b"ID") | (Eval | Alloc | Deployment | Other, b"JobID") => job.job = Some(r.text()?),
            // A namespace has its own name in the field `Name`.
            (Other, b"Name") if facts.kind == EntryType::Command(NAMESPACE_UPSERT) => job.namespace = Some(r.text()?),
            (Job | JobKey | Eval | Alloc | Deployment | Other, b"Namespace") => job.namespace = Some(r.text()?),
            (Job, b"ParentID") => job.parent = Some(r.text()?),
            (Job, b"Status") => job.status = Some(r.text()?),
            // The status in an allocation's copy of its job is outdated, so only the parent is read (nomad #9386).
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
        Other if job.namespace.is_some() || job.job.is_some() => facts.add_job(job),
        Other => {}
        _ if job.job.as_deref().is_some_and(|id| !id.is_empty()) => {
            // An omitted namespace is an empty one.
            job.namespace.get_or_insert_default();
            facts.add_job(job);
        }
        _ => {}
    }
    Ok(())
}

/// Reads the jobs of a batch deregistration. Each key is a map with `ID` and `Namespace` (`docs/nomad/storage.md` 4.2).
fn read_job_keys<'a>(r: &mut Reader<'a>, facts: &mut Facts<'a>) -> Result<()> {
    for _ in 0..r.map()?.unwrap_or_default() {
        read_object(Shape::JobKey, r, facts)?;
        r.skip()?;
    }
    Ok(())
}

//! Finds the allocations that hold each volume. Nomad's row of a CSI volume has only the IDs of its allocations, and
//! the row of a host volume has no holders at all, so the rest comes from other rows and from the log.

use std::collections::{BTreeSet, HashMap};

use serde::Serialize;

use crate::cluster::acts::decode;
use crate::cluster::acts::senders::text_at;
use crate::cluster::acts::storage::ClaimState;
use crate::entry::body::volume::CsiVolumeClaim;
use crate::entry::message::Message;
use crate::entry::message_type::number_of;
use crate::entry::split;
use crate::entry::wire::{Pairs, Wire, WireText};
use crate::error::Error;
use crate::evidence::Record;
use crate::evidence::msgpack::Reader;
use crate::fsm::csi::Volume;
use crate::fsm::id::Id;
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replay;
use crate::rows::{Bodies, LogBodies};
use crate::types::{Index, JobKey};

/// One allocation that holds one volume. Its keys are spelled like those of the other rows of a state.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
#[non_exhaustive]
pub struct HeldVolume {
    pub namespace: String,
    #[serde(rename = "VolumeID")]
    pub volume_id: String,
    pub volume_name: String,
    /// `csi` or `host`.
    #[serde(rename = "Type")]
    pub kind: &'static str,
    #[serde(rename = "AllocID")]
    pub alloc_id: String,
    /// Empty if the allocation is deleted.
    #[serde(rename = "JobID")]
    pub job_id: String,
    /// The allocation's client status, or `deleted`. It is empty if partial evidence lacks the allocation.
    pub alloc_status: String,
    #[serde(rename = "NodeID")]
    pub node_id: String,
    /// Empty if the node is deleted.
    pub node_name: String,
    /// `read` or `write`; empty if the state does not say.
    pub mode: &'static str,
    state: ClaimState,
}

/// What an entry or a snapshot last said of a claim.
struct ClaimNote {
    at: Index,
    node: Id,
    state: ClaimState,
}

/// The notes by volume and allocation.
type ClaimNotes = HashMap<(RowKey, Id), ClaimNote>;

/// The holders of the wanted CSI and host volumes, in the state that `replay` has reached.
pub fn held_volumes(replay: &Replay, is_wanted: impl Fn(TableName, &RowKey) -> bool) -> Result<Vec<HeldVolume>, Error> {
    let state = replay.state();
    let bodies = LogBodies::of(&replay.evidence);
    let rows = state.rows(TableName::CsiVolumes).filter(|(key, _)| is_wanted(TableName::CsiVolumes, key));
    let mut volumes: Vec<_> = rows.filter_map(|(key, row)| Some((key, row.volume()?, row.origin))).collect();
    volumes.retain(|(_, volume, _)| !holders(volume).is_empty());
    let mut notes = ClaimNotes::new();
    if !volumes.is_empty() {
        let types = ["CSIVolumeClaim", "CSIVolumeClaimBatch"].map(number_of);
        replay.evidence.log.entries(replay.base.index().next()..=replay.range.1, &mut |record| {
            if split(record.data).is_some_and(|command| types.contains(&Some(command.kind))) {
                note_requests(&record, &mut notes);
            }
        })?;
    }
    let mut held = Vec::new();
    for (key, volume, origin) in volumes {
        if let Some(origin) = origin {
            note_stored(key, origin, &bodies, &mut notes)?;
        }
        for alloc in holders(volume) {
            let note = notes.get(&(key.clone(), alloc.clone()));
            let mut row = holder(TableName::CsiVolumes, key, alloc, note.map(|note| &note.node), state, &bodies)?;
            if volume.write_allocs.contains(alloc) {
                row.mode = "write";
            } else if volume.read_allocs.contains(alloc) {
                row.mode = "read";
            }
            if volume.past_claims.contains(alloc) {
                // The state machine begins to release the claim of an ended allocation without a request.
                let noted = note.map(|note| note.state).filter(|state| *state != ClaimState::Taken);
                row.state = noted.unwrap_or(ClaimState::Unpublishing);
            }
            held.push(row);
        }
    }
    for (key, alloc) in host_volume_users(state, |key| is_wanted(TableName::HostVolumes, key)) {
        held.push(holder(TableName::HostVolumes, key, alloc, None, state, &bodies)?);
    }
    held.sort_by_cached_key(|row| (row.kind, row.namespace.clone(), row.volume_id.clone(), row.alloc_id.clone()));
    Ok(held)
}

fn holders(volume: &Volume) -> BTreeSet<&Id> {
    volume.read_allocs.iter().chain(&volume.write_allocs).chain(&volume.past_claims).collect()
}

/// An allocation holds a host volume while it is alive on the volume's node and asks for its name. The sticky
/// claim of its group can be in the name of another allocation, which is then listed too.
fn host_volume_users(state: &State, is_wanted: impl Fn(&RowKey) -> bool) -> Vec<(&RowKey, &Id)> {
    let rows = state.rows(TableName::HostVolumes).filter(|(key, _)| is_wanted(key));
    let volumes: HashMap<_, _> =
        rows.filter_map(|(key, row)| row.host_volume().map(|volume| ((&volume.node_id, &volume.name), key))).collect();
    if volumes.is_empty() {
        return Vec::new();
    }
    let sticky = state.rows(TableName::TaskGroupHostVolumeClaims).filter_map(|(_, row)| row.volume_claim());
    let claimants: HashMap<_, _> =
        sticky.map(|claim| ((&claim.volume_id, &claim.job_id, &claim.task_group), &claim.alloc_id)).collect();
    let mut users = BTreeSet::new();
    for alloc in state.allocs().filter(|alloc| !alloc.is_terminal()) {
        let groups = alloc.job.iter().flat_map(|job| &job.groups).filter(|group| group.name == alloc.task_group);
        let requested = groups.flat_map(|group| &group.host_volumes);
        for volume in requested.filter_map(|requested| volumes.get(&(&alloc.node_id, &requested.source)).copied()) {
            users.insert((volume, &alloc.id));
            if let Some(claimant) = claimants.get(&(&volume.id, &alloc.job_key.id, &alloc.task_group)) {
                users.insert((volume, *claimant));
            }
        }
    }
    users.into_iter().collect()
}

/// Builds the row for one holder of a volume. It has no mode yet, and its claim counts as taken.
fn holder(
    table: TableName,
    key: &RowKey,
    id: &Id,
    node: Option<&Id>,
    state: &State,
    bodies: &dyn Bodies,
) -> Result<HeldVolume, Error> {
    let alloc = state.alloc(id);
    let node = node.filter(|node| !node.is_empty()).or(alloc.map(|alloc| &alloc.node_id));
    let name = |origin: Option<Origin>| -> Result<String, Error> {
        let body = origin.map(|origin| bodies.body(origin)).transpose()?;
        let name = body.as_ref().and_then(|body| text_at(&body.bytes, body.offset as u64, b"Name"));
        Ok(name.unwrap_or_default().into_owned())
    };
    let has_allocs = state.coverage().is_none_or(|coverage| coverage.of(TableName::Allocs).covers(&key.namespace));
    let absence = if has_allocs { "deleted" } else { "" };
    Ok(HeldVolume {
        namespace: key.namespace.to_string(),
        volume_id: key.id.to_string(),
        volume_name: name(state.row(table, key).and_then(|row| row.origin))?,
        kind: if table == TableName::CsiVolumes { "csi" } else { "host" },
        alloc_id: id.to_string(),
        job_id: alloc.map(|alloc| alloc.job_key.id.to_string()).unwrap_or_default(),
        alloc_status: alloc.map_or(absence, |alloc| alloc.client_status.as_str()).to_owned(),
        node_id: node.map(Id::to_string).unwrap_or_default(),
        node_name: name(node.and_then(|id| state.node(id)).map(|node| node.origin))?,
        mode: "",
        state: ClaimState::Taken,
    })
}

fn note(claim: &CsiVolumeClaim<'_>, data: &[u8], at: Index) -> ClaimNote {
    let node = Id::new(&text_at(data, claim.at, b"NodeID").unwrap_or_default());
    ClaimNote { at, node, state: ClaimState::of(claim.state) }
}

fn note_requests(record: &Record<'_>, notes: &mut ClaimNotes) {
    let claims = match decode(record) {
        Some(Message::CsiVolumeClaim(claim)) => vec![claim],
        Some(Message::CsiVolumeClaimBatch(batch)) => batch.claims,
        _ => Vec::new(),
    };
    for claim in claims {
        let key = (JobKey::canonical(&claim.namespace, &claim.volume_id), Id::new(&claim.allocation_id));
        notes.insert(key, note(&claim, record.data, record.index));
    }
}

/// Adds the claims that the stored value of a volume lists, unless a later entry has changed them.
fn note_stored(key: &RowKey, origin: Origin, bodies: &dyn Bodies, notes: &mut ClaimNotes) -> Result<(), Error> {
    let (Source::Entry(at) | Source::Snapshot(at)) = origin.source;
    let body = bodies.body(origin)?;
    let mut taken = Vec::new();
    let mut past = Vec::new();
    // The replay has decoded the rest of the value. A list that cannot be read only leaves the nodes unknown.
    let _ = Reader::at(&body.bytes, body.offset).fields(|field, reader| {
        let claims = match field {
            b"ReadClaims" | b"WriteClaims" => &mut taken,
            b"PastClaims" => &mut past,
            _ => return reader.skip(),
        };
        claims.extend(Pairs::<WireText<'_>, CsiVolumeClaim<'_>>::read(reader)?.0);
        Ok(())
    });
    for (alloc, claim) in taken.into_iter().chain(past) {
        let key = (key.clone(), Id::new(&alloc));
        if notes.get(&key).is_none_or(|earlier| earlier.at <= at) {
            notes.insert(key, note(&claim, &body.bytes, at));
        }
    }
    Ok(())
}

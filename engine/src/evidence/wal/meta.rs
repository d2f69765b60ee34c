//! Reads `wal-meta.db`, the bolt file that lists the segments of a write-ahead log and holds the stable store
//! (storage.md 5.1).

use serde::Deserialize;

use super::super::bolt::Bolt;
use super::super::bolt::facts::{BoltFacts, Stable};
use super::super::bolt::meta::Meta;
use super::super::bolt::page::Root;
use super::super::file::File;

/// One segment as the metadata lists it. It ends where the next one begins.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "PascalCase")]
pub struct Listed {
    #[serde(rename = "ID")]
    pub id: u64,
    /// The index of the first entry in the segment's file.
    pub base_index: u64,
    /// The first index that belongs to the log. Earlier entries of the file have been compacted.
    pub min_index: u64,
    /// The last index that belongs to the log. It is 0 in the newest segment.
    #[serde(default)]
    max_index: u64,
    /// The number of bytes that are allocated for the segment's file.
    #[serde(default)]
    pub size_limit: u64,
}

impl Listed {
    /// Returns true if this segment begins right after `previous`. Only the first segment can have lost its first
    /// entries.
    fn follows(&self, previous: &Listed) -> bool {
        self.id > previous.id
            && previous.max_index.checked_add(1) == Some(self.base_index)
            && self.min_index == self.base_index
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct State {
    // Go writes null for an empty list.
    segments: Option<Vec<Listed>>,
}

#[derive(Debug)]
pub struct WalMeta {
    pub facts: BoltFacts,
    /// The segments in order of base index.
    pub segments: Vec<Listed>,
    pub stable: Stable,
    /// The reasons why the list may be outdated or wrong.
    pub doubts: Vec<String>,
}

/// Reads the metadata. The error says why the segments are not known.
pub fn read(file: File) -> Result<WalMeta, String> {
    let bolt = Bolt::open(file).map_err(|error| format!("neither meta page is valid (page 0: {error})"))?;
    bolt.newest(read_once).unwrap_or_else(|| Err("its server writes to it faster than it can be read".into()))
}

/// Reads the state of the active meta page or, if that fails, the older state of the other one.
fn read_once(bolt: &Bolt) -> Result<WalMeta, String> {
    let active = bolt.metas().active();
    let inactive = 1 - active;
    let mut first_error = None;
    let mut doubts = Vec::new();
    if let Err(error) = &bolt.metas().pages[inactive]
        && !bolt.is_older(inactive)
    {
        doubts.push(format!("meta page {inactive} of wal-meta.db is not valid ({error}): segments may be missing"));
    }
    for page in [active, inactive] {
        let Ok(meta) = bolt.metas().pages[page] else { continue };
        let (segments, stable) = match read_state(bolt, &meta) {
            Ok(state) => state,
            Err(error) => {
                first_error.get_or_insert(error);
                continue;
            }
        };
        if let Some(why) = first_error {
            doubts.push(format!("the newest list of segments cannot be read ({why}); this is the one before it"));
        }
        if !segments.is_sorted_by(|previous, next| next.follows(previous)) {
            doubts.push("the list of segments in wal-meta.db contradicts itself: entries may be missing".into());
        }
        let facts = BoltFacts::new(bolt.metas(), (page, &meta));
        return Ok(WalMeta { facts, segments, stable, doubts });
    }
    Err(first_error.unwrap_or_default())
}

fn read_state(bolt: &Bolt, meta: &Meta) -> Result<(Vec<Listed>, Stable), String> {
    let buckets = bolt.buckets(meta).map_err(|error| error.to_string())?;
    let root = buckets.root("wal-meta").ok_or_else(|| {
        let lost = buckets.lost.first().cloned();
        lost.unwrap_or_else(|| format!("it has no bucket wal-meta but {}", buckets.names()))
    })?;
    let mut state = Ok(State { segments: None });
    read_bucket(bolt, meta, root, &mut |key, value| {
        if key == b"m" {
            state = serde_json::from_slice::<State>(value);
        }
    })?;
    let state = state.map_err(|error| format!("the list of segments cannot be decoded: {error}"))?;
    let mut segments = state.segments.unwrap_or_default();
    segments.sort_by_key(|segment| (segment.base_index, segment.id));
    let mut stable = Stable::default();
    if let Some(root) = buckets.root("stable") {
        read_bucket(bolt, meta, root, &mut |key, value| stable.take(key, value, u64::from_le_bytes))?;
    }
    Ok((segments, stable))
}

/// Calls `sink` for each key and value of a bucket, and fails if any part of it cannot be read.
fn read_bucket(bolt: &Bolt, meta: &Meta, root: Root, sink: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), String> {
    let lost = bolt.pairs(meta, root, sink).map_err(|error| error.to_string())?;
    match lost.into_iter().next() {
        Some(reason) => Err(reason),
        None => Ok(()),
    }
}

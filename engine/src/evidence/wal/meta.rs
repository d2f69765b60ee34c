//! `wal-meta.db`: which segments make up the log, and the stable store (storage.md 5.1).

use serde::Deserialize;

use super::super::bolt::Bolt;
use super::super::bolt::facts::{BoltFacts, Stable};
use super::super::bolt::meta::Meta;
use super::super::file::File;

/// One segment as the metadata lists it. It ends where the next one begins.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "PascalCase")]
pub struct Listed {
    #[serde(rename = "ID")]
    pub id: u64,
    /// The index of the first entry in its file.
    pub base_index: u64,
    /// The first index that counts.
    pub min_index: u64,
    /// The last index that counts; 0 in the newest segment.
    #[serde(default)]
    max_index: u64,
    /// Bytes that its file is allotted.
    #[serde(default)]
    pub size_limit: u64,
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
    /// Why the list may not be the newest.
    pub doubts: Vec<String>,
}

/// Reads the metadata; else says why the segments are not known.
pub fn read(file: File) -> Result<WalMeta, String> {
    let bolt = Bolt::open(file).map_err(|error| format!("neither meta page is valid (page 0: {error})"))?;
    bolt.newest(read_once).unwrap_or_else(|| Err("its server writes to it faster than it can be read".into()))
}

fn read_once(bolt: &Bolt) -> Result<WalMeta, String> {
    let first = bolt.metas().active();
    let mut why = None;
    let mut doubts = Vec::new();
    if let Err(error) = &bolt.metas().pages[1 - first]
        && !bolt.is_older(1 - first)
    {
        doubts.push(format!("meta page {} of wal-meta.db is not valid ({error}): segments may be missing", 1 - first));
    }
    for active in [first, 1 - first] {
        let Ok(meta) = bolt.metas().pages[active] else { continue };
        match read_state(bolt, &meta) {
            Ok((segments, stable)) => {
                let older =
                    |why| format!("the newest list of segments cannot be read ({why}); this is the one before it");
                doubts.extend(why.map(older));
                // Only the first segment can have lost its first entries.
                let follows = |a: &Listed, b: &Listed| {
                    b.id > a.id && a.max_index.checked_add(1) == Some(b.base_index) && b.min_index == b.base_index
                };
                if !segments.is_sorted_by(follows) {
                    doubts
                        .push("the list of segments in wal-meta.db contradicts itself: entries may be missing".into());
                }
                let facts = BoltFacts::new(bolt.metas(), (active, &meta));
                return Ok(WalMeta { facts, segments, stable, doubts });
            }
            Err(error) => why = why.or(Some(error)),
        }
    }
    Err(why.unwrap_or_default())
}

fn read_state(bolt: &Bolt, meta: &Meta) -> Result<(Vec<Listed>, Stable), String> {
    let buckets = bolt.buckets(meta).map_err(|error| error.to_string())?;
    let root = buckets.root("wal-meta").ok_or_else(|| {
        let lost = buckets.lost.first().cloned();
        lost.unwrap_or_else(|| format!("it has no bucket wal-meta but {}", buckets.names()))
    })?;
    let pairs = |root, sink: &mut dyn FnMut(&[u8], &[u8])| {
        let lost = bolt.pairs(meta, root, sink).map_err(|error| error.to_string())?;
        lost.into_iter().next().map_or(Ok(()), Err)
    };
    let mut state = Ok(State { segments: None });
    pairs(root, &mut |key, value| {
        if key == b"m" {
            state = serde_json::from_slice::<State>(value);
        }
    })?;
    let state = state.map_err(|error| format!("the list of segments cannot be decoded: {error}"))?;
    let mut segments = state.segments.unwrap_or_default();
    segments.sort_by_key(|segment| (segment.base_index, segment.id));
    let mut stable = Stable::default();
    if let Some(root) = buckets.root("stable") {
        pairs(root, &mut |key, value| stable.take(key, value, u64::from_le_bytes))?;
    }
    Ok((segments, stable))
}

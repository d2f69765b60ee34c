//! Chooses among the files of a folder that has no raft store: compressed logs, JSON logs, backups, printed states
//! and archives.
//!
//! A folder can hold years of backups, so only the beginning of each file is unpacked.

use std::sync::Arc;

use super::bolt::meta;
use super::describe::no_log_in;
use super::file::File;
use super::listed::print;
use super::parcel::{self, Packing};
use super::place::{Dir, PlacedFile};
use super::product::Product;
use super::snapshot::{self, Snapshot};
use super::{EvidenceError, Remarks, json};
use crate::types::Index;

/// Enough for the `meta.json` of a backup and the start of its state.
const HEAD: usize = 16 << 10;

const MOST_NAMED: usize = 5;

pub(super) struct LooseFile {
    pub file: PlacedFile,
    pub dir: Dir,
}

/// In ascending order of preference.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Content {
    ForeignBackup,
    Archive,
    Print,
    Backup(Index),
    JsonLog,
    CompressedBolt,
}

impl Content {
    fn of(file: &PlacedFile) -> Option<Self> {
        let head = parcel::peek(&file.open().ok()?, HEAD).ok()?;
        match parcel::packing(&head) {
            Some(Packing::Tar) => Some(Self::of_backup(head).unwrap_or(Content::Archive)),
            Some(_) => Some(Content::Archive),
            None if meta::has_magic(&head) => Some(Content::CompressedBolt),
            None if print::start_in(&head).is_some() => Some(Content::Print),
            None => json::begins_with_entries(&head).then_some(Content::JsonLog),
        }
    }

    fn of_backup(head: Vec<u8>) -> Option<Self> {
        let backup = backup_in(head)?;
        let is_foreign = Product::of_snapshot(&backup).is_some_and(Product::is_foreign);
        Some(if is_foreign { Content::ForeignBackup } else { Content::Backup(backup.info().index) })
    }
}

/// Reads the description of a backup from the beginning of a file. The snapshot that it returns lacks most of its
/// state.
pub(super) fn peek_backup(file: &PlacedFile) -> Option<Snapshot> {
    backup_in(parcel::peek(&file.open().ok()?, HEAD).ok()?)
}

fn backup_in(head: Vec<u8>) -> Option<Snapshot> {
    parcel::packing(&head).filter(|packing| *packing == Packing::Tar)?;
    let tar = parcel::open_tar(&File::from_memory("", head), &mut Remarks::default()).ok()?;
    snapshot::in_dir(&Dir::Parcel(Arc::new(tar), String::new()))
}

/// Picks the only log, else the newest backup, else the only printed state, else an archive that is alone in `root`.
/// If the folder `has_snapshots` of a server, only a log is better than those.
pub(super) fn choose(
    root: &Dir,
    files: Vec<LooseFile>,
    has_snapshots: bool,
    remarks: &mut Remarks,
) -> Result<Option<LooseFile>, EvidenceError> {
    let is_alone = files.len() == 1;
    let mut found: Vec<_> = files.into_iter().filter_map(|loose| Some((Content::of(&loose.file)?, loose))).collect();
    found.retain(|(content, _)| !has_snapshots || *content >= Content::JsonLog);
    found.sort_by_key(|(content, _)| std::cmp::Reverse(*content));
    let [(best, chosen), others @ ..] = found.as_slice() else { return Ok(None) };
    let refuse = |detail| Err(EvidenceError::NotEvidence { path: root.shown(), detail });
    let why = match best {
        Content::Archive if !is_alone => {
            return refuse(format!("{}, or one of its archives: {}", no_log_in(root), names(&found)));
        }
        Content::JsonLog | Content::CompressedBolt if others.iter().any(|(content, _)| content == best) => {
            return refuse(format!("it holds several logs; give one of {}", names(&found)));
        }
        Content::Print if others.iter().any(|(content, _)| content == best) => {
            return refuse(format!("it holds several printed states; give one of {}", names(&found)));
        }
        Content::Backup(index) => format!(", the newest backup (index {index})"),
        _ => String::new(),
    };
    let ignored = if others.is_empty() { String::new() } else { format!("; ignoring {}", names(others)) };
    remarks.notes.push(format!("reading {}{why}{ignored}", chosen.file.shown()));
    Ok(found.into_iter().next().map(|(_, loose)| loose))
}

fn names(files: &[(Content, LooseFile)]) -> String {
    let names: Vec<String> = files.iter().take(MOST_NAMED).map(|(_, loose)| loose.file.shown()).collect();
    match files.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

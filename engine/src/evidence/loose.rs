//! Chooses among the files of a folder that has no raft store: compressed logs, JSON logs, backups, printed states
//! and archives.
//!
//! A folder can hold years of backups, so only the beginning of each file is unpacked.

use std::sync::Arc;

use super::bolt::meta;
use super::describe::{first_paths, no_log_in};
use super::file::File;
use super::listed::print;
use super::parcel::{self, Packing};
use super::place::{Dir, PlacedFile};
use super::product::Product;
use super::snapshot::{self, Snapshot};
use super::{EvidenceError, Remarks, clusters, json};
use crate::types::Index;

/// This many bytes are enough for the `meta.json` of a backup and the start of its state.
const HEAD: usize = 16 << 10;

/// A file that the search found outside of any raft store, with the directory that contains it.
pub(super) struct LooseFile {
    pub file: PlacedFile,
    pub dir: Dir,
}

/// The kinds of files, in ascending order of preference.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Content {
    /// A backup of Vault or Consul.
    ForeignBackup,
    Archive,
    Print,
    Backup(Index),
    JsonLog,
    CompressedBolt,
}

struct Candidate {
    content: Content,
    loose: LooseFile,
    /// This is set for a backup of Nomad. It has only the beginning of the state.
    backup: Option<Snapshot>,
}

impl Candidate {
    fn recognise(loose: LooseFile) -> Option<Self> {
        let head = parcel::peek(&loose.file.open().ok()?, HEAD).ok()?;
        let content = match parcel::packing(&head) {
            Some(_) => match backup_in(head) {
                Some(backup) if Product::of_snapshot(&backup).is_some_and(Product::is_foreign) => {
                    Content::ForeignBackup
                }
                Some(backup) => {
                    return Some(Candidate {
                        content: Content::Backup(backup.info().index),
                        loose,
                        backup: Some(backup),
                    });
                }
                None => Content::Archive,
            },
            None if meta::has_magic(&head) => Content::CompressedBolt,
            None if print::start_in(&head).is_some() => Content::Print,
            None if json::begins_with_entries(&head) => Content::JsonLog,
            None => return None,
        };
        Some(Candidate { content, loose, backup: None })
    }
}

/// Reads the description of a backup from the beginning of a file. The snapshot that it returns lacks most of its
/// state.
pub(super) fn peek_backup(file: &PlacedFile) -> Option<Snapshot> {
    backup_in(parcel::peek(&file.open().ok()?, HEAD).ok()?)
}

fn backup_in(head: Vec<u8>) -> Option<Snapshot> {
    if parcel::packing(&head) != Some(Packing::Tar) {
        return None;
    }
    let tar = parcel::open_tar(&File::from_memory("", head), &mut Remarks::default()).ok()?;
    snapshot::in_dir(&Dir::Parcel(Arc::new(tar), String::new()))
}

/// Chooses the file to read. In order of preference, that is the only log, the newest backup, the only printed state,
/// or an archive that is the only file in `root`. If the folder `has_snapshots` of a server, only a log is chosen,
/// because those snapshots are better than the other kinds.
pub(super) fn choose(
    root: &Dir,
    files: Vec<LooseFile>,
    has_snapshots: bool,
    remarks: &mut Remarks,
    warnings: &mut Vec<String>,
) -> Result<Option<LooseFile>, EvidenceError> {
    let is_alone = files.len() == 1;
    let mut candidates: Vec<_> = files.into_iter().filter_map(Candidate::recognise).collect();
    if has_snapshots {
        candidates.retain(|candidate| candidate.content >= Content::JsonLog);
    }
    let foreign =
        clusters::remove_other_clusters(&mut candidates, |candidate| candidate.backup.as_ref().map(Into::into));
    candidates.sort_by_key(|candidate| std::cmp::Reverse(candidate.content));
    let [Candidate { content: best, loose: chosen, .. }, others @ ..] = candidates.as_slice() else { return Ok(None) };
    let refuse = |detail| Err(EvidenceError::NotEvidence { path: root.shown(), detail });
    let why = match best {
        Content::Archive if !is_alone => {
            return refuse(format!("{}, or one of its archives: {}", no_log_in(root), names(&candidates)));
        }
        Content::JsonLog | Content::CompressedBolt if others.iter().any(|other| other.content == *best) => {
            return refuse(format!("it holds several logs; give one of {}", names(&candidates)));
        }
        Content::Print if others.iter().any(|other| other.content == *best) => {
            return refuse(format!("it holds several printed states; give one of {}", names(&candidates)));
        }
        Content::Backup(index) => format!(", the newest backup (index {index})"),
        _ => String::new(),
    };
    let ignored = if others.is_empty() { String::new() } else { format!("; ignoring {}", names(others)) };
    remarks.notes.push(format!("reading {}{why}{ignored}", chosen.file.shown()));
    if matches!(best, Content::Backup(_)) && !foreign.is_empty() {
        warnings.push(clusters::warning(&chosen.file.shown(), &names(&foreign)));
    }
    Ok(candidates.into_iter().next().map(|candidate| candidate.loose))
}

fn names(files: &[Candidate]) -> String {
    first_paths(files.iter().map(|candidate| candidate.loose.file.shown()))
}

//! Opens evidence for carving, the bolt file of a log that cannot be read included.

use std::path::Path;

use super::super::bolt::Bolt;
use super::super::bolt::page::PageSet;
use super::super::file::File;
use super::super::json::TypeNumber;
use super::super::locate::{LocateFailure, LocateResult, Located, in_dir, in_open_file, locate};
use super::super::log::Remarks;
use super::super::place::Dir;
use super::super::product::Product;
use super::super::store::Store;
use super::super::{Evidence, EvidenceError};
use super::pages::Pages;
use super::segments::Segments;
use super::{CarveSource, Carver};

/// As [`crate::evidence::open`], with a carver of its bolt file or its segments; `None` where the log is in
/// neither. A bolt file whose log cannot be read has an empty log here, and notes that say why.
pub fn open(path: &Path, numbers: TypeNumber) -> Result<(Evidence, Option<Carver>), EvidenceError> {
    with_carver(locate(path, numbers))
}

/// As [`open`], of a file that is open already, or of bytes in memory, with nothing beside it.
pub fn open_file(file: File, numbers: TypeNumber) -> Result<(Evidence, Option<Carver>), EvidenceError> {
    with_carver(in_open_file(file, numbers))
}

/// As [`open`], of a directory, which may be one in a parcel. A JSON log in it must give its message types as numbers.
pub fn open_dir(dir: &Dir) -> Result<(Evidence, Option<Carver>), EvidenceError> {
    with_carver(in_dir(dir, 0, |name| name.parse().ok(), Remarks::default()))
}

fn with_carver(located: LocateResult) -> Result<(Evidence, Option<Carver>), EvidenceError> {
    let (located, source) = match located {
        Ok(located) => {
            let source: Option<Box<dyn CarveSource>> = match &located.store {
                Store::RaftDb(db) => Some(Box::new(Pages::of(db.bolt(), db.whole_pages()))),
                Store::Wal(wal) => Some(Box::new(Segments::of(wal))),
                _ => None,
            };
            (located, source)
        }
        Err(LocateFailure { error, file: None }) => return Err(error),
        Err(LocateFailure { error, file: Some(file) }) => {
            let pages = match Bolt::open(file.clone()) {
                Ok(bolt) => Some(Pages::of(&bolt, PageSet::default())),
                Err(_) => Pages::probed(file.clone())?,
            };
            let Some(pages) = pages else {
                if Product::of_state(&file.read_up_to(0, 4096).unwrap_or_default()).is_some_and(Product::is_foreign) {
                    return Err(error);
                }
                let detail =
                    "no page of a bolt file can be made out in it, so nothing can be carved; give another copy";
                return Err(EvidenceError::Unreadable { path: file.path().into(), detail: detail.into() });
            };
            let notes = vec![format!("there is no live log, only carved entries can be had: {error}")];
            let remarks = Remarks { notes, ..Remarks::default() };
            let located = Located::new(Store::Lost(file), Vec::new(), remarks);
            (located, Some(Box::new(pages) as _))
        }
    };
    Ok((located.only_nomads()?.into(), source.map(Carver)))
}

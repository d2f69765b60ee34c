//! Opens evidence for carving, which recovers the entries that are in the files but not in the log. This also accepts a
//! bolt file whose log cannot be read.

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

/// Opens evidence as [`crate::evidence::open`] does, together with a carver. The carver is `None` unless the log is in
/// a bolt file or a write-ahead log. A bolt file whose log cannot be read gives an empty log, and a note that says why.
pub fn open(path: &Path, numbers: TypeNumber) -> Result<(Evidence, Option<Carver>), EvidenceError> {
    with_carver(locate(path, numbers))
}

/// Works like [`open`] for a file that is already open or in memory, and ignores any files beside it.
pub fn open_file(file: File, numbers: TypeNumber) -> Result<(Evidence, Option<Carver>), EvidenceError> {
    with_carver(in_open_file(file, numbers))
}

/// Works like [`open`] for a directory, which may be inside an archive. A JSON log in it must give its message types as
/// numbers.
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
        Err(LocateFailure { error, file: None, .. }) => return Err(error),
        Err(LocateFailure { error, file: Some(file), .. }) => {
            let (located, pages) = without_log(file, error)?;
            (located, Some(Box::new(pages) as _))
        }
    };
    Ok((located.refuse_other_products()?.into(), source.map(Carver)))
}

/// Finds the bolt pages of a file whose log cannot be read because of `error`.
fn without_log(file: File, error: EvidenceError) -> Result<(Located, Pages), EvidenceError> {
    let pages = match Bolt::open(file.clone()) {
        Ok(bolt) => Some(Pages::of(&bolt, PageSet::default())),
        Err(_) => Pages::probed(file.clone())?,
    };
    let Some(pages) = pages else {
        if Product::of_state(&file.read_up_to(0, 4096).unwrap_or_default()).is_some_and(Product::is_foreign) {
            return Err(error);
        }
        let detail = "no page of a bolt file can be made out in it, so nothing can be carved; give another copy";
        return Err(EvidenceError::Unreadable { path: file.path().into(), detail: detail.into() });
    };
    let notes = vec![format!("there is no live log, only carved entries can be had: {error}")];
    let remarks = Remarks { notes, ..Remarks::default() };
    Ok((Located::new(Store::Lost(file), Vec::new(), remarks), pages))
}

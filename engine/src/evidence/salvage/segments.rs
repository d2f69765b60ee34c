//! Carves the entries that are in the segment files of a write-ahead log, but not in the log (storage.md 5.4):
//!
//! - entries that another leader has replaced, which stay in a closed segment;
//! - compacted entries at the start of the log;
//! - the entries of segments that are no longer listed;
//! - the entries of a batch that has a wrong checksum or was never finished.

use std::sync::Arc;

use super::super::file::Pieces;
use super::super::place::Dir;
use super::super::wal::Wal;
use super::super::wal::parts::{SegmentFile, SegmentPart};
use super::super::wal::segment;
use super::super::{Log, Record};
use super::{CarveSource, CarvedFrom, Location};
use crate::types::IndexSpan;

#[derive(Debug)]
pub struct Segments {
    dir: Dir,
    bounds: IndexSpan,
    files: Vec<Segment>,
}

#[derive(Debug)]
struct Segment {
    name: Arc<str>,
    file: SegmentFile,
    /// The part of the file that belongs to the log, or `None` if the file is not listed.
    part: Option<SegmentPart>,
}

impl Segments {
    /// Collects all segment files of a log, whether they are listed or not.
    pub fn of(wal: &Wal) -> Self {
        let listed = wal.parts.iter().filter_map(|part| Some(Segment::new(part.file.clone()?, Some(part.clone()))));
        let unlisted = wal.orphans.iter().map(|file| Segment::new(file.clone(), None));
        Segments { dir: wal.dir.clone(), bounds: wal.bounds(), files: listed.chain(unlisted).collect() }
    }
}

impl CarveSource for Segments {
    fn page_size(&self) -> Option<u32> {
        None
    }

    fn is_unchanged(&self) -> bool {
        Wal::open(&self.dir).is_ok_and(|now| now.bounds() == self.bounds)
    }

    fn each_entry(&self, sink: &mut dyn FnMut(Location, &Record<'_>)) {
        for (number, segment) in self.files.iter().enumerate() {
            segment.each_entry(&mut |offset, record| sink(Location { container: number as u64, item: offset }, record));
        }
    }

    fn at(&self, location: Location, sink: &mut dyn FnMut(&Record<'_>, CarvedFrom, u64)) {
        let Location { container: number, item: offset } = location;
        let Some(segment) = usize::try_from(number).ok().and_then(|n| self.files.get(n)) else { return };
        let Ok(file) = segment.file.raw() else { return };
        if let Some((record, _)) = segment::carve_at(&mut Pieces::new(file), segment.file.base, offset) {
            sink(&record, CarvedFrom::Segment(segment.name.clone()), offset);
        }
    }
}

impl Segment {
    fn new(file: SegmentFile, part: Option<SegmentPart>) -> Self {
        Segment { name: file.placed.shown().into(), file, part }
    }

    /// Calls `sink` with the offset and the entry of each frame whose entry is not part of the log. After bytes that
    /// are not a frame, the search continues at the next multiple of 8, where every frame begins.
    fn each_entry(&self, sink: &mut dyn FnMut(u64, &Record<'_>)) {
        let Ok(file) = self.file.raw() else { return };
        let content = self.part.as_ref().and_then(|part| part.content().ok());
        let is_in_log = |offset: u64| {
            let (Some(part), Some(content)) = (&self.part, &content) else { return false };
            let Ok(position) = content.entries.binary_search_by_key(&offset, |entry| entry.offset) else {
                return false;
            };
            content.entries.get(position).is_some_and(|entry| part.holds(entry.index))
        };
        let mut pieces = Pieces::new(file);
        let mut at = segment::HEADER_SIZE;
        while at < pieces.file().len() {
            if segment::is_blank(&mut pieces, at) {
                at += segment::ZEROS;
                continue;
            }
            let offset = at + segment::FRAME_HEADER;
            at = match segment::carve_at(&mut pieces, self.file.base, offset) {
                Some((record, end)) => {
                    if !is_in_log(offset) {
                        sink(offset, &record);
                    }
                    end
                }
                None => offset,
            };
        }
    }
}

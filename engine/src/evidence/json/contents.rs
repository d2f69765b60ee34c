//! Reads through a JSON log once, records where each entry is, and accounts for every object that is not used.

use std::io;
use std::sync::Arc;

use serde_json::Value;

use super::facts::EntryPlaces;
use super::head::{self, Head};
use super::lines::FileLines;
use super::split::{self, FileEnd, ObjectFault};
use super::{EntryText, JsonFacts, begins_with_bracket, has_entry};
use crate::evidence::file::File;
use crate::evidence::log::{Damage, Remarks};
use crate::types::Index;

/// At most this many unreadable texts are recorded.
const MAX_LOST_TEXTS: usize = 1000;

/// At most this many remarks of one kind give a position in the file.
const MAX_DETAILED_REMARKS: usize = 3;

/// Text that cannot be read, and may have been an entry.
#[derive(Debug)]
pub(super) struct LostText {
    /// The index of the entry before it in the file, or 0.
    pub after: Index,
    pub damage: Damage,
    /// True if the text has the key for an entry's type.
    is_entry: bool,
}

pub(super) struct JsonContents {
    pub places: Arc<EntryPlaces>,
    pub facts: JsonFacts,
    /// The unreadable texts, in the order of the file.
    pub lost: Vec<LostText>,
    pub remarks: Remarks,
}

/// Returns `None` if nothing in the file is meant to be an entry.
pub(super) fn read(file: &File) -> io::Result<Option<JsonContents>> {
    let mut reader = ContentsReader::new(file);
    let end = split::objects(file, |offset, object| match object {
        Ok(text) => reader.add_object(offset, text),
        Err(fault) => reader.add_broken(offset, fault),
    })?;
    if !reader.entries.is_empty() {
        return reader.finish(end).map(Some);
    }
    let unreadable_entry = reader.lost.into_iter().find(|lost| lost.is_entry).map(|lost| lost.damage.detail);
    match unreadable_entry.or(reader.at_index_zero.into_iter().next()).or(reader.first_too_long) {
        Some(why) => Err(io::Error::new(io::ErrorKind::InvalidData, format!("no entry can be read: {why}"))),
        None => Ok(None),
    }
}

/// The objects of a file that are valid JSON, but are not log entries.
#[derive(Clone, Copy)]
struct NonEntries {
    count: u64,
    first_offset: u64,
}

struct ContentsReader<'f> {
    file: &'f File,
    lines: FileLines,
    /// The entries are in the order of the file until `finish` sorts them.
    entries: Vec<EntryText>,
    lost: Vec<LostText>,
    non_entries: Option<NonEntries>,
    /// A sentence for each of the first entries with the index 0.
    at_index_zero: Vec<String>,
    /// The message about the first object that was too long to read.
    first_too_long: Option<String>,
    has_times: bool,
    begins_with_command: bool,
    remarks: Remarks,
}

impl<'f> ContentsReader<'f> {
    fn new(file: &'f File) -> Self {
        ContentsReader {
            file,
            lines: FileLines::new(file.clone()),
            entries: Vec::new(),
            lost: Vec::new(),
            non_entries: None,
            at_index_zero: Vec::new(),
            first_too_long: None,
            has_times: false,
            begins_with_command: false,
            remarks: Remarks::default(),
        }
    }

    fn add_object(&mut self, offset: u64, text: &[u8]) {
        match Head::parse(text) {
            Ok(head) if head.index > Index(0) => self.add_entry(offset, text, &head),
            Ok(_) => {
                let advice = match self.at_index_zero.len() {
                    ..MAX_DETAILED_REMARKS => "Index is 0, so that entry is left out; number the entries from 1",
                    MAX_DETAILED_REMARKS => "Index is 0, so that entry and all later ones with that index are left out",
                    _ => return,
                };
                self.at_index_zero.push(format!("{}: {advice}", self.lines.place(offset)));
            }
            Err(error) if error.is_data() && !is_like_entry(text) => {
                self.non_entries.get_or_insert(NonEntries { count: 0, first_offset: offset }).count += 1;
            }
            Err(_) if self.lost.len() >= MAX_LOST_TEXTS => {}
            Err(error) if error.is_data() => {
                let why = head::wrong_key(text).unwrap_or_else(|| head::without_position(&error));
                self.add_lost(offset, format!("{}: {why}", self.lines.place(offset)), true);
            }
            Err(error) => {
                let place = match error.line() as u64 {
                    0 | 1 => self.lines.place(offset),
                    line => format!("line {}", self.lines.number(offset) + line - 1),
                };
                let detail = format!("{place}: invalid JSON ({})", head::without_position(&error));
                self.add_lost(offset, detail, has_entry(text));
            }
        }
    }

    fn add_entry(&mut self, offset: u64, text: &[u8], head: &Head<'_>) {
        self.has_times |= head.appended_at.is_some();
        if head.index == Index(1) {
            self.begins_with_command = head.is_command();
            if self.entries.is_empty() {
                // Whatever else precedes entry 1 is stray text.
                self.lost.retain(|lost| lost.is_entry);
            }
        }
        self.entries.push(EntryText { index: head.index, offset, len: text.len() as u32 });
    }

    fn add_broken(&mut self, offset: u64, fault: ObjectFault) {
        if self.lost.len() >= MAX_LOST_TEXTS {
            return;
        }
        let detail = format!("line {}: {}", self.lines.number(offset), fault.describe(offset));
        if fault == ObjectFault::TooLong {
            self.first_too_long.get_or_insert_with(|| detail.clone());
        }
        let start = self.file.read_up_to(offset, 256).unwrap_or_default();
        let first_line = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
        self.add_lost(offset, detail, fault == ObjectFault::BreaksOff && has_entry(first_line));
    }

    fn add_lost(&mut self, offset: u64, detail: String, is_entry: bool) {
        let after = self.entries.last().map(|entry| entry.index).unwrap_or_default();
        let damage = Damage { offset: Some(offset), ..Damage::somewhere(detail) };
        self.lost.push(LostText { after, damage, is_entry });
    }

    fn finish(mut self, end: FileEnd) -> io::Result<JsonContents> {
        if !begins_with_bracket(&self.file.read_up_to(0, 4096)?) {
            self.remarks.notes.push("ignoring the text before the first entry".into());
        }
        match self.non_entries {
            Some(NonEntries { count: 1, first_offset }) => {
                let place = self.lines.place(first_offset);
                self.remarks.notes.push(format!("{place}: ignoring an object without Index, CommandType or LogType"));
            }
            Some(NonEntries { count, first_offset }) => {
                let place = self.lines.place(first_offset);
                self.remarks
                    .notes
                    .push(format!("ignoring {count} objects that are not log entries; the first is in {place}"));
            }
            None => {}
        }
        self.remarks.doubts.append(&mut self.at_index_zero);
        if !self.entries.is_sorted_by(|a, b| a.index <= b.index) {
            self.remarks.notes.push("the entries in the file are out of order, so they were sorted by index".into());
            self.entries.sort_by_key(|entry| entry.index);
        }
        self.remove_repeats()?;
        self.account_for_lost();
        let ContentsReader { lines, entries, lost, has_times, begins_with_command, mut remarks, .. } = self;
        let places = Arc::new(EntryPlaces { lines, entries });
        let doubts = remarks.doubts.clone();
        let facts =
            JsonFacts { files: vec![places.clone()], gaps: places.gaps(), doubts, has_times, begins_with_command };
        // This doubt is not among the facts, because another file can have the later entries.
        if end == FileEnd::InsideArray {
            remarks.doubts.push("the file ends before its array is closed, so later entries may be missing".into());
        }
        Ok(JsonContents { places, facts, lost, remarks })
    }

    /// Keeps the first entry of each index. The entries must be sorted.
    fn remove_repeats(&mut self) -> io::Result<()> {
        let mut repeated = 0;
        let mut conflicts = Vec::new();
        for same_index in self.entries.chunk_by(|a, b| a.index == b.index) {
            let [first, later @ ..] = same_index else { continue };
            for repeat in later {
                if self.have_same_content(first, repeat)? {
                    repeated += 1;
                } else {
                    conflicts.push((*first, *repeat));
                }
            }
        }
        match repeated {
            0 => {}
            1 => self.remarks.notes.push("1 entry is a copy of an earlier one, and is read only once".into()),
            _ => self
                .remarks
                .notes
                .push(format!("{repeated} entries are copies of earlier ones, and are read only once")),
        }
        for (first, repeat) in conflicts.iter().take(MAX_DETAILED_REMARKS) {
            let kept = self.lines.place(first.offset);
            let dropped = self.lines.place(repeat.offset);
            self.remarks.doubts.push(format!(
                "{dropped}: index {} already belongs to another entry, in {kept}; only the first is read",
                first.index
            ));
        }
        if conflicts.len() > MAX_DETAILED_REMARKS {
            self.remarks.doubts.push(format!("in all, {} entries have the index of another one", conflicts.len()));
        }
        self.entries.dedup_by_key(|entry| entry.index);
        Ok(())
    }

    /// Returns true if two entries differ at most in white space and in the order of their keys.
    fn have_same_content(&self, first: &EntryText, second: &EntryText) -> io::Result<bool> {
        /// Parsing takes many times the size of the text, and no real entry is this large.
        const MAX_PARSED_LEN: usize = 4 << 20;
        let first = self.file.read_up_to(first.offset, first.len as usize)?;
        let second = self.file.read_up_to(second.offset, second.len as usize)?;
        if first == second || first.len().max(second.len()) > MAX_PARSED_LEN {
            return Ok(first == second);
        }
        match (serde_json::from_slice::<Value>(&first), serde_json::from_slice::<Value>(&second)) {
            (Ok(first), Ok(second)) => Ok(first == second),
            _ => Ok(false),
        }
    }

    /// Adds remarks about the unreadable texts that a scan would not report. A scan reports such a text together with
    /// the indexes that are missing after it, so it skips a text before the first entry, or where no index is missing.
    fn account_for_lost(&mut self) {
        let has_index = |index: Index| self.entries.binary_search_by_key(&index, |entry| entry.index).is_ok();
        let unreported = self.lost.iter().filter(|lost| lost.after == Index(0) || has_index(lost.after.next()));
        let (entries, others): (Vec<&LostText>, Vec<&LostText>) = unreported.partition(|lost| lost.is_entry);
        for lost in entries.iter().take(MAX_DETAILED_REMARKS) {
            self.remarks.notes.push(format!("{}; that entry is left out", lost.damage.detail));
        }
        for lost in others.iter().take(MAX_DETAILED_REMARKS) {
            self.remarks.notes.push(format!("{}; ignoring that text", lost.damage.detail));
        }
        match entries.iter().filter(|lost| has_index(lost.after.next())).count() {
            0 => {}
            1 => self.remarks.doubts.push("1 entry of the file cannot be read".into()),
            count => self.remarks.doubts.push(format!("{count} entries of the file cannot be read")),
        }
    }
}

/// Returns true if an object has any key that only entries have, in upper or lower case. One such key is enough,
/// because the others may be damaged.
fn is_like_entry(text: &[u8]) -> bool {
    let text = text.to_ascii_lowercase();
    let keys = ["\"index\"", "\"term\"", "\"logtype\"", "\"commandtype\""];
    keys.iter().any(|key| memchr::memmem::find(&text, key.as_bytes()).is_some())
}

//! Writes a row as a *draft*, which is JSON that is complete except for the values that may contain secrets.
//!
//! Those values are the draft's *gaps*. Any thread can write a draft, but only the thread with the [`Redactor`] can
//! fill the gaps. A *graft* is a finished draft that is copied into another one, so that many rows can share it.

use std::borrow::Cow;
use std::ops::Range;

use crate::entry::json_text;
use crate::entry::redact::{RecordSecrets, Redactor, Secrecy, SecretCollector, fingerprint, may_hide};
use crate::rows::Row;
use crate::rows::row::as_float;

/// The initial capacity of a draft, in bytes. It fits a typical row without its task groups.
const USUAL_SIZE: usize = 1536;

#[derive(Default)]
pub(super) struct Draft {
    bytes: Vec<u8>,
    gaps: Vec<DraftGap>,
    secrets: RecordSecrets,
    /// The secrets of the draft that was grafted into this one. They are gathered once for all rows that share it.
    grafted_secrets: RecordSecrets,
}

/// A range of a draft that is not JSON yet. It has a text that may contain a secret, or the fingerprint of a secret.
struct DraftGap {
    text: Range<usize>,
    secrecy: Secrecy,
}

/// The bytes and the gaps of a draft that belong to one value.
pub(super) struct DraftSpan {
    bytes: Range<usize>,
    gaps: Range<usize>,
}

impl DraftSpan {
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }
}

impl Draft {
    /// Runs `print` with a redactor that hides copies of this row's secrets.
    pub fn with_secrets<T>(&self, redactor: &mut Redactor, print: impl FnOnce(&mut Redactor) -> T) -> T {
        redactor.enter_record(self.secrets.clone());
        redactor.enter_record(self.grafted_secrets.clone());
        let printed = print(redactor);
        redactor.leave_record();
        redactor.leave_record();
        printed
    }

    /// Appends a span to `out` as JSON, with its secrets hidden.
    pub fn fill(&self, span: &DraftSpan, redactor: &mut Redactor, out: &mut Vec<u8>) {
        let mut done = span.bytes.start;
        for gap in self.gaps_in(span) {
            out.extend_from_slice(self.slice(done..gap.text.start));
            redactor.write_text(gap.secrecy, self.slice(gap.text.clone()), out);
            done = gap.text.end;
        }
        out.extend_from_slice(self.slice(done..span.bytes.end));
    }

    /// Shows a span's secrets to the redactor as [`Draft::fill`] does, so that they get their markers, but prints
    /// nothing.
    pub fn note_secrets(&self, span: &DraftSpan, redactor: &mut Redactor) {
        for gap in self.gaps_in(span) {
            let text = self.slice(gap.text.clone());
            if redactor.hide(gap.secrecy, text).is_none() {
                redactor.write(gap.secrecy, text, &mut Vec::with_capacity(text.len() + 2));
            }
        }
    }

    /// Returns the memory that the draft uses, in bytes.
    pub fn size(&self) -> usize {
        self.bytes.capacity() + self.gaps.capacity() * size_of::<DraftGap>() + self.secrets.size()
    }

    fn gaps_in(&self, span: &DraftSpan) -> &[DraftGap] {
        self.gaps.get(span.gaps.clone()).unwrap_or_default()
    }

    fn slice(&self, range: Range<usize>) -> &[u8] {
        self.bytes.get(range).unwrap_or_default()
    }

    fn push_gap(&mut self, text: &[u8], secrecy: Secrecy) {
        let start = self.bytes.len();
        match secrecy.hides_text() {
            Some(_) => self.bytes.extend_from_slice(&fingerprint(text)),
            None => self.bytes.extend_from_slice(text),
        }
        self.gaps.push(DraftGap { text: start..self.bytes.len(), secrecy });
    }

    fn append_graft(&mut self, graft: &Draft) {
        let shift = self.bytes.len();
        let shifted = |gap: &DraftGap| DraftGap { text: gap.text.start + shift..gap.text.end + shift, ..*gap };
        self.gaps.extend(graft.gaps.iter().map(shifted));
        self.bytes.extend_from_slice(&graft.bytes);
        self.grafted_secrets = graft.secrets.clone();
    }
}

/// A finished draft to write in place of one value of a row.
#[derive(Clone, Copy)]
pub(super) struct Graft<'r> {
    /// The null in the row that the draft replaces. It is recognized by its address.
    pub placeholder: &'r Row,
    pub draft: &'r Draft,
}

pub(super) struct DraftWriter<'r> {
    draft: Draft,
    secrets: SecretCollector,
    is_hiding: bool,
    graft: Option<Graft<'r>>,
}

impl<'r> DraftWriter<'r> {
    pub fn new(is_hiding: bool, graft: Option<Graft<'r>>) -> Self {
        let bytes = Vec::with_capacity(USUAL_SIZE + graft.map_or(0, |graft| graft.draft.bytes.len()));
        DraftWriter {
            draft: Draft { bytes, ..Draft::default() },
            secrets: SecretCollector::default(),
            is_hiding,
            graft,
        }
    }

    /// Writes a whole value, for [`Draft::fill`].
    pub fn value(&mut self, value: &Row, secrecy: Secrecy) -> DraftSpan {
        self.span(|writer| writer.write(value, secrecy))
    }

    /// Writes only the gaps of a value, for [`Draft::note_secrets`].
    pub fn secrets(&mut self, value: &Row, secrecy: Secrecy) -> DraftSpan {
        self.span(|writer| writer.write_gaps(value, secrecy))
    }

    pub fn finish(self) -> Draft {
        Draft { secrets: self.secrets.finish(), ..self.draft }
    }

    fn span(&mut self, write: impl FnOnce(&mut Self)) -> DraftSpan {
        let first_byte = self.draft.bytes.len();
        let first_gap = self.draft.gaps.len();
        write(self);
        DraftSpan { bytes: first_byte..self.draft.bytes.len(), gaps: first_gap..self.draft.gaps.len() }
    }

    fn write(&mut self, value: &Row, secrecy: Secrecy) {
        if self.write_gap_or_graft(value, secrecy) {
            return;
        }
        let out = &mut self.draft.bytes;
        match value {
            Row::Null => out.extend_from_slice(b"null"),
            Row::Bool(true) => out.extend_from_slice(b"true"),
            Row::Bool(false) => out.extend_from_slice(b"false"),
            Row::Number(number) => match as_float(number) {
                Some(float) => json_text::float(out, float),
                None => json_text::integer(out, number),
            },
            Row::Text(text) => json_text::string_or_base64(out, text.as_bytes()),
            Row::List(items) => self.write_between(*b"[]", items, |writer, item| writer.write(item, secrecy.item())),
            Row::Object(fields) => self.write_between(*b"{}", fields, |writer, (key, value)| {
                match key {
                    // The field names in our own code need no escapes.
                    Cow::Borrowed(name) => json_text::quoted(&mut writer.draft.bytes, name.as_bytes()),
                    Cow::Owned(name) => json_text::string_or_base64(&mut writer.draft.bytes, name.as_bytes()),
                }
                writer.draft.bytes.push(b':');
                writer.write(value, value.secrecy_in(secrecy, key));
            }),
        }
    }

    /// Writes the items between a pair of brackets, separated by commas.
    fn write_between<T>(&mut self, [open, close]: [u8; 2], items: &[T], write: impl Fn(&mut Self, &T)) {
        self.draft.bytes.push(open);
        for (i, item) in items.iter().enumerate() {
            if i > 0 {
                self.draft.bytes.push(b',');
            }
            write(self, item);
        }
        self.draft.bytes.push(close);
    }

    fn write_gaps(&mut self, value: &Row, secrecy: Secrecy) {
        match value {
            Row::List(items) => {
                for item in items {
                    self.write_gaps(item, secrecy.item());
                }
            }
            Row::Object(fields) => {
                for (key, value) in fields {
                    self.write_gaps(value, value.secrecy_in(secrecy, key));
                }
            }
            scalar => _ = self.write_gap_or_graft(scalar, secrecy),
        }
    }

    /// Writes a value that needs a gap or is the graft's placeholder. For any other value, it writes nothing and
    /// returns false.
    #[inline]
    fn write_gap_or_graft(&mut self, value: &Row, secrecy: Secrecy) -> bool {
        match value {
            Row::Null => match self.graft {
                Some(graft) if std::ptr::eq(graft.placeholder, value) => self.draft.append_graft(graft.draft),
                _ => return false,
            },
            Row::Text(text) if self.is_hiding && may_hide(secrecy, text.as_bytes()) => {
                self.push_gap(text.as_bytes(), secrecy);
            }
            Row::Number(number) if self.is_hiding && secrecy.hides_number().is_some() => {
                let digits = match as_float(number) {
                    Some(float) => float.to_string(),
                    None => number.to_string(),
                };
                if digits == "0" {
                    return false;
                }
                self.push_gap(digits.as_bytes(), secrecy);
            }
            _ => return false,
        }
        true
    }

    fn push_gap(&mut self, text: &[u8], secrecy: Secrecy) {
        self.secrets.add(secrecy, text);
        self.draft.push_gap(text, secrecy);
    }
}

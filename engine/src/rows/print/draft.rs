//! JSON that is complete except for the texts that the redactor has to see.

use std::borrow::Cow;
use std::ops::Range;

use serde_json::Number;

use crate::entry::json_text;
use crate::entry::redact::{RecordSecrets, Redactor, Secrecy, SecretCollector, fingerprint, may_hide};
use crate::rows::Row;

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

/// Bytes of a draft that are not JSON yet: text that may hold a secret, or the fingerprint of a secret.
struct DraftGap {
    text: Range<usize>,
    secrecy: Secrecy,
}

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

    /// Appends a span as JSON, its secrets hidden.
    pub fn fill(&self, span: &DraftSpan, redactor: &mut Redactor, out: &mut Vec<u8>) {
        let mut done = span.bytes.start;
        for gap in self.gaps_in(span) {
            out.extend_from_slice(self.slice(done..gap.text.start));
            redactor.write_text(gap.secrecy, self.slice(gap.text.clone()), out);
            done = gap.text.end;
        }
        out.extend_from_slice(self.slice(done..span.bytes.end));
    }

    /// Has the effect of [`Draft::fill`] on the redactor.
    pub fn note_secrets(&self, span: &DraftSpan, redactor: &mut Redactor) {
        for gap in self.gaps_in(span) {
            let text = self.slice(gap.text.clone());
            if redactor.hide(gap.secrecy, text).is_none() {
                redactor.write(gap.secrecy, text, &mut Vec::with_capacity(text.len() + 2));
            }
        }
    }

    /// Its memory, in bytes.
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

    fn append(&mut self, other: &Draft) {
        let shift = self.bytes.len();
        let shifted = |gap: &DraftGap| DraftGap { text: gap.text.start + shift..gap.text.end + shift, ..*gap };
        self.gaps.extend(other.gaps.iter().map(shifted));
        self.bytes.extend_from_slice(&other.bytes);
        self.grafted_secrets = other.secrets.clone();
    }
}

/// A finished draft to write in place of one particular null of a row.
#[derive(Clone, Copy)]
pub(super) struct Graft<'r> {
    pub null: &'r Row,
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
        let byte = self.draft.bytes.len();
        let gap = self.draft.gaps.len();
        write(self);
        DraftSpan { bytes: byte..self.draft.bytes.len(), gaps: gap..self.draft.gaps.len() }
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
            Row::Number(number) => match float(number) {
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

    /// False, with nothing written, if the value is neither.
    #[inline]
    fn write_gap_or_graft(&mut self, value: &Row, secrecy: Secrecy) -> bool {
        match value {
            Row::Null => match self.graft {
                Some(graft) if std::ptr::eq(graft.null, value) => self.draft.append(graft.draft),
                _ => return false,
            },
            Row::Text(text) if self.is_hiding && may_hide(secrecy, text.as_bytes()) => {
                self.push_gap(text.as_bytes(), secrecy);
            }
            Row::Number(number) if self.is_hiding && secrecy.hides_number().is_some() => {
                match float(number).map_or_else(|| number.to_string(), |float| float.to_string()).as_str() {
                    "0" => return false,
                    digits => self.push_gap(digits.as_bytes(), secrecy),
                }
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

fn float(number: &Number) -> Option<f64> {
    number.as_f64().filter(|_| number.is_f64())
}

//! Finds the entry that a pasted Go panic is about. A panic can print the whole entry, secrets included, so nothing
//! here keeps its text or can be printed.

use jiff::Timestamp;
use memchr::memmem;
use serde::Serialize;

use crate::entry::message_type::MessageTypes;
use crate::entry::split;
use crate::error::Error;
use crate::evidence::{Log, LogType, Record};
use crate::types::{Index, Term};

/// How Go begins to print a payload.
const OPENING: &str = "[]byte{";

/// A shorter list of bytes is not taken for a part of an entry.
const MIN_BYTES: usize = 3;

/// What a panic, or a part of one, shows of its entry.
pub enum PanicClue {
    Whole(Vec<u8>),
    Beginning(Vec<u8>),
    /// Bytes from anywhere in the entry.
    Part(Vec<u8>),
    /// The arguments of each call of the state machine in a stack trace.
    Calls(Vec<Vec<u64>>),
}

/// An entry that fits a panic.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct PanicCandidate {
    pub index: Index,
    pub term: Term,
    pub time: Option<Timestamp>,
    /// The type of its message.
    pub entry: String,
    pub bytes: usize,
}

impl PanicClue {
    /// Returns `None` if the text is not from a panic.
    pub fn read(text: &str) -> Option<Self> {
        let printed = text.split_once(OPENING).map(|(_, rest)| byte_list(rest));
        match printed {
            Some((bytes, true)) => return Some(PanicClue::Whole(bytes)),
            Some((bytes, false)) if !bytes.is_empty() => return Some(PanicClue::Beginning(bytes)),
            _ => {}
        }
        // A part can begin in the middle of a number.
        if let Some((before, list)) = text.find("0x").and_then(|at| text.split_at_checked(at))
            && !before.contains('(')
        {
            let (bytes, _) = byte_list(list);
            if bytes.len() >= MIN_BYTES {
                return Some(PanicClue::Part(bytes));
            }
        }
        let calls: Vec<_> = text.split("nomadFSM).").skip(1).map(arguments).collect();
        let is_panic = text.contains("panic: ") || text.contains("failed to apply request") || printed.is_some();
        (is_panic || !calls.is_empty()).then_some(PanicClue::Calls(calls))
    }

    /// Returns true for the panic of a server that starts, and lacks an entry after its newest snapshot.
    #[doc(hidden)]
    pub fn is_about_missing_entry(text: &str) -> bool {
        text.contains("panic: log not found")
    }

    /// A stack trace has no names, so a call fits only if it has both the index of the entry and the size of its body.
    pub(crate) fn fits_call(calls: &[Vec<u64>], index: Index, bytes: usize) -> bool {
        let body = bytes.saturating_sub(1) as u64;
        // Go prints the length of a slice after its address, and the index follows the slice.
        let fits = |call: &Vec<u64>| call.iter().skip_while(|n| **n != body).skip(2).any(|n| *n == index.0);
        calls.iter().any(fits)
    }

    /// Returns the entries that fit the panic, in order of index.
    pub fn candidates(&self, log: &dyn Log, types: &MessageTypes) -> Result<Vec<PanicCandidate>, Error> {
        let mut candidates = Vec::new();
        log.entries(Index(1)..=Index(u64::MAX), &mut |record| {
            let Record { index, term, kind, data, appended_at: time } = record;
            if kind == LogType::Command
                && let Some(command) = split(data)
                && self.fits(index, data)
            {
                let entry = types.name(command.kind).into_owned();
                candidates.push(PanicCandidate { index, term, time, entry, bytes: data.len() });
            }
        })?;
        Ok(candidates)
    }

    fn fits(&self, index: Index, data: &[u8]) -> bool {
        match self {
            PanicClue::Whole(bytes) => data == bytes,
            PanicClue::Beginning(bytes) => data.starts_with(bytes),
            PanicClue::Part(bytes) => memmem::find(data, bytes).is_some(),
            PanicClue::Calls(calls) => PanicClue::fits_call(calls, index, data.len()),
        }
    }
}

/// Reads `0x4b, 0x87, …` up to the first thing that is not a byte. Also returns whether a brace closes the list.
fn byte_list(text: &str) -> (Vec<u8>, bool) {
    // A terminal can wrap the line anywhere.
    let text: String = text.split_whitespace().collect();
    let mut bytes = Vec::new();
    let mut rest = text.as_str();
    while let Some(number) = rest.strip_prefix("0x") {
        let (digits, after) = number.split_at(number.find(|c: char| !c.is_ascii_hexdigit()).unwrap_or(number.len()));
        let Ok(byte) = u8::from_str_radix(digits, 16) else { break };
        // The last number can be cut off, or run into the next line.
        if after.starts_with([',', '}']) || (digits.len() == 2 && (after.is_empty() || after.starts_with(['.', '…'])))
        {
            bytes.push(byte);
        }
        match after.strip_prefix(',') {
            Some(next) => rest = next,
            None => return (bytes, after.starts_with('}')),
        }
    }
    (bytes, false)
}

/// The numbers in `applyUpsertJob(0xc0008f31f0, {0xc000a1, 0x2a1, 0x2a1}, 0x29)`. Go marks a doubtful one with `?`.
fn arguments(call: &str) -> Vec<u64> {
    let list = call.split_once('(').and_then(|(_, rest)| rest.split(')').next()).unwrap_or_default();
    let words = list.split(|c: char| !c.is_ascii_alphanumeric());
    words.filter_map(|word| u64::from_str_radix(word.strip_prefix("0x")?, 16).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fits(text: &str, data: &[u8]) -> bool {
        PanicClue::read(text).unwrap().fits(Index(41), data)
    }

    #[test]
    fn a_list_can_be_cut_or_wrapped_anywhere() {
        let data = [0x4b, 0x87, 0x0, 0xa9, 0x41];
        for text in [
            "panic: failed to apply request: []byte{0x4b, 0x87, 0x0, 0xa9, 0x41}\n\ngoroutine 7 [running]:",
            "[]byte{0x4b, 0x87, 0x0, 0xa",
            "[]byte{0x4b, 0x87, 0x\ngithub.com/hashicorp/nomad",
            "[]byte{0x4b, 0x8\ncreated by",
            "[]byte{0x4b, 0x\n87, 0x0, ...",
            "7, 0x0, 0xa9, 0x41}",
        ] {
            assert!(fits(text, &data), "{text}");
            assert!(!fits(text, &[0x4c, 0x87, 0x1, 0xa9, 0x41]), "{text}");
        }
        assert!(!fits("[]byte{0x4b, 0x87}", &data));
    }

    #[test]
    fn a_call_needs_the_index_and_the_size() {
        let call = "nomad.(*nomadFSM).applyAllocClientUpdate(0xc0008f31f0, 0x9, {0xc000a10001, 0x2, 0x2}, 0x29?)";
        assert!(fits(call, &[9, 0, 0]) && !fits(call, &[9, 0, 0, 0]));
    }

    #[test]
    fn other_text_is_not_a_panic() {
        assert!(["0x29", "volume in use: orders", "panic"].iter().all(|text| PanicClue::read(text).is_none()));
    }
}

//! Turns an entry of a recording into one that a stand-in server can append. The benchmarks include this file too.

use raftscope::evidence::{LogType as RecordedType, Record};

use super::synth::history::{Entry, LogType};

pub fn entry_of(record: &Record<'_>) -> Entry {
    let kind = match record.kind {
        RecordedType::Command => LogType::Command,
        RecordedType::Noop => LogType::Noop,
        RecordedType::Configuration => LogType::Configuration,
        _ => LogType::Barrier,
    };
    let appended_at = record.appended_at.map(|at| at.as_nanosecond() as i64);
    Entry { index: record.index.0, term: record.term.0, kind, data: record.data.to_vec(), appended_at }
}

//! Decodes raft's envelope around each log entry, as raft-boltdb stores it (storage.md 3.1).
//!
//! The envelope is a msgpack map with the keys `Index`, `Term`, `Type`, `Data`, `Extensions` and, since Nomad 1.3,
//! `AppendedAt`. They can come in any order. A missing key is read as zero, and unknown keys are ignored.

use super::msgpack::{DecodeError, Reader, Token};
use super::time::GoTime;
use crate::evidence::{LogType, Record};
use crate::types::{Index, Term};

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RaftLogError {
    #[error(transparent)]
    Msgpack(#[from] DecodeError),
    /// The value is nil, or lacks the index or the term that every entry has.
    #[error("there is no index and term in it")]
    NoEntry,
    #[error("{0} bytes follow the entry")]
    Trailing(usize),
}

pub fn decode(value: &[u8]) -> Result<Record<'_>, RaftLogError> {
    let mut record = Record { index: Index(0), term: Term(0), kind: LogType::Command, data: &[], appended_at: None };
    let mut reader = Reader::new(value);
    reader.fields(|key, field| {
        match key {
            b"Index" => record.index = Index(field.uint()?),
            b"Term" => record.term = Term(field.uint()?),
            b"Type" => record.kind = LogType::from_number(field.uint()?),
            b"Data" => record.data = field.raw()?,
            b"AppendedAt" => {
                // Every encoding of a time is accepted (storage.md 3.3). A value that is not a time is ignored, so that
                // the entry is not lost because of it.
                let token = field.clone().token()?;
                field.skip()?;
                if let Token::Raw(bytes) | Token::Time(bytes) = token {
                    record.appended_at = GoTime::appended_at(bytes);
                }
            }
            _ => field.skip()?,
        }
        Ok(())
    })?;
    if !reader.is_empty() {
        return Err(RaftLogError::Trailing(value.len().saturating_sub(reader.position())));
    }
    if record.index == Index(0) || record.term == Term(0) {
        return Err(RaftLogError::NoEntry);
    }
    Ok(record)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn envelope(fields: &[(&str, &[u8])]) -> Vec<u8> {
        let mut out = vec![0x80 | fields.len() as u8];
        for (key, value) in fields {
            out.push(0xa0 | key.len() as u8);
            out.extend_from_slice(key.as_bytes());
            out.extend_from_slice(value);
        }
        out
    }

    #[test]
    fn keys_in_any_order_and_unknown_ones_are_read() {
        let bytes = envelope(&[
            ("Type", &[5]),
            ("Future", &[0x92, 1, 0x81, 0xa1, b'x', 2]),
            ("Data", &[0xa2, 4, 0x80]),
            ("Term", &[0xd1, 1, 0]),
            ("Index", &[0xcf, 0, 0, 0, 1, 0, 0, 0, 0]),
        ]);
        let record = decode(&bytes).unwrap();
        assert_eq!((record.index, record.term, record.kind), (Index(1 << 32), Term(256), LogType::Configuration));
        assert_eq!((record.data, record.appended_at), (&[4, 0x80][..], None));
    }

    #[test]
    fn index_and_term_must_be_there_and_nothing_may_follow() {
        let whole = envelope(&[("Index", &[3]), ("Term", &[2])]);
        assert_eq!(decode(&whole).unwrap().kind, LogType::Command);
        assert_eq!(decode(&[&whole[..], &[0, 0]].concat()).unwrap_err(), RaftLogError::Trailing(2));
        for bytes in [envelope(&[("Index", &[3])]), envelope(&[("Term", &[3])]), envelope(&[]), vec![0xc0]] {
            assert_eq!(decode(&bytes).unwrap_err(), RaftLogError::NoEntry);
        }
    }

    #[test]
    fn the_time_is_read_in_each_encoding() {
        let at: jiff::Timestamp = "2021-01-18T14:05:00.000000123Z".parse().unwrap();
        let binary = GoTime::parse(&at.to_string()).unwrap().to_binary();
        let packed = ((123_u64 << 34) | at.as_second() as u64).to_be_bytes();
        for (value, want) in [
            ([&[0xaf][..], &binary].concat(), Some(at)),
            ([&[0xa8][..], &packed].concat(), Some(at)),
            ([&[0xd7, 0xff][..], &packed].concat(), Some(at)),
            ([&[0xaf][..], &GoTime::default().to_binary()].concat(), None),
            (vec![0xc0], None),
            (vec![0xa3, 1, 2, 3], None),
            (vec![0x91, 7], None),
        ] {
            let bytes = envelope(&[("AppendedAt", &value), ("Index", &[3]), ("Term", &[2])]);
            assert_eq!(decode(&bytes).unwrap().appended_at, want, "{value:x?}");
        }
    }
}

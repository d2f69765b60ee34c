//! Compares msgpack values by their content, through a digest. The digest depends neither on the order of map keys,
//! which is random in Go, nor on the width of integers.

use sha2::{Digest as _, Sha256};

use super::wire::{Wire, WireLayout};
use crate::evidence::msgpack::{DecodeError, MAX_DEPTH, Reader, Result, Token};

/// A digest of a whole value. Nil has the default digest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Digest(pub [u8; 16]);

/// The fields that are no part of a row's content: when and by which entry it was written, and Nomad's hash of the
/// other fields.
const BOOKKEEPING: &[&[u8]] = &[b"CreateIndex", b"ModifyIndex", b"CreateTime", b"ModifyTime", b"Hash"];

/// A service's tags are a set: another order, or nil in place of an empty list, is no change.
const SET_FIELD: &[u8] = b"Tags";

impl Digest {
    fn of(bytes: &[u8]) -> Self {
        let mut digest = [0; 16];
        digest.copy_from_slice(&Sha256::digest(bytes)[..16]);
        Digest(digest)
    }

    /// Returns the digest of a secret that is only ever compared. The empty text has the default digest.
    pub fn of_text(text: &str) -> Self {
        if text.is_empty() { Digest::default() } else { Digest::of(text.as_bytes()) }
    }
}

impl<'a> Wire<'a> for Digest {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        if r.take_nil() {
            return Ok(Digest::default());
        }
        Ok(Digest::of(&canonical_bytes(r, &[], 0)?))
    }
}

/// A decoded struct with a digest of its whole content. The digest leaves out its indexes, times and hash.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WithContent<T> {
    pub body: T,
    pub content: Digest,
}

impl<'a, T: Wire<'a>> Wire<'a> for WithContent<T> {
    const LAYOUT: WireLayout = T::LAYOUT;

    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut at_start = r.clone();
        let body = T::read(r)?;
        Ok(WithContent { body, content: Digest::of(&canonical_bytes(&mut at_start, BOOKKEEPING, 0)?) })
    }
}

/// Reads a value, and returns bytes that are equal for all values with the same content. If the value is a map, its
/// keys in `ignored_keys` are left out.
fn canonical_bytes(r: &mut Reader<'_>, ignored_keys: &[&[u8]], depth: usize) -> Result<Vec<u8>> {
    if depth > MAX_DEPTH {
        return Err(DecodeError::Depth { at: r.position() });
    }
    Ok(match r.token()? {
        Token::Int(n) => format!("{n};").into_bytes(),
        Token::Uint(n) => format!("{n};").into_bytes(),
        Token::Array(n) => {
            let items = (0..n).map(|_| canonical_bytes(r, &[], depth + 1)).collect::<Result<Vec<_>>>()?;
            [format!("[{n};").into_bytes(), items.concat()].concat()
        }
        Token::Map(n) => {
            let mut pairs = Vec::new();
            for _ in 0..n {
                let key = r.clone().raw().unwrap_or_default();
                let key_bytes = canonical_bytes(r, &[], depth + 1)?;
                // Only the outermost map of a row has ignored keys, and only its tags are a set.
                let is_set = key == SET_FIELD && !ignored_keys.is_empty();
                let value_bytes =
                    if is_set { canonical_set(r, depth + 1)? } else { canonical_bytes(r, &[], depth + 1)? };
                if !ignored_keys.contains(&key) {
                    pairs.push([key_bytes, value_bytes].concat());
                }
            }
            pairs.sort();
            [format!("{{{};", pairs.len()).into_bytes(), pairs.concat()].concat()
        }
        scalar => format!("{scalar:?};").into_bytes(),
    })
}

/// Reads a list, and returns bytes that do not depend on the order of its items. Nil counts as an empty list.
fn canonical_set(r: &mut Reader<'_>, depth: usize) -> Result<Vec<u8>> {
    if !matches!(r.clone().token()?, Token::Nil | Token::Array(_)) {
        return canonical_bytes(r, &[], depth);
    }
    let mut items = Vec::new();
    r.items(|r| {
        items.push(canonical_bytes(r, &[], depth + 1)?);
        Ok(())
    })?;
    items.sort();
    Ok([format!("[{};", items.len()).into_bytes(), items.concat()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(bytes: &[u8]) -> Digest {
        Digest::read(&mut Reader::new(bytes)).unwrap()
    }

    #[test]
    fn key_order_and_integer_width_do_not_change_the_digest() {
        let a = digest(&[0x82, 0xa1, b'a', 0x05, 0xa1, b'b', 0xc0]);
        assert_eq!(a, digest(&[0x82, 0xa1, b'b', 0xc0, 0xa1, b'a', 0xd1, 0, 5]));
        assert_ne!(a, digest(&[0x82, 0xa1, b'a', 0x06, 0xa1, b'b', 0xc0]));
        assert_ne!(a, digest(&[0x81, 0xa1, b'a', 0x05]));
        assert_eq!(digest(&[0xc0]), Digest::default());
    }

    #[test]
    fn bookkeeping_fields_do_not_change_the_content() {
        let bare = [&[0x81, 0xa2][..], b"ID", &[0xa1, b'x']].concat();
        let with_index = [&[0x82, 0xa2][..], b"ID", &[0xa1, b'x', 0xab], b"ModifyIndex", &[7]].concat();
        let read = |bytes: &[u8]| WithContent::<bool>::read(&mut Reader::new(bytes)).map(|w| w.content);
        // The body's own type does not matter here, only that it reads or fails by itself.
        assert!(read(&bare).is_err());
        let read = |bytes: &[u8]| WithContent::<Digest>::read(&mut Reader::new(bytes)).unwrap();
        assert_eq!(read(&bare).content, read(&with_index).content);
        assert_ne!(read(&bare).body, read(&with_index).body);
    }
}

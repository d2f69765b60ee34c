//! Whether two values of the wire say the same: a digest that does not depend on the order of map keys, which Go
//! leaves to chance, nor on the width of integers.

use sha2::{Digest as _, Sha256};

use super::wire::{Wire, WireLayout};
use crate::evidence::msgpack::{DecodeError, MAX_DEPTH, Reader, Result, Token};

/// A digest of a whole value; the default is that of nothing, as is nil's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Digest(pub [u8; 16]);

/// Fields that say when and by which entry a row was written, not what it says, and the hash that writers make of
/// the rest.
const BOOKKEEPING: &[&[u8]] = &[b"CreateIndex", b"ModifyIndex", b"CreateTime", b"ModifyTime", b"Hash"];

/// A service's tags are a set: another order, or nil in place of an empty list, is no change.
const UNORDERED: &[u8] = b"Tags";

impl Digest {
    fn of(bytes: &[u8]) -> Self {
        let mut digest = [0; 16];
        digest.copy_from_slice(&Sha256::digest(bytes)[..16]);
        Digest(digest)
    }

    /// For secrets that are only ever compared. The empty text has the digest of nothing.
    pub fn of_text(text: &str) -> Self {
        if text.is_empty() { Digest::default() } else { Digest::of(text.as_bytes()) }
    }
}

impl<'a> Wire<'a> for Digest {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        if r.take_nil() {
            return Ok(Digest::default());
        }
        Ok(Digest::of(&said(r, &[], 0)?))
    }
}

/// A struct of the wire with a digest of what it says, bookkeeping fields left out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WithContent<T> {
    pub body: T,
    pub content: Digest,
}

impl<'a, T: Wire<'a>> Wire<'a> for WithContent<T> {
    const LAYOUT: WireLayout = T::LAYOUT;

    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut ahead = r.clone();
        let body = T::read(r)?;
        Ok(WithContent { body, content: Digest::of(&said(&mut ahead, BOOKKEEPING, 0)?) })
    }
}

/// Bytes that are the same for values that say the same, without the keys `except` of the outermost map.
fn said(r: &mut Reader<'_>, except: &[&[u8]], depth: usize) -> Result<Vec<u8>> {
    if depth > MAX_DEPTH {
        return Err(DecodeError::Depth { at: r.position() });
    }
    Ok(match r.token()? {
        Token::Int(n) => format!("{n};").into_bytes(),
        Token::Uint(n) => format!("{n};").into_bytes(),
        Token::Array(n) => {
            let items = (0..n).map(|_| said(r, &[], depth + 1)).collect::<Result<Vec<_>>>()?;
            [format!("[{n};").into_bytes(), items.concat()].concat()
        }
        Token::Map(n) => {
            let mut pairs = Vec::new();
            for _ in 0..n {
                let key = r.clone().raw().unwrap_or_default();
                let name = said(r, &[], depth + 1)?;
                let is_set = key == UNORDERED && !except.is_empty();
                let pair = [name, if is_set { set(r, depth + 1)? } else { said(r, &[], depth + 1)? }].concat();
                if !except.contains(&key) {
                    pairs.push(pair);
                }
            }
            pairs.sort();
            [format!("{{{};", pairs.len()).into_bytes(), pairs.concat()].concat()
        }
        scalar => format!("{scalar:?};").into_bytes(),
    })
}

fn set(r: &mut Reader<'_>, depth: usize) -> Result<Vec<u8>> {
    if !matches!(r.clone().token()?, Token::Nil | Token::Array(_)) {
        return said(r, &[], depth);
    }
    let mut items = Vec::new();
    r.items(|r| said(r, &[], depth + 1).map(|item| items.push(item)))?;
    items.sort();
    Ok([format!("[{};", items.len()).into_bytes(), items.concat()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(bytes: &[u8]) -> Digest {
        Digest::read(&mut Reader::new(bytes)).unwrap()
    }

    #[test]
    fn key_order_and_integer_width_say_nothing() {
        let a = of(&[0x82, 0xa1, b'a', 0x05, 0xa1, b'b', 0xc0]);
        assert_eq!(a, of(&[0x82, 0xa1, b'b', 0xc0, 0xa1, b'a', 0xd1, 0, 5]));
        assert_ne!(a, of(&[0x82, 0xa1, b'a', 0x06, 0xa1, b'b', 0xc0]));
        assert_ne!(a, of(&[0x81, 0xa1, b'a', 0x05]));
        assert_eq!(of(&[0xc0]), Digest::default());
    }

    #[test]
    fn bookkeeping_is_no_content() {
        let bare = [&[0x81, 0xa2][..], b"ID", &[0xa1, b'x']].concat();
        let kept = [&[0x82, 0xa2][..], b"ID", &[0xa1, b'x', 0xab], b"ModifyIndex", &[7]].concat();
        let read = |bytes: &[u8]| WithContent::<bool>::read(&mut Reader::new(bytes)).map(|w| w.content);
        // The body's own type does not matter here, only that it reads or fails by itself.
        assert!(read(&bare).is_err());
        let read = |bytes: &[u8]| WithContent::<Digest>::read(&mut Reader::new(bytes)).unwrap();
        assert_eq!(read(&bare).content, read(&kept).content);
        assert_ne!(read(&bare).body, read(&kept).body);
    }
}

//! A reader for the msgpack that Nomad and raft write. The values that it returns borrow from the input.
//!
//! The writers use msgpack's old raw family for both text and bytes, but every newer form is accepted as well
//! (storage.md 3.3). nil is read as the zero value of any type. Every length in the input is checked against the bytes
//! that are left, so a false length cannot cause an allocation.

use std::borrow::Cow;

/// The reason why bytes are not the expected msgpack, with the offset at which that was noticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("the data ends early, at byte {at}")]
    Eof { at: usize },
    #[error("byte {at} holds {found} where {wanted} belongs")]
    Type { at: usize, wanted: &'static str, found: &'static str },
    #[error("byte {at} is no msgpack")]
    Invalid { at: usize },
    #[error("values are nested deeper than {MAX_DEPTH} at byte {at}")]
    Depth { at: usize },
    #[error("it is larger than any that a server writes")]
    TooLarge,
}

/// The deepest nesting that recursive readers follow. Nomad's deepest bodies stay below 30.
pub const MAX_DEPTH: usize = 128;

/// The maximum memory for the decoded lists of one reader, in bytes. An item can take a single byte in the input, and
/// hundreds as a struct.
const MAX_LIST_MEMORY: usize = 64 << 20;

/// A scalar value, or the header of an array or a map, whose items follow in the input.
///
/// Every variant's field takes 8 or 16 bytes. A smaller field would make tokens slow to copy, and bodies are read as
/// lists of tokens.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Token<'a> {
    Nil,
    True,
    False,
    /// A negative integer, or any that was written as a signed one.
    Int(i64),
    /// An integer above the signed range or written as unsigned.
    Uint(u64),
    Float(f64),
    /// Text or bytes, from the raw, str or bin family.
    Raw(&'a [u8]),
    /// An array with this many items.
    Array(u64),
    /// A map with this many pairs.
    Map(u64),
    Time(&'a [u8]),
    /// Any other extension.
    Ext(&'a [u8]),
}

impl Token<'_> {
    fn name(&self) -> &'static str {
        match self {
            Token::Nil => "nil",
            Token::True | Token::False => "a boolean",
            Token::Int(_) | Token::Uint(_) => "an integer",
            Token::Float(_) => "a float",
            Token::Raw(_) => "text",
            Token::Array(_) => "an array",
            Token::Map(_) => "a map",
            Token::Time(_) | Token::Ext(_) => "an extension",
        }
    }
}

/// The type of the extension that holds a time, which is -1 as a signed byte.
const TIME: u8 = 0xff;

pub type Result<T> = std::result::Result<T, DecodeError>;

/// Returns the length of the value with which `bytes` begin.
pub(crate) fn length_of(bytes: &[u8]) -> Result<usize> {
    let mut reader = Reader::new(bytes);
    reader.skip()?;
    Ok(reader.position())
}

/// A cursor over msgpack bytes.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    buf: &'a [u8],
    pos: usize,
    /// The memory that the items passed to `keep` take, in bytes.
    kept_bytes: usize,
}

impl<'a> Reader<'a> {
    pub fn new(buf: &'a [u8]) -> Self {
        Reader { buf, pos: 0, kept_bytes: 0 }
    }

    /// Returns a reader at `offset` of `buf`. If the offset is past the end, the first read fails with `Eof`.
    pub fn at(buf: &'a [u8], offset: usize) -> Self {
        Reader { buf, pos: offset.min(buf.len()), kept_bytes: 0 }
    }

    pub fn position(&self) -> usize {
        self.pos
    }

    pub fn is_empty(&self) -> bool {
        self.pos >= self.buf.len()
    }

    /// Returns the input between two offsets, or nothing if they are out of range.
    pub fn between(&self, from: usize, to: usize) -> &'a [u8] {
        self.buf.get(from..to).unwrap_or_default()
    }

    fn remaining(&self) -> usize {
        self.buf.len() - self.pos
    }

    fn take(&mut self, n: usize) -> Result<&'a [u8]> {
        if n > self.remaining() {
            return Err(DecodeError::Eof { at: self.buf.len() });
        }
        let bytes = &self.buf[self.pos..self.pos + n];
        self.pos += n;
        Ok(bytes)
    }

    fn take_array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let bytes = self.take(N)?;
        let mut out = [0; N];
        out.copy_from_slice(bytes);
        Ok(out)
    }

    /// Reads a big-endian length or count that is `BYTES` bytes wide.
    fn size<const BYTES: usize>(&mut self) -> Result<usize> {
        Ok(self.take_array::<BYTES>()?.iter().fold(0, |size, byte| size << 8 | usize::from(*byte)))
    }

    /// Returns `count`, if that many items of at least `min_item_len` bytes fit into the rest of the input.
    fn checked_count(&self, count: usize, min_item_len: usize) -> Result<u64> {
        if count.saturating_mul(min_item_len) > self.remaining() {
            return Err(DecodeError::Eof { at: self.buf.len() });
        }
        Ok(count as u64)
    }

    fn ext(&mut self, len: usize) -> Result<Token<'a>> {
        let [kind] = self.take_array::<1>()?;
        let raw = self.take(len)?;
        Ok(if kind == TIME { Token::Time(raw) } else { Token::Ext(raw) })
    }

    /// Reads the next token. After an array or a map, the reader is at its first item.
    #[inline]
    pub fn token(&mut self) -> Result<Token<'a>> {
        let at = self.pos;
        let [marker] = self.take_array::<1>()?;
        Ok(match marker {
            0x00..=0x7f => Token::Int(i64::from(marker)),
            0x80..=0x8f => Token::Map(self.checked_count(usize::from(marker & 0x0f), 2)?),
            0x90..=0x9f => Token::Array(self.checked_count(usize::from(marker & 0x0f), 1)?),
            0xa0..=0xbf => Token::Raw(self.take(usize::from(marker & 0x1f))?),
            0xc0 => Token::Nil,
            0xc1 => return Err(DecodeError::Invalid { at }),
            0xc2 => Token::False,
            0xc3 => Token::True,
            0xc4 | 0xd9 => Token::Raw(self.size::<1>().and_then(|n| self.take(n))?),
            0xc5 | 0xda => Token::Raw(self.size::<2>().and_then(|n| self.take(n))?),
            0xc6 | 0xdb => Token::Raw(self.size::<4>().and_then(|n| self.take(n))?),
            0xc7 => self.size::<1>().and_then(|n| self.ext(n))?,
            0xc8 => self.size::<2>().and_then(|n| self.ext(n))?,
            0xc9 => self.size::<4>().and_then(|n| self.ext(n))?,
            0xca => Token::Float(f64::from(f32::from_be_bytes(self.take_array()?))),
            0xcb => Token::Float(f64::from_be_bytes(self.take_array()?)),
            0xcc => Token::Uint(u64::from(u8::from_be_bytes(self.take_array()?))),
            0xcd => Token::Uint(u64::from(u16::from_be_bytes(self.take_array()?))),
            0xce => Token::Uint(u64::from(u32::from_be_bytes(self.take_array()?))),
            0xcf => Token::Uint(u64::from_be_bytes(self.take_array()?)),
            0xd0 => Token::Int(i64::from(i8::from_be_bytes(self.take_array()?))),
            0xd1 => Token::Int(i64::from(i16::from_be_bytes(self.take_array()?))),
            0xd2 => Token::Int(i64::from(i32::from_be_bytes(self.take_array()?))),
            0xd3 => Token::Int(i64::from_be_bytes(self.take_array()?)),
            0xd4..=0xd8 => self.ext(1 << (marker - 0xd4))?,
            0xdc => Token::Array(self.size::<2>().and_then(|n| self.checked_count(n, 1))?),
            0xdd => Token::Array(self.size::<4>().and_then(|n| self.checked_count(n, 1))?),
            0xde => Token::Map(self.size::<2>().and_then(|n| self.checked_count(n, 2))?),
            0xdf => Token::Map(self.size::<4>().and_then(|n| self.checked_count(n, 2))?),
            0xe0..=0xff => Token::Int(i64::from(marker as i8)),
        })
    }

    /// Skips one whole value, however deeply it is nested.
    #[inline]
    pub fn skip(&mut self) -> Result<()> {
        // Most fields are nil, false, 0 or empty, and take one byte.
        if let Some(0x00..=0x7f | 0xa0 | 0xc0 | 0xc2 | 0xc3) = self.buf.get(self.pos) {
            self.pos += 1;
            return Ok(());
        }
        self.skip_values(1)
    }

    /// Skips `count` whole values, however deeply they are nested.
    pub fn skip_values(&mut self, count: u64) -> Result<()> {
        self.skip_and_count(count).map(|_| ())
    }

    /// Skips one whole value as [`Reader::skip`] does, but fails if it is nested deeper than [`MAX_DEPTH`].
    pub fn skip_nested(&mut self) -> Result<()> {
        let start = self.pos;
        // The depth needs a check only if the value has more containers than the limit.
        if self.skip_and_count(1)? > MAX_DEPTH {
            self.pos = start;
            self.skip_to_depth(MAX_DEPTH)?;
        }
        Ok(())
    }

    /// Skips `values` whole values without recursion, and returns the number of containers among them. Branches
    /// distinguish most type bytes, because a predicted branch is faster than a table lookup.
    fn skip_and_count(&mut self, values: u64) -> Result<usize> {
        let eof = DecodeError::Eof { at: self.buf.len() };
        let mut pos = self.pos;
        let mut left = values;
        let mut containers = 0;
        while left > 0 {
            left -= 1;
            match *self.buf.get(pos).ok_or(eof)? {
                marker @ 0xa0..=0xbf => pos += 1 + usize::from(marker & 0x1f),
                0x00..=0x7f | 0xc0 | 0xc2 | 0xc3 | 0xe0..=0xff => pos += 1,
                // Small containers and numbers are common enough to avoid a call for them.
                marker @ 0x80..=0x9f => {
                    // A marker below 0x90 begins a map, which has two values for each pair.
                    let items = u64::from(marker & 0x0f) << u8::from(marker < 0x90);
                    pos += 1;
                    left += items;
                    containers += 1;
                    if items > (self.buf.len() - pos) as u64 {
                        return Err(eof);
                    }
                }
                // An integer of 1, 2, 4 or 8 bytes.
                marker @ 0xcc..=0xd3 => pos += 1 + (1 << (marker & 3)),
                // Text of more than 31 bytes, which includes every UUID.
                0xda => {
                    let len = self.buf.get(pos + 1..).and_then(|rest| rest.first_chunk()).ok_or(eof)?;
                    pos += 3 + usize::from(u16::from_be_bytes(*len));
                }
                _ => {
                    self.pos = pos;
                    match self.token()? {
                        Token::Array(n) => {
                            left += n;
                            containers += 1;
                        }
                        Token::Map(n) => {
                            left += 2 * n;
                            containers += 1;
                        }
                        _ => {}
                    }
                    pos = self.pos;
                }
            }
        }
        if pos > self.buf.len() {
            return Err(eof);
        }
        self.pos = pos;
        Ok(containers)
    }

    /// Skips one value, and fails if more than `depth` containers are nested in it.
    fn skip_to_depth(&mut self, depth: usize) -> Result<()> {
        let at = self.pos;
        let items = match self.token()? {
            Token::Array(n) => n,
            Token::Map(n) => 2 * n,
            _ => 0,
        };
        for _ in 0..items {
            self.skip_to_depth(depth.checked_sub(1).ok_or(DecodeError::Depth { at })?)?;
        }
        Ok(())
    }

    fn type_error<T>(at: usize, wanted: &'static str, found: &Token<'_>) -> Result<T> {
        Err(DecodeError::Type { at, wanted, found: found.name() })
    }

    /// Reads bytes or text. nil is read as empty.
    pub fn raw(&mut self) -> Result<&'a [u8]> {
        if let Some(bytes) = self.short_raw() {
            return Ok(bytes);
        }
        let at = self.pos;
        match self.token()? {
            Token::Raw(bytes) => Ok(bytes),
            Token::Nil => Ok(&[]),
            other => Self::type_error(at, "text", &other),
        }
    }

    /// Reads text, and replaces invalid UTF-8 with U+FFFD, as Nomad does when it prints (state-rows.md 1.1).
    pub fn text(&mut self) -> Result<Cow<'a, str>> {
        let bytes = self.raw()?;
        if bytes.is_empty() {
            return Ok(Cow::Borrowed(""));
        }
        Ok(std::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed))
    }

    /// Reads a signed integer of any width. nil is 0, and an integer above the range wraps, as in Go's conversion.
    pub fn int(&mut self) -> Result<i64> {
        let at = self.pos;
        if let Some(marker @ 0..=0x7f) = self.buf.get(at) {
            self.pos += 1;
            return Ok(i64::from(*marker));
        }
        match self.token()? {
            Token::Int(n) => Ok(n),
            Token::Uint(n) => Ok(n as i64),
            Token::Nil => Ok(0),
            other => Self::type_error(at, "an integer", &other),
        }
    }

    /// Reads an unsigned integer of any width. nil is 0.
    pub fn uint(&mut self) -> Result<u64> {
        Ok(self.int()? as u64)
    }

    /// Reads a boolean. nil is false, and 0 and 1 are accepted as well (storage.md 3.3).
    pub fn bool(&mut self) -> Result<bool> {
        let at = self.pos;
        match self.token()? {
            Token::True => Ok(true),
            Token::False | Token::Nil => Ok(false),
            Token::Int(n @ 0..=1) => Ok(n == 1),
            other => Self::type_error(at, "a boolean", &other),
        }
    }

    /// Skips the next value and returns true if it is nil.
    pub fn take_nil(&mut self) -> bool {
        let nil = self.buf.get(self.pos) == Some(&0xc0);
        if nil {
            self.pos += 1;
        }
        nil
    }

    /// Reads the header of a map, and returns its number of pairs, or `None` for nil.
    pub fn map(&mut self) -> Result<Option<u64>> {
        let at = self.pos;
        match self.token()? {
            Token::Map(n) => Ok(Some(n)),
            Token::Nil => Ok(None),
            other => Self::type_error(at, "a map", &other),
        }
    }

    /// Reads a struct's map, and calls `field` for each pair. The reader is then at the value, which `field` must read
    /// or skip. Pairs whose key is not text are skipped. Returns false if the map was nil.
    pub fn fields(&mut self, mut field: impl FnMut(&'a [u8], &mut Self) -> Result<()>) -> Result<bool> {
        let Some(n) = self.map()? else { return Ok(false) };
        for _ in 0..n {
            match self.key()? {
                Some(key) => field(key, self)?,
                None => self.skip()?,
            }
        }
        Ok(true)
    }

    /// Reads an array, and calls `item` for each value, which it must read or skip. Returns false if the array was nil.
    pub fn items(&mut self, mut item: impl FnMut(&mut Self) -> Result<()>) -> Result<bool> {
        let at = self.pos;
        let n = match self.token()? {
            Token::Array(n) => n,
            Token::Nil => return Ok(false),
            other => return Self::type_error(at, "an array", &other),
        };
        for _ in 0..n {
            item(self)?;
        }
        Ok(true)
    }

    /// Counts the memory of an item that the caller keeps, and fails once the total is too large.
    pub fn keep<T>(&mut self, item: T) -> Result<T> {
        self.kept_bytes += size_of::<T>();
        if self.kept_bytes > MAX_LIST_MEMORY { Err(DecodeError::TooLarge) } else { Ok(item) }
    }

    /// Reads a map's key if it is text. Any other key is skipped, and gives `None`.
    #[inline]
    pub fn key(&mut self) -> Result<Option<&'a [u8]>> {
        match self.short_raw() {
            Some(key) => Ok(Some(key)),
            None => self.uncommon_key(),
        }
    }

    /// Reads the next value if it is text of up to 31 bytes, as nearly all keys and most texts are. Otherwise this
    /// returns `None` and does not move.
    #[inline]
    pub fn short_raw(&mut self) -> Option<&'a [u8]> {
        let marker = *self.buf.get(self.pos)?;
        if marker & 0xe0 != 0xa0 {
            return None;
        }
        let start = self.pos + 1;
        let bytes = self.buf.get(start..start + usize::from(marker & 0x1f))?;
        self.pos = start + bytes.len();
        Some(bytes)
    }

    /// Reads a key that is not short text.
    fn uncommon_key(&mut self) -> Result<Option<&'a [u8]>> {
        let start = self.pos;
        if let Token::Raw(key) = self.token()? {
            return Ok(Some(key));
        }
        self.pos = start;
        self.skip().map(|()| None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Random bytes, nested and cut off at random.
    fn any_bytes() -> impl proptest::strategy::Strategy<Value = Vec<u8>> {
        use proptest::prelude::*;
        let marker = prop_oneof![0x80_u8..0x84, 0x90_u8..0x94, 0xa0_u8..0xa4, 0xc0_u8..0xe0, any::<u8>()];
        proptest::collection::vec(marker, 0..40)
    }

    proptest::proptest! {
        #[test]
        fn skipping_ends_where_reading_token_by_token_does(bytes in any_bytes()) {
            let mut slow = Reader::new(&bytes);
            let mut pending: u64 = 1;
            let read = loop {
                if pending == 0 {
                    break Ok(slow.position());
                }
                pending -= 1;
                match slow.token() {
                    Ok(Token::Array(n)) => pending += n,
                    Ok(Token::Map(n)) => pending += 2 * n,
                    Ok(_) => {}
                    Err(error) => break Err(error),
                }
            };
            let mut skip = Reader::new(&bytes);
            let mut nested = Reader::new(&bytes);
            proptest::prop_assert_eq!(skip.skip().map(|()| skip.position()), read);
            proptest::prop_assert_eq!(nested.skip_nested().map(|()| nested.position()), read);
        }
    }

    #[test]
    fn nesting_beyond_the_limit_is_reported_with_its_offset() {
        let nested = |depth: usize| [vec![0x91; depth], vec![0xc0]].concat();
        assert_eq!(Reader::new(&nested(MAX_DEPTH)).skip_nested(), Ok(()));
        let too_deep = nested(MAX_DEPTH + 1);
        assert_eq!(Reader::new(&too_deep).skip_nested(), Err(DecodeError::Depth { at: MAX_DEPTH }));
        assert_eq!(Reader::new(&too_deep).skip(), Ok(()));
    }

    #[test]
    fn pairs_with_maps_as_keys_are_skipped() {
        let bytes = [0x81, 0x81, 0xa1, b'a', 0x01, 0xa1, b'v', 0x2a];
        let mut r = Reader::new(&bytes);
        assert_eq!(r.fields(|_, _| panic!("no key is text")), Ok(true));
        assert_eq!(r.int(), Ok(42));
    }

    #[test]
    fn integers_of_every_form_read_alike() {
        for bytes in
            [&[0x05][..], &[0xcc, 5], &[0xd1, 0, 5], &[0xcf, 0, 0, 0, 0, 0, 0, 0, 5], &[0xd3, 0, 0, 0, 0, 0, 0, 0, 5]]
        {
            assert_eq!(Reader::new(bytes).int(), Ok(5));
            assert_eq!(Reader::new(bytes).uint(), Ok(5));
        }
    }

    #[test]
    fn nil_is_the_zero_value_of_every_type() {
        let nil = [0xc0];
        assert_eq!(Reader::new(&nil).int(), Ok(0));
        assert_eq!(Reader::new(&nil).raw(), Ok(&[][..]));
        assert_eq!(Reader::new(&nil).bool(), Ok(false));
        assert_eq!(Reader::new(&nil).map(), Ok(None));
    }

    #[test]
    fn a_value_of_another_type_says_which_and_where() {
        let bytes = [0x81, 0xa1, b'a', 0xa1, b'b'];
        let got = Reader::new(&bytes).fields(|_, r| r.int().map(|_| ()));
        assert_eq!(got, Err(DecodeError::Type { at: 3, wanted: "an integer", found: "text" }));
    }
}

//! Decodes msgpack, the "wire" format of Nomad's requests, into structs. The trait [`Wire`] reads a value, and the
//! macro `wire_struct!` implements it for a struct.
//!
//! A struct declares the keys that it needs. Every other key is skipped without being decoded. A missing key gives the
//! zero value, because Nomad's versions only add and remove keys (docs/nomad/storage.md 4.2).

use std::borrow::Cow;

use crate::evidence::msgpack::{DecodeError, Reader, Result, Token};
use crate::evidence::time::GoTime;
use crate::types::Index;

/// Text that is borrowed from the entry if it is valid UTF-8.
pub type WireText<'a> = Cow<'a, str>;

/// A value that can be read from msgpack. Nil is read as the zero value.
pub trait Wire<'a>: Sized {
    #[doc(hidden)]
    const LAYOUT: WireLayout = WireLayout::Opaque;

    fn read(r: &mut Reader<'a>) -> Result<Self>;
}

/// The keys that a [`Wire`] type reads.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub enum WireLayout {
    /// The value has no keys, or its reader does not declare them.
    Opaque,
    Struct(&'static [(&'static str, WireLayout)]),
    List(&'static WireLayout),
    /// A map whose keys are data. The layout is that of its values.
    Map(&'static WireLayout),
}

macro_rules! scalars {
    ($($scalar:ty = $read:ident,)*) => {$(
        impl<'a> Wire<'a> for $scalar {
            fn read(r: &mut Reader<'a>) -> Result<Self> {
                r.$read()
            }
        }
    )*};
}
scalars! { WireText<'a> = text, i64 = int, u64 = uint, bool = bool, }

impl<'a> Wire<'a> for Index {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        r.uint().map(Index)
    }
}

impl<'a, T: Wire<'a>> Wire<'a> for Option<T> {
    const LAYOUT: WireLayout = T::LAYOUT;

    fn read(r: &mut Reader<'a>) -> Result<Self> {
        if r.take_nil() { Ok(None) } else { T::read(r).map(Some) }
    }
}

impl<'a, T: Wire<'a>> Wire<'a> for Vec<T> {
    const LAYOUT: WireLayout = WireLayout::List(&T::LAYOUT);

    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut out = Vec::new();
        r.items(|r| {
            let item = T::read(r)?;
            out.push(r.keep(item)?);
            Ok(())
        })?;
        Ok(out)
    }
}

/// The pairs of a map, in the order in which they were written. The keys can have any [`Wire`] type.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pairs<K, V>(pub Vec<(K, V)>);

impl<K, V> Pairs<K, V> {
    pub(crate) fn iter(&self) -> std::slice::Iter<'_, (K, V)> {
        self.0.iter()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<'a, K: Wire<'a>, V: Wire<'a>> Wire<'a> for Pairs<K, V> {
    const LAYOUT: WireLayout = WireLayout::Map(&V::LAYOUT);

    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut out = Vec::new();
        for _ in 0..r.map()?.unwrap_or(0) {
            let key = K::read(r)?;
            let value = V::read(r)?;
            out.push(r.keep((key, value))?);
        }
        Ok(Pairs(out))
    }
}

/// True if a map or a list has at least one item. The items are skipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NotEmpty(pub bool);

impl NotEmpty {
    pub(crate) fn has_items(self) -> bool {
        self.0
    }
}

impl<'a> Wire<'a> for NotEmpty {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let at = r.position();
        let has_items = match r.clone().token()? {
            Token::Nil => false,
            Token::Map(n) | Token::Array(n) => n > 0,
            _ => return Err(DecodeError::Type { at, wanted: "a map or an array", found: "a scalar" }),
        };
        r.skip()?;
        Ok(NotEmpty(has_items))
    }
}

/// The offset of a value in the entry's payload, in bytes, or `None` if the value is nil. The value is skipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WireOffset(pub Option<u64>);

impl WireOffset {
    pub(crate) fn offset(self) -> Option<u64> {
        self.0
    }

    pub(crate) fn is_present(self) -> bool {
        self.0.is_some()
    }
}

impl<'a> Wire<'a> for WireOffset {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        if r.take_nil() {
            return Ok(WireOffset(None));
        }
        let at = r.position() as u64;
        r.skip()?;
        Ok(WireOffset(Some(at)))
    }
}

/// Declares structs that are read from msgpack, with each field written as `field: type = "Key"`. Each struct also gets
/// the field `at`, which is the offset of its map in the entry's payload. Full rows are later rebuilt from there.
macro_rules! wire_struct {
    ($($(#[$meta:meta])* $name:ident { $($(#[$fmeta:meta])* $field:ident: $ty:ty = $key:literal),* $(,)? })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq)]
        pub struct $name<'a> {
            pub at: u64,
            $($(#[$fmeta])* pub $field: $ty,)*
            #[doc(hidden)]
            pub borrows: std::marker::PhantomData<&'a ()>,
        }

        impl<'a> $crate::entry::wire::Wire<'a> for $name<'a> {
            $crate::entry::wire::declare_layout!('a, $($ty = $key,)*);

            fn read(r: &mut $crate::evidence::msgpack::Reader<'a>) -> $crate::evidence::msgpack::Result<Self> {
                let mut out = Self { at: r.position() as u64, ..Self::default() };
                $crate::entry::wire::read_fields!(r, out, $($field = $key,)*);
                Ok(out)
            }
        }
    )*};
}
pub(crate) use wire_struct;

/// Declares structs that are read from the wire, like `wire_struct!`. The state keeps these structs as they were read,
/// and they serialize under Nomad's field names.
macro_rules! kept_struct {
    ($($(#[$meta:meta])* $name:ident { $($(#[$fmeta:meta])* $field:ident: $ty:ty = $key:literal,)* })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
        pub struct $name {
            $($(#[$fmeta])* #[serde(rename = $key)] pub $field: $ty,)*
        }

        impl<'a> $crate::entry::wire::Wire<'a> for $name {
            $crate::entry::wire::declare_layout!('a, $($ty = $key,)*);

            fn read(r: &mut $crate::evidence::msgpack::Reader<'a>) -> $crate::evidence::msgpack::Result<Self> {
                let mut out = Self::default();
                $crate::entry::wire::read_fields!(r, out, $($field = $key,)*);
                Ok(out)
            }
        }
    )*};
}
pub(crate) use kept_struct;

/// Declares the [`Wire::LAYOUT`] of a struct with these fields.
macro_rules! declare_layout {
    ($wire:lifetime, $($ty:ty = $key:literal,)*) => {
        const LAYOUT: $crate::entry::wire::WireLayout =
            $crate::entry::wire::WireLayout::Struct(&[$(($key, <$ty as $crate::entry::wire::Wire<$wire>>::LAYOUT),)*]);
    };
}
pub(crate) use declare_layout;

/// Reads a map from `$r`, and stores the value of each listed key in its field of `$out`.
macro_rules! read_fields {
    ($r:ident, $out:ident, $($field:ident = $key:literal,)*) => {
        $r.fields(|key, r| {
            match key {
                $(key if key == $key.as_bytes() => $out.$field = $crate::entry::wire::Wire::read(r)?,)*
                _ => r.skip()?,
            }
            Ok(())
        })?;
    };
}
pub(crate) use read_fields;

impl<'a> Wire<'a> for GoTime {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let at = r.position();
        match r.token()? {
            Token::Nil => Ok(GoTime::default()),
            Token::Raw(raw) | Token::Time(raw) => {
                GoTime::from_raw(raw).ok_or(DecodeError::Type { at, wanted: "a time", found: "text" })
            }
            _ => Err(DecodeError::Type { at, wanted: "a time", found: "another type" }),
        }
    }
}

//! How a request body becomes a struct: one trait for values, one macro for structs.
//!
//! A struct names the wire keys it wants; every other key is skipped without being decoded, and a
//! missing key is the zero value, since versions only add and remove keys (docs/nomad/storage.md 4.2).

use std::borrow::Cow;

use crate::evidence::msgpack::{DecodeError, Reader, Result, Token};
use crate::evidence::time::GoTime;
use crate::types::Index;

/// Text that is borrowed from the entry where it is UTF-8.
pub type WireText<'a> = Cow<'a, str>;

/// A value that can be read from msgpack; nil reads as the zero value.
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

/// A map as its pairs in the order of the wire; keys may be of any type that reads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pairs<K, V>(pub Vec<(K, V)>);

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

/// True where the wire holds a map or list with something in it; its content is skipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NotEmpty(pub bool);

impl<'a> Wire<'a> for NotEmpty {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let at = r.position();
        let full = match r.clone().token()? {
            Token::Nil => false,
            Token::Map(n) | Token::Array(n) => n > 0,
            _ => return Err(DecodeError::Type { at, wanted: "a map or an array", found: "a scalar" }),
        };
        r.skip()?;
        Ok(NotEmpty(full))
    }
}

/// The offset of a value in the entry's payload, in bytes; `None` if it is nil.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WireOffset(pub Option<u64>);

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

/// Declares structs that are read from the wire: `field: type = "Key"`. Each also gets `at`, the
/// offset of its map in the entry's payload, from which rows are rebuilt later.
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

macro_rules! declare_layout {
    ($wire:lifetime, $($ty:ty = $key:literal,)*) => {
        const LAYOUT: $crate::entry::wire::WireLayout =
            $crate::entry::wire::WireLayout::Struct(&[$(($key, <$ty as $crate::entry::wire::Wire<$wire>>::LAYOUT),)*]);
    };
}
pub(crate) use declare_layout;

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

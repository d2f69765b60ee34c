//! Gives each variant of an enum one name, for JSON, ledgers and metrics alike.

/// Declares a public enum that is serialized by the names of its variants. `$vis` is the visibility of `ALL` and
/// `name`.
macro_rules! named_enum {
    ($(#[$about:meta])* $vis:vis $Enum:ident { $($(#[$note:meta])* $Variant:ident = $name:literal,)* }) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        $(#[$about])*
        pub enum $Enum { $($(#[$note])* $Variant,)* }

        impl $Enum {
            $vis const ALL: &[Self] = &[$(Self::$Variant),*];

            $vis fn name(self) -> &'static str {
                match self { $(Self::$Variant => $name,)* }
            }

            pub(crate) fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|variant| variant.name() == name)
            }
        }

        impl serde::Serialize for $Enum {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.name())
            }
        }

        impl<'de> serde::Deserialize<'de> for $Enum {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let name = <String as serde::Deserialize>::deserialize(deserializer)?;
                Self::named(&name).ok_or_else(|| serde::de::Error::unknown_variant(&name, &[$($name),*]))
            }
        }
    };
}

pub(crate) use named_enum;

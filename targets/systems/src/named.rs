//! Variants that people call by name: planted bugs, and places that a good test reaches.

/// Declares an enum whose variants have names. A variant cannot be forgotten in a list: the lists
/// are made of the same lines.
///
/// ```text
/// named! {
///     /// A planted mistake.
///     pub enum Bug {
///         /// Two values are decided.
///         OwnValueFirst = "own-value-first",
///     }
/// }
///
/// Bug::ALL, Bug::NAMES, bug.name(), Bug::named("own-value-first")
/// ```
macro_rules! named {
    (
        $(#[$about:meta])*
        $visibility:vis enum $type:ident {
            $($(#[$meaning:meta])* $variant:ident = $name:literal,)+
        }
    ) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        $visibility enum $type {
            $($(#[$meaning])* #[serde(rename = $name)] $variant,)+
        }

        impl From<$type> for &'static str {
            fn from(variant: $type) -> Self {
                variant.name()
            }
        }

        #[allow(dead_code, reason = "not everybody needs every list")]
        impl $type {
            /// All of them.
            $visibility const ALL: &'static [Self] = &[$(Self::$variant),+];

            /// Their names, in the same order.
            $visibility const NAMES: &'static [&'static str] = &[$($name),+];

            /// Its name.
            $visibility const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// The one of this name.
            $visibility fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|known| known.name() == name)
            }
        }
    };
}

pub(crate) use named;

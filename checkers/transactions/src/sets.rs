//! Sets of the members of a small enum, a bit for each: reasons of edges, anomalies, models.

/// Makes a set type of an enum that has `ALL`; the word must have a bit for each member.
macro_rules! set_of {
    ($(#[$doc:meta])* $set:ident($word:ty) of $member:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $set($word);

        const _: () = assert!($member::ALL.len() <= <$word>::BITS as usize, "a set is one word");
        const _: () = {
            let mut at = 0;
            while at < $member::ALL.len() {
                assert!($member::ALL[at] as usize == at, "a member's bit is its place in ALL");
                at += 1;
            }
        };

        impl $set {
            /// With one more.
            #[must_use]
            pub fn with(self, member: $member) -> Self {
                Self(self.0 | 1 << member as u8)
            }

            /// Both together.
            #[must_use]
            pub fn union(self, other: Self) -> Self {
                Self(self.0 | other.0)
            }

            /// What both have.
            #[must_use]
            pub fn and(self, other: Self) -> Self {
                Self(self.0 & other.0)
            }

            /// Without what the other one has.
            #[must_use]
            pub fn without(self, other: Self) -> Self {
                Self(self.0 & !other.0)
            }

            /// Whether it is there.
            pub fn has(self, member: $member) -> bool {
                self.0 & 1 << member as u8 != 0
            }

            /// Whether there is none.
            pub fn is_empty(self) -> bool {
                self.0 == 0
            }

            /// The members, in the order of the enum's `ALL`.
            pub fn iter(self) -> impl Iterator<Item = $member> {
                let mut left = self.0;
                std::iter::from_fn(move || {
                    let member = $member::ALL.get(left.trailing_zeros() as usize).copied()?;
                    left &= left - 1;
                    Some(member)
                })
            }
        }

        impl FromIterator<$member> for $set {
            fn from_iter<I: IntoIterator<Item = $member>>(members: I) -> Self {
                members.into_iter().fold(Self::default(), Self::with)
            }
        }
    };
}

pub(super) use set_of;

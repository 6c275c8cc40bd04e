//! What a queue or a log may promise about its messages.

/// Whether a message is delivered exactly once, at least once or at most once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Once {
    Exactly,
    AtLeast,
    AtMost,
}

/// Which messages are first delivered in the order in which they were sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Total,
    OfEachProducer,
    None,
}

/// A claim such as `at-least-once+producer-order`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliveryClaim {
    once: Once,
    pub(super) order: Order,
}

/// No claim implies one that stands before it.
const CLAIMS: [(&str, Once, Order); 9] = [
    ("exactly-once+total-order", Once::Exactly, Order::Total),
    ("exactly-once+producer-order", Once::Exactly, Order::OfEachProducer),
    ("exactly-once", Once::Exactly, Order::None),
    ("at-least-once+total-order", Once::AtLeast, Order::Total),
    ("at-least-once+producer-order", Once::AtLeast, Order::OfEachProducer),
    ("at-least-once", Once::AtLeast, Order::None),
    ("at-most-once+total-order", Once::AtMost, Order::Total),
    ("at-most-once+producer-order", Once::AtMost, Order::OfEachProducer),
    ("at-most-once", Once::AtMost, Order::None),
];

impl DeliveryClaim {
    /// The names of all claims, the strongest first.
    pub fn names() -> impl Iterator<Item = &'static str> + Clone {
        CLAIMS.iter().map(|(name, ..)| *name)
    }

    pub fn from_name(name: &str) -> Option<Self> {
        let (_, once, order) = CLAIMS.into_iter().find(|(known, ..)| *known == name)?;
        Some(Self { once, order })
    }

    pub fn allows_loss(self) -> bool {
        self.once == Once::AtMost
    }

    pub(super) fn allows_duplicates(self) -> bool {
        self.once == Once::AtLeast
    }
}

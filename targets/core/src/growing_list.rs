//! The storage of the registries that a program can add to, such as those of systems and faults.

use parking_lot::RwLock;

/// Readers get `'static` items, so each addition leaks a copy of the list. Programs add only a few.
#[derive(Debug)]
pub struct GrowingList<T: 'static>(RwLock<&'static [T]>);

impl<T: Clone> GrowingList<T> {
    pub const fn new(items: &'static [T]) -> Self {
        Self(RwLock::new(items))
    }

    pub fn items(&self) -> &'static [T] {
        *self.0.read()
    }

    pub fn push(&self, item: T) {
        let mut items = self.0.write();
        *items = [*items, &[item]].concat().leak();
    }
}

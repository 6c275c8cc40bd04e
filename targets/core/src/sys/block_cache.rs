//! A thread's cache of small freed blocks, in front of the system's allocator.
//!
//! A simulation allocates and frees a block for every message and record, and frees thousands at
//! once when a log is compacted. The C library's own cache holds seven blocks of a size.
//!
//! Every block is one of the system's allocator, so any thread may free it. Blocks are cached only
//! inside [`with_block_cache`], which gives them back: a thread that ends leaves nothing behind.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ptr;

/// The alignment of every small block, and the difference between two sizes.
const STEP_BYTES: usize = 16;

/// The smallest size. Sizes are those that the C library rounds to, so no memory is wasted.
const SMALLEST_BYTES: usize = 24;

const CLASSES: usize = 64;

/// The most memory that one thread keeps cached.
const CACHED_BYTES_MAX: usize = 4 << 20;

struct Cache {
    /// For each size, a list of free blocks: each begins with the address of the next.
    first: [Cell<*mut u8>; CLASSES],
    /// How much more may be cached; zero outside [`with_block_cache`].
    room_bytes: Cell<usize>,
    is_enabled: Cell<bool>,
}

thread_local! {
    // Constant and without a destructor, so that using it never allocates or panics.
    static CACHE: Cache = const {
        Cache {
            first: [const { Cell::new(ptr::null_mut()) }; CLASSES],
            room_bytes: Cell::new(0),
            is_enabled: Cell::new(false),
        }
    };
}

/// One of the sizes of small blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SizeClass(usize);

impl SizeClass {
    /// The class whose blocks serve this layout, if it is small.
    #[inline]
    pub(super) fn of(layout: Layout) -> Option<Self> {
        let class = layout.size().saturating_sub(SMALLEST_BYTES).div_ceil(STEP_BYTES);
        (class < CLASSES && layout.align() <= STEP_BYTES).then_some(Self(class))
    }

    #[inline]
    fn layout(self) -> Layout {
        // SAFETY: the alignment is a power of two, and the size is about a kilobyte at most.
        unsafe {
            Layout::from_size_align_unchecked(SMALLEST_BYTES + self.0 * STEP_BYTES, STEP_BYTES)
        }
    }

    /// An uninitialised block; null if there is no memory.
    #[inline]
    pub(super) fn allocate(self) -> *mut u8 {
        // SAFETY: the size is not zero.
        self.take_cached().unwrap_or_else(|| unsafe { System.alloc(self.layout()) })
    }

    #[inline]
    fn take_cached(self) -> Option<*mut u8> {
        CACHE.with(|cache| {
            let block = cache.first[self.0].get();
            if block.is_null() {
                return None;
            }
            // SAFETY: the cache owns the block, and `free` wrote an address at its beginning.
            let next = unsafe { block.cast::<*mut u8>().read() };
            prefetch(next);
            cache.first[self.0].set(next);
            cache.room_bytes.set(cache.room_bytes.get() + self.layout().size());
            Some(block)
        })
    }

    /// Caches a block if there is room, and otherwise gives it back to the system.
    ///
    /// # Safety
    /// The block came from [`Self::allocate`] of this class, and is not used afterwards.
    #[inline]
    pub(super) unsafe fn free(self, block: *mut u8) {
        CACHE.with(|cache| match cache.room_bytes.get().checked_sub(self.layout().size()) {
            Some(room_bytes) => {
                cache.room_bytes.set(room_bytes);
                // SAFETY: the block is ours now, and large and aligned enough for an address.
                unsafe { block.cast::<*mut u8>().write(cache.first[self.0].replace(block)) };
            }
            // SAFETY: the system allocated it with this layout.
            None => unsafe { System.dealloc(block, self.layout()) },
        });
    }
}

/// A block that was freed long ago has left the processor's cache; its next user need not wait.
#[inline]
fn prefetch(block: *mut u8) {
    #[cfg(target_arch = "x86_64")]
    // SAFETY: every x86-64 processor has SSE, and a prefetch never faults, whatever the address.
    unsafe {
        std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(block.cast());
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = block;
}

/// Runs `work` with a cache of small blocks on this thread. It has an effect only in a program
/// whose allocator is [`super::LargePages`].
pub fn with_block_cache<T>(work: impl FnOnce() -> T) -> T {
    let _outermost = CACHE.with(|cache| {
        (!cache.is_enabled.replace(true)).then(|| {
            cache.room_bytes.set(CACHED_BYTES_MAX);
            EmptyOnDrop
        })
    });
    work()
}

/// Empties and disables the cache, also when the work panics.
struct EmptyOnDrop;

impl Drop for EmptyOnDrop {
    fn drop(&mut self) {
        for class in (0..CLASSES).map(SizeClass) {
            while let Some(block) = class.take_cached() {
                // SAFETY: the system allocated it with this layout, and nobody else has it.
                unsafe { System.dealloc(block, class.layout()) };
            }
        }
        CACHE.with(|cache| {
            cache.room_bytes.set(0);
            cache.is_enabled.set(false);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::{CACHE, CACHED_BYTES_MAX, CLASSES, SizeClass, with_block_cache};
    use crate::sys::LargePages;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::alloc::{GlobalAlloc, Layout};

    fn is_empty_and_disabled() -> bool {
        CACHE.with(|cache| {
            cache.room_bytes.get() == 0 && cache.first.iter().all(|first| first.get().is_null())
        })
    }

    #[test]
    fn the_cache_is_bounded_and_emptied_by_the_outermost_scope_even_after_a_panic() {
        let class = SizeClass(CLASSES - 1);
        let fitting = CACHED_BYTES_MAX / class.layout().size();
        let cached = std::panic::catch_unwind(|| {
            with_block_cache(|| {
                let blocks: Vec<_> = (0..fitting + 10).map(|_| class.allocate()).collect();
                // SAFETY: each was just allocated, and is freed once.
                let free = |block| unsafe { class.free(block) };
                with_block_cache(|| blocks.into_iter().for_each(free));
                let cached: Vec<_> = std::iter::from_fn(|| class.take_cached()).collect();
                cached.iter().copied().for_each(free);
                std::panic::resume_unwind(Box::new(cached.len()))
            });
        });
        assert_eq!(
            cached.map_err(|count| count.downcast_ref().copied()),
            Err::<(), _>(Some(fitting))
        );
        assert!(is_empty_and_disabled());
    }

    /// A block of the allocator in which every byte has one value.
    struct Filled(*mut u8, Layout, u8);

    impl Filled {
        fn zeroed(layout: Layout) -> Self {
            // SAFETY: no size in these tests is zero.
            Self(unsafe { LargePages.alloc_zeroed(layout) }, layout, 0)
        }

        fn begins_intact(&self, bytes: usize) -> bool {
            assert!(!self.0.is_null() && self.0.addr().is_multiple_of(self.1.align()));
            // SAFETY: callers name no more bytes than were initialised.
            unsafe { std::slice::from_raw_parts(self.0, bytes) }.iter().all(|byte| *byte == self.2)
        }

        fn resize_and_fill(&mut self, bytes: usize, value: u8) {
            let kept = bytes.min(self.1.size());
            // SAFETY: the block has this layout, and the new size is small and not zero.
            self.0 = unsafe { LargePages.realloc(self.0, self.1, bytes) };
            self.1 = Layout::from_size_align(bytes, self.1.align()).unwrap();
            assert!(self.begins_intact(kept));
            self.2 = value;
            // SAFETY: the block has this size now.
            unsafe { self.0.write_bytes(value, bytes) };
        }
    }

    impl Drop for Filled {
        fn drop(&mut self) {
            // SAFETY: the block has this layout, and is freed once.
            unsafe { LargePages.dealloc(self.0, self.1) };
        }
    }

    proptest! {
        #[test]
        fn blocks_are_aligned_disjoint_and_keep_their_contents(
            steps in vec((0_usize..8, 1_usize..1300, 0_u32..7, any::<u8>()), 1..200),
        ) {
            let mut blocks: [Option<Filled>; 8] = Default::default();
            with_block_cache(|| {
                for (at, bytes, align_log, value) in steps {
                    let layout = Layout::from_size_align(bytes, 1 << align_log).unwrap();
                    match &mut blocks[at] {
                        Some(block) if value % 2 == 1 => block.resize_and_fill(bytes, value),
                        place => *place = Some(Filled::zeroed(layout)),
                    }
                    let is_intact = |block: &Filled| block.begins_intact(block.1.size());
                    assert!(blocks.iter().flatten().all(is_intact));
                }
            });
            drop(blocks);
            prop_assert!(is_empty_and_disabled());
        }
    }
}

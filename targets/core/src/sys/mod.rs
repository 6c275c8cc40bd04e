//! Memory in large pages, for the large tables of long histories.
//!
//! The kernel hands out memory when it is first touched, in pages of 4 KiB. For a long history that
//! takes a tenth of the whole check. Whoever asks gets pages of 2 MiB, where the machine has them.
//!
//! Small blocks go through `block_cache`.

mod block_cache;

pub use block_cache::with_block_cache;

use block_cache::SizeClass;
use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::atomic::{AtomicBool, Ordering};

/// From this size on it is worth a call of the kernel.
const LARGE_BYTES: usize = 4 << 20;

/// What the kernel's addresses have to be multiples of. Where its pages are larger than that, it
/// refuses the advice.
const PAGE_BYTES: usize = 4 << 10;

/// The system's allocator, for the `#[global_allocator]` of a program.
#[derive(Debug)]
pub struct LargePages;

static ZEROES_LAZILY: AtomicBool = AtomicBool::new(false);

/// From now on, large zeroed blocks cost only the pages that are used. Every FUSE mount allocates
/// 32 MiB and hardly touches them, and clearing those would be half the cost of a crash state.
pub fn zero_large_blocks_lazily() {
    if !ZEROES_LAZILY.swap(true, Ordering::Relaxed) {
        // SAFETY: it only sets a parameter of the allocator, under the allocator's lock.
        #[cfg(target_env = "gnu")]
        unsafe {
            libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BYTES as i32);
            libc::mallopt(libc::M_TRIM_THRESHOLD, LARGE_BYTES as i32);
        }
    }
}

/// Asks for large pages. It is advice: where it cannot be taken, nothing changes.
fn advise(memory: *mut u8, bytes: usize) {
    if bytes < LARGE_BYTES || memory.is_null() {
        return;
    }
    // All pages that it touches: an allocation whose pages differ could only grow by a copy.
    let before = memory.addr() % PAGE_BYTES;
    let whole = (before + bytes).next_multiple_of(PAGE_BYTES);
    // SAFETY: the pages are mapped, and their contents stay as they are.
    unsafe {
        libc::madvise(memory.wrapping_sub(before).cast(), whole, libc::MADV_HUGEPAGE);
    }
}

// SAFETY: the layout alone decides whether a block belongs to a size class or is passed on to the
// system's allocator as it came, so every block is freed the way it was allocated.
unsafe impl GlobalAlloc for LargePages {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if let Some(class) = SizeClass::of(layout) {
            return class.allocate();
        }
        // SAFETY: the caller's promises are those that this call asks for.
        let memory = unsafe { System.alloc(layout) };
        advise(memory, layout.size());
        memory
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if let Some(class) = SizeClass::of(layout) {
            let memory = class.allocate();
            if !memory.is_null() {
                // SAFETY: the block is at least this large.
                unsafe { memory.write_bytes(0, layout.size()) };
            }
            return memory;
        }
        // SAFETY: as above.
        let memory = unsafe { System.alloc_zeroed(layout) };
        if !ZEROES_LAZILY.load(Ordering::Relaxed) {
            advise(memory, layout.size());
        }
        memory
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // SAFETY: the caller promises that the new size is valid with this alignment.
        let resized = unsafe { Layout::from_size_align_unchecked(bytes, layout.align()) };
        match (SizeClass::of(layout), SizeClass::of(resized)) {
            (None, None) => {
                // SAFETY: the caller's promises are those that this call asks for.
                let memory = unsafe { System.realloc(memory, layout, bytes) };
                advise(memory, bytes);
                memory
            }
            (old, new) if old == new => memory,
            // SAFETY: both blocks hold what is copied, and the old one is freed only on success.
            _ => unsafe {
                let moved = self.alloc(resized);
                if !moved.is_null() {
                    moved.copy_from_nonoverlapping(memory, layout.size().min(bytes));
                    self.dealloc(memory, layout);
                }
                moved
            },
        }
    }

    #[inline]
    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        match SizeClass::of(layout) {
            // SAFETY: a block of this layout was allocated by this class.
            Some(class) => unsafe { class.free(memory) },
            // SAFETY: the caller's promises are those that this call asks for.
            None => unsafe { System.dealloc(memory, layout) },
        }
    }
}

//! The copy of the kernel's clock code that a process has, and what is changed in it.
//!
//! ```text
//!   true     clock_gettime: theirs            ...   nothing of ours
//!   bent     clock_gettime: jump to ours      ...   in use | settings | ours
//!   true     clock_gettime: theirs again      ...   stays, and nobody comes there
//! ```
//!
//! To bend a clock that is true, or to set it right, changes instructions: the process has to stand
//! still, with no thread in the middle of those. A clock that is bent already is set by two writes.

use super::image::{self, Image};
use super::settings::{BYTES, Settings};
use super::sys;
use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The length of a [`jump`].
const JUMP_BYTES: usize = if cfg!(target_arch = "aarch64") { 8 } else { 5 };

/// The instructions that lead behind the jump that bends a clock: what the jump takes the place of,
/// and another jump. Nothing if that cannot stand elsewhere; the kernel is asked then, which takes
/// longer.
fn way_back(code: &sys::Code, image: &Image, place: usize) -> Option<Vec<u8>> {
    let begin = image.function("__vdso_clock_gettime")?;
    let moved = image.movable(begin, JUMP_BYTES)?;
    let back = jump(place + code.truth? + moved.len(), begin + moved.len());
    let way = [moved, &back].concat();
    (way.len() <= sys::TRUTH_BYTES).then_some(way)
}

/// Whether the library reads the time by itself. Where it would ask the kernel, we do.
fn library_knows_the_time() -> bool {
    let source = "/sys/devices/system/clocksource/clocksource0/current_clocksource";
    let known = ["tsc", "kvm-clock", "hyperv_clocksource_tsc_page"];
    std::fs::read_to_string(source).is_ok_and(|source| known.contains(&source.trim()))
}

/// The settings of a process: of its monotonic clocks, and of its wall clocks.
pub(super) type Both = [Settings; 2];

/// What is put where. It is the same in every process.
pub(super) struct Layout {
    code: sys::Code,
    image: Image,
    place: usize,
}

impl Layout {
    /// # Errors
    /// Why clocks cannot be bent on this machine.
    pub(super) fn new() -> Result<Self, String> {
        let mut code = sys::code().ok_or("clock faults are supported only on x86-64 and arm64")?;
        let image = own_image().map_err(|error| format!("cannot read the vDSO: {error}"))?;
        let place = image.room_for(code.bytes.len());
        let place = place.ok_or("the vDSO has no room for the clock patch")?;
        image.function(code.functions[0].0).ok_or("the vDSO has no clock_gettime")?;
        let way = way_back(&code, &image, place).filter(|_| library_knows_the_time());
        if let Some((way, truth)) = way.zip(code.truth) {
            code.bytes[truth..truth + way.len()].copy_from_slice(&way);
        }
        Ok(Self { code, image, place })
    }

    /// The functions that are led to ours: where they begin, and what stands there.
    fn entries(&self, bent: bool) -> Vec<(usize, [u8; JUMP_BYTES])> {
        let entries = self.code.functions.iter().filter_map(|(name, ours)| {
            let begin = self.image.function(name)?;
            let theirs = self.image.bytes(begin..begin + JUMP_BYTES)?.try_into().ok()?;
            Some((begin, if bent { jump(begin, self.place + ours) } else { theirs }))
        });
        entries.collect()
    }
}

/// The memory in which a process has its copy.
pub(super) struct Memory<'a> {
    layout: &'a Layout,
    file: File,
    begin: u64,
}

impl<'a> Memory<'a> {
    /// Of the process in this folder of `/proc`.
    pub(super) fn of(process: &Path, layout: &'a Layout) -> io::Result<Self> {
        let (begin, end) = image::place_in(process)?;
        if (end - begin) as usize != layout.image.len() {
            return Err(io::Error::other("the program is built for another architecture"));
        }
        let file = OpenOptions::new().read(true).write(true).open(process.join("mem"))?;
        Ok(Self { layout, file, begin })
    }

    /// How its clocks go; nothing if they are true.
    pub(super) fn settings(&self) -> io::Result<Option<Both>> {
        if !self.is_bent()? {
            return Ok(None);
        }
        let read = |clock: usize| {
            let mut bytes = [0; BYTES];
            self.read(self.bank(self.in_use()?) + clock * BYTES, &mut bytes)?;
            Ok::<_, io::Error>(Settings::from_bytes(&bytes))
        };
        Ok(Some([read(0)?, read(1)?]))
    }

    /// Whether its clock code leads to ours.
    pub(super) fn is_bent(&self) -> io::Result<bool> {
        for (begin, bent) in self.layout.entries(true) {
            let mut found = [0; JUMP_BYTES];
            self.read(begin, &mut found)?;
            if found != bent {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Lets clocks that are bent already go like this: what is not in use is written first, and one
    /// aligned word switches to it.
    pub(super) fn set(&self, clocks: &Both) -> io::Result<()> {
        let next = 1 - self.in_use()?;
        self.write(self.bank(next), &clocks.map(Settings::to_bytes).concat())?;
        self.write(self.layout.place, &(next as u64).to_le_bytes())
    }

    /// Bends clocks that were true. The process stands still.
    pub(super) fn bend(&self, clocks: &Both) -> io::Result<()> {
        // Where they are already, a thread may be among them.
        if !self.holds_ours()? {
            self.write(self.layout.place, &self.layout.code.bytes)?;
        }
        self.set(clocks)?;
        self.lead(true)
    }

    /// Whether our instructions are there. The settings in front of them differ.
    fn holds_ours(&self) -> io::Result<bool> {
        let code = &self.layout.code;
        let begin = code.functions.iter().map(|(_, at)| *at).min().unwrap_or_default();
        let mut found = vec![0; code.bytes.len() - begin];
        self.read(self.layout.place + begin, &mut found)?;
        Ok(found == code.bytes[begin..])
    }

    /// Lets the clocks be those of the machine again. The process stands still.
    pub(super) fn set_right(&self) -> io::Result<()> {
        self.lead(false)
    }

    /// The addresses of all clock code, both the kernel's and ours.
    pub(super) fn clock_code(&self) -> Range<u64> {
        self.begin..self.begin + self.layout.image.len() as u64
    }

    /// Where no thread may stand while instructions are changed.
    pub(super) fn changed(&self) -> Vec<Range<u64>> {
        let changed = |(begin, _): (usize, _)| {
            let begin = self.begin + begin as u64;
            begin + 1..begin + JUMP_BYTES as u64
        };
        self.layout.entries(true).into_iter().map(changed).collect()
    }

    fn lead(&self, to_ours: bool) -> io::Result<()> {
        self.layout.entries(to_ours).iter().try_for_each(|(begin, code)| self.write(*begin, code))
    }

    fn in_use(&self) -> io::Result<usize> {
        let mut word = [0; 8];
        self.read(self.layout.place, &mut word)?;
        Ok((u64::from_le_bytes(word) & 1) as usize)
    }

    fn bank(&self, number: usize) -> usize {
        self.layout.place + self.layout.code.settings + number * 2 * BYTES
    }

    fn read(&self, at: usize, bytes: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(bytes, self.begin + at as u64)
    }

    fn write(&self, at: usize, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, self.begin + at as u64)
    }
}

/// The kernel's library as it is mapped into this process, which nobody has changed.
fn own_image() -> io::Result<Image> {
    let (begin, end) = image::place_in(Path::new("/proc/self"))?;
    let mut bytes = vec![0; usize::try_from(end - begin).map_err(io::Error::other)?];
    File::open("/proc/self/mem")?.read_exact_at(&mut bytes, begin)?;
    Ok(Image::new(bytes))
}

/// `jmp` from one place to another, both counted from the library's beginning.
#[cfg(not(target_arch = "aarch64"))]
fn jump(from: usize, to: usize) -> [u8; JUMP_BYTES] {
    let distance = to as i32 - (from + JUMP_BYTES) as i32;
    let [a, b, c, d] = distance.to_le_bytes();
    [0xe9, a, b, c, d]
}

/// `bti c; b`. With branch protection, a function has to begin with that landing pad.
#[cfg(target_arch = "aarch64")]
fn jump(from: usize, to: usize) -> [u8; JUMP_BYTES] {
    let instructions = (to.wrapping_sub(from + 4) as u64 >> 2) & 0x03ff_ffff;
    ((0x1400_0000 | instructions) << 32 | 0xd503_245f).to_le_bytes()
}

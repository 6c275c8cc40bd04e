//! The kernel's library of quick system calls, as an ELF image: where its functions are, and where
//! there is room. Pure, but for where a process has it.
//!
//! Source: elf(5). The image comes from the kernel, so its tables are taken as they are; what does
//! not make sense is a function that is not there.

use object::LittleEndian;
use object::elf::{DT_STRTAB, DT_SYMTAB, FileHeader64, Sym64};
use object::read::StringTable;
use object::read::elf::{Dyn, FileHeader, ProgramHeader, Sym};
use std::io;
use std::path::Path;
use std::time::Duration;

/// Our instructions begin at a multiple of this.
const ALIGNMENT: usize = 64;

/// The library's bytes.
#[derive(Debug)]
pub(super) struct Image(Vec<u8>);

impl Image {
    pub(super) fn new(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    /// Its length.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// A piece of it.
    pub(super) fn bytes(&self, place: std::ops::Range<usize>) -> Option<&[u8]> {
        self.0.get(place)
    }

    /// Where a function begins.
    pub(super) fn function(&self, name: &str) -> Option<usize> {
        // The section headers may have been overwritten with our instructions.
        let segments = self.header()?.program_headers(LittleEndian, &*self.0).ok()?;
        let entries = segments.iter().find_map(|it| it.dynamic(LittleEndian, &*self.0).ok()?)?;
        let entry = |tag| {
            Some(entries.iter().find(|it| it.d_tag(LittleEndian) == tag)?.d_val(LittleEndian))
        };
        let (symbols, names) = (entry(DT_SYMTAB)?, entry(DT_STRTAB)?);
        // Some kernels have no hash table with the count, but the names always follow the symbols.
        let table = self.0.get(symbols as usize..names as usize)?;
        let count = table.len() / size_of::<Sym64<LittleEndian>>();
        let (symbols, _) = object::slice_from_bytes::<Sym64<_>>(table, count).ok()?;
        let names = StringTable::<&[u8]>::new(self.0.get(names as usize..)?);
        let symbol =
            symbols.iter().find(|it| it.name(LittleEndian, names) == Ok(name.as_bytes()))?;
        Some(symbol.st_value(LittleEndian) as usize).filter(|at| *at > 0)
    }

    /// The first instructions of a function, if they do the same at any other place: at least so
    /// many bytes.
    pub(super) fn movable(&self, begin: usize, least: usize) -> Option<&[u8]> {
        let mut length = 0;
        while length < least {
            length += movable_instruction(self.0.get(begin + length..)?)?;
        }
        self.0.get(begin..begin + length)
    }

    /// Where so many bytes fit, if possible behind everything that is there.
    pub(super) fn room_for(&self, bytes: usize) -> Option<usize> {
        let header = self.header()?;
        let sections = header.e_shoff(LittleEndian)
            + u64::from(header.e_shnum(LittleEndian)) * u64::from(header.e_shentsize(LittleEndian));
        let last = self.0.iter().rposition(|byte| *byte != 0)? + 1;
        // On arm64 it may fill its only page, but no program needs what follows its loaded segment.
        let segments = header.program_headers(LittleEndian, &*self.0).ok()?;
        let loaded = segments.first()?.p_filesz(LittleEndian) as usize;
        let ends = [(sections as usize).max(last), loaded].map(|it| it.next_multiple_of(ALIGNMENT));
        ends.into_iter().find(|begin| begin + bytes <= self.0.len())
    }

    fn header(&self) -> Option<&FileHeader64<LittleEndian>> {
        FileHeader64::parse(&*self.0).ok()
    }
}

/// Where the process in this folder of `/proc` has the library. One that has just become another
/// program is given it last.
pub(super) fn place_in(process: &Path) -> io::Result<(u64, u64)> {
    const TRIES: u32 = 20;
    for _ in 0..TRIES {
        let maps = std::fs::read_to_string(process.join("maps"))?;
        if let Some(place) = place(&maps) {
            return Ok(place);
        }
        // A process that is over has no memory at all.
        if maps.is_empty() {
            break;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Err(io::Error::other("the process has no vDSO"))
}

fn place(maps: &str) -> Option<(u64, u64)> {
    let line = maps.lines().find(|line| line.ends_with("[vdso]"))?;
    let (begin, end) = line.split(' ').next()?.split_once('-')?;
    let number = |text: &str| u64::from_str_radix(text, 16).ok();
    Some((number(begin)?, number(end)?))
}

/// The length of an instruction that functions begin with and that names no place; nothing for any
/// other one (Intel, "Software Developer's Manual", volume 2).
fn movable_instruction(code: &[u8]) -> Option<usize> {
    let of_registers = |operand: u8| operand >= 0xc0;
    Some(match *code {
        // endbr64
        [0xf3, 0x0f, 0x1e, 0xfa, ..] => 4,
        // push
        [0x50..=0x57, ..] => 1,
        [0x41, 0x50..=0x57, ..] => 2,
        // mov, xor, test
        [0x89 | 0x31 | 0x85, operand, ..] if of_registers(operand) => 2,
        [0x45 | 0x48 | 0x49 | 0x4c | 0x4d, 0x89 | 0x31 | 0x85, operand, ..]
            if of_registers(operand) =>
        {
            3
        }
        // and, sub, cmp with a small number
        [0x83, operand, _, ..] if of_registers(operand) => 3,
        [0x48 | 0x49, 0x83, operand, _, ..] if of_registers(operand) => 4,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::Image;

    #[test]
    fn only_instructions_that_name_no_place_are_moved() {
        let begins = |code: &[u8]| Image::new(code.to_vec()).movable(0, 5).map(<[u8]>::len);
        // push rbp; mov rbp, rsp; push r14; push rbx
        assert_eq!(begins(&[0x55, 0x48, 0x89, 0xe5, 0x41, 0x56, 0x53]), Some(6));
        // cmp edi, 23; ja
        assert_eq!(begins(&[0x83, 0xff, 0x17, 0x77, 0x59, 0x90]), None);
        // push rbp; lea r10, [rip - 26712]
        assert_eq!(begins(&[0x55, 0x4c, 0x8d, 0x15, 0xa8, 0x97, 0xff, 0xff]), None);
        assert_eq!(begins(&[0x55, 0x55]), None);
    }
}

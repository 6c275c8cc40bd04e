//! The kernel's library of quick system calls, as an ELF image: where its functions are, and where
//! there is room. Pure, but for where a process has it.
//!
//! Source: elf(5). The image comes from the kernel, so its tables are taken as they are; what does
//! not make sense is a function that is not there.

use std::io;
use std::path::Path;
use std::time::Duration;

const PROGRAM_HEADER_BYTES: usize = 56;
const SYMBOL_BYTES: usize = 24;
const DYNAMIC_SEGMENT: u64 = 2;
/// Entries of the dynamic segment.
const STRING_TABLE: u64 = 5;
const SYMBOL_TABLE: u64 = 6;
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
        let segments = (0..self.number(56, 2)?).map(|n| n as usize * PROGRAM_HEADER_BYTES);
        let headers = self.number(32, 8)? as usize;
        let dynamic = segments.map(|at| headers + at);
        let dynamic =
            dynamic.into_iter().find(|at| self.number(*at, 4) == Some(DYNAMIC_SEGMENT))?;
        let entries = self.number(dynamic + 8, 8)? as usize;
        let entry = |wanted: u64| {
            let entries = (0..).map(|n| entries + 16 * n);
            let mut known =
                entries.map_while(|at| Some((self.number(at, 8)?, self.number(at + 8, 8)?)));
            let found = known.find(|(tag, _)| *tag == wanted || *tag == 0)?;
            (found.0 == wanted).then_some(found.1 as usize)
        };
        let (symbols, names) = (entry(SYMBOL_TABLE)?, entry(STRING_TABLE)?);
        // Some kernels have no hash table with the count, but the names always follow the symbols.
        let count = names.checked_sub(symbols)? / SYMBOL_BYTES;
        let mut symbols = (0..count).map(|n| symbols + SYMBOL_BYTES * n);
        let symbol = symbols.find(|at| {
            let text = self.number(*at, 4).and_then(|offset| self.0.get(names + offset as usize..));
            text.is_some_and(|text| {
                text.strip_prefix(name.as_bytes()).is_some_and(|rest| rest.first() == Some(&0))
            })
        })?;
        self.number(symbol + 8, 8).map(|at| at as usize).filter(|at| *at > 0)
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
        let sections = self.number(40, 8)? + self.number(60, 2)? * self.number(58, 2)?;
        let last = self.0.iter().rposition(|byte| *byte != 0)? + 1;
        // On arm64 it may fill its only page, but no program needs what follows its loaded segment.
        let loaded = self.number(self.number(32, 8)? as usize + 32, 8)? as usize;
        let ends = [(sections as usize).max(last), loaded].map(|it| it.next_multiple_of(ALIGNMENT));
        ends.into_iter().find(|begin| begin + bytes <= self.0.len())
    }

    fn number(&self, at: usize, bytes: usize) -> Option<u64> {
        let mut number = [0; 8];
        number[..bytes].copy_from_slice(self.0.get(at..at + bytes)?);
        Some(u64::from_le_bytes(number))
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

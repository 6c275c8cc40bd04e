//! Reads `pclntab`, the table of functions and lines that even a stripped Go program has. Pure.
//!
//! The format is that of Go 1.18 and later, as `runtime/symtab.go` defines it.

use std::ops::Range;

const MAGICS: [u32; 2] = [0xffff_fff0, 0xffff_fff1];
/// Longer names come from generic types, and are cut off.
const NAME_BYTES_MAX: usize = 512;
/// Positions among the 32-bit fields of a function's record.
const NAME: usize = 1;
const FILE_TABLE: usize = 5;
const LINE_TABLE: usize = 6;
const UNIT: usize = 8;

pub(crate) struct GoTable {
    bytes: Vec<u8>,
    pub(crate) count: usize,
    /// Zero if the header lacks it, as it does since Go 1.26.
    pub(crate) text_start: u64,
    /// The offsets of its parts.
    names: usize,
    units: usize,
    files: usize,
    values: usize,
    index: usize,
}

impl GoTable {
    pub(crate) fn new(bytes: Vec<u8>) -> Option<Self> {
        MAGICS.contains(&u32::from_le_bytes(*bytes.first_chunk()?)).then_some(())?;
        let word = |at: usize| Some(u64::from_le_bytes(*bytes.get(8 * at..)?.first_chunk()?));
        let offset = |at| usize::try_from(word(at)?).ok().filter(|it| *it <= bytes.len());
        Some(Self {
            // Each function has an entry in the index, and a record.
            count: offset(1).filter(|count| count * 4 * (2 + UNIT) <= bytes.len())?,
            text_start: word(3)?,
            names: offset(4)?,
            units: offset(5)?,
            files: offset(6)?,
            values: offset(7)?,
            index: offset(8)?,
            bytes,
        })
    }

    fn number(&self, at: usize) -> Option<usize> {
        Some(u32::from_le_bytes(*self.bytes.get(at..)?.first_chunk()?) as usize)
    }

    fn string(&self, at: usize) -> Option<&str> {
        let rest = self.bytes.get(at..)?;
        let bytes = rest[..rest.len().min(NAME_BYTES_MAX)].split(|it| *it == 0).next()?;
        Some(bytes.utf8_chunks().next().map_or("", |it| it.valid()))
    }

    fn field(&self, function: usize, field: usize) -> Option<usize> {
        self.number(self.index + self.number(self.index + 8 * function + 4)? + 4 * field)
    }

    pub(crate) fn name(&self, function: usize) -> Option<&str> {
        self.string(self.names + self.field(function, NAME)?)
    }

    pub(crate) fn range(&self, function: usize) -> Option<Range<u64>> {
        let entry = |at| self.text_start.checked_add(self.number(self.index + 8 * at)? as u64);
        Some(entry(function)?..entry(function + 1)?)
    }

    /// The source file of each range of a function's code.
    pub(crate) fn files(&self, function: usize) -> impl Iterator<Item = (Range<u64>, &str)> {
        self.values(function, FILE_TABLE).filter_map(move |(range, file)| {
            let entry = self.units + 4 * (self.field(function, UNIT)? + file as usize);
            Some((range, self.string(self.files + self.number(entry)?)?))
        })
    }

    pub(crate) fn lines(&self, function: usize) -> impl Iterator<Item = (Range<u64>, u32)> {
        self.values(function, LINE_TABLE)
    }

    /// A table is a list of pairs: the change of the value, and for how many bytes it holds.
    fn values(&self, function: usize, table: usize) -> impl Iterator<Item = (Range<u64>, u32)> {
        let offset = self.field(function, table).filter(|it| *it > 0);
        let mut rest = offset.and_then(|it| self.bytes.get(self.values + it..)).unwrap_or_default();
        let code = self.range(function).unwrap_or_default();
        let (mut address, mut value) = (code.start, u32::MAX);
        std::iter::from_fn(move || {
            let change = take_varint(&mut rest).filter(|it| *it != 0 || address == code.start)?;
            value = value.wrapping_add((change & 1).wrapping_neg() ^ change >> 1);
            let end = address.checked_add(take_varint(&mut rest)?.into())?;
            (address < end && end <= code.end)
                .then(|| (std::mem::replace(&mut address, end)..end, value))
        })
    }
}

fn take_varint(bytes: &mut &[u8]) -> Option<u32> {
    let length = bytes.iter().take(5).position(|it| it & 0x80 == 0)?;
    let digits = bytes.split_off(..=length)?.iter().rev();
    Some(digits.fold(0, |value, digit| value << 7 | u32::from(digit & 0x7f)))
}

#[cfg(test)]
mod tests {
    use super::GoTable;
    use proptest::prelude::*;

    /// One function of 32 bytes, on the lines 7 and 5.
    fn table() -> Vec<u8> {
        let header = [0x0801_0000_ffff_fff1_u64, 1, 1, 0x1000, 72, 79, 83, 88, 97];
        let index = [0_u32, 12, 32, 0, 0, 0, 0, 0, 1, 4, 0, 0];
        let parts = b"main.f\0\0\0\0\0a.go\0\0\x02\x20\0\x10\x08\x03\x18\0";
        [&header.map(u64::to_le_bytes).concat(), &parts[..], &index.map(u32::to_le_bytes).concat()]
            .concat()
    }

    #[test]
    fn a_function_has_its_name_file_and_lines() {
        let table = GoTable::new(table()).unwrap();
        assert_eq!(table.name(0), Some("main.f"));
        assert!(table.files(0).eq([(0x1000..0x1020, "a.go")]));
        assert!(table.lines(0).eq([(0x1000..0x1008, 7), (0x1008..0x1020, 5)]));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20_000))]
        #[test]
        fn damage_never_leads_outside_a_function(
            damage in prop::collection::vec((0..table().len(), any::<u8>()), 1..5),
            length in 0..4 * table().len(),
        ) {
            let mut bytes = table();
            damage.into_iter().for_each(|(at, byte)| bytes[at] = byte);
            bytes.truncate(length);
            let Some(table) = GoTable::new(bytes) else { return Ok(()) };
            for function in 0..table.count {
                prop_assert!(!table.name(function).unwrap_or_default().contains('\0'));
                let (code, files) = (table.range(function), table.files(function).map(|it| it.0));
                for range in table.lines(function).map(|it| it.0).chain(files) {
                    prop_assert!(code.iter().any(|it| it.contains(&(range.end - 1))));
                }
            }
        }
    }
}

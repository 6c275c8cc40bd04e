//! Finds the functions and lines of addresses: in DWARF, in Go's own table, or in the symbols.

use super::unwind::{Address, Module};
use crate::CodeError;
use crate::go_table::GoTable;
use crate::program::{
    Elf, Function, go_table, go_version, is_standard_go_function, is_standard_library_file,
};
use addr2line::gimli::{DwarfSections, EndianSlice, LittleEndian};
use object::{Object, ObjectSection, ObjectSymbol, ReadCache, SymbolKind};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::sync::Arc;

/// Where distributions install the debug information of their packages.
const DEBUG_FILES: &str = "/usr/lib/debug/.build-id";

/// How the file names of the C and C++ runtimes begin.
const RUNTIME_LIBRARIES: [&str; 6] =
    ["libc.", "libc-", "libpthread", "ld-musl", "libstdc++", "libc++"];

#[derive(Clone, Debug, Default)]
pub struct SourceFrame {
    pub function: Option<String>,
    pub location: Option<(String, u32)>,
    pub is_standard: bool,
}

type Dwarf<'a> = addr2line::Context<EndianSlice<'a, LittleEndian>>;

/// The frames of each address, which has several if functions were inlined. Each file is read once.
pub fn name_addresses(addresses: &[&Address]) -> Vec<Vec<SourceFrame>> {
    let mut wanted = BTreeMap::<_, (&Module, BTreeSet<u64>)>::new();
    for Address { module, address } in addresses {
        wanted.entry(Arc::as_ptr(module)).or_insert((module, BTreeSet::new())).1.insert(*address);
    }
    let named = BTreeMap::from_iter(wanted.into_iter().map(|(key, (module, addresses))| {
        (key, name_in_module(module, &addresses).unwrap_or_default())
    }));
    let frames_of = |it: &&Address| {
        let frames = named[&Arc::as_ptr(&it.module)].get(&it.address).cloned();
        let mut frames = frames.unwrap_or_else(|| vec![SourceFrame::default()]);
        let is_runtime = RUNTIME_LIBRARIES.iter().any(|name| it.module.name.starts_with(name));
        frames.iter_mut().for_each(|frame| frame.is_standard |= is_runtime);
        frames
    };
    addresses.iter().map(frames_of).collect()
}

fn name_in_module(
    module: &Module,
    addresses: &BTreeSet<u64>,
) -> Result<BTreeMap<u64, Vec<SourceFrame>>, CodeError> {
    let file = ReadCache::new(module.file.try_clone()?);
    let elf = Elf::parse(&file)?;
    let debug_file = separate_debug_file(&elf).map(ReadCache::new);
    let debug_elf = debug_file.as_ref().and_then(|it| Elf::parse(it).ok());
    let described = debug_elf.as_ref().unwrap_or(&elf);
    let sections = DwarfSections::load(|id| {
        let section = described.section_by_name(id.name());
        section.map(|it| it.uncompressed_data()).transpose().map(Option::unwrap_or_default)
    })?;
    let dwarf = Dwarf::from_dwarf(sections.borrow(|it| EndianSlice::new(it, LittleEndian))).ok();
    let is_go = go_version(&elf).is_some();
    let go = is_go.then(|| go_table(&elf)).flatten();
    let frames_at = |address: u64| {
        let mut frames = dwarf.as_ref().map_or_default(|it| from_dwarf(it, address));
        if frames.is_empty() {
            frames.push(go.as_ref().and_then(|it| from_go_table(it, address)).unwrap_or_default());
        }
        if let Some(outermost) = frames.last_mut().filter(|it| it.function.is_none()) {
            outermost.function = from_symbols(described, address);
        }
        frames.iter_mut().for_each(|it| it.is_standard = is_standard(it, is_go));
        (address, frames)
    };
    Ok(addresses.iter().copied().map(frames_at).collect())
}

fn separate_debug_file(elf: &Elf<'_>) -> Option<File> {
    let (first, rest) = elf.build_id().ok()??.split_first()?;
    let rest = String::from_iter(rest.iter().map(|byte| format!("{byte:02x}")));
    File::open(format!("{DEBUG_FILES}/{first:02x}/{rest}.debug")).ok()
}

fn from_dwarf(dwarf: &Dwarf<'_>, address: u64) -> Vec<SourceFrame> {
    let Ok(mut found) = dwarf.find_frames(address).skip_all_loads() else { return Vec::new() };
    let frames = std::iter::from_fn(|| found.next().ok()?).map(|frame| SourceFrame {
        function: frame.function.and_then(|it| Some(it.demangle().ok()?.into_owned())),
        location: frame.location.and_then(|it| Some((it.file?.to_owned(), it.line?))),
        is_standard: false,
    });
    frames.collect()
}

fn from_go_table(table: &GoTable, address: u64) -> Option<SourceFrame> {
    let has_address = |it: &usize| table.range(*it).is_some_and(|code| code.contains(&address));
    let function = (0..table.count).find(has_address)?;
    let file = table.files(function).find(|it| it.0.contains(&address));
    let line = table.lines(function).find(|it| it.0.contains(&address));
    Some(SourceFrame {
        function: table.name(function).map(str::to_owned),
        location: file.zip(line).map(|(file, line)| (file.1.to_owned(), line.1)),
        is_standard: false,
    })
}

/// The nearest symbol would be wrong for a function that was stripped, so its size has to fit.
fn from_symbols(elf: &Elf<'_>, address: u64) -> Option<String> {
    let symbol = elf.symbols().chain(elf.dynamic_symbols()).find(|it| {
        let offset = address.checked_sub(it.address());
        it.kind() == SymbolKind::Text && offset.is_some_and(|offset| offset < it.size())
    })?;
    let name = symbol.name().ok()?;
    // A short name of C, such as `f`, would be taken for a type of C++.
    let is_mangled = name.starts_with('_');
    Some(if is_mangled { addr2line::demangle_auto(name.into(), None).into() } else { name.into() })
}

fn is_standard(frame: &SourceFrame, is_go: bool) -> bool {
    match (&frame.function, &frame.location) {
        (Some(name), _) if is_go => is_standard_go_function(name),
        (_, Some((file, _))) => is_standard_library_file(file, None),
        (Some(name), None) => {
            Function { name: name.clone(), range: 0..0, index: 0 }.is_of_standard_library()
        }
        (None, None) => false,
    }
}

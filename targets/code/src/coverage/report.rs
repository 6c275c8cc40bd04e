//! Turns the recorded blocks into LCOV and a summary.

use super::{AFTER_FAULT, UNREACHED, blocks_of, state_files};
use crate::CodeError;
use crate::program::{Elf, Function, Program, is_standard_library_file};
use crate::protocol::FileId;
use addr2line::gimli::{DwarfSections, EndianSlice, LittleEndian};
use object::{Object, ObjectSection, ReadCache};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::path::Path;

/// The file in the coverage directory.
pub const LCOV: &str = "lcov.info";
const FUNCTIONS_MAX: usize = 20;

/// Sentences, which contain names from the programs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    pub programs: Vec<String>,
    /// Why the other programs have no coverage.
    pub left_out: Vec<String>,
    /// The functions with the most blocks that ran only after a fault had begun.
    pub after_faults: Vec<String>,
}

#[derive(Default)]
struct Report {
    /// By file and line, whether any of its blocks was reached.
    lines: BTreeMap<String, BTreeMap<u32, bool>>,
    after_faults: Vec<(Reverse<usize>, String)>,
}

pub fn write_report(directory: &Path) -> io::Result<Summary> {
    let (mut report, mut summary) = (Report::default(), Summary::default());
    for state in state_files(directory) {
        let Ok(path) = state.with_extension("path").read_link() else { continue };
        let name = path.file_name().unwrap_or_default().display();
        match report.add_program(&path, &state) {
            Ok(text) => summary.programs.extend(text.map(|text| format!("{name}: {text}"))),
            Err(error) => summary.left_out.push(format!("{name}: {error}")),
        }
    }
    report.after_faults.sort();
    summary.after_faults =
        report.after_faults.into_iter().take(FUNCTIONS_MAX).map(|it| it.1).collect();
    let mut lcov = BufWriter::new(File::create(directory.join(LCOV))?);
    for (file, lines) in report.lines {
        writeln!(lcov, "SF:{}", file.replace(char::is_control, "?"))?;
        for (line, is_reached) in &lines {
            writeln!(lcov, "DA:{line},{}", u8::from(*is_reached))?;
        }
        let reached = lines.values().filter(|it| **it).count();
        writeln!(lcov, "LF:{}\nLH:{reached}\nend_of_record", lines.len())?;
    }
    lcov.flush().map(|()| summary)
}

impl Report {
    /// Returns its summary, unless none of its blocks was reached.
    fn add_program(&mut self, path: &Path, state: &Path) -> Result<Option<String>, CodeError> {
        if state.file_stem() != Some(FileId::of(path)?.0.as_ref()) {
            return Err(io::Error::other("it has changed since it ran").into());
        }
        let (program, states) = (Program::read(path)?, fs::read(state)?);
        let file = ReadCache::new(File::open(path)?);
        let elf = Elf::parse(&file)?;
        let sections = DwarfSections::load(|id| {
            let section = elf.section_by_name(id.name()).filter(|_| program.go.is_none());
            section.map(|it| it.uncompressed_data()).transpose().map(Option::unwrap_or_default)
        })?;
        let dwarf = addr2line::Context::from_dwarf(
            sections.borrow(|it| EndianSlice::new(it, LittleEndian)),
        );

        let go_root = program.go_source_root();
        let (mut rest, mut has_lines) = (&states[..], false);
        for (function, blocks) in blocks_of(&program) {
            let Some(states) = rest.split_off(..blocks.len()) else { break };
            let (late, Range { start, end }) = (count(states, AFTER_FAULT), function.range.clone());
            let text = || format!("{}: {late} of {} blocks", function.name, blocks.len());
            self.after_faults.extend((late > 0).then(|| (Reverse(late), text())));
            let rows = dwarf.iter().flat_map(|it| it.find_location_range(start, end)).flatten();
            let rows = rows.filter_map(|(start, size, it)| {
                Some((start..start.checked_add(size)?, it.file?, it.line?))
            });
            let rows = rows.chain(go_lines(&program, function));
            for row in rows.filter(|it| !is_standard_library_file(it.1, go_root)) {
                self.add_line(row, &blocks, states);
                has_lines = true;
            }
        }
        let (reached, late) =
            (states.len() - count(&states, UNREACHED), count(&states, AFTER_FAULT));
        let remark = if has_lines { "" } else { "; it has no line tables for LCOV" };
        let all = states.len();
        Ok((reached > 0).then(|| {
            format!("{reached} of {all} blocks reached, {late} of them only after a fault{remark}")
        }))
    }

    fn add_line(
        &mut self,
        (code, file, line): (Range<u64>, &str, u32),
        blocks: &[Range<u64>],
        states: &[u8],
    ) {
        let first = blocks.partition_point(|it| it.end <= code.start);
        let overlapping = (first..blocks.len()).take_while(|at| blocks[*at].start < code.end);
        if let Some(is_reached) = overlapping.map(|at| states[at] != UNREACHED).max() {
            *self.lines.entry(file.to_owned()).or_default().entry(line).or_default() |= is_reached;
        }
    }
}

fn count(states: &[u8], wanted: u8) -> usize {
    states.iter().filter(|it| **it == wanted).count()
}

fn go_lines<'a>(program: &'a Program, function: &Function) -> Vec<(Range<u64>, &'a str, u32)> {
    let Some(table) = &program.go else { return Vec::new() };
    let files = Vec::from_iter(table.files(function.index));
    let rows = table.lines(function.index).filter_map(|(code, line)| {
        let (_, file) = files.get(files.partition_point(|it| it.0.end <= code.start))?;
        file.ends_with(".go").then_some((code, *file, line))
    });
    rows.collect()
}

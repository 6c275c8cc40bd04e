//! Finds the basic blocks of a function, and the stack check of a Go function. Pure.

use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic, Register};
use std::collections::BTreeSet;
use std::ops::Range;

/// The stack check of a large frame has up to so many instructions.
const STACK_CHECK_MAX: usize = 6;

fn decode(code: &[u8], address: u64) -> impl Iterator<Item = Instruction> {
    Decoder::with_ip(64, code, address, DecoderOptions::NONE).into_iter()
}

/// The jump of the stack check, and the first call on the path that it leads to.
pub(crate) fn stack_check(code: &[u8], address: u64) -> Option<(Instruction, Instruction)> {
    // Go keeps the current goroutine in r14.
    let prologue = decode(code, address).take(STACK_CHECK_MAX);
    let mut check = prologue.skip_while(|it| it.memory_base() != Register::R14);
    let jump = check.nth(1).filter(|it| it.mnemonic() == Mnemonic::Jbe)?;
    let spill = jump.near_branch_target();
    let mut path = decode(code.get(spill.checked_sub(address)? as usize..)?, spill);
    let call = path.find(|it| it.flow_control() != FlowControl::Next)?;
    call.is_call_near().then_some((jump, call))
}

/// Nothing if the function may contain data, which a breakpoint would corrupt.
pub(crate) fn blocks(code: &[u8], address: u64) -> Option<Vec<Range<u64>>> {
    let all = Vec::from_iter(decode(code, address));
    let end = all.last()?.next_ip();
    (address < end && !all.iter().any(Instruction::is_invalid)).then_some(())?;
    let is_branch = |it: &Instruction| {
        !matches!(
            it.flow_control(),
            FlowControl::Next | FlowControl::Call | FlowControl::IndirectCall
        )
    };
    let (mut leaders, mut pending, mut has_table) = (BTreeSet::new(), vec![0], false);
    let mut is_visited = vec![false; all.len()];
    while let Some(first) = pending.pop() {
        leaders.insert(first);
        let mut unvisited =
            (first..all.len()).take_while(|at| !std::mem::replace(&mut is_visited[*at], true));
        let Some(at) = unvisited.find(|at| is_branch(&all[*at])) else { continue };
        let (flow, target) = (all[at].flow_control(), all[at].near_branch_target());
        if (address..end).contains(&target) {
            pending.push(all.binary_search_by_key(&target, Instruction::ip).ok()?);
        }
        pending.extend((flow == FlowControl::ConditionalBranch).then_some(at + 1));
        // The targets of a jump table are unknown, so whatever follows a branch may be one.
        if flow == FlowControl::IndirectBranch && !std::mem::replace(&mut has_table, true) {
            let is_code =
                |at: &usize| !matches!(all[*at].mnemonic(), Mnemonic::Nop | Mnemonic::Int3);
            let code = Vec::from_iter((0..all.len()).filter(is_code));
            pending.extend(code.windows(2).filter(|it| is_branch(&all[it[0]])).map(|it| it[1]));
        }
    }
    let block = |first: &usize| {
        let is_last = |at: &usize| is_branch(&all[*at]) || leaders.contains(&(at + 1));
        let last = (*first..all.len()).find(is_last);
        Some(all.get(*first)?.ip()..last.map_or(end, |at| all[at].next_ip()))
    };
    Some(leaders.iter().filter_map(block).collect())
}

#[cfg(test)]
mod tests {
    use super::{blocks, stack_check};
    use proptest::prelude::*;

    #[test]
    fn bytes_that_no_branch_reaches_are_no_block() {
        // test, je, inc, ret, and data that decodes as an instruction.
        let code = b"\x85\xff\x74\x02\xff\xc0\xc3\x01\x02";
        assert_eq!(blocks(code, 100), Some(vec![100..104, 104..106, 106..107]));
        assert_eq!(blocks(b"\x74\x01\xff\xc0\xc3", 100), None);
    }

    proptest! {
        #[test]
        fn blocks_of_any_bytes_are_disjoint_and_inside_the_function(
            code in prop::collection::vec(
                prop_oneof![any::<u8>(), prop::sample::select(&b"\x74\xeb\xc3\x90\xff\xe0\x02"[..])],
                0..40,
            ),
        ) {
            let bounds = blocks(&code, 100).into_iter().flatten().flat_map(|it| [it.start, it.end]);
            let end = 100 + code.len() as u64;
            prop_assert!([100].into_iter().chain(bounds).chain([end]).is_sorted());
            prop_assert!(stack_check(&code, 100).is_none_or(|(_, call)| call.next_ip() <= end));
        }
    }
}

//! Jepsen's and Maelstrom's notation under their flag names: `--time-limit 60`, `--concurrency 2n`.
//!
//! The parser cannot tell an alias from its flag, so these values are translated before it runs.

use crate::CaseSpec;
use crate::exit::Failure;
use std::ffi::OsString;

/// Translates the flags of `run`, or of `hunt`.
pub fn translate(words: &mut Vec<OsString>, is_run: bool) {
    for flag in ["--time-limit", "--nemesis-interval"] {
        if let Some((at, value)) = find_value(words, flag)
            && let Ok(seconds) = value.parse::<f64>()
            && seconds.is_finite()
            && seconds >= 0.0
        {
            replace_value(&mut words[at], flag, &format!("{:.0}ms", seconds * 1000.0));
        }
    }
    let flag = "--concurrency";
    if let Some((at, value)) = find_value(words, flag)
        && let Some(per_node) = value.strip_suffix('n').and_then(|it| it.parse::<u32>().ok())
    {
        let nodes = find_value(words, "--node-count").or_else(|| find_value(words, "--nodes"));
        if is_run {
            replace_value(&mut words[at], flag, &per_node.to_string());
            words.insert(at + 1, "--clients-per-node".into());
        } else if let Some(nodes) = nodes.and_then(|(_, count)| count.parse().ok()) {
            replace_value(&mut words[at], flag, &per_node.saturating_mul(nodes).to_string());
        }
    }
}

/// The value of a flag, and the position of the word that holds it.
fn find_value<'a>(words: &'a [OsString], flag: &str) -> Option<(usize, &'a str)> {
    words.iter().take_while(|word| *word != "--").enumerate().find_map(|(at, word)| {
        match word.to_str()?.strip_prefix(flag)? {
            "" => Some((at + 1, words.get(at + 1)?.to_str()?)),
            rest => Some((at, rest.strip_prefix('=')?)),
        }
    })
}

fn replace_value(word: &mut OsString, flag: &str, value: &str) {
    let is_joined = word.to_string_lossy().starts_with(flag);
    *word = if is_joined { format!("{flag}={value}").into() } else { value.into() };
}

/// Turns a number of clients per node into the total, once the nodes are known.
pub fn resolve_concurrency(spec: &mut CaseSpec) -> Result<(), Failure> {
    if !std::mem::take(&mut spec.clients_per_node) {
        return Ok(());
    }
    let (per_node, total) = (spec.clients, spec.clients * u32::from(spec.nodes));
    spec.clients = crate::values::clients(&total.to_string()).map_err(|expected| {
        Failure::Usage(format!("--concurrency {per_node}n makes {total} clients: {expected}"))
    })?;
    Ok(())
}

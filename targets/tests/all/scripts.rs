//! What scripts of clusters have in common: they stand in a folder, and nodes are written `n1`.

use goldenscript::Runner;
use std::error::Error;
use targets_core::links::NodeId;

/// Plays all scripts of a folder in `tests/all`, each from the beginning.
pub(crate) fn play<R: Runner + Default>(folder: &str) -> std::io::Result<()> {
    let folder = format!("{}/tests/all/{folder}", env!("CARGO_MANIFEST_DIR"));
    let mut scripts: Vec<_> = std::fs::read_dir(&folder)?
        .map(|entry| Ok(entry?.path()))
        .collect::<std::io::Result<_>>()?;
    scripts.sort();
    assert!(!scripts.is_empty(), "{folder} holds the scenarios");
    for script in scripts {
        println!("{}", script.display());
        goldenscript::run(&mut R::default(), script)?;
    }
    Ok(())
}

pub(crate) fn node(name: &str) -> Result<NodeId, Box<dyn Error>> {
    let number: u8 = name.strip_prefix('n').ok_or(format!("{name} is no node"))?.parse()?;
    Ok(NodeId(number - 1))
}

/// Several, written `n1_n2`.
pub(crate) fn nodes(names: &str) -> Result<Vec<NodeId>, Box<dyn Error>> {
    names.split('_').map(node).collect()
}

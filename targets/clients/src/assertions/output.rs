//! Where programs write assertions, and the environment variables that tell them.

use std::path::Path;

/// The variable that names the file of the SDKs.
pub const OUTPUT_FILE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// The variable that names the directory of [`FALLBACK_FILE`].
pub const OUTPUT_DIRECTORY: &str = "ANTITHESIS_OUTPUT_DIR";

pub(super) const SDK_FILE: &str = "sdk-local.jsonl";
pub const FALLBACK_FILE: &str = "sdk.jsonl";

/// The environment variables that send a program's assertions to this directory.
pub fn variables(directory: &str) -> [(&'static str, String); 2] {
    [(OUTPUT_FILE, format!("{directory}/{SDK_FILE}")), (OUTPUT_DIRECTORY, directory.to_owned())]
}

/// The variables for a node with this directory; none if no controller collects there, as on an
/// SSH host.
pub(crate) fn node_variables(directory: &Path) -> Vec<(&'static str, String)> {
    let collected = directory.to_str().filter(|_| directory.join(SDK_FILE).is_file());
    collected.into_iter().flat_map(variables).collect()
}

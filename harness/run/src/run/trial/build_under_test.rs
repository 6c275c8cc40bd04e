//! Names the images or programs that a run tests.

use crate::backends::{Nodes, Site};
use crate::case::TestCase;
use crate::run::needs::on_the_path;
use std::collections::BTreeSet;
use std::path::Path;

/// Nothing for a bundled system, which is a part of Tribunal's own version.
pub(super) fn describe(case: &TestCase, site: &Site) -> Option<String> {
    let config = case.system.configuration;
    let starts = Vec::from_iter(config.into_iter().flat_map(|config| {
        let (system, roles) = (&config.description.system, config.description.roles.values());
        [(&system.image, &system.start)].into_iter().chain(roles.map(|it| (&it.image, &it.start)))
    }));
    let is_local = case.is_simulated() || case.environment.backend.uses_local_programs();
    let mut all = BTreeSet::new();
    if let (Nodes::Real { deployment, .. }, false) = (&site.nodes, is_local) {
        all.extend(
            deployment.describe_images(starts.iter().filter_map(|it| it.0.clone()).collect()),
        );
    }
    if all.is_empty() {
        let (directory, needs) = (&config?.folder, &config?.description.system.needs);
        let commands = starts.iter().filter_map(|it| it.1.words().ok());
        for words in commands.chain(needs.keys().map(|it| vec![it.clone()])) {
            // An interpreter says less than its script.
            let program = words.iter().find(|it| directory.join(it).is_file()).unwrap_or(&words[0]);
            let file = Some(directory.join(program))
                .filter(|it| it.is_file())
                .or_else(|| on_the_path(program));
            let details = file.filter(|_| is_local).and_then(|it| size_and_date(&it));
            all.insert(format!("{program}{}", details.unwrap_or_default()));
        }
    }
    let text = Vec::from_iter(all).join(", ");
    (!text.is_empty()).then(|| targets::secrets::mask(&text).into_owned())
}

/// A checksum would read a large program again for every case of a hunt.
fn size_and_date(file: &Path) -> Option<String> {
    let metadata = file.metadata().ok()?;
    let time = jiff::Timestamp::try_from(metadata.modified().ok()?).ok()?;
    Some(format!(" ({} bytes, modified {})", metadata.len(), time.strftime("%Y-%m-%d %H:%M UTC")))
}

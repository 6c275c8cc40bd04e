//! What a run needs of Docker, for `tribunal doctor --suite`.

use super::compose_file;
use harness_config::CaseSpec;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::shell;
use targets_docker::compose;
use targets_docker::engine::Engine;

/// The images and the Compose project of a run, each with its state or with what is wrong.
pub(super) fn requirements(
    system: SystemUnderTest,
    spec: &CaseSpec,
) -> Vec<(String, Result<String, String>)> {
    let engine = match Engine::find() {
        Ok(engine) => engine,
        Err(error) => return vec![("Docker".to_owned(), Err(error.to_string()))],
    };
    let mut images = Vec::new();
    if let Some(file) = system.configuration.map(|config| &config.description) {
        images.extend(file.system.image.clone());
        images.extend(
            file.roles
                .values()
                .flat_map(|role| [false, true].map(|it| file.image_of(role, it)))
                .flatten(),
        );
    }
    let image = |name: String| {
        let state = match engine.has_image(&name) {
            Ok(true) => Ok("present".to_owned()),
            Ok(false) => Err(format!("pull or build it: docker pull {}", shell::quoted(&name))),
            Err(error) => Err(error.to_string()),
        };
        (format!("image {name}"), state)
    };
    let project = spec.compose.as_ref().map(|file| {
        let state = match compose::running(&engine, file) {
            _ if !file.is_file() => Err("no such file".to_owned()),
            Ok(running) if spec.running_project && !running.is_empty() => Ok("running".to_owned()),
            _ if spec.running_project => Err("it is not running".to_owned()),
            _ => compose_file::program()
                .map(|words| format!("{} starts it for each test", words.join(" ")))
                .ok_or_else(|| "Compose is not installed".to_owned()),
        };
        (shell::path(file), state)
    });
    images.into_iter().map(image).chain(project).collect()
}

//! The image: this program and nothing else, made once for each build of it. Runs name it by its
//! build; in compose files of others it is `tribunal`, which is the newest.
//!
//! Users have images of that name too, and those that they build from ours inherit its label. So a
//! tag is ours only if the label of its image repeats it.

use super::engine::{Engine, EngineError, NOT_FOUND, encoded};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::fmt::Write;
use targets_core::image_defaults::ImageDefaults;

/// The name of the images; the tag says which build is inside.
const REPOSITORY: &str = "tribunal";
/// The tag that a name without one stands for.
const NEWEST: &str = "latest";
/// Its value is the tag of the build.
const BUILD_LABEL: &str = "tribunal.build";
/// Where the program lies in its image.
pub(super) const PROGRAM: &str = "/tribunal";

pub(super) fn defaults(engine: &Engine, image: &str) -> Result<ImageDefaults, EngineError> {
    let what = format!("inspect the image {image}, which must be built or pulled first");
    let known = engine.call(&what, "GET", &format!("/images/{image}/json"), &Value::Null)?;
    let field = |name: &str| &known["Config"][name];
    let text = |name: &str| field(name).as_str().unwrap_or_default().to_owned();
    let words = |name: &str| Vec::deserialize(field(name)).unwrap_or_default();
    Ok(ImageDefaults {
        user: text("User"),
        entrypoint: words("Entrypoint"),
        command: words("Cmd"),
        directory: text("WorkingDir"),
        stop_signal: field("StopSignal").as_str().map(str::to_owned),
    })
}

/// Makes sure that the engine has the image of this program, and says its name.
///
/// # Errors
/// The program cannot be read or does not run without a C library, or the engine refuses.
pub(super) fn ensure(engine: &Engine) -> Result<String, EngineError> {
    let refuse = |complaint: String| EngineError::Refused {
        what: "import this program as an image".to_owned(),
        complaint,
    };
    let path = std::env::current_exe().map_err(|error| refuse(error.to_string()))?;
    let program =
        std::fs::read(&path).map_err(|error| refuse(format!("{}: {error}", path.display())))?;
    if !cfg!(target_feature = "crt-static") {
        return Err(refuse(format!(
            "{} is dynamically linked, so its image would lack the C library; build a static \
             binary with `cargo install --path harness` in a clone",
            path.display()
        )));
    }
    let mut version = String::new();
    for byte in &Sha256::digest(&program)[..8] {
        let _ = write!(version, "{byte:02x}");
    }
    let name = format!("{REPOSITORY}:{version}");
    if engine.has_image(&name)? {
        return Ok(name);
    }
    let changes = [format!("ENTRYPOINT [\"{PROGRAM}\"]"), format!("LABEL {BUILD_LABEL}={version}")];
    let changes = changes.map(|change| format!("&changes={}", encoded(&change))).concat();
    let path = format!("/images/create?fromSrc=-&repo={REPOSITORY}&tag={version}{changes}");
    let archive = archive(PROGRAM, &program).map_err(|error| refuse(error.to_string()))?;
    let mut answer =
        engine.send("import an image", "POST", &path, "application/x-tar", &archive)?;
    let mut said = String::new();
    std::io::Read::read_to_string(&mut answer.body, &mut said)
        .map_err(|error| refuse(error.to_string()))?;
    // Errors come in the text, behind an answer that began well.
    if said.contains("\"error\"") || said.contains("\"message\"") {
        return Err(refuse(said));
    }
    let newest = format!("/images/{REPOSITORY}:{NEWEST}/json");
    let newest = engine.call_unless(&[NOT_FOUND], "inspect an image", "GET", &newest)?;
    if newest.is_none_or(|it| own_tag(&it["Config"]["Labels"], &it["RepoTags"]).is_some()) {
        let path = format!("/images/{name}/tag?repo={REPOSITORY}&tag={NEWEST}");
        engine.call("tag an image", "POST", &path, &Value::Null)?;
    }
    forget_others(engine, &name);
    Ok(name)
}

/// The tag that a run has given to an image, if a run has made it.
fn own_tag(labels: &Value, tags: &Value) -> Option<String> {
    let tag = format!("{REPOSITORY}:{}", labels[BUILD_LABEL].as_str()?);
    tags.as_array()?.iter().any(|it| *it == tag).then_some(tag)
}

/// Removes the images of other builds. One that a container still needs is kept by the engine.
fn forget_others(engine: &Engine, name: &str) {
    let images = engine.list("images/json", BUILD_LABEL).unwrap_or_default();
    let tags = images.iter().filter_map(|image| own_tag(&image["Labels"], &image["RepoTags"]));
    for other in tags.filter(|tag| tag != name) {
        // What stays behind only takes room.
        let _ = engine.call("remove an image", "DELETE", &format!("/images/{other}"), &Value::Null);
    }
}

/// An archive of one file that everybody may run.
fn archive(path: &str, program: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut header = tar::Header::new_ustar();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o755);
    header.set_uid(0);
    header.set_gid(0);
    header.set_size(program.len() as u64);
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_data(&mut header, path.trim_start_matches('/'), program)?;
    archive.into_inner()
}

#[cfg(test)]
mod tests {
    use super::archive;
    use std::process::{Command, Stdio};

    #[test]
    fn tar_reads_the_archive() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("image.tar");
        std::fs::write(&file, archive("/tribunal", b"#!/bin/true\n").unwrap()).unwrap();
        let listed = Command::new("tar").arg("tvf").arg(&file).stdin(Stdio::null()).output();
        let listed = listed.expect("tar is part of every system");
        let text = String::from_utf8_lossy(&listed.stdout);
        assert!(listed.status.success(), "{listed:?}");
        assert!(text.starts_with("-rwxr-xr-x") && text.trim_end().ends_with(" tribunal"), "{text}");
    }
}

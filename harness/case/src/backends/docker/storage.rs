//! Keeps a project that a run starts away from the user's data, by giving it private copies.

use super::compose_config::{ProjectError, keys, writes_to};
use super::kept_projects::{ProjectLayout, runs_of_search};
use super::mentions::matching_files;
use super::mount_plan::{MountPlan, is_kernel_interface};
use super::overlay::{BackedVolume, ContainerLayout, Overlay, real_path};
use super::shared::SharedMounts;
use harness_config::CaseSpec;
use harness_config::exit::Failure;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::harmless_sentence;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use targets_docker::addresses::Translation;
use targets_docker::copies::{self, CopyError, original_on_host};
use targets_docker::engine::Engine;

pub(super) const REMEDY: &str = "mount it read-only (:ro), or replace it with a named volume; to \
    let runs change it, list it in `shared` under [mounts] in the system file";

/// Finds the volumes with storage of their own, and refuses one that the services would change.
pub(super) fn backed_volumes(
    config: &Value,
    shared: &SharedMounts,
) -> Result<Vec<BackedVolume>, ProjectError> {
    let mut volumes = Vec::new();
    for name in keys(&config["volumes"]) {
        let definition = &config["volumes"][name.as_str()];
        let option = |key: &str| definition["driver_opts"][key].as_str().unwrap_or_default();
        let is_local = definition["driver"].as_str().is_none_or(|it| it == "local");
        let is_bind = is_local && option("o").split(',').any(|it| ["bind", "rbind"].contains(&it));
        let is_backed = match is_local {
            true => is_bind || !option("device").is_empty() && option("type") != "tmpfs",
            false => !keys(&definition["driver_opts"]).is_empty(),
        };
        if !is_backed {
            continue;
        }
        let is_writable = writes_to(config, &name);
        if is_writable && !is_bind && !shared.names.contains(&name) {
            return Err(ProjectError::BackedVolume(name));
        }
        let bind = is_bind.then(|| (real_path(Path::new(option("device"))), option("o").into()));
        volumes.push(BackedVolume { name, bind, is_writable });
    }
    Ok(volumes)
}

/// The files in read-only mounts that name addresses which have moved. They need copies too.
pub(super) fn files_to_translate(
    containers: &[ContainerLayout],
    moved: &Translation,
) -> Vec<PathBuf> {
    let binds = containers
        .iter()
        .flat_map(|it| &it.binds)
        .filter(|it| !it.is_writable && !moved.is_empty());
    let sources =
        BTreeSet::from_iter(binds.map(|it| &it.source).filter(|it| !is_kernel_interface(it)));
    sources
        .into_iter()
        .flat_map(|source| matching_files(source, &|text| moved.applies_to(text)))
        .collect()
}

pub(super) fn plan(layout: &ProjectLayout, shared: &SharedMounts, store: &Path) -> MountPlan {
    let binds = layout.containers.iter().flat_map(|it| &it.binds);
    let mut mounts = Vec::from_iter(binds.map(|it| (it.source.as_path(), it.is_writable)));
    mounts.extend(layout.translated_files.iter().map(|file| (file.as_path(), true)));
    let mut declared = Vec::new();
    for volume in &layout.volumes {
        mounts.extend(volume.bind.iter().map(|it| (it.0.as_path(), volume.is_writable)));
    }
    for (name, path) in shared.names.iter().zip(&shared.paths) {
        match layout.volumes.iter().find(|it| it.name == *name) {
            Some(volume) => declared.extend(volume.bind.iter().map(|it| it.0.clone())),
            None if mounts.iter().any(|it| it.0 == path) => declared.push(path.clone()),
            None if !name.contains('/') => {}
            // Its service may be in an inactive profile.
            None => tell(&format!("tribunal: [mounts] shares {name:?}, which no service mounts")),
        }
    }
    let mut plan = MountPlan::new(&mounts, &declared, &outermost_store(store));
    plan.is_declared_empty = shared.have_no_data;
    plan
}

/// A case of a search has a store of its own, beside those of the other cases.
fn outermost_store(store: &Path) -> PathBuf {
    let store = real_path(store);
    let outer = [CaseSpec::default().store].into_iter().chain(runs_of_search());
    outer.filter_map(|it| it.canonicalize().ok()).find(|it| store.starts_with(it)).unwrap_or(store)
}

pub(super) fn copy(
    engine: &Engine,
    project: &str,
    plan: &mut MountPlan,
    moved: &Translation,
) -> Result<(), Failure> {
    if !plan.sources.is_empty() {
        let paths = Vec::from_iter(plan.sources.iter().map(|it| it.path.to_string_lossy()));
        let paths = harmless_sentence(&paths.join(", "));
        tell(&format!("tribunal: making private copies of mounts: {paths}"));
    }
    plan.copies =
        copies::create(engine, project, &plan.sources, moved).map_err(|error| match error {
            CopyError::Tree(error) => {
                Failure::SetUp(format!("{}\n{REMEDY}", harmless_sentence(&error.to_string())))
            }
            error => Failure::SetUp(error.to_string()),
        })?;
    Ok(())
}

/// Mounts the copies, and records for the controller what the services may find in their storage.
pub(super) fn redirect(
    overlay: &mut Overlay,
    layout: &ProjectLayout,
    plan: &MountPlan,
    uses_outside: bool,
) {
    for container in &layout.containers {
        overlay.redirect_binds(container, plan);
    }
    let mut is_shared = uses_outside || !plan.shared.is_empty();
    for BackedVolume { name, bind, is_writable } in &layout.volumes {
        if let Some((source, options)) = bind {
            let device = plan.copy_of(source).unwrap_or_else(|| original_on_host(source));
            overlay.replace_volume(name, ["none", &device.to_string_lossy(), options]);
        } else {
            is_shared |= is_writable;
        }
    }
    // A subnet that stays can be used by one run at a time.
    if is_shared || layout.subnets.0.iter().any(|(old, new)| old == new) {
        overlay.label_services(copies::SHARED_STORAGE_LABEL);
    }
    if (is_shared || plan.may_supply_data()) && !plan.is_declared_empty {
        overlay.label_services(copies::EARLIER_DATA_LABEL);
    }
}

#[cfg(test)]
mod tests {
    use super::{ProjectError, SharedMounts, backed_volumes};
    use crate::backends::docker::compose_config::retain_started;

    const CONFIG: &str = "
services:
  db: { profiles: [x], volumes: ['plain:/a', 'memory:/b', 'bound:/c', 'remote:/d:ro'] }
  api: { profiles: [x], depends_on: { backup: {} } }
  backup: { profiles: [x], volumes: [{ source: remote }] }
volumes:
  plain: {}
  memory: { driver_opts: { type: tmpfs, device: tmpfs } }
  bound: { driver_opts: { type: none, o: 'rw,bind', device: /absent } }
  remote: { driver_opts: { type: nfs, device: ':/export' } }
";

    #[test]
    fn a_writable_volume_that_cannot_be_copied_has_to_be_shared() {
        let find = |service: &str, shared: &str| {
            let shared = SharedMounts { names: vec![shared.into()], ..SharedMounts::default() };
            let mut config = crate::yaml::to_json(CONFIG).unwrap();
            retain_started(&mut config, &[service.into()], "");
            let volumes = backed_volumes(&config, &shared)?;
            Ok(Vec::from_iter(volumes.iter().map(|it| (it.bind.is_some(), it.is_writable))))
        };
        assert_eq!(find("db", ""), Ok(vec![(true, true), (false, false)]));
        assert_eq!(find("api", ""), Err(ProjectError::BackedVolume("remote".into())));
        assert_eq!(find("api", "remote"), Ok(vec![(true, false), (false, true)]));
    }
}

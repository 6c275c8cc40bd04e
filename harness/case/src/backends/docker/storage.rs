//! Keeps a project that a run starts away from the user's data, by giving it private copies.

use super::compose_config::{ProjectError, keys, writes_to};
use super::kept_projects::{ProjectLayout, runs_of_search};
use super::mount_plan::MountPlan;
use super::overlay::{BackedVolume, Overlay, real_path};
use harness_config::CaseSpec;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::harmless_sentence;
use std::path::{Path, PathBuf};
use targets_docker::copies::{self, CopyError, original_on_host};
use targets_docker::engine::Engine;
use yaml_rust2::Yaml;

pub(super) const REMEDY: &str = "mount it read-only (:ro), or replace it with a named volume; to \
    let runs change it, list it in `shared` under [mounts] in the system file";

/// `shared` of `[mounts]`: each entry is a path or the name of a volume.
#[derive(Debug, Default, Hash)]
pub(super) struct SharedMounts {
    names: Vec<String>,
    paths: Vec<PathBuf>,
    /// `no-data` of the same table.
    have_no_data: bool,
}

impl SharedMounts {
    pub(super) fn of(system: SystemUnderTest) -> Self {
        let Some(config) = system.configuration else { return Self::default() };
        let names = config.description.shared_mounts().to_vec();
        Self {
            paths: names.iter().map(|it| real_path(&config.folder.join(it))).collect(),
            names,
            have_no_data: config.description.mounts_have_no_data(),
        }
    }
}

/// Finds the volumes with storage of their own, and refuses one that these services would change.
pub(super) fn backed_volumes(
    config: &Yaml,
    services: &[String],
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
        let is_writable = writes_to(config, services, &name);
        if is_writable && !is_bind && !shared.names.contains(&name) {
            return Err(ProjectError::BackedVolume(name));
        }
        let bind = is_bind.then(|| (real_path(Path::new(option("device"))), option("o").into()));
        volumes.push(BackedVolume { name, bind, is_writable });
    }
    Ok(volumes)
}

pub(super) fn plan(layout: &ProjectLayout, shared: &SharedMounts, store: &Path) -> MountPlan {
    let binds = layout.containers.iter().flat_map(|it| &it.binds);
    let mut mounts = Vec::from_iter(binds.map(|it| (it.source.as_path(), it.is_writable)));
    let mut declared = Vec::new();
    for volume in &layout.volumes {
        mounts.extend(volume.bind.iter().map(|it| (it.0.as_path(), volume.is_writable)));
    }
    for (name, path) in shared.names.iter().zip(&shared.paths) {
        match layout.volumes.iter().find(|it| it.name == *name) {
            Some(volume) => declared.extend(volume.bind.iter().map(|it| it.0.clone())),
            None if mounts.iter().any(|it| it.0 == path) => declared.push(path.clone()),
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

pub(super) fn copy(engine: &Engine, project: &str, plan: &mut MountPlan) -> Result<(), Failure> {
    if !plan.sources.is_empty() {
        let paths = Vec::from_iter(plan.sources.iter().map(|it| it.path.to_string_lossy()));
        let paths = harmless_sentence(&paths.join(", "));
        tell(&format!("tribunal: making private copies of writable mounts: {paths}"));
    }
    plan.copies = copies::create(engine, project, &plan.sources).map_err(|error| match error {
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
    project: &str,
    layout: &ProjectLayout,
    plan: &MountPlan,
) {
    for container in &layout.containers {
        overlay.redirect_binds(container, plan);
    }
    let mut is_shared = !plan.shared.is_empty();
    for BackedVolume { name, bind, is_writable } in &layout.volumes {
        if let Some((source, options)) = bind {
            let device = plan.copy_of(source).unwrap_or_else(|| original_on_host(source));
            overlay.replace_volume(project, name, ["none", &device.to_string_lossy(), options]);
        } else {
            is_shared |= is_writable;
        }
    }
    if is_shared {
        overlay.label_services(copies::SHARED_STORAGE_LABEL);
    }
    if (is_shared || plan.may_supply_data()) && !plan.is_declared_empty {
        overlay.label_services(copies::EARLIER_DATA_LABEL);
    }
}

#[cfg(test)]
mod tests {
    use super::{ProjectError, SharedMounts, backed_volumes};
    use yaml_rust2::YamlLoader;

    const CONFIG: &str = "
services:
  db: { volumes: ['plain:/a', 'memory:/b', 'bound:/c', 'remote:/d:ro'] }
  api: { depends_on: { backup: {} } }
  backup: { volumes: [{ source: remote }] }
volumes:
  plain: {}
  memory: { driver_opts: { type: tmpfs, device: tmpfs } }
  bound: { driver_opts: { type: none, o: 'rw,bind', device: /absent } }
  remote: { driver_opts: { type: nfs, device: ':/export' } }
";

    #[test]
    fn a_writable_volume_that_cannot_be_copied_has_to_be_shared() {
        let config = &YamlLoader::load_from_str(CONFIG).unwrap()[0];
        let find = |service: &str, shared: &str| {
            let shared = SharedMounts { names: vec![shared.into()], ..SharedMounts::default() };
            let volumes = backed_volumes(config, &[service.into()], &shared)?;
            Ok(Vec::from_iter(volumes.iter().map(|it| (it.bind.is_some(), it.is_writable))))
        };
        assert_eq!(find("db", ""), Ok(vec![(true, true), (false, false)]));
        assert_eq!(find("api", ""), Err(ProjectError::BackedVolume("remote".into())));
        assert_eq!(find("api", "remote"), Ok(vec![(true, false), (false, true)]));
    }
}

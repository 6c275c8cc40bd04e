//! Decides which mounted files of a Compose project are copied, and what each container mounts in
//! their place. Services that saw one another's writes still do. Pure.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use targets_docker::copies::{Contents, Source, below};

/// A bind mount. Its source has no symbolic links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Bind {
    pub(super) source: PathBuf,
    pub(super) target: PathBuf,
    pub(super) is_writable: bool,
}

#[derive(Debug)]
pub(super) struct MountPlan {
    /// The outermost writable sources that are not shared.
    pub(super) sources: Vec<Source>,
    /// The copy of each of them, once it has been made.
    pub(super) copies: Vec<(PathBuf, Contents)>,
    /// The writable sources that are used as they are.
    pub(super) shared: BTreeSet<PathBuf>,
    /// A server may load data from one, such as a dump.
    has_read_only_source: bool,
    pub(super) is_declared_empty: bool,
}

impl MountPlan {
    /// `mounts` are the sources of all services, each with whether it is writable. The stored runs
    /// in `store` are left out of a copy.
    pub(super) fn new(mounts: &[(&Path, bool)], declared: &[PathBuf], store: &Path) -> Self {
        let writable = mounts.iter().filter(|it| it.1 && !is_kernel_interface(it.0));
        let (shared, private): (BTreeSet<_>, BTreeSet<_>) =
            writable.map(|it| it.0.to_owned()).partition(|it| declared.contains(it));
        let store = Some(store).filter(|store| !mounts.iter().any(|it| it.0.starts_with(store)));
        let has_read_only_source = mounts.iter().any(|it| !it.1 && !is_kernel_interface(it.0));
        let mut plan = Self {
            sources: Vec::new(),
            copies: Vec::new(),
            shared,
            has_read_only_source,
            is_declared_empty: false,
        };
        // A directory sorts before its contents.
        for path in private {
            if plan.source_around(&path).is_none() {
                let relative = |it: &Path| it.strip_prefix(&path).ok().map(Path::to_owned);
                let omitted = plan.shared.iter().map(PathBuf::as_path).chain(store);
                let omitted = omitted.filter_map(relative).collect();
                let mounted = mounts.iter().filter_map(|it| relative(it.0)).collect();
                plan.sources.push(Source { path, omitted, mounted });
            }
        }
        plan
    }

    fn source_around(&self, path: &Path) -> Option<usize> {
        let mut ancestors = path.ancestors().take_while(|it| !self.shared.contains(*it));
        ancestors.find_map(|ancestor| self.sources.iter().position(|it| it.path == ancestor))
    }

    /// Where the engine finds the copy of a path, if it has one.
    pub(super) fn copy_of(&self, path: &Path) -> Option<PathBuf> {
        let index = self.source_around(path)?;
        let (copy, _) = self.copies.get(index).filter(|it| it.1 != Contents::Special)?;
        Some(below(copy, path.strip_prefix(&self.sources[index].path).ok()?))
    }

    /// The mounts that a container needs inside `outer`: a copy within an original, or the reverse.
    /// `targets` are those of all its mounts.
    pub(super) fn nested_in(&self, outer: &Bind, targets: &[PathBuf]) -> Vec<Bind> {
        // An original must not get a new mount point.
        let copied = self.sources.iter().zip(&self.copies);
        let copied = copied.filter(|(_, it)| matches!(it.1, Contents::Empty | Contents::Data));
        let is_in_copy = |it: &&PathBuf| it.parent().and_then(|it| self.copy_of(it)).is_some();
        let nested = |source: &PathBuf| {
            let target = below(&outer.target, source.strip_prefix(&outer.source).ok()?);
            let innermost = targets.iter().filter(|it| target.starts_with(it)).max()?;
            (*innermost == outer.target && target != outer.target).then(|| Bind {
                source: source.clone(),
                target,
                is_writable: outer.is_writable,
            })
        };
        let sources = copied.map(|(it, _)| &it.path).chain(self.shared.iter().filter(is_in_copy));
        sources.filter_map(nested).collect()
    }

    pub(super) fn may_supply_data(&self) -> bool {
        self.has_read_only_source || self.copies.iter().any(|it| it.1 == Contents::Data)
    }
}

pub(super) fn is_kernel_interface(path: &Path) -> bool {
    ["/dev", "/proc", "/sys"].iter().any(|it| path.starts_with(it)) && !path.starts_with("/dev/shm")
}

#[cfg(test)]
mod tests {
    use super::{Bind, Contents, MountPlan};
    use std::path::{Path, PathBuf};

    fn plan(writable: &[&str], shared: &str, contents: Contents) -> MountPlan {
        let mounts = writable.iter().map(|it| (Path::new(it), true));
        let mounts = Vec::from_iter(mounts.chain([(Path::new("/read-only"), false)]));
        let mut plan = MountPlan::new(&mounts, &[shared.into()], Path::new("/p/store"));
        let copy = |index| (PathBuf::from(format!("/copy/{index}")), contents);
        plan.copies = (0..plan.sources.len()).map(copy).collect();
        plan
    }

    #[test]
    fn equal_and_nested_sources_have_one_copy_without_what_is_shared() {
        let writable = ["/p/a", "/p", "/p", "/p/out", "/p/out/db", "/p2", "/sys/fs/cgroup"];
        let plan = plan(&writable, "/p/out", Contents::Data);
        assert_eq!(plan.sources[0].omitted, ["out", "store"].map(PathBuf::from));
        for (path, copy) in [
            ("/p/a", Some("/copy/0/a")),
            ("/p/out", None),
            ("/p/out/db", Some("/copy/1")),
            ("/p2", Some("/copy/2")),
            ("/read-only", None),
            ("/sys/fs/cgroup", None),
        ] {
            assert_eq!(plan.copy_of(Path::new(path)), copy.map(PathBuf::from), "{path}");
        }
    }

    #[test]
    fn a_read_only_mount_may_supply_data() {
        assert!(plan(&["/p"], "", Contents::Empty).may_supply_data());
        assert!(
            !MountPlan::new(&[(Path::new("/sys"), false)], &[], Path::new("/s")).may_supply_data()
        );
    }

    #[test]
    fn a_mount_of_a_parent_directory_shows_what_other_services_write() {
        let outer = Bind { source: "/p".into(), target: "/app".into(), is_writable: false };
        let inner = [Bind { source: "/p/a/b".into(), target: "/app/a/b".into(), ..outer }];
        let nested =
            |plan: MountPlan, other: &str| plan.nested_in(&outer, &["/app".into(), other.into()]);
        assert_eq!(nested(plan(&["/p/a/b"], "", Contents::Data), "/data"), inner);
        assert_eq!(nested(plan(&["/p", "/p/a/b"], "/p/a/b", Contents::Data), "/data"), inner);
        assert_eq!(nested(plan(&["/p/a/b"], "", Contents::Data), "/app/a"), []);
        assert_eq!(nested(plan(&["/p/a/b"], "", Contents::Missing), "/data"), []);
    }
}

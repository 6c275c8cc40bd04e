//! Finds a file of one process among the mounts of another, as proc_pid_mountinfo(5) lists them.

use std::path::{Path, PathBuf};

/// The file systems on which a connection or a datagram updates the access time of a socket file.
const WITH_ACCESS_TIMES: [&str; 7] = ["btrfs", "ext4", "f2fs", "overlay", "tmpfs", "xfs", "zfs"];

#[derive(Debug)]
pub(super) struct Mounts(Vec<Mount>);

#[derive(Debug)]
struct Mount {
    device: String,
    /// The part of its file system that it shows.
    root: PathBuf,
    point: PathBuf,
    records_access: bool,
    /// Whether what is mounted below it appears in other namespaces.
    is_shared: bool,
}

/// Where a file is, whoever has mounted it.
#[derive(Debug, PartialEq)]
pub(super) struct Location {
    device: String,
    path: PathBuf,
}

impl Mounts {
    pub(super) fn of(process: i32) -> Self {
        let table = std::fs::read(format!("/proc/{process}/mountinfo")).unwrap_or_default();
        Self::parse(&String::from_utf8_lossy(&table))
    }

    fn parse(table: &str) -> Self {
        Self(table.lines().filter_map(Mount::parse).collect())
    }

    /// `path` is absolute, and has no symbolic links.
    pub(super) fn locate(&self, path: &Path) -> Option<Location> {
        locate(&self.0, path)
    }

    /// Whether a mount at this path would propagate to other namespaces.
    pub(super) fn shares(&self, path: &Path) -> bool {
        mount_of(&self.0, path).is_none_or(|(mount, _)| mount.is_shared)
    }

    /// The mount points that show what would be there anyway.
    pub(super) fn mounted_on_themselves(&self) -> impl Iterator<Item = &Path> {
        let changes_nothing = |(position, mount): &(usize, &Mount)| {
            let [without, with] = [&self.0[..*position], &self.0[..=*position]];
            locate(without, &mount.point) == locate(with, &mount.point)
        };
        self.0.iter().enumerate().filter(changes_nothing).map(|(_, it)| it.point.as_path())
    }

    /// The paths that may lead to a file, each with whether it records accesses.
    pub(super) fn paths_to(&self, file: &Location) -> impl Iterator<Item = (PathBuf, bool)> {
        self.0.iter().filter(|it| it.device == file.device).filter_map(|it| {
            Some((joined(&it.point, file.path.strip_prefix(&it.root).ok()?), it.records_access))
        })
    }
}

/// The mount that holds a path, and the rest of the path below it.
fn mount_of<'a>(mounts: &'a [Mount], path: &'a Path) -> Option<(&'a Mount, &'a Path)> {
    let above = mounts.iter().filter_map(|it| Some((it, path.strip_prefix(&it.point).ok()?)));
    above.max_by_key(|(it, _)| it.point.components().count())
}

fn locate(mounts: &[Mount], path: &Path) -> Option<Location> {
    let (mount, rest) = mount_of(mounts, path)?;
    Some(Location { device: mount.device.clone(), path: joined(&mount.root, rest) })
}

impl Mount {
    fn parse(line: &str) -> Option<Self> {
        let (of_mount, of_file_system) = line.split_once(" - ")?;
        let [_, _, device, root, point, options, ref tags @ ..] =
            Vec::from_iter(of_mount.split(' '))[..]
        else {
            return None;
        };
        let is_off = options.split(',').any(|it| it == "noatime" || it == "ro");
        Some(Self {
            device: device.to_owned(),
            root: unescaped(root),
            point: unescaped(point),
            records_access: WITH_ACCESS_TIMES.contains(&of_file_system.split(' ').next()?)
                && !is_off,
            is_shared: tags.iter().any(|it| it.starts_with("shared:")),
        })
    }
}

fn unescaped(path: &str) -> PathBuf {
    let escapes = [(r"\040", " "), (r"\011", "\t"), (r"\012", "\n"), (r"\134", r"\")];
    escapes.iter().fold(path.to_owned(), |path, (code, plain)| path.replace(code, plain)).into()
}

/// A single file may be mounted, whose path must not end in a slash.
fn joined(base: &Path, rest: &Path) -> PathBuf {
    base.components().chain(rest.components()).collect()
}

#[cfg(test)]
mod tests {
    use super::{Mounts, Path, PathBuf};

    #[test]
    fn a_volume_is_found_at_another_place() {
        let root = "1 0 0:40 / / rw - overlay overlay rw";
        let one =
            format!("{root}\n2 1 8:1 /volumes/a /run/my\\040db rw,relatime - ext4 /dev/sda1 rw");
        let other = format!(
            "{root}\n2 1 8:1 /volumes /peers rw,noatime - ext4 /dev/sda1 rw\n\
             3 1 8:1 /volumes/b /data rw - ext4 /dev/sda1 rw\n\
             4 1 8:1 /volumes/a/socket /socket rw shared:1 - ext4 /dev/sda1 rw"
        );
        let file = Mounts::parse(&one).locate(Path::new("/run/my db/socket")).unwrap();
        let paths = Vec::from_iter(Mounts::parse(&other).paths_to(&file));
        assert_eq!(paths, [(PathBuf::from("/peers/a/socket"), false), ("/socket".into(), true)]);
    }

    #[test]
    fn a_watch_is_told_from_a_socket_that_the_user_has_mounted() {
        let mounts = Mounts::parse(
            "1 0 0:40 / / rw - overlay overlay rw\n\
             2 1 8:1 /volumes/a /peer rw master:1 - ext4 /dev/sda1 rw\n\
             3 1 8:1 /volumes/a/s /socket rw shared:1 - ext4 /dev/sda1 rw\n\
             4 2 8:1 /volumes/a/s /peer/s rw - ext4 /dev/sda1 rw",
        );
        assert_eq!(Vec::from_iter(mounts.mounted_on_themselves()), [Path::new("/peer/s")]);
        assert!(mounts.shares(Path::new("/socket")) && !mounts.shares(Path::new("/peer/other")));
    }

    proptest::proptest! {
        #[test]
        fn a_line_gives_at_most_one_mount(line in r"[ 0-9/a\\-]{0,40}") {
            assert!(Mounts::parse(&line).0.len() <= 1);
        }
    }
}

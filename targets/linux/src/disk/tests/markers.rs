//! The recorded copies of markers against a search of the real files.

use super::{Bytes, Disk, Ext4, Posix};
use checkers_core::value_path::marker::Marker;
use checkers_core::value_path::trace::copies_after;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use targets_core::persistence::{DiskModel, DiskOptions, DiskReply, DiskRequest, Survivors};
use targets_core::seed::{Seed, Stream};

fn traced_disk(model: DiskModel, records: bool) -> Disk {
    let (mut disk, mut options) = (Disk::new(model, records, "mkdir d"), DiskOptions::default());
    (options.model, options.records, options.traces_markers) = (model, records, true);
    disk.log.answer(DiskRequest::Configure(options)).unwrap();
    disk
}

fn search(path: &Path) -> BTreeSet<(u64, Marker)> {
    let Ok(bytes) = fs::read(path) else {
        return fs::read_dir(path).unwrap().flat_map(|it| search(&it.unwrap().path())).collect();
    };
    let texts = bytes.windows(16).filter(|it| it[0] == b'8');
    let markers =
        texts.filter_map(|it| Marker::from_number(str::from_utf8(it).ok()?.parse().ok()?));
    markers.map(|it| (path.metadata().unwrap().ino(), it)).collect()
}

/// Also checks that each has a path of its file.
fn recorded(disk: &mut Disk, must_be_synced: bool) -> BTreeSet<(u64, Marker)> {
    let Ok(DiskReply::MarkerTrace(trace)) = disk.log.answer(DiskRequest::ReadMarkerTrace) else {
        panic!("the disk has no trace");
    };
    let mut all = BTreeSet::new();
    for (inode, (path, copies)) in copies_after(&trace.events) {
        let found = disk.root.join(&path).metadata().ok().map(|it| it.ino());
        assert!(copies.is_empty() || found == Some(inode), "{path}: {:?}", trace.events);
        all.extend(copies.iter().filter(|it| *it.1 || !must_be_synced).map(|it| (inode, *it.0)));
    }
    all
}

fn text(value: u64) -> String {
    Marker::new(1, value as i64).unwrap().number().to_string()
}

/// Offsets are near the end of a block, and some markers are written in two calls.
fn random_operations(stream: &mut Stream) -> Vec<String> {
    let [file, other] = [(); 2].map(|()| *stream.pick(&["a", "b", "d/a", "e/a"]).unwrap());
    let (offset, marker) =
        (4096 * stream.between(1, 2) + stream.below(60) - 40, text(stream.below(12)));
    let line = match stream.below(16) {
        0..5 => format!("write {file} {offset} {marker} {}", stream.between(1, 2)),
        5 => {
            let half = |start: usize| {
                format!("write {file} {} {} 1", offset + start as u64, &marker[start..start + 8])
            };
            return vec![half(8), half(0)];
        }
        6 => format!("resize {file} {offset}"),
        7 => format!("punch {file} {offset} 9"),
        8 => format!("remove {file}"),
        9 => (*stream.pick(&["rename d e", "rename e d"]).unwrap()).to_owned(),
        10..13 => {
            format!("{} {file} {other}", stream.pick(&["rename", "exchange", "link"]).unwrap())
        }
        _ => format!("{} {file}", stream.pick(&["sync", "sync", "fail-sync"]).unwrap()),
    };
    vec![line]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_recorded_copies_are_those_in_the_files(seed: u64) {
        let stream = &mut Seed(seed).stream("operations");
        let disk = &mut traced_disk(*stream.pick(&[Ext4, Posix, Bytes]).unwrap(), false);
        for _ in 0..80 {
            // Many name a file that does not exist.
            random_operations(stream).iter().for_each(|line| _ = disk.run(line));
            if stream.below(20) == 0 {
                disk.log.lose_power(&Survivors::of_seed(Some(stream.draw()))).unwrap();
            }
            prop_assert_eq!(recorded(disk, false), search(&disk.root));
        }
    }

    #[test]
    fn exactly_the_synced_appends_survive_a_power_failure(seed: u64) {
        let (stream, disk) = (&mut Seed(seed).stream("appends"), &mut traced_disk(Ext4, false));
        for value in 0..30 {
            let file = stream.pick(&["a", "b"]).unwrap();
            disk.run(&format!("write {file} {} {} 1", 3800 + 19 * value, text(value))).unwrap();
            if let Some(verb) = ["sync", "begin-sync"].get(stream.below(6) as usize) {
                disk.run(&format!("{verb} {file}")).unwrap();
            }
        }
        let synced = recorded(disk, true);
        disk.log.lose_power(&Survivors::of_seed(None)).unwrap();
        prop_assert_eq!(synced, search(&disk.root));
    }

    #[test]
    fn the_trace_follows_a_disk_between_its_crash_states(seed: u64) {
        let (stream, disk) = (&mut Seed(seed).stream("operations"), &mut traced_disk(Posix, true));
        (0..20).flat_map(|_| random_operations(stream)).for_each(|line| _ = disk.run(&line));
        let mut states = disk.end_recording();
        stream.shuffle(&mut states);
        for state in states.iter().take(8) {
            let (rewrite, ..) = disk.rewinder.rewind(0, state);
            disk.log.answer(DiskRequest::Rewrite(rewrite)).unwrap();
            prop_assert_eq!(recorded(disk, true), search(&disk.root));
        }
    }
}

//! What a power failure leaves of real files, without a file system in between.

mod markers;

use super::Damaged;
use super::log::DiskLog;
use super::tree::open_handle;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use targets_core::events::FileDamage;
use targets_core::persistence::DiskModel::{self, Bytes, Ext4, Posix};
use targets_core::persistence::{CrashState, DiskOptions, DiskReply, DiskRequest, Rewinder};
use targets_core::seed::{Seed, Stream};

struct Disk {
    _directory: tempfile::TempDir,
    root: PathBuf,
    log: DiskLog,
    /// Where the next sync began, if not at its end.
    began: Option<u64>,
    rewinder: Rewinder,
}

impl Disk {
    fn new(model: DiskModel, records: bool, script: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().canonicalize().unwrap().join("n1");
        fs::create_dir(&root).unwrap();
        let mut log = DiskLog::new(&root, root.clone(), root.with_extension("undo")).unwrap();
        let mut options = DiskOptions::default();
        (options.model, options.records) = (model, records);
        log.answer(DiskRequest::Configure(options)).unwrap();
        let mut disk =
            Self { _directory: directory, root, log, began: None, rewinder: Rewinder::default() };
        script.split_terminator("; ").for_each(|line| disk.run(line).expect(line));
        disk
    }

    /// `write FILE OFFSET LETTER LENGTH` creates the file if needed. `store` writes to a mapping.
    fn run(&mut self, line: &str) -> io::Result<()> {
        let (words, log) = (Vec::from_iter(line.split(' ')), &mut self.log);
        let number = |at: usize| words[at].parse::<u64>().unwrap();
        let path = self.root.join(words[1]);
        let parent = |path: &Path| open_handle(path.parent().unwrap());
        let name = (&parent(&path)?, path.file_name().unwrap());
        let file = || File::options().read(true).write(true).open(&path);
        let data = || words[3].repeat(number(4) as usize).into_bytes();
        log.now_ns += 1;
        match words[0] {
            "write" => {
                File::create_new(&path).map_or(Ok(()), |_| log.note_created(name))?;
                log.write(&file()?, number(2), &data())
            }
            "store" => {
                log.watch_mapping(path.metadata()?.ino(), &file()?.into())?;
                file()?.write_all_at(&data(), number(2))
            }
            "resize" => log.resize(&file()?, number(2)),
            "punch" => log.allocate(&file()?, libc::FALLOC_FL_ZERO_RANGE, number(2), number(3)),
            "mkdir" => fs::create_dir(&path).and_then(|()| log.note_created(name)),
            "link" => {
                fs::hard_link(self.root.join(words[2]), &path).and_then(|()| log.note_created(name))
            }
            "remove" => log.remove(name),
            "rename" | "exchange" => {
                let to = self.root.join(words[2]);
                let flags = if words[0] == "rename" { 0 } else { libc::RENAME_EXCHANGE };
                log.rename(name, (&parent(&to)?, to.file_name().unwrap()), flags)
            }
            verb => {
                let bytes = if words.len() > 2 { number(2)..number(3) } else { 0..u64::MAX };
                let scope = log.scope_of(&open_handle(&path)?, bytes)?;
                let began = self.began.take().map_or_else(|| log.begin_sync(&scope), Ok)?;
                match verb {
                    "begin-sync" => self.began = Some(began),
                    "fail-sync" => log.fail_sync(scope)?,
                    "sync" => log.end_sync(scope, began),
                    _ => panic!("{line}"),
                }
                Ok(())
            }
        }
    }

    /// `a=x3_2` is a file of three times `x` and two zeros.
    fn image(&self) -> String {
        fn list(directory: &Path) -> String {
            let entries = fs::read_dir(directory).unwrap().map(Result::unwrap).map(|entry| {
                let name = entry.file_name().into_string().unwrap();
                let Ok(bytes) = fs::read(entry.path()) else {
                    return format!("{name}({})", list(&entry.path()));
                };
                let run = |run: &[u8]| format!("{}{}", run[0].max(b'_') as char, run.len());
                format!("{name}={}", String::from_iter(bytes.chunk_by(u8::eq).map(run)))
            });
            Vec::from_iter(BTreeSet::from_iter(entries)).join(" ")
        }
        list(&self.root)
    }

    fn keeping(mut self, survivors: &str) -> String {
        self.log.end_mappings().unwrap();
        self.log.lose_power(&survivors.parse().unwrap()).unwrap();
        assert_eq!(fs::read_dir(self.root.with_extension("undo")).unwrap().count(), 0);
        self.image()
    }

    fn end_recording(&mut self) -> Vec<CrashState> {
        self.log.end_mappings().unwrap();
        let Ok(DiskReply::Recording(recording)) = self.log.answer(DiskRequest::TakeRecording)
        else {
            panic!()
        };
        let states = recording.states(&mut Seed(1).stream("test"));
        self.rewinder.push(*recording);
        states
    }

    fn rewind(&mut self, level: usize, state: &CrashState) -> (String, DiskModel) {
        let (rewrite, report, _) = self.rewinder.rewind(level, state);
        self.log.answer(DiskRequest::Rewrite(rewrite)).unwrap();
        (self.image(), report.model)
    }
}

/// The images that a power failure after the script can leave, each with the model that it needs.
fn final_images(model: DiskModel, script: &str) -> BTreeMap<String, DiskModel> {
    let mut disk = Disk::new(model, true, script);
    let states = disk.end_recording().into_iter().filter(|state| state.until_ns == u64::MAX);
    states.map(|state| disk.rewind(0, &state)).collect()
}

#[test]
fn each_model_allows_exactly_its_states() {
    for (script, of_ext4, also_of_posix) in [
        ("write a 0 n 2; sync a", "a=n2", ""),
        ("write a 0 n 1; write a 1 p 1", "a=o2|a=n1o1|a=n1p1", ""),
        ("write a 2 n 2", "a=o2|a=o2n2", "a=o2_2"),
        ("resize a 1048576", "a=o2|a=o2_1048574", ""),
        ("resize a 0; write a 0 n 1", "a=o2|a=|a=n1", "a=_1"),
        ("write b 0 n 1; sync b", "a=o2 b=n1", "a=o2"),
        ("write b 0 n 1; sync .", "a=o2 b=|a=o2 b=n1", "a=o2 b=_1"),
        ("write b 0 n 1; rename b a; sync .", "a=n1", "a=|a=_1"),
        ("write b 0 n 1; sync b; sync .; exchange a b", "a=o2 b=n1|a=n1 b=o2", ""),
        ("mkdir d; mkdir e", "a=o2|a=o2 d()|a=o2 d() e()", "a=o2 e()"),
        ("write a 0 n 1; begin-sync a; write a 1 p 1; sync a", "a=n1o1|a=n1p1", ""),
        ("write a 0 n 1; fail-sync a; sync a", "a=o2|a=n1o1", ""),
        ("write a 0 n 1; fail-sync a; write a 1 p 1; sync a", "a=n1p1", ""),
        ("write a 0 o 1024; sync a; write a 0 n 1024", "a=o1024|a=n1024", "a=n512o512|a=o512n512"),
        (
            "write a 0 o 4097; sync a; write a 4095 n 2",
            "a=o4097|a=o4095n2|a=o4095n1o1|a=o4096n1",
            "",
        ),
        ("write a 0 o 4097; sync a; store a 4095 n 2; sync a 0 4096", "a=o4095n2|a=o4095n1o1", ""),
    ] {
        let script = format!("write a 0 o 2; sync a; sync .; {script}");
        let images = |text: &'static str, model| {
            text.split_terminator('|').map(move |it| (it.to_owned(), model))
        };
        let mut expected = BTreeMap::from_iter(images(of_ext4, Ext4));
        assert_eq!(final_images(Ext4, &script), expected, "{script}");
        let numbered = (1..=expected.len())
            .map(|it| Disk::new(Ext4, false, &script).keeping(&format!("state {it}")));
        assert!(BTreeSet::from_iter(numbered).iter().eq(expected.keys()), "{script}");
        expected.extend(images(also_of_posix, Posix));
        assert_eq!(final_images(Posix, &script), expected, "{script}");
    }
    let header = final_images(Ext4, "write a 0 n 8192; sync .");
    assert_eq!(Vec::from_iter(header.keys()), ["a=", "a=n8192"]);
    assert_eq!(final_images(Posix, "write a 0 n 8192; sync .")["a=n4096_4096"], Posix);
    assert_eq!(final_images(Ext4, "write a 0 n 20480; sync .").len(), 6);
    let append = final_images(Ext4, "write a 0 o 4095; sync a; write a 4095 n 2");
    assert_eq!(Vec::from_iter(append.keys()), ["a=o4095", "a=o4095n1", "a=o4095n2"]);
    assert_eq!(
        final_images(Bytes, "write a 0 o 2; sync a; sync .; write a 0 n 2")["a=o1n1"],
        Bytes
    );
}

#[test]
fn a_plain_power_failure_keeps_only_what_was_synced() {
    for (script, image) in [
        ("write a 0 o 8; sync a; write a 4 n 9; write a 0 p 3; write b 0 n 1", "a=o8"),
        ("write a 0 o 1; write b 0 o 1; sync a", "a=o1 b="),
        (
            "write a 0 a 1; write b 0 b 1; write c 0 c 1; sync a; sync b; sync c; remove a; \
             rename b c; rename c a",
            "a=a1 b=b1 c=c1",
        ),
        ("mkdir d; write d/a 0 o 1; sync d/a; remove d/a; remove d", "d(a=o1)"),
    ] {
        assert_eq!(Disk::new(Ext4, false, script).keeping("nothing"), image, "{script}");
    }
}

#[test]
fn a_random_state_has_whole_blocks_and_a_prefix_of_an_append() {
    let script = "write a 0 o 8192; sync a; write a 0 n 8192; write a 8192 p 8192";
    let images =
        (0..80).map(|seed| Disk::new(Ext4, false, script).keeping(&format!("random {seed}")));
    let (images, heads) =
        (BTreeSet::from_iter(images), ["o8192", "n8192", "o4096n4096", "n4096o4096"]);
    let allowed =
        heads.map(|head| ["", "p4096", "p8192"].map(|tail| format!("a={head}{tail}"))).concat();
    assert!(images.len() > 8 && images.iter().all(|it| allowed.contains(it)), "{images:?}");
}

#[test]
fn a_restart_loses_only_the_pages_of_a_failed_sync() {
    let mut disk = Disk::new(Ext4, false, "write a 0 o 1; sync a; write a 1 n 1; write b 0 n 1");
    assert!(!disk.log.evict_dropped_pages().unwrap());
    disk.run("fail-sync a").unwrap();
    assert_eq!(disk.image(), "a=o1n1 b=n1");
    assert!(disk.log.evict_dropped_pages().unwrap());
    assert_eq!(disk.image(), "a=o1 b=n1");
}

/// Also gives the image after each line. Many lines fail, as they would on any file system.
fn run_random_script(disk: &mut Disk, lines: usize, stream: &mut Stream) -> Vec<String> {
    let run = |_| {
        let [one, other] =
            [(); 2].map(|()| *stream.pick(&["a", "b", "d", "d/a", "d/d", "e"]).unwrap());
        let (offset, length) = (stream.spread(1, 9000) - 1, stream.spread(1, 5000));
        let _ = disk.run(&match stream.below(14) {
            0..4 => {
                format!("write {one} {offset} {} {length}", (b'a' + stream.below(26) as u8) as char)
            }
            4 => format!("resize {one} {offset}"),
            5 => format!("punch {one} {offset} {length}"),
            6 => format!("mkdir {one}"),
            7 => format!("link {one} {other}"),
            8 => format!("remove {one}"),
            9 => format!("exchange {one} {other}"),
            10 => format!("sync {one}"),
            11 => "sync .".to_owned(),
            _ => format!("rename {one} {other}"),
        });
        disk.image()
    };
    (0..lines).map(run).collect()
}

#[test]
fn rewinding_in_any_order_gives_the_images_of_live_power_failures() {
    for seed in 0..30 {
        let model = [Ext4, Posix, Bytes][seed as usize % 3];
        let start = |records| {
            let mut disk = Disk::new(model, records, "mkdir d");
            let images = run_random_script(&mut disk, 24, &mut Seed(seed).stream("script"));
            (disk, images)
        };
        let ((mut disk, seen), mut stream) = (start(true), Seed(seed).stream("order"));
        let states = disk.end_recording().into_iter();
        let mut built = Vec::from_iter(states.map(|state| (disk.rewind(0, &state).0, state)));
        assert!(seen.iter().all(|image| built.iter().any(|it| it.0 == *image)), "seed {seed}");
        stream.shuffle(&mut built);
        for (image, state) in built.iter().take(12) {
            let (rewrite, report, _) = disk.rewinder.rewind(0, state);
            disk.log.answer(DiskRequest::Rewrite(rewrite)).unwrap();
            assert!(disk.image() == *image && report.model <= model, "seed {seed}");
            if state.until_ns == u64::MAX {
                assert_eq!(
                    start(false).0.keeping(&report.survivors.to_string()),
                    *image,
                    "seed {seed}"
                );
            }
            run_random_script(&mut disk, 5, &mut stream);
            let of_recovery = disk.end_recording();
            disk.rewind(1, stream.pick(&of_recovery).unwrap());
        }
    }
}

#[test]
fn a_lost_write_restores_an_old_block_and_a_misdirected_one_copies_another() {
    let mut disk = Disk::new(Ext4, false, "write a 0 o 4096; write a 4096 p 4096");
    disk.log.recent_writes.clear();
    disk.run("write a 0 n 4096").unwrap();
    for (damage, images) in [
        (FileDamage::LostWrite, &["a=o4096p4096"][..]),
        (FileDamage::MisdirectedWrite, &["a=n8192", "a=p8192"]),
    ] {
        let damaged = Damaged::apply(&disk.log, damage, "", &mut Seed(1).stream("test"));
        assert!(images.contains(&&*disk.image()), "{}", disk.image());
        damaged.unwrap().unwrap().restore().unwrap();
        assert_eq!(disk.image(), "a=n4096p4096");
    }
}

#[test]
fn a_directory_that_holds_something_is_not_removed() {
    let mut disk = Disk::new(Ext4, false, "mkdir d; write d/a 0 o 1; mkdir e");
    for line in ["remove d", "rename e d"] {
        assert_eq!(disk.run(line).unwrap_err().kind(), io::ErrorKind::DirectoryNotEmpty);
    }
}

#[test]
fn nothing_is_left_beside_the_directory() {
    let mut disk = Disk::new(Ext4, false, "write a 0 o 1; remove a");
    let attic = disk.root.with_extension("undo");
    assert!(attic.exists());
    disk.log.close();
    assert!(!attic.exists());
}

#[test]
fn an_open_file_has_its_current_path_after_each_change_of_names() {
    let mut disk = Disk::new(Posix, false, "mkdir d; write d/a 0 x 1; sync d; sync d/a");
    let file = File::open(disk.root.join("d/a")).unwrap();
    assert_eq!(&*disk.log.path_of_file(&file).unwrap(), "d/a");
    for (line, path) in [
        ("rename d/a d/b", "d/b"),
        ("rename d e", "e/b"),
        ("write c 0 y 1", "e/b"),
        ("exchange c e/b", "c"),
        ("remove c", "(removed)"),
    ] {
        disk.run(line).unwrap();
        assert_eq!(&*disk.log.path_of_file(&file).unwrap(), path, "{line}");
    }
}

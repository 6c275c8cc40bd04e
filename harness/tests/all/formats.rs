//! Files as people have them: saved again by editors and shells, packed, from other checkers, or no
//! histories at all.

use crate::support::tribunal;
use std::io::Write as _;
use std::path::Path;
use std::process::Command;

/// A stale read of "Zoé", in every format that is read.
const STALE: [(&str, &str); 5] = [
    (
        "own.jsonl",
        r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"write","value":"Zoé"}
{"index":1,"time":2,"process":0,"type":"ok","f":"write","value":"Zoé"}
{"index":2,"time":3,"process":0,"type":"invoke","f":"write","value":"Max"}
{"index":3,"time":4,"process":0,"type":"ok","f":"write","value":"Max"}
{"index":4,"time":5,"process":1,"type":"invoke","f":"read"}
{"index":5,"time":6,"process":1,"type":"ok","f":"read","value":"Zoé"}
"#,
    ),
    (
        "history.edn",
        r#"; the nemesis slept
{:process 0, :type :invoke, :f :write, :value "Zoé"}
{:process 0, :type :ok, :f :write, :value "Zoé"}
{:process 0, :type :invoke, :f :write, :value "Max"}
{:process 0, :type :ok, :f :write, :value "Max"}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value "Zoé"}
"#,
    ),
    (
        "operations.json",
        r#"{"client":"a","op":"write","value":"Zoé","start":1,"end":2}
{"client":"a","op":"write","value":"Max","start":3,"end":4}
{"client":"b","op":"read","value":"Zoé","start":5,"end":6}
"#,
    ),
    (
        "jepsen.log",
        "INFO  jepsen.util - 0\t:invoke\t:write\t\"Zoé\"\nINFO  jepsen.util - 0\t:ok\t:write\t\"Zoé\"\n\
         INFO  jepsen.util - 0\t:invoke\t:write\t\"Max\"\nINFO  jepsen.util - 0\t:ok\t:write\t\"Max\"\n\
         INFO  jepsen.util - 1\t:invoke\t:read\tnil\nINFO  jepsen.util - 1\t:ok\t:read\t\"Zoé\"\n",
    ),
    (
        "history.txt",
        "0\t:invoke\t:write\t\"Zoé\"\n0\t:ok\t:write\t\"Zoé\"\n0\t:invoke\t:write\t\"Max\"\n\
         0\t:ok\t:write\t\"Max\"\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t\"Zoé\"\n",
    ),
];

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).expect("a vector takes everything");
    encoder.finish().expect("a vector takes everything")
}

pub(super) fn zstd(bytes: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
}

/// The same file as others save it.
fn saved_again(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let units = || text.encode_utf16();
    let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
    let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
    let (start, end) = text.as_bytes().split_at(text.len() / 2);
    let skipped = [0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, b'h', b'i'];
    vec![
        ("as it is", text.into()),
        ("with a mark", format!("\u{feff}{text}").into()),
        ("in UTF-16", [&[0xff, 0xfe], little.as_slice()].concat()),
        ("in UTF-16 the other way round", [&[0xfe, 0xff], big.as_slice()].concat()),
        ("in UTF-16 without a mark", little),
        ("with the line ends of Windows", text.replace('\n', "\r\n").into()),
        ("with the line ends of an old Mac", text.replace('\n', "\r").into()),
        ("with blank lines at the end", format!("{text}\n  \n\n").into()),
        ("without a last line end", text.trim_end().into()),
        ("in two members of gzip", [gzip(start), gzip(end)].concat()),
        ("in two frames of zstd", [zstd(start), zstd(end)].concat()),
        ("behind a skippable frame", [skipped.as_slice(), &zstd(text.as_bytes())].concat()),
    ]
}

#[test]
fn however_a_history_was_saved_it_gets_the_same_verdict() {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in STALE {
        for (how, bytes) in saved_again(text) {
            std::fs::write(folder.path().join(name), bytes).expect("a file");
            let (code, text) = tribunal(folder.path(), &["check", name, "--model", "register"]);
            assert_eq!(code, 1, "{name} {how}: {text}");
            assert!(text.contains("Zoé") && text.contains("older value"), "{name} {how}: {text}");
        }
    }
}

#[test]
fn what_is_no_history_is_named_with_what_to_do() {
    let folder = tempfile::tempdir().expect("a folder");
    let edn = STALE[1].1;
    let cut = |packed: Vec<u8>| packed[..packed.len() - 6].to_vec();
    let latin: Vec<u8> = edn.chars().map(|c| u8::try_from(u32::from(c)).expect("Latin")).collect();
    let tar = [vec![b'a'; 100], vec![0; 157], b"ustar\x0000".to_vec()].concat();
    let cases: Vec<(Vec<u8>, [&str; 2])> = vec![
        (b"PK\x03\x04\x14\0[Content_Types].xml".to_vec(), ["Excel", "plain text"]),
        (b"PK\x03\x04\x14\0store/history.edn".to_vec(), ["ZIP", "extract"]),
        (tar, ["tar archive", "extract"]),
        (b"BZh91AY".to_vec(), ["bzip2", "bunzip2"]),
        (gzip(&gzip(edn.as_bytes())), ["compressed twice", "gunzip"]),
        (cut(gzip(edn.as_bytes())), ["truncated", "copy the file again"]),
        (cut(zstd(edn.as_bytes())), ["truncated", "copy the file again"]),
        (b"<!doctype html>\n<title>404</title>".to_vec(), ["HTML page", "download it again"]),
        (b"JEPSEN\0\0\0\x01".to_vec(), ["Jepsen's binary store", "history.edn"]),
        (b"```\n{:process 0}\n```".to_vec(), ["Markdown", "remove"]),
        (b"process,type,f\n0,invoke,read".to_vec(), ["begins with process,type,f", "a table"]),
        (b"0,:invoke,:write,\"\"\"a\"\"\"\n".to_vec(), ["a table", "--help"]),
        (b"hello Zo\xe9\n".to_vec(), ["not UTF-8", "iconv"]),
        (b"\x7fELF\x02\x01\x01\0".to_vec(), ["binary file", "is not in a known history format"]),
        (latin, ["UTF-8", "iconv"]),
        (edn.as_bytes()[..edn.len() - 20].to_vec(), ["the end of the file", "truncated"]),
    ];
    for (bytes, words) in cases {
        std::fs::write(folder.path().join("h"), &bytes).expect("a file");
        let (code, text) = tribunal(folder.path(), &["check", "h"]);
        assert_eq!(code, 64, "{words:?}: {text}");
        assert!(words.iter().all(|word| text.contains(word)), "{words:?}: {text}");
    }
}

#[test]
fn a_small_file_that_holds_more_than_the_memory_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let event = "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read}\n";
    std::fs::write(folder.path().join("h"), zstd(event.repeat(1 << 20).as_bytes()))
        .expect("a file");
    let (code, text) = tribunal(folder.path(), &["check", "h", "--mem", "32MiB"]);
    assert_eq!(code, 64, "{text}");
    assert!(text.contains("--mem"), "{text}");
}

#[test]
fn the_simplest_history_is_the_one_that_the_help_shows() {
    let folder = tempfile::tempdir().expect("a folder");
    let (_, help) = tribunal(folder.path(), &["check", "--help"]);
    let lines: Vec<&str> = help.lines().filter(|line| line.trim().starts_with('{')).collect();
    assert_eq!(lines.len(), 2, "{help}");
    std::fs::write(folder.path().join("h"), lines.join("\n")).expect("a file");
    assert_eq!(tribunal(folder.path(), &["check", "h", "--semantics", "strict"]).0, 0);
    let other =
        lines.join("\n").replace("\"value\": 1, \"start\": 15", "\"value\": 2, \"start\": 15");
    std::fs::write(folder.path().join("h"), other).expect("a file");
    assert_eq!(tribunal(folder.path(), &["check", "h", "--semantics", "strict"]).0, 1);
}

#[test]
fn a_script_around_elle_cli_reads_the_first_line() {
    let folder = tempfile::tempdir().expect("a folder");
    for (read, holds, expected) in [("[1]", "true", 0), ("[]", "false", 1)] {
        let operation = |txn: &str| {
            let event =
                |kind| format!("{{:process 0, :type :{kind}, :f :txn, :value [[{txn}]]}}\n");
            event("invoke") + &event("ok")
        };
        let text = operation(":append 1 1") + &operation(&format!(":r 1 {read}"));
        std::fs::write(folder.path().join("h.edn"), text).expect("a file");
        let flags = ["check", "--model", "list-append", "h.edn", "--plot-format", "svg", "-v"];
        let (code, text) = tribunal(folder.path(), &flags);
        let words: Vec<&str> = text.split_whitespace().take(2).collect();
        assert_eq!((code, words), (expected, vec!["h.edn", holds]), "{text}");
    }
}

#[test]
fn completions_alone_suffice_where_real_time_does_not_matter() {
    let folder = tempfile::tempdir().expect("a folder");
    // Each read what the other appended.
    let text = "{:type :ok, :value [[:append :x 1] [:r :y [1]]]}\n\
                {:type :ok, :value [[:append :y 1] [:r :x [1]]]}\n";
    std::fs::write(folder.path().join("h.edn"), text).expect("a file");
    let check = |promise| {
        let flags = ["check", "h.edn", "--model", "list-append", "--consistency", promise];
        tribunal(folder.path(), &flags)
    };
    assert_eq!(check("serializable").0, 1);
    let (code, text) = check("strict-serializable");
    assert_eq!(code, 64, "{text}");
    assert!(text.contains("h.edn:1: the history has no invocations"), "{text}");
    assert!(text.contains("--consistency serializable"), "{text}");
}

#[test]
fn lines_with_our_fields_may_be_those_of_others() {
    let folder = tempfile::tempdir().expect("a folder");
    let (_, own) = STALE[0];
    let named = own.replace("\"process\":0", "\"process\":\"ann\"");
    std::fs::write(folder.path().join("h.jsonl"), named).expect("a file");
    let (code, text) = tribunal(folder.path(), &["check", "h.jsonl", "--model", "register"]);
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("processes have names: 0 is ann"), "{text}");
}

/// The scripts of the page, by the name in their first line.
fn scripts(folder: &Path) {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/guides/other-checkers.md");
    let page = std::fs::read_to_string(page).expect("the page");
    let blocks = page.split("```python\n# ").skip(1);
    for block in blocks {
        let (name, script) = block.split_once('\n').expect("a name");
        let script = script.split("```").next().expect("a script");
        assert!(script.lines().count() <= 12, "{name} is longer than the page says");
        std::fs::write(folder.join(name), script).expect("a file");
    }
}

#[test]
fn histories_of_other_checkers_come_in_by_the_scripts_of_their_page() {
    let folder = tempfile::tempdir().expect("a folder");
    if !crate::support::machine::require_python() {
        return;
    }
    scripts(folder.path());
    // Two sessions that both read 0 or nothing, and then both write: a lost update.
    let dbcop = r#"{"params":{},"data":[
        [{"events":[{"Read":{"variable":7,"version":null}},{"Write":{"variable":7,"version":1}}],"committed":true}],
        [{"events":[{"Read":{"variable":7,"version":null}},{"Write":{"variable":7,"version":2}}],"committed":true}]]}"#;
    let polysi = "r(7,0,1,1)\nw(7,1,1,1)\nr(7,0,2,2)\nw(7,2,2,2)\n";
    let transaction = |id: i64, write: i64| {
        let words = |op: u8, words: &[i64]| {
            let bytes = words.iter().flat_map(|word| word.to_be_bytes());
            [op].into_iter().chain(bytes).collect::<Vec<u8>>()
        };
        let read = words(b'R', &[0xbebe_ebee, 0xbebe_ebee, 7, 0]);
        [words(b'S', &[id]), read, words(b'W', &[write, 7, 99]), words(b'C', &[id])].concat()
    };
    std::fs::create_dir(folder.path().join("logs")).expect("a folder");
    std::fs::write(folder.path().join("logs/T1.log"), transaction(1, 11)).expect("a file");
    std::fs::write(folder.path().join("logs/T2.log"), transaction(2, 12)).expect("a file");
    // Five numbers, three texts, and each transaction with its micro-operations.
    let numbers = |numbers: &[u64]| numbers.iter().flat_map(|n| n.to_le_bytes()).collect();
    let micro = |writes: u8, value| [vec![writes], numbers(&[7, value]), vec![1]].concat();
    let session = |value| [numbers(&[1, 2]), micro(0, 0), micro(1, value), vec![1]].concat();
    let text = |text: &str| [numbers(&[text.len() as u64]), text.as_bytes().to_vec()].concat();
    let texts = ["made", "", "by hand"].map(text).concat();
    let veristrong = [numbers(&[0; 5]), texts, numbers(&[2]), session(1), session(2)].concat();
    let cases = [
        ("dbcop.py", dbcop.as_bytes()),
        ("polysi.py", polysi.as_bytes()),
        ("cobra.py logs", b""),
        ("veristrong.py", &veristrong),
    ];
    for (command, input) in cases {
        std::fs::write(folder.path().join("input"), input).expect("a file");
        let command = format!("python3 {command} < input > h.json");
        let done = Command::new("sh").args(["-c", &command]).current_dir(folder.path()).output();
        let done = done.expect("a shell");
        assert!(done.status.success(), "{command}: {}", String::from_utf8_lossy(&done.stderr));
        let flags = ["check", "h.json", "--model", "rw-register", "--consistency"];
        let verdict = |promise| tribunal(folder.path(), &[flags.as_slice(), &[promise]].concat());
        let (code, text) = verdict("snapshot-isolation");
        assert_eq!(code, 1, "{command}: {text}");
        assert_eq!(verdict("read-committed").0, 0, "{command}");
    }
}

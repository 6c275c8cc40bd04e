//! Words of the commands that we print: whoever copies one into a shell gets what it says, whatever
//! stands in a path.

use std::fmt::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// A word for a shell: unchanged if it is harmless, else in quotes.
pub fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-,:=+".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        return word.to_owned();
    }
    if word.chars().any(crate::terminal::inert::is_obeyed) {
        return escaped(word.as_bytes());
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

/// A command line that a shell reads as these words.
pub fn command(words: &[String]) -> String {
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

/// A path as a word that no command takes for a flag.
pub fn path(path: &Path) -> String {
    let bytes = path.as_os_str().as_bytes();
    let bytes = if bytes.starts_with(b"-") { [b"./", bytes].concat() } else { bytes.to_vec() };
    String::from_utf8(bytes).map_or_else(|error| escaped(error.as_bytes()), |text| quoted(&text))
}

/// A path as an argument that no command takes for a flag, without quotes.
pub fn as_argument(path: &Path) -> String {
    let text = path.display().to_string();
    if text.starts_with('-') { format!("./{text}") } else { text }
}

/// What a command needs to find this store: ` --store DIR`, or nothing if it is the default one.
pub fn store(store: &Path) -> String {
    if store == Path::new("store") {
        return String::new();
    }
    format!(" --store {}", path(store))
}

/// Bytes that are no text, or would change what a terminal shows, as bash, zsh and ksh read them.
fn escaped(bytes: &[u8]) -> String {
    let mut word = "$'".to_owned();
    for byte in bytes {
        match byte {
            b'\'' | b'\\' => _ = write!(word, "\\{}", char::from(*byte)),
            b' '..=b'~' => word.push(char::from(*byte)),
            // Three octal digits: a hexadecimal escape would swallow the digits behind it in zsh.
            other => _ = write!(word, "\\{other:03o}"),
        }
    }
    word.push('\'');
    word
}

#[cfg(test)]
mod tests {
    use super::{path, quoted, store};
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;
    use std::path::Path;
    use std::process::Command;

    #[test]
    fn a_shell_reads_every_path_as_it_is() {
        for bytes in [
            &b"store/raft-register"[..],
            b"my store/it's \"here\" $HOME `id` !1",
            b"-rf",
            b"",
            b"two\nlines\x1b[2J",
            b"caf\xe9 7\\'",
            "größe".as_bytes(),
        ] {
            let word = path(Path::new(OsStr::from_bytes(bytes)));
            assert!(!word.chars().any(char::is_control), "{word:?}");
            let script = format!("printf %s {word}");
            let output = Command::new("bash").args(["-c", &script]).output().expect("bash is here");
            let read = output.stdout.strip_prefix(b"./").unwrap_or(&output.stdout);
            assert_eq!(read, bytes, "{word}");
        }
    }

    #[test]
    fn what_needs_no_quotes_has_none() {
        assert_eq!(quoted("--faults=kill,pause"), "--faults=kill,pause");
        assert_eq!(store(Path::new("store")), "");
        assert_eq!(store(Path::new("my runs")), " --store 'my runs'");
    }
}

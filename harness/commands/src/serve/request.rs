//! What a browser asks for. Pure.

use std::path::{Component, Path, PathBuf};

/// A question that may be answered.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Asked {
    /// Below the folder, without a step upwards.
    pub(super) path: PathBuf,
    /// Not for `HEAD`.
    pub(super) wants_body: bool,
}

/// Reads a request, or says with which status it is turned away.
pub(super) fn read(text: &[u8]) -> Result<Asked, &'static str> {
    const BAD: &str = "400 Bad Request";
    let text = std::str::from_utf8(text).map_err(|_| BAD)?;
    let (head, _) = text.split_once("\r\n\r\n").ok_or(BAD)?;
    let mut lines = head.split("\r\n");
    let mut words = lines.next().unwrap_or_default().split(' ');
    let (method, target) = (words.next().unwrap_or_default(), words.next().ok_or(BAD)?);
    let wants_body = match method {
        "GET" => true,
        "HEAD" => false,
        _ => return Err("405 Method Not Allowed"),
    };
    let host = lines.filter_map(|line| line.split_once(':'));
    let mut hosts = host.filter(|(name, _)| name.eq_ignore_ascii_case("host"));
    // A page of somebody else may have let its own name lead to this machine.
    match (hosts.next(), hosts.next()) {
        (Some((_, host)), None) if is_this_machine(host.trim()) => {}
        _ => return Err("421 Misdirected Request"),
    }
    let path = target.split(['?', '#']).next().unwrap_or_default();
    let path = decoded(path.strip_prefix('/').ok_or(BAD)?).ok_or(BAD)?;
    let path = Path::new(&path);
    if path.components().any(|part| !matches!(part, Component::Normal(_))) {
        return Err(BAD);
    }
    Ok(Asked { path: path.to_owned(), wants_body })
}

fn is_this_machine(host: &str) -> bool {
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    ["127.0.0.1", "localhost"].contains(&name)
}

/// A path without its percent signs; nothing for bytes that are no text.
fn decoded(path: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(path.len());
    let mut rest = path.bytes();
    while let Some(byte) = rest.next() {
        if byte != b'%' {
            bytes.push(byte);
            continue;
        }
        let digits = [rest.next()?, rest.next()?];
        let digits = std::str::from_utf8(&digits).ok().filter(|d| !d.starts_with('+'))?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
    }
    String::from_utf8(bytes).ok().filter(|path| !path.contains('\0'))
}

#[cfg(test)]
mod tests {
    use super::read;

    fn path(line: &str, host: &str) -> Result<String, &'static str> {
        let text = format!("{line}\r\nHost: {host}\r\nAccept: */*\r\n\r\n");
        read(text.as_bytes()).map(|asked| asked.path.display().to_string())
    }

    #[test]
    fn only_paths_below_the_folder_are_answered() {
        let here = "127.0.0.1:8080";
        assert_eq!(path("GET /a/b%20c.html?x=1 HTTP/1.1", here), Ok("a/b c.html".to_owned()));
        assert_eq!(path("GET / HTTP/1.1", "localhost"), Ok(String::new()));
        for wrong in [
            "GET /../etc/passwd HTTP/1.1",
            "GET /a/%2e%2e/%2e%2e/etc HTTP/1.1",
            "GET //etc/passwd HTTP/1.1",
            "GET /%2fetc/passwd HTTP/1.1",
            "GET /a%00b HTTP/1.1",
            "GET /%zz HTTP/1.1",
            "GET /%+1 HTTP/1.1",
            "GET http://127.0.0.1/ HTTP/1.1",
            "GET",
        ] {
            assert_eq!(path(wrong, here), Err("400 Bad Request"), "{wrong}");
        }
        assert_eq!(path("POST / HTTP/1.1", here), Err("405 Method Not Allowed"));
        assert!(read(b"GET / HTTP/1.1\r\nHost: localhost\r\n").is_err(), "no end");
    }

    #[test]
    fn a_page_that_calls_this_machine_by_another_name_gets_nothing() {
        for host in ["example.org", "127.0.0.1.example.org:80", "localhost\r\nHost: x", ""] {
            assert_eq!(path("GET / HTTP/1.1", host), Err("421 Misdirected Request"), "{host}");
        }
    }
}

//! Small parts of what users type, for every crate that reads some: durations and mistyped names.

use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

const DURATION_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Why a text is not a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DurationError {
    /// It has another form.
    #[error("expected a duration in h, m, s or ms, such as 500ms, 30s, 2m or 1h30m")]
    Syntax,
    /// It is below zero.
    #[error("a duration cannot be negative")]
    Negative,
    /// It is above the limit.
    #[error("the maximum duration is 24h")]
    TooLong,
    /// It is not zero, and would be rounded to that.
    #[error("the minimum duration is 1ms")]
    TooShort,
}

/// Parses `500ms`, `2.5s` or `1h30m`.
///
/// # Errors
/// It is no duration from 1 ms to 24 h, or zero.
pub fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    let duration: jiff::SignedDuration = text.parse().map_err(|_| DurationError::Syntax)?;
    match Duration::try_from(duration).map_err(|_| DurationError::Negative)? {
        long if long > DURATION_MAX => Err(DurationError::TooLong),
        short if !short.is_zero() && short < Duration::from_millis(1) => {
            Err(DurationError::TooShort)
        }
        duration => Ok(duration),
    }
}

/// The size of the largest settings file, unless its kind has another limit.
const SETTINGS_BYTES_MAX: u64 = 1 << 20;

/// Reads a file that a person has written, without its byte order mark.
///
/// # Errors
/// It cannot be read as UTF-8 text, or is larger than 1 MiB.
pub fn read_settings_file(path: impl AsRef<Path>) -> io::Result<String> {
    read_settings_file_up_to(path, SETTINGS_BYTES_MAX)
}

/// The same with another limit, which is a multiple of 1 KiB.
///
/// # Errors
/// It cannot be read as UTF-8 text, or is too large.
pub fn read_settings_file_up_to(path: impl AsRef<Path>, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(bytes_max + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > bytes_max {
        let limit = match bytes_max >> 20 {
            0 => format!("{} KiB", bytes_max >> 10),
            mebibytes => format!("{mebibytes} MiB"),
        };
        return Err(io::Error::new(
            io::ErrorKind::FileTooLarge,
            format!("it is larger than {limit}"),
        ));
    }
    // UTF-16 without a byte order mark is valid UTF-8, with a zero in every other byte.
    match String::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => Ok(text.trim_start_matches('\u{feff}').to_owned()),
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "it is not UTF-8 text; save it as UTF-8",
        )),
    }
}

/// The known name that `name` is most likely a mistyping of.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let distances = known.into_iter().map(|it| (strsim::damerau_levenshtein(name, it), it));
    let (distance, nearest) = distances.min_by_key(|(distance, _)| *distance)?;
    (distance <= 1 + nearest.len().max(name.len()) / 3).then_some(nearest)
}

/// `unknown role "sentinal"; did you mean "sentinel"?`, or else with the known names.
pub fn unknown_name(kind: &str, name: &str, known: &[String]) -> String {
    match nearest(name, known.iter().map(String::as_str)) {
        Some(nearest) => format!("unknown {kind} {name:?}; did you mean {nearest:?}?"),
        None => format!("unknown {kind} {name:?}; expected one of {}", known.join(", ")),
    }
}

//! Reads JSON without rounding: a number that is not a 64-bit integer becomes a string of its
//! digits. As floats, distinct long ids would be equal, and evidence would show a value that the
//! system never sent.

use serde_json::Value;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// Parses a JSON document.
pub(super) fn parse(text: &str) -> serde_json::Result<Value> {
    serde_json::from_str(&quote_inexact_numbers(text))
}

fn quote_inexact_numbers(text: &str) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    let (mut quoted, mut copied, mut at, mut in_string) = (String::new(), 0, 0, false);
    while let Some(&byte) = bytes.get(at) {
        let start = at;
        at += 1;
        match byte {
            b'"' => in_string = !in_string,
            b'\\' if in_string => at += 1,
            b'-' | b'0'..=b'9' if !in_string => {
                let continues = |byte: &&u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
                at += bytes[at..].iter().take_while(continues).count();
                let token = &text[start..at];
                // A raw value is checked for its syntax only, so its size does not matter.
                if token.parse::<i64>().is_err() && serde_json::from_str::<&RawValue>(token).is_ok()
                {
                    quoted.extend([&text[copied..start], "\"", token, "\""]);
                    copied = at;
                }
            }
            _ => {}
        }
    }
    if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(quoted + &text[copied..]) }
}

#[cfg(test)]
mod tests {
    use super::parse;
    use serde_json::json;

    #[test]
    fn numbers_keep_their_digits_and_everything_else_is_unchanged() {
        let long = "340282366920938463463374607431768211457";
        for (text, expected) in [
            (long, json!(long)),
            (
                "[-7, 9223372036854775808, 2.50, 1e999]",
                json!([-7, "9223372036854775808", "2.50", "1e999"]),
            ),
            (r#"{"é\"1.5":"2.5\\","n":{"m":0.1}}"#, json!({"é\"1.5": "2.5\\", "n": {"m": "0.1"}})),
            ("[true,null]", json!([true, null])),
        ] {
            assert_eq!(parse(text).unwrap(), expected, "{text}");
        }
        for broken in ["1.2.3", "[1.5", "-", "\"\\", "2.5x"] {
            assert!(parse(broken).is_err(), "{broken}");
        }
    }
}

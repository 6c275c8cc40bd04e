//! Errors in TOML files are bounded.

use std::collections::BTreeMap;

#[test]
fn neither_a_long_line_nor_a_long_value_is_echoed() {
    let long = "é".repeat(50_000);
    for text in [format!("a = 1\nb = \"{long}\" oops {long}"), format!("a = 1\nb = \"{long}\"")] {
        let error = toml::from_str::<BTreeMap<String, u8>>(&text).unwrap_err();
        let message = harness_config::toml_error::describe(&text, &error);
        assert!(message.contains("line 2") && message.len() < 3000, "{}", message.len());
        let message = crate::suite::read(&text).unwrap_err().to_string();
        assert!(message.len() < 3000, "{}", message.len());
    }
    let text = format!("[[test]]\n\"{long}\" = 1");
    assert!(crate::suite::read(&text).unwrap_err().to_string().len() < 3000);
}

//! Systems of somebody's own, as files that describe them: `tribunal run ./tribunal.toml`.
//!
//! ```text
//!   tribunal.toml --read, checked--> SystemConfig --> Target      as if it were a bundled one
//!   run.json ------------------------^                             a stored run needs no file
//! ```

use crate::claim;
use crate::exit::Failure;
use crate::terminal::suggest;
use crate::toml_error::Location;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use targets_bundled::catalogue::{self, Interface, Target};
use targets_clients::description::Start;
use targets_clients::drivers::{ClientDriver, ConfigError, SqlForms};
use targets_core::user_input::read_settings_file;
use targets_system_file::{ExternalSystem, SystemConfig, SystemFile};

/// What a description is called where nothing else is said.
pub const FILE_NAME: &str = "tribunal.toml";

/// A system under test: a bundled one, or a user's with its description. Descriptions are leaked,
/// because a [`Target`] lives for ever and a process reads few of them.
#[derive(Clone, Copy, Debug)]
pub struct SystemUnderTest {
    /// What stands for it on a command line: a bundled system's name, or a path. The target's own
    /// name does not identify it, since a description may choose any name.
    pub argument: &'static str,
    pub target: &'static Target,
    pub configuration: Option<&'static SystemConfig>,
}

impl SystemUnderTest {
    pub fn bundled(target: &'static Target) -> Self {
        Self { argument: target.name, target, configuration: None }
    }

    /// The bundled system of this name, or the description at this path.
    pub fn find(argument: &str) -> Result<Self, Failure> {
        if let Some(target) = catalogue::target(argument) {
            return Ok(Self::bundled(target));
        }
        if is_path(argument) {
            return Self::described(argument, load(Path::new(argument))?);
        }
        let known = catalogue::all().map(|target| target.name);
        Err(Failure::Usage(suggest::unknown("target", argument, known, "tribunal list targets")))
    }

    /// As [`Self::find`], but refuses a name that is both. A search that finds nothing in the
    /// bundled system would pass for a result about the user's.
    pub fn find_unambiguous(argument: &str) -> Result<Self, Failure> {
        if catalogue::target(argument).is_some() && load(Path::new(argument)).is_ok() {
            return Err(Failure::Usage(format!(
                "{argument} is both a bundled system and a system file in this directory\nfor your \
                 system, use ./{argument}; for the bundled one, run from another directory"
            )));
        }
        Self::find(argument)
    }

    /// The system of a description, unless that breaks a rule.
    pub fn described(argument: &str, configuration: SystemConfig) -> Result<Self, Failure> {
        made_of(argument, configuration)
    }

    /// The same system with the settings that `--set vary.NAME=VALUE` gives.
    pub fn with_settings(self, chosen: &BTreeMap<String, String>) -> Result<Self, Failure> {
        let known = self.configuration.map_or_default(|it| it.description.settings());
        if let Some(name) = chosen.keys().find(|name| !known.contains_key(*name)) {
            let known = known.keys().map(String::as_str);
            let list = "[vary] in docs/reference/system-file.md";
            return Err(Failure::Usage(suggest::unknown("[vary] setting", name, known, list)));
        }
        match self.configuration.filter(|_| !chosen.is_empty()) {
            Some(config) => Self::described(self.argument, config.with_settings(chosen)),
            None => Ok(self),
        }
    }

    /// The same system with clients that pad values as `--value-size` says.
    pub fn with_value_size(self, sizes: Option<(u32, u32)>) -> Result<Self, Failure> {
        if self.configuration.and_then(SystemConfig::value_size) == sizes {
            return Ok(self);
        }
        let refuse = |why: &dyn std::fmt::Display| {
            Failure::Usage(format!("--value-size does not apply to {}: {why}", self.argument))
        };
        let config = self.configuration.ok_or_else(|| refuse(&"bundled systems store integers"))?;
        Self::described(self.argument, config.with_value_size(sizes).map_err(|why| refuse(&why))?)
    }

    /// The same system with clients that mark their values, if they can.
    pub fn with_markers(self, marks_values: bool) -> Result<Self, Failure> {
        if marks_values && self.configuration.is_none() {
            let why = "bundled systems store integers";
            return Err(Failure::Usage(format!(
                "--mark-values does not apply to {}: {why}",
                self.argument
            )));
        }
        let marked = self.configuration.and_then(|it| it.with_markers(marks_values));
        marked.map_or(Ok(self), |config| Self::described(self.argument, config))
    }

    /// The same system with the SQL forms that these values of `--set` select.
    pub fn with_sql(self, options: &[String]) -> Result<Self, Failure> {
        let Some(config) = self.configuration else { return Ok(self) };
        let name = SqlForms::OPTION.name;
        let forms = options.iter().rev().find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
        let changed =
            config.with_sql(forms).map_err(|why| Failure::Usage(format!("--set {name}: {why}")))?;
        changed.map_or(Ok(self), |config| Self::described(self.argument, config))
    }

    /// The cluster sizes that a hunt may choose from; empty if the file gives no choice.
    pub fn node_counts(self) -> Vec<u8> {
        self.configuration.map_or_default(|config| config.node_counts().to_vec())
    }

    /// How a user's system starts.
    pub fn start(self) -> Option<&'static Start> {
        Some(&self.configuration?.description.system)
    }

    /// The port that shows whether a node serves, if the description names one.
    pub fn port(self) -> Option<u16> {
        self.configuration?.port()
    }
}

/// Whether the argument is meant as the path of a description.
pub fn is_path(argument: &str) -> bool {
    argument.contains('/') || argument.ends_with(".toml") || Path::new(argument).exists()
}

/// Reads a description, or the one in a folder.
pub fn load(path: &Path) -> Result<SystemConfig, Failure> {
    let file = file_of(path);
    let shown = file.display();
    let text = &read_settings_file(&file).map_err(|error| {
        Failure::Usage(format!(
            "{shown} cannot be read: {error}\nto create one: tribunal init\nfor a bundled system: \
             tribunal list targets\nfor an Antithesis test directory: tribunal run --antithesis DIR"
        ))
    })?;
    let description: SystemFile = toml::from_str(text).map_err(|error| {
        Failure::Usage(format!(
            "{shown}: {}\nsee docs/reference/system-file.md",
            crate::toml_error::describe(text, &error)
        ))
    })?;
    let folder = std::path::absolute(&file).map_err(|e| Failure::Usage(format!("{shown}: {e}")))?;
    let folder = folder.parent().unwrap_or(Path::new("/")).to_owned();
    let mut config = SystemConfig::new(folder, description);
    config.set_node_counts(listed_node_counts(text).unwrap_or_default());
    config.read_files().map_err(|error| refusal(path, &error))?;
    Ok(config)
}

/// `nodes`, if it is a list. `[system]` keeps only its first value.
fn listed_node_counts(text: &str) -> Option<Vec<u8>> {
    let file: serde_json::Value = toml::from_str(text).ok()?;
    serde_json::from_value(file["system"]["nodes"].clone()).ok()
}

fn refusal(path: &Path, error: &ConfigError) -> Failure {
    let template = match error {
        ConfigError::Placeholder(unknown) => {
            Some(file_of(path).with_file_name(&unknown.text)).filter(|it| it.is_file())
        }
        _ => None,
    };
    let (file, subject) = (template.as_deref().unwrap_or(path), error.subject());
    let place = subject.map_or_default(|subject| excerpt(file, &subject));
    let message = crate::toml_error::shorten(&error.to_string());
    Failure::Usage(format!(
        "{}: {place}{message}\nsee docs/reference/system-file.md",
        file.display()
    ))
}

fn file_of(path: &Path) -> PathBuf {
    if path.is_dir() { path.join(FILE_NAME) } else { path.to_owned() }
}

/// The first line of a file in which this word stands outside of a comment, with a mark below the
/// word; empty if there is none.
pub fn excerpt(path: &Path, word: &str) -> String {
    let text = read_settings_file(file_of(path)).unwrap_or_default();
    let is_of_word = |c: char| c.is_alphanumeric() || "-_".contains(c);
    let is_it = |at: &usize| {
        let before = text[..*at].rsplit('\n').next().unwrap_or_default();
        let is_whole = (word.starts_with('{') || !before.ends_with(is_of_word))
            && !text[at + word.len()..].starts_with(is_of_word);
        is_whole && !before.trim_start().starts_with('#')
    };
    let found = text.match_indices(word).map(|(at, _)| at).find(is_it);
    found.map(|at| Location::of(&text, at..at + word.len())).map_or_else(String::new, |it| {
        format!("line {}, column {}\n{}\n", it.line, it.column, it.excerpt)
    })
}

/// The same for the value that these keys and positions lead to, or as far as they lead.
pub fn excerpt_of_key(path: &Path, keys: &[String]) -> String {
    let text = read_settings_file(file_of(path)).unwrap_or_default();
    let Ok(table) = toml::de::DeTable::parse(&text) else { return String::new() };
    let root = toml::de::DeValue::Table(table.into_inner());
    let (mut value, mut span) = (&root, None);
    for key in keys {
        let by_position = key.parse::<usize>().ok().and_then(|position| value.get(position));
        if let Some(inner) = value.get(key.as_str()).or(by_position) {
            (value, span) = (inner.get_ref(), Some(inner.span()));
        }
    }
    // The line of a table's header would not show what it sends.
    let sent = ["send", "request", "run"].into_iter().find_map(|key| value.get(key));
    sent.map(toml::Spanned::span)
        .or(span)
        .map(|span| Location::of(&text, span))
        .map_or_default(|it| format!("line {}, column {}\n{}\n", it.line, it.column, it.excerpt))
}

fn made_of(name: &str, configuration: SystemConfig) -> Result<SystemUnderTest, Failure> {
    let refuse =
        |why: String| Failure::Usage(format!("{name}: {why}\nsee docs/reference/system-file.md"));
    let description = &configuration.description;
    configuration.check().map_err(|error| refusal(Path::new(name), &error))?;
    let interface = description.interface().map_err(|error| refuse(error.to_string()))?;
    let promise = claim::known(interface, description.promise()).map_err(refuse)?;
    let varies_sql = interface == Interface::Txn
        && description.driver().is_ok_and(ClientDriver::varies_sql)
        && !description.client.has("statements");
    let argument = String::leak(name.to_owned());
    let name: &'static str = String::leak(description.system.name.clone());
    let system: &'static ExternalSystem = Box::leak(Box::new(ExternalSystem::new(configuration)));
    let target = Target {
        name,
        about: "a user-defined system",
        claims: Box::leak(Box::new([(interface, promise)])),
        options: if varies_sql { &[SqlForms::OPTION] } else { &[] },
        bugs: &[],
        places: &[],
        breaks_claim: None,
        elects: false,
        system,
    };
    let target = Box::leak(Box::new(target));
    Ok(SystemUnderTest { argument, target, configuration: Some(system.config()) })
}

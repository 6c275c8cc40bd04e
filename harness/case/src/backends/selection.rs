//! A value of `--on`: a backend and its argument.

use super::{Backend, all_backends, faults, local, sim};
use harness_config::CaseSpec;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::suggest;
use std::fmt;
use std::path::Path;
use std::str::FromStr;
use targets_core::environment::Capabilities;
use targets_core::sim::Calm;

/// The environment that a run is to take place in.
#[derive(Clone)]
pub struct Selection {
    pub backend: &'static dyn Backend,
    argument: Option<String>,
}

/// Why a text is no value of `--on`.
#[derive(Debug, thiserror::Error)]
pub enum SelectionError {
    #[error(
        "{}",
        suggest::unknown(
            "environment", .0, all_backends().map(|it| it.name()), "docs/reference/runs.md"
        )
    )]
    Unknown(String),
    #[error("the environment {0} takes no argument after a colon")]
    UnexpectedArgument(&'static str),
}

impl Selection {
    /// The default environment.
    pub fn local() -> Self {
        Self { backend: &local::Local, argument: None }
    }

    /// The environment of hunts.
    pub fn simulator() -> Self {
        Self { backend: &sim::Simulator, argument: None }
    }

    pub fn argument(&self) -> Option<&str> {
        self.argument.as_deref()
    }

    pub fn is_simulated(&self) -> bool {
        self.backend.is_simulated()
    }

    /// The same environment, if it was named by a file in `directory`.
    pub(crate) fn rebased(self, directory: &Path) -> Self {
        let rebase = |argument| self.backend.rebase_argument(argument, directory);
        Self { argument: self.argument().map(rebase), ..self }
    }

    /// The backend that the flags imply, if this one is the default.
    pub(crate) fn or_implied_by(self, spec: &CaseSpec) -> Self {
        let implied = all_backends().find(|backend| backend.is_implied_by(spec));
        match implied {
            Some(backend) if self.backend.name() == Self::local().backend.name() => {
                Self { backend: *backend, argument: None }
            }
            _ => self,
        }
    }

    /// What faults can be built from here, before the machine is examined.
    pub fn capabilities(&self) -> Capabilities {
        let mut capabilities = self.backend.capabilities();
        if let Some(why) = self.backend.lacks_power(self.argument()) {
            capabilities.disk = Err(why.to_owned());
            capabilities.has_plain_power_failures = false;
        }
        faults::with_alternatives(capabilities)
    }

    /// See [`Backend::configure`].
    pub(crate) fn configure(
        &self,
        system: SystemUnderTest,
        spec: &mut CaseSpec,
    ) -> Result<(), Failure> {
        self.backend.configure(self.argument(), system, spec)
    }

    /// Refuses flags of other environments, which would be ignored.
    pub(crate) fn refuse_foreign_flags(&self, spec: &CaseSpec) -> Result<(), Failure> {
        let calm = Calm::default();
        let specific = [
            ("link-delay", spec.link_delay != calm.link_delay_us),
            ("sync-delay", spec.sync_delay != calm.sync_us),
            ("fabric", spec.fabric != harness_config::values::Fabric::Auto),
            ("branch", !spec.branch.is_empty()),
            ("mark-values", spec.mark_values),
            ("keep-data", spec.keep_data),
            ("compose", spec.compose.is_some()),
        ];
        if spec.running_project && spec.compose.is_none() {
            return Err(Failure::Usage("--running-project applies only to a Compose file".into()));
        }
        let is_foreign = |(flag, given): &(_, bool)| *given && !self.backend.flags().contains(flag);
        let Some((flag, _)) = specific.into_iter().find(is_foreign) else { return Ok(()) };
        let owners = all_backends().filter(|backend| backend.flags().contains(&flag));
        let owners: Vec<String> = owners.map(|owner| format!("--on {}", owner.name())).collect();
        Err(Failure::Usage(format!("--{flag} applies only with {}", owners.join(", "))))
    }
}

impl FromStr for Selection {
    type Err = SelectionError;

    fn from_str(text: &str) -> Result<Self, SelectionError> {
        let (name, argument) = match text.split_once(':') {
            Some((name, argument)) => (name, Some(argument.to_owned())),
            None => (text, None),
        };
        let backend = all_backends().find(|backend| backend.name() == name);
        let backend = *backend.ok_or_else(|| SelectionError::Unknown(name.to_owned()))?;
        if argument.is_some() && !backend.takes_argument() {
            return Err(SelectionError::UnexpectedArgument(backend.name()));
        }
        Ok(Self { backend, argument })
    }
}

/// As it is written after `--on`.
impl fmt::Display for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.backend.name())?;
        self.argument().map_or(Ok(()), |argument| write!(f, ":{argument}"))
    }
}

impl fmt::Debug for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

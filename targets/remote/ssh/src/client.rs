//! What the user's own SSH client knows of a host: `ssh -G NAME` says it, with every `Host` and
//! `Match` of its configuration applied.

use std::path::PathBuf;
use std::process::Command;

/// How a host is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Known {
    /// Its name or address.
    pub host: String,
    /// The port of its SSH server.
    pub port: u16,
    /// Who logs in.
    pub user: String,
    /// The files of private keys, those that do not exist included.
    pub keys: Vec<PathBuf>,
    /// The files of known host keys.
    pub known_hosts: Vec<PathBuf>,
    /// Whether `ssh` forgets the keys that it accepts, as in the configuration of Vagrant.
    pub discards_host_keys: bool,
    /// The name under which its key is known, if that is another one.
    pub key_alias: Option<String>,
    /// The hosts on the way, with commas.
    pub jump: Option<String>,
    /// A command whose input and output lead there.
    pub command: Option<String>,
}

/// The same, and whether the configuration has something that only `ssh` itself honours.
pub(super) struct Configuration {
    pub(super) known: Known,
    #[cfg_attr(not(feature = "ssh"), expect(dead_code, reason = "only a login reads it"))]
    pub(super) needs_ssh: bool,
}

/// Lines of `ssh -G` that choose a way, a key or a check which libssh2 would ignore.
const NEEDS_SSH: [&str; 10] = [
    "addressfamily inet6",
    "bindaddress ",
    "bindinterface ",
    "certificatefile ",
    "identitiesonly yes",
    "identityagent ",
    "knownhostscommand ",
    "proxycommand ",
    "pubkeyauthentication false",
    "revokedhostkeys ",
];

impl Known {
    /// Asks the SSH client.
    ///
    /// # Errors
    /// There is none, or it does not like its configuration.
    pub fn of(name: &str) -> Result<Self, String> {
        Self::with_options(name, &[]).map(|configuration| configuration.known)
    }

    pub(super) fn with_options(name: &str, options: &[String]) -> Result<Configuration, String> {
        if name.is_empty() || name.starts_with('-') {
            return Err(format!("{name:?} is not a valid host name"));
        }
        let asked = Command::new("ssh").args(options).args(["-G", "--", name]).output();
        let asked = asked.map_err(|error| {
            format!(
                "cannot query the ssh configuration for {name}: {error}; install openssh-client"
            )
        })?;
        if !asked.status.success() {
            return Err(String::from_utf8_lossy(&asked.stderr).trim().to_owned());
        }
        let home = std::env::var("HOME").unwrap_or_default();
        let text = String::from_utf8_lossy(&asked.stdout);
        let needs_ssh = text.lines().any(|line| NEEDS_SSH.iter().any(|it| line.starts_with(it)));
        Ok(Configuration { known: Self::read(&text, &home), needs_ssh })
    }

    fn read(text: &str, home: &str) -> Self {
        let mut known = Self { port: 22, ..Self::default() };
        let path = |path: &str| match path.strip_prefix("~/") {
            Some(rest) => PathBuf::from(home).join(rest),
            None => PathBuf::from(path),
        };
        let given = |value: &str| (value != "none").then(|| value.to_owned());
        for line in text.lines() {
            let Some((name, value)) = line.split_once(' ') else { continue };
            match name {
                "hostname" => value.clone_into(&mut known.host),
                "port" => known.port = value.parse().unwrap_or(22),
                "user" => value.clone_into(&mut known.user),
                "identityfile" => known.keys.push(path(value)),
                "userknownhostsfile" | "globalknownhostsfile" => {
                    known.discards_host_keys |=
                        name == "userknownhostsfile" && ["/dev/null", "none"].contains(&value);
                    known.known_hosts.extend(value.split_whitespace().map(path));
                }
                "hostkeyalias" => known.key_alias = given(value),
                "proxyjump" => known.jump = given(value),
                "proxycommand" => known.command = given(value),
                _ => {}
            }
        }
        known
    }

    /// The name under which its key stands in the files of known hosts.
    pub fn key_name(&self) -> String {
        match (&self.key_alias, self.port) {
            (Some(alias), _) => alias.clone(),
            (None, 22) => self.host.clone(),
            (None, port) => format!("[{}]:{port}", self.host),
        }
    }

    /// What the user has to do so that the host's key is known.
    pub fn how_to_learn_key(&self, name: &str) -> String {
        if self.discards_host_keys {
            return format!(
                "its SSH configuration discards host keys with `UserKnownHostsFile /dev/null`; \
                 remove that line or name a file there, then run `ssh {name}` once"
            );
        }
        format!("run `ssh {name}` once, and verify the fingerprint")
    }

    /// The types of the keys that are known of it, as a server is asked for them. A key of another
    /// type would look like that of a stranger.
    pub fn key_types(&self) -> Vec<String> {
        let mut types = Vec::new();
        for file in self.known_hosts.iter().filter(|file| file.exists()) {
            // It reads hashed names, too.
            let mut command = Command::new("ssh-keygen");
            let found = command.args(["-F", &self.key_name(), "-f"]).arg(file).output();
            let found = found.map_or_default(|found| found.stdout);
            types.extend(types_in(&String::from_utf8_lossy(&found)));
        }
        types
    }
}

fn types_in(found: &str) -> Vec<String> {
    let mut types = Vec::new();
    for line in found.lines().filter(|line| !line.starts_with('#')) {
        // A mark such as @cert-authority may stand before the name.
        match line.split(' ').filter(|word| !word.starts_with('@')).nth(1) {
            Some("ssh-rsa") => types.extend(["rsa-sha2-512", "rsa-sha2-256", "ssh-rsa"]),
            other => types.extend(other),
        }
    }
    types.into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::{Known, types_in};

    #[test]
    fn the_client_says_how_a_host_is_reached() {
        let text = "user ann\nhostname 10.0.0.1\nport 2222\nproxyjump bastion,inner\nproxycommand none\n\
                    identityfile ~/.ssh/id_ed25519\nidentityfile /keys/a b\nuserknownhostsfile ~/.ssh/k1 /k2\n";
        let known = Known::read(text, "/home/ann");
        assert_eq!(
            (known.host.as_str(), known.port, known.user.as_str()),
            ("10.0.0.1", 2222, "ann")
        );
        assert_eq!(
            (known.jump.as_deref(), known.command.as_deref()),
            (Some("bastion,inner"), None)
        );
        let paths: Vec<String> = known.keys.iter().map(|path| path.display().to_string()).collect();
        assert_eq!(paths, ["/home/ann/.ssh/id_ed25519", "/keys/a b"]);
        assert_eq!(known.known_hosts.len(), 2);
        assert_eq!(known.key_name(), "[10.0.0.1]:2222");
    }

    #[test]
    fn a_login_is_not_the_remedy_if_it_forgets_the_key() {
        let remedy = |text: &str| Known::read(text, "/home/ann").how_to_learn_key("db1");
        assert!(remedy("userknownhostsfile /dev/null\n").contains("UserKnownHostsFile /dev/null"));
        assert!(remedy("globalknownhostsfile /dev/null\n").starts_with("run `ssh db1` once"));
    }

    #[test]
    fn known_keys_tell_their_types() {
        let found = "# Host db1 found: line 3\n|1|abc=|def= ssh-ed25519 AAAA\ndb1 ssh-rsa AAAA\n\
                     @cert-authority db1 ecdsa-sha2-nistp256 AAAA\n";
        let types =
            ["ssh-ed25519", "rsa-sha2-512", "rsa-sha2-256", "ssh-rsa", "ecdsa-sha2-nistp256"];
        assert_eq!(types_in(found), types);
    }
}

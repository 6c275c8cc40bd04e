//! The login that the environment of database servers declares. A password is only referred to by
//! the name of a variable, and never copied. Pure.

use super::images::Backend;
use crate::cli::InitClient;
use harness_case::backends::docker::compose_file::ComposeService;
use std::collections::BTreeSet;

#[derive(Debug)]
pub(super) struct Login {
    user: String,
    database: String,
    /// The variable that has to hold the password when Tribunal runs.
    pub(super) password: Option<String>,
}

/// The variables of some servers that begin with one of the prefixes of their images.
struct Variables<'a> {
    servers: &'a [&'a ComposeService],
    prefixes: &'a [&'a str],
}

impl Variables<'_> {
    /// The names and values of those that are set.
    fn find(&self, suffixes: &[&str]) -> Vec<(&String, &String)> {
        let is_wanted = |name: &str| {
            let mut rests = self.prefixes.iter().filter_map(|prefix| name.strip_prefix(prefix));
            rests.any(|rest| suffixes.contains(&rest))
        };
        let all = self.servers.iter().flat_map(|it| &it.environment);
        all.filter(|(name, value)| is_wanted(name) && !value.is_empty()).collect()
    }

    /// A name on which the servers agree, and that needs no quoting in a URL or a command.
    fn common_name(&self, suffixes: &[&str]) -> Option<String> {
        let values = BTreeSet::from_iter(self.find(suffixes).into_iter().map(|it| it.1));
        let value = *values.first().filter(|_| values.len() == 1)?;
        value.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)).then(|| value.clone())
    }

    fn password(&self, suffix: &str) -> Option<String> {
        let found = self.find(&[suffix, &format!("{suffix}_FILE")]);
        found.first().map(|(name, _)| name.trim_end_matches("_FILE").to_owned())
    }
}

impl Login {
    pub(super) fn of(backend: &Backend, servers: &[&ComposeService]) -> Self {
        let variables = Variables { servers, prefixes: backend.variables };
        let user = variables.common_name(&["USER", "USERNAME"]);
        let user = user.unwrap_or_else(|| backend.user.to_owned());
        let database = variables.common_name(&["DB", "DATABASE"]);
        let database = database.unwrap_or_else(|| backend.database.unwrap_or(&user).to_owned());
        let password = match backend.client {
            Some(InitClient::Mysql | InitClient::Etcd) if user == "root" => {
                variables.password("ROOT_PASSWORD")
            }
            Some(InitClient::Redis) => variables.password("PASSWORD").or_else(|| {
                let is_required = servers.iter().any(|it| it.commands.contains("--requirepass"));
                is_required.then(|| "REDIS_PASSWORD".to_owned())
            }),
            _ => variables.password("PASSWORD"),
        };
        let is_open =
            !variables.find(&["ALLOW_EMPTY_PASSWORD", "ALLOW_EMPTY_ROOT_PASSWORD"]).is_empty()
                || variables.common_name(&["HOST_AUTH_METHOD"]).is_some_and(|it| it == "trust");
        let usual = backend.password.filter(|_| !is_open).map(str::to_owned);
        Self { user, database, password: password.or(usual) }
    }

    pub(super) fn fill_in(&self, command: &str) -> String {
        command.replace("$USER", &self.user).replace("$DATABASE", &self.database)
    }

    /// The table of a client that needs only an address.
    pub(super) fn client_table(&self, client: InitClient, port: &str) -> Option<String> {
        let Self { user, database, password } = self;
        let login = password.as_ref().map(|it| format!("{user}:{{env:{it}}}@"));
        let server = format!("{}{{ip}}:{port}", login.as_deref().unwrap_or_default());
        let sql =
            format!("{}{{ip}}:{port}/{database}", login.unwrap_or_else(|| format!("{user}@")));
        let keys = match client {
            InitClient::Http | InitClient::Program => return None,
            InitClient::Postgres => format!("postgres = \"postgres://{sql}\""),
            InitClient::Mysql => format!("mysql = \"mysql://{sql}\""),
            // Only a Redis Cluster redirects, so this changes nothing for other servers.
            InitClient::Redis => format!("redis = \"redis://{server}\"\nfollow-moved = true"),
            InitClient::Etcd => format!("etcd = \"http://{server}\""),
            InitClient::S3 => format!("s3 = \"http://{server}/tribunal\"\n{S3_KEYS}"),
            InitClient::Zookeeper => format!("zookeeper = \"{server}\""),
        };
        Some(format!("[client]\n{keys}\n"))
    }
}

const S3_KEYS: &str = r#"create-bucket = true
sigv4 = { access-key = "{env:AWS_ACCESS_KEY_ID}", secret-key = "{env:AWS_SECRET_ACCESS_KEY}" }"#;

//! The command of a node, its user, its configuration files, and the directory for its data.

use super::assertions::output::node_variables;
use super::description::Start;
use super::roles::Role;
use super::seat::{CONFIG_DIRECTORY, Seat};
use super::template::{UnknownPlace, escape_foreign_braces};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use targets_core::image_defaults::ImageDefaults;
use targets_core::node::NodeConfig;
use targets_core::node_settings::encode_nodes;

/// The texts of configuration files, by the paths that `{file:PATH}` gives.
pub(super) type Templates = BTreeMap<String, String>;

/// The folder in which a node keeps its data.
pub fn data_folder(node: &NodeConfig) -> Result<String, String> {
    let data = std::path::absolute(&node.data_dir).map_err(|error| error.to_string())?;
    fs::create_dir_all(&data)
        .map_err(|error| format!("cannot create {}: {error}", data.display()))?;
    Ok(data.to_string_lossy().into_owned())
}

/// Writes the node's configuration files, unless it has them: servers rewrite theirs. One whose
/// template has changed with a setting or with the members is replaced.
pub fn write_files(templates: &Templates, seat: Seat<'_>) -> Result<(), String> {
    for (name, template) in templates {
        let path = seat.file(name);
        let path = Path::new(&path);
        let used = path.with_file_name(format!(
            ".{}.template",
            path.file_name().unwrap_or_default().display()
        ));
        let members = template.contains("{members").then(|| encode_nodes(seat.non_members));
        let source = members.unwrap_or_default() + template;
        if path.exists() && fs::read_to_string(&used).is_ok_and(|it| it == source) {
            continue;
        }
        let text = seat.fill(&escape_foreign_braces(template));
        let text =
            text.map_err(|error| UnknownPlace { text: name.clone(), ..error }.to_string())?;
        write_durably(path, &text)
            .and_then(|()| write_durably(&used, &source))
            .map_err(|error| format!("{}: {error}", path.display()))?;
    }
    Ok(())
}

/// A power failure must not take what an operator would have written long before.
fn write_durably(path: &Path, text: &str) -> io::Result<()> {
    let (directory, draft) = (path.parent().unwrap_or(path), path.with_file_name(".draft"));
    fs::create_dir_all(directory)?;
    let mut file = File::create(&draft)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(draft, path)?;
    directory.ancestors().take(2).try_for_each(|directory| File::open(directory)?.sync_all())
}

/// The node's command. Its path is looked for from the folder of the description.
pub fn command(
    start: &Start,
    role: &Role,
    folder: &Path,
    seat: Seat<'_>,
) -> Result<Command, String> {
    let image = ImageDefaults::of_this_container();
    let is_image_command = start.start.is_missing();
    let mut words = if is_image_command || role.entrypoint { image.entrypoint } else { Vec::new() };
    words.extend(match is_image_command {
        true => image.command,
        false => seat.fill_words(&start.start.words()?).map_err(|error| error.to_string())?,
    });
    let (program, arguments) =
        words.split_first().ok_or("no start command: set `start`, or use an image that has one")?;
    let folder = match is_image_command || role.entrypoint {
        true if !image.directory.is_empty() => Path::new(&image.directory),
        // On another host there is no such folder.
        _ if !folder.is_dir() => Path::new("."),
        _ => folder,
    };
    let program = match program.contains('/') {
        true => folder.join(program).into_os_string(),
        false => program.into(),
    };
    let log = io::stderr();
    let log = std::os::fd::AsFd::as_fd(&log).try_clone_to_owned().map_err(|e| e.to_string())?;
    let mut command = Command::new(program);
    command.args(arguments).current_dir(folder).stdin(Stdio::null()).stdout(log);
    command.envs(Path::new(seat.data).parent().map_or_default(node_variables));
    let user = role.user.as_deref().unwrap_or(&image.user);
    if !user.is_empty() && nix::unistd::geteuid().is_root() {
        run_as(&mut command, user, Path::new(seat.data))?;
    }
    for (name, value) in &start.environment {
        command.env(name, seat.fill(value).map_err(|error| error.to_string())?);
    }
    Ok(command)
}

pub struct Account {
    pub uid: u32,
    pub gid: u32,
    /// Only if it exists.
    pub home: Option<String>,
}

pub fn find_account(user: &str) -> Result<Account, String> {
    // A static program cannot use the C library's name service.
    let entry = |file: &str, name: &str| {
        let text = fs::read_to_string(file).unwrap_or_default();
        let mut entries =
            text.lines().map(|line| line.split(':').map(String::from).collect::<Vec<_>>());
        entries.find(|fields| fields.len() > 2 && (fields[0] == name || fields[2] == name))
    };
    let (name, group) = user.split_once(':').map_or((user, None), |(name, it)| (name, Some(it)));
    let account = entry("/etc/passwd", name).unwrap_or_default();
    let group =
        group.map(|name| entry("/etc/group", name).map_or(name.to_owned(), |it| it[2].clone()));
    let uid = account.get(2).map_or(name, String::as_str).parse();
    let gid = group.as_ref().or(account.get(3)).map_or("0", String::as_str).parse();
    let (Ok(uid), Ok(gid)) = (uid, gid) else { return Err(format!("there is no user {user:?}")) };
    Ok(Account { uid, gid, home: account.get(5).filter(|it| Path::new(it).is_dir()).cloned() })
}

/// Makes a command run as `USER` or `USER:GROUP`, and gives that user the node's files.
fn run_as(command: &mut Command, user: &str, data: &Path) -> Result<(), String> {
    let Account { uid, gid, home } = find_account(user)?;
    let is_closed = |directory: &&Path| {
        directory
            .metadata()
            .is_ok_and(|it| it.uid() != uid && it.gid() != gid && it.mode() & 1 == 0)
    };
    if let Some(closed) = data.ancestors().skip(1).find(is_closed) {
        let hint = "use a --store that every user can access, such as one in /tmp";
        return Err(format!("the user {user} cannot access {}: {hint}", closed.display()));
    }
    if command.get_current_dir().is_some_and(|it| it.ancestors().any(|it| is_closed(&it))) {
        command.current_dir(data);
    }
    let config = data.with_file_name(CONFIG_DIRECTORY);
    let files = fs::read_dir(&config).into_iter().flatten().flatten().map(|entry| entry.path());
    for path in files.chain([config.clone(), data.to_owned()]).filter(|path| path.exists()) {
        let given = std::os::unix::fs::lchown(&path, Some(uid), Some(gid));
        given.map_err(|error| {
            format!("cannot change the owner of {} to {user}: {error}", path.display())
        })?;
    }

    command.uid(uid).gid(gid).env("HOME", home.as_ref().map_or(data, Path::new));
    Ok(())
}

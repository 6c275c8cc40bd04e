//! A node's seat in the cluster: what the places of a description stand for there.

use super::template::{self, LISTS, UnknownPlace};
use std::cell::RefCell;
use std::net::SocketAddr;
use std::path::Path;
use targets_core::links::NodeId;
use targets_core::node_names::{self, NodeLabel};

const PLACEHOLDERS: &[&str] = &[
    "id",
    "name",
    "ip",
    "port",
    "data",
    "file:PATH",
    "peers:PATTERN",
    "nodes:PATTERN",
    "each:PATTERN",
    "members:PATTERN",
    "env:NAME",
    "saved:NAME",
    "vary:NAME",
];

/// The directory beside a node's data that holds its configuration files.
pub const CONFIG_DIRECTORY: &str = "config";

/// What the places of a text stand for at one node.
#[derive(Clone, Copy, Debug)]
pub struct Seat<'a> {
    /// Which node, counted from zero.
    pub me: usize,
    /// Where every node is.
    pub nodes: &'a [SocketAddr],
    /// Where it keeps its data.
    pub data: &'a str,
    /// What the nodes are called; empty for the default names.
    pub labels: &'a [NodeLabel],
    /// The nodes that `{members:PATTERN}` leaves out.
    pub non_members: &'a [NodeId],
    /// The value of `{shared}`, which only the commands of faults have.
    pub shared: Option<&'a str>,
    /// Whether a text is only validated, so that variables need not be set.
    pub is_draft: bool,
}

impl<'a> Seat<'a> {
    /// A node of this process's cluster, as clients see it.
    pub fn new(me: usize, nodes: &'a [SocketAddr]) -> Self {
        Self {
            me,
            nodes,
            data: "",
            labels: node_names::installed(),
            non_members: &[],
            shared: None,
            is_draft: false,
        }
    }

    /// Fills the places of a text.
    ///
    /// # Errors
    /// One that nobody knows.
    pub fn fill(&self, text: &str) -> Result<String, UnknownPlace> {
        // The mistake inside a list says more than that the list is wrong.
        let inner = RefCell::new(None);
        let filled = template::fill(text, PLACEHOLDERS, &|name, pattern| match pattern {
            Some(pattern) if List::parse(name).is_some() => {
                let list = List::parse(name)?;
                let items = self.items(&list, pattern).map_err(|error| inner.replace(Some(error)));
                Some(items.ok()?.join(&list.separator))
            }
            _ => self.place(name, pattern),
        });
        filled.map_err(|outer| UnknownPlace {
            text: text.to_owned(),
            ..inner.take().unwrap_or(outer)
        })
    }

    /// As [`Self::fill`], for a URL or a body in which saved values have to stay text.
    pub fn fill_escaped(
        &self,
        text: &str,
        escape: template::Escape,
    ) -> Result<String, UnknownPlace> {
        template::fill(text, PLACEHOLDERS, &|name, argument| {
            let argument = argument.map_or_default(|argument| format!(":{argument}"));
            let value = self.fill(&format!("{{{name}{argument}}}")).ok()?;
            Some(if name == "saved" { escape(&value) } else { value })
        })
    }

    /// Fills the words of a command. A word that is only `{each:PATTERN}` becomes one for each
    /// node.
    pub fn fill_words(&self, words: &[String]) -> Result<Vec<String>, UnknownPlace> {
        let mut filled = Vec::new();
        for word in words {
            let text = self.fill(word)?;
            let each =
                word.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')?.split_once(':'));
            let each = each.filter(|(head, _)| template::is_each(word) && !head.contains('('));
            match each.and_then(|(head, pattern)| Some((List::parse(head)?, pattern))) {
                Some((list, pattern)) => filled.extend(self.items(&list, pattern)?),
                None => filled.push(text),
            }
        }
        Ok(filled)
    }

    /// Where the node has its copy of a configuration file.
    pub fn file(&self, template: &str) -> String {
        let directory = Path::new(self.data).with_file_name(CONFIG_DIRECTORY);
        let name = template.trim_start_matches(['.', '/']).replace('/', "-");
        directory.join(name).to_string_lossy().into_owned()
    }

    /// The value of `{port}`.
    pub fn port(&self) -> u16 {
        self.label(self.me).port.unwrap_or(self.nodes[self.me].port())
    }

    fn label(&self, node: usize) -> NodeLabel {
        self.labels.get(node).cloned().unwrap_or_else(|| NodeLabel::numbered(node))
    }

    fn items(&self, list: &List<'_>, pattern: &str) -> Result<Vec<String>, UnknownPlace> {
        let labels: Vec<NodeLabel> = (0..self.nodes.len()).map(|node| self.label(node)).collect();
        let mut nodes: Vec<usize> = (0..labels.len()).collect();
        if let Some(role) = list.role {
            nodes.retain(|node| labels[*node].matches(role));
            if nodes.is_empty() {
                let known = node_names::selectors(&labels).into_iter();
                let known: Vec<_> =
                    known.map(|it| format!("{{{}.{it}:PATTERN}}", list.name)).collect();
                let name = format!("{}.{role}", list.name);
                return Err(UnknownPlace { name, text: String::new(), known: known.join(", ") });
            }
        }
        nodes.retain(|node| list.name != "peers" || *node != self.me);
        nodes.retain(|it| list.name != "members" || !self.non_members.contains(&NodeId(*it as u8)));
        // The pattern of an empty list is validated too.
        self.fill(pattern)?;
        nodes.into_iter().map(|me| Self { me, ..*self }.fill(pattern)).collect()
    }

    fn place(&self, name: &str, argument: Option<&str>) -> Option<String> {
        let address = self.nodes[self.me];
        match (name, argument) {
            ("id", None) => Some(self.label(self.me).number.to_string()),
            ("name", None) => Some(self.label(self.me).name),
            ("ip", None) => Some(address.ip().to_string()),
            ("port", None) => Some(self.port().to_string()),
            ("data", None) => Some(self.data.to_owned()),
            ("shared", None) => self.shared.map(str::to_owned),
            ("file", Some(template)) => Some(self.file(template)),
            // A node needs the port in the clients' address, whose login it is not told. Whoever
            // uses the value has waited for it.
            ("saved", Some(name)) => {
                Some(targets_core::saved_values::get_on_node(self.me, name).unwrap_or_default())
            }
            ("env", Some(_)) if self.is_draft => Some(String::new()),
            ("env", Some(variable)) => std::env::var(variable).ok(),
            _ => None,
        }
    }
}

/// The head of a placeholder that lists nodes: `nodes`, `peers.etcd`, `nodes.zk(\n)`.
struct List<'a> {
    name: &'a str,
    role: Option<&'a str>,
    separator: String,
}

impl<'a> List<'a> {
    fn parse(head: &'a str) -> Option<Self> {
        let parts = head.strip_suffix(')').and_then(|head| head.split_once('('));
        let (head, separator) = parts.map_or((head, None), |(head, it)| (head, Some(it)));
        let (name, role) = head.split_once('.').map_or((head, None), |(it, role)| (it, Some(role)));
        let separator = separator.unwrap_or(if name == "each" { " " } else { "," });
        LISTS.contains(&name).then(|| Self {
            name,
            role,
            separator: separator.replace("\\n", "\n"),
        })
    }
}

/// The configuration files that a text names with `{file:PATH}`.
pub fn files_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("{file:").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

#[cfg(test)]
mod tests {
    use super::{NodeLabel, Seat};
    use std::net::SocketAddr;

    fn nodes() -> Vec<SocketAddr> {
        ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000"].map(|a| a.parse().unwrap()).into()
    }

    #[test]
    fn a_node_is_told_who_it_is_and_where_the_others_are() {
        let nodes = nodes();
        let seat = Seat { data: "/d", ..Seat::new(1, &nodes) };
        for (text, wanted) in [
            ("--id={id} --name={name}", "--id=2 --name=n2"),
            ("{ip}:{port} {data}", "10.0.0.2:7000 /d"),
            ("{peers:{name}=http://{ip}:80}", "n1=http://10.0.0.1:80,n3=http://10.0.0.3:80"),
            ("{nodes:{id}}", "1,2,3"),
            ("{nodes(; ):{id}} {each:{id}}{peers(\\n):{id}}", "1; 2; 3 1 2 31\n3"),
            ("{file:../etc/db.conf} {nodes.n3:{ip}}", "/config/etc-db.conf 10.0.0.3"),
        ] {
            assert_eq!(seat.fill(text).as_deref(), Ok(wanted));
        }
        assert!(seat.fill("{peers}").is_err() && seat.fill("{key}").is_err());
    }

    #[test]
    fn a_list_can_be_of_one_role_and_can_make_several_words() {
        let label = |role: &str, number, port| {
            NodeLabel::in_role(format!("{role}-{number}"), role.to_owned(), number, port)
        };
        let labels = [label("proxy", 1, None), label("db", 1, Some(81)), label("db", 2, Some(81))];
        let nodes = nodes();
        let seat = Seat { labels: &labels, ..Seat::new(1, &nodes) };
        let words =
            ["{each.db:{name}:{port} x}", "{peers.db:{id}}", "-{each:{id}}"].map(String::from);
        assert_eq!(seat.fill_words(&words).unwrap(), ["db-1:81 x", "db-2:81 x", "2", "-1 1 2"]);
        for (text, hint) in [("{nodes.bd:{ip}}", "{nodes.db}?"), ("{nodes:{idd}}", "mean {id}?")] {
            let error = seat.fill(text).unwrap_err().to_string();
            assert!(error.ends_with(hint), "{error}");
        }
    }
}

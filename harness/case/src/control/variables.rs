//! The environment variables that tell a command where the nodes are.

use super::Node;
use std::collections::BTreeMap;

/// A role stands for its first node, and also lists the addresses of all.
pub(super) fn of_nodes(nodes: &[Node]) -> BTreeMap<String, String> {
    let join = |texts: &mut dyn Iterator<Item = String>| Vec::from_iter(texts).join(",");
    let mut variables = vec![
        ("NODES".to_owned(), join(&mut nodes.iter().map(|node| node.name.clone()))),
        ("ADDRESSES".to_owned(), join(&mut nodes.iter().map(Node::address))),
    ];
    // Of two values of a variable, the later one counts.
    for node in nodes.iter().rev() {
        let mut of_role = nodes.iter().filter(|it| it.role == node.role).map(Node::address);
        variables.push((format!("{}_ADDRESSES", node.role), join(&mut of_role)));
        for name in [&node.role, &node.name] {
            variables.push((format!("{name}_ADDRESS"), node.address()));
            variables.push((format!("{name}_HOST"), node.host.to_string()));
            variables.extend(node.port.map(|port| (format!("{name}_PORT"), port.to_string())));
        }
    }
    let name =
        |name: &str| name.to_ascii_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    // A system without roles has one without a name.
    variables.retain(|(it, _)| !it.starts_with('_'));
    variables.into_iter().map(|(it, value)| (format!("TRIBUNAL_{}", name(&it)), value)).collect()
}

//! `nodes = [3, 5]`: the cluster sizes that a hunt may choose from.

use super::SystemConfig;
use targets_clients::drivers::ConfigError;
use targets_clients::template::NODES_MAX;

impl SystemConfig {
    /// The cluster sizes that the file lists, with the default first; empty if it gives no choice.
    pub fn node_counts(&self) -> &[u8] {
        if self.node_counts.len() > 1 { &self.node_counts } else { &[] }
    }

    /// Sets those sizes, which [`Self::check`] validates.
    pub fn set_node_counts(&mut self, counts: Vec<u8>) {
        self.node_counts = counts;
    }

    pub(super) fn check_node_counts(&self) -> Result<(), ConfigError> {
        for (position, &count) in self.node_counts.iter().enumerate() {
            let mut file = self.description.clone();
            if file.names_nodes() || file.runs_already() {
                return Err("`nodes` cannot be a list with roles, `compose` or `runs`".into());
            }
            if !(1..=NODES_MAX).contains(&count.into())
                || self.node_counts[..position].contains(&count)
            {
                return Err(
                    format!("nodes: expected distinct numbers from 1 to {NODES_MAX}").into()
                );
            }
            // A step or a placeholder may name a node that a smaller cluster lacks.
            file.system.nodes = count;
            let check_template = |(path, text): (&String, &String)| file.check_template(path, text);
            file.check()
                .and_then(|()| self.files.iter().try_for_each(check_template))
                .map_err(|error| format!("with nodes = {count}: {error}"))?;
        }
        Ok(())
    }
}

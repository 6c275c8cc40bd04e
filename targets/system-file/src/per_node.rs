//! The settings of `[vary]` that a step can change on one node, and how such a node starts.

use super::{SystemConfig, SystemFile, TopologyNode};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use targets_clients::drivers::ConfigError;
use targets_clients::seat::files_in;
use targets_core::links::NodeId;
use targets_core::node_settings::{NodeSettings, PerNodeSetting, REJOINED, UPGRADED};

/// Each value is validated with the whole file.
const VALUES_MAX: usize = 32;

/// What decides how a node starts, with the placeholders of these settings still in it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StartTemplate {
    /// It has no client, whose secrets must not be stored.
    pub(super) file: SystemFile,
    files: BTreeMap<String, String>,
    initial: NodeSettings,
}

fn placeholder(name: &str) -> String {
    format!("{{vary:{name}}}")
}

impl StartTemplate {
    /// Nothing if all nodes always have the same settings.
    pub(super) fn new(
        (written, files): &(SystemFile, BTreeMap<String, String>),
        chosen: &BTreeMap<String, String>,
    ) -> Option<Box<Self>> {
        written.per_node_names().next()?;
        let (mut kept, mut initial) = (chosen.clone(), NodeSettings::new());
        for (name, _) in written.per_node_names() {
            initial.insert(name.clone(), written.fill_settings(&placeholder(name), chosen));
            kept.insert(name.clone(), placeholder(name));
        }
        let SystemFile { system, roles, membership, vary, .. } = written.with_settings(&kept);
        let file =
            SystemFile { roles, membership, vary, ..SystemFile::new(system, Default::default()) };
        let files = files.iter().map(|it| (it.0.clone(), written.fill_settings(it.1, &kept)));
        Some(Box::new(Self { file, files: files.collect(), initial }))
    }

    /// Whether the node's commands, image, environment or configuration files name the setting.
    fn is_used_by(&self, node: &TopologyNode, name: &str, settings: &NodeSettings) -> bool {
        let starts = self.file.roles_on(node).map(|it| self.file.start_of(it.1, settings));
        let mut texts = Vec::from_iter(
            starts.map(|it| json!([it.start, it.image, it.environment]).to_string()),
        );
        let mut unread = self.files.clone();
        while let Some(text) = texts.pop() {
            if text.contains(&placeholder(name)) {
                return true;
            }
            let text = self.file.fill_settings(&text, &self.initial);
            texts.extend(files_in(&text).filter_map(|path| unread.remove(path)));
        }
        false
    }
}

impl SystemConfig {
    /// The configuration with which a node starts that has these settings.
    pub(super) fn of_node(&self, settings: &NodeSettings) -> Self {
        let mut config = self.clone();
        let Some(template) = self.start_template.as_ref().filter(|_| !settings.is_empty()) else {
            return config;
        };
        let chosen = template.initial.clone().into_iter().chain(settings.clone()).collect();
        let (own, file) = (template.file.with_settings(&chosen), &mut config.description);
        (file.system.start, file.system.image) = (own.system.start, own.system.image);
        file.system.environment.extend(own.system.environment);
        (file.roles, file.membership) = (own.roles, own.membership);
        for (path, text) in &template.files {
            config.files.insert(path.clone(), template.file.fill_settings(text, &chosen));
        }
        config
    }

    /// The settings that steps can change, in a cluster of so many nodes.
    pub fn per_node_settings(&self, count: u8) -> Vec<PerNodeSetting> {
        let Some(template) = &self.start_template else { return Vec::new() };
        let (topology, mut all_values) = (template.file.topology(count), template.file.settings());
        let labels = self.description.topology(count).labels();
        let describe = |(name, path): (&String, _)| {
            let (mut values, first) = (all_values.remove(name)?, template.initial.get(name)?);
            // `--set` may give a value that the file lacks.
            let initial = values.iter().position(|it| it == first).unwrap_or(0);
            values.get_mut(initial)?.clone_from(first);
            let users = topology
                .nodes()
                .iter()
                .filter(|it| template.is_used_by(it, name, &NodeSettings::new()));
            let positions =
                users.filter_map(|node| labels.iter().position(|it| it.name == node.label.name));
            let mut nodes = Vec::from_iter(positions.map(|at| NodeId(at as u8)));
            nodes.sort_unstable();
            Some(PerNodeSetting { name: name.clone(), values, initial, path, nodes })
        };
        template.file.per_node_names().filter_map(describe).collect()
    }

    /// Each value of each such setting with its name, and the configuration of a node that has it.
    pub(super) fn variants(&self) -> impl Iterator<Item = (String, String, Self)> {
        self.per_node_settings(1).into_iter().flat_map(move |setting| {
            setting.values.into_iter().take(VALUES_MAX).map(move |value| {
                let config = self.of_node(&[(setting.name.clone(), value.clone())].into());
                (setting.name.clone(), value, config)
            })
        })
    }

    /// The images that can replace a node's first one, each after the setting and its value.
    pub fn images_by_setting(&self, count: u8, node: usize) -> Vec<(String, String, String)> {
        let image = |Self { description, .. }: &Self| {
            description.image_of(&description.topology(count).nodes().get(node)?.role, false)
        };
        let all = self.variants().filter_map(|(name, value, it)| Some((name, value, image(&it)?)));
        all.filter(|it| Some(&it.2) != image(self).as_ref()).collect()
    }

    /// The programs that only a changed node starts, each with the `PATH` that the file gives it.
    pub fn later_programs(&self) -> BTreeSet<(String, Option<String>)> {
        let programs = |Self { description: file, .. }: &Self, settings: &NodeSettings| {
            let topology = file.topology(1);
            let roles = topology.nodes().iter().flat_map(|node| file.roles_on(node));
            BTreeSet::from_iter(roles.map(|it| file.start_of(it.1, settings)).filter_map(|start| {
                Some((
                    start.start.words().ok()?.first()?.clone(),
                    start.environment.get("PATH").cloned(),
                ))
            }))
        };
        let mut later = programs(self, &[(UPGRADED.to_owned(), String::new())].into());
        later.extend(self.variants().flat_map(|it| programs(&it.2, &NodeSettings::new())));
        &later - &programs(self, &NodeSettings::new())
    }

    pub(super) fn check_per_node_settings(&self) -> Result<(), ConfigError> {
        let Some(template) = &self.start_template else { return Ok(()) };
        let (file, topology) = (&template.file, template.file.topology(1));
        let is_word = |text: &String| {
            !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "._-+/".contains(c))
        };
        let mut images = topology.nodes().iter().filter_map(|it| file.image_of(&it.role, false));
        let has_ambiguous_image = images.any(|image| {
            template.initial.keys().filter(|it| image.contains(&placeholder(it))).count() > 1
        });
        let members = file.membership.iter().flat_map(|it| it.members(&topology));
        let members = Vec::from_iter(members.map(|it| &topology.nodes()[usize::from(it.0)]));
        let rejoined = [(REJOINED.to_owned(), String::new())].into();
        for PerNodeSetting { name, values, nodes, .. } in self.per_node_settings(1) {
            let loses_it = |node: &&TopologyNode| {
                template.is_used_by(node, &name, &NodeSettings::new())
                    && !template.is_used_by(node, &name, &rejoined)
            };
            let why = if !(2..=VALUES_MAX).contains(&values.len())
                || BTreeSet::from_iter(&values).len() < values.len()
            {
                &format!("expected 2 to {VALUES_MAX} different values")
            } else if !values.iter().chain([&name]).all(is_word) {
                "steps name it and its values, which may have only letters, digits and ._-+/"
            } else if nodes.is_empty() {
                "no `start`, `image`, `environment` or configuration file of a node uses it"
            } else if file.roles.values().any(|role| role.upgrade.is_some()) {
                "it cannot be combined with a role's `upgrade`: write the versions as a `path`"
            } else if has_ambiguous_image {
                "an image may depend on only one setting that differs between nodes"
            } else if members.iter().any(loses_it) {
                "`start` of [membership] has to use it too"
            } else {
                continue;
            };
            return Err(format!("[vary] {name}: {why}").into());
        }
        self.variants().try_for_each(|(name, value, config)| {
            config.description.check().map_err(|it| format!("with {name} {value}: {it}").into())
        })
    }
}

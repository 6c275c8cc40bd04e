//! Lets an image that is built on another one of its project use the private, current one. Under
//! its old name, that image would be whatever the project's owner has last built. Pure.

use super::private::tagged;
use super::tree::{entries, rewrite_strings};
use regex::{Captures, Regex};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// The defaults of arguments, the name of an image, or that of a stage.
static INSTRUCTION: LazyLock<Regex> = LazyLock::new(|| {
    let argument = r"^\s*ARG\s+(?<arguments>.*)";
    let image = r"(?<before>^\s*FROM\s+(?:--\S+\s+)*|[-,=]from=)(?<image>[^\s,]+)";
    let stage = r"[ \t]AS[ \t]+(?<stage>\S+)";
    Regex::new(&format!("(?im){argument}|{image}|{stage}")).expect("the pattern is valid")
});

static VARIABLE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\$(?:(?<bare>\w+)|\{(?<name>\w+)(?::?-(?<default>[^}]*))?\})")
        .expect("the pattern is valid")
});

/// Replaces the names in a service's `build` and in its Dockerfile. `images` has the private names
/// by the old ones. Returns the new Dockerfile, and the private images that it needs.
pub(super) fn use_private_bases(
    build: &mut Value,
    dockerfile: &str,
    images: &BTreeMap<String, String>,
) -> (String, BTreeSet<String>) {
    let mut bases = BTreeSet::new();
    let mut private = |image: &str| {
        let name = images.get(&tagged(image))?;
        bases.insert(name.clone());
        Some(name.clone())
    };
    let given = entries(&build["args"]).filter(|(_, value)| !value.is_null());
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), String::from);
    let mut arguments = BTreeMap::from_iter(given.map(|(name, value)| (name.clone(), text(value))));
    let mut stages = BTreeSet::new();
    let renamed = INSTRUCTION.replace_all(dockerfile, |found: &Captures<'_>| {
        let defaults = found.name("arguments").map_or("", |it| it.as_str()).split_whitespace();
        for (name, default) in defaults.filter_map(|it| it.split_once('=')) {
            let value = expand(default, &arguments);
            arguments.entry(name.to_owned()).or_insert(value);
        }
        stages.extend(found.name("stage").map(|it| it.as_str().to_lowercase()));
        let image = found.name("image").map(|it| expand(it.as_str(), &arguments));
        let image = image.filter(|it| !stages.contains(it)).and_then(|it| private(&it));
        image.map_or_else(|| found[0].to_owned(), |image| format!("{}{image}", &found["before"]))
    });
    let renamed = renamed.into_owned();
    if let Some(contexts) = build.get_mut("additional_contexts") {
        rewrite_strings(contexts, &mut |context| {
            let image = context.strip_prefix("docker-image://").and_then(&mut private);
            image.map_or_else(|| context.to_owned(), |image| format!("docker-image://{image}"))
        });
    }
    (renamed, bases)
}

fn expand(word: &str, arguments: &BTreeMap<String, String>) -> String {
    let value = |found: &Captures<'_>| {
        let part = |name| found.name(name).map(|it| it.as_str());
        let value = part("bare").or(part("name")).and_then(|name| arguments.get(name));
        let value = value.map(String::as_str).filter(|it| !it.is_empty());
        value.or(part("default")).unwrap_or_default().to_owned()
    };
    VARIABLE.replace_all(word.trim_matches(['"', '\'']), value).into_owned()
}

/// The image that a service builds, and the images of its project that it is built on.
#[derive(Debug)]
pub(super) struct Build {
    pub(super) service: String,
    pub(super) image: String,
    pub(super) bases: BTreeSet<String>,
}

/// The services in groups, each of which needs only the images of earlier groups.
pub(super) fn in_order(mut pending: Vec<Build>) -> Vec<Vec<String>> {
    let mut groups = Vec::new();
    while !pending.is_empty() {
        let missing = BTreeSet::from_iter(pending.iter().map(|it| it.image.clone()));
        // Compose reports the images of a cycle as missing.
        let is_cycle = pending.iter().all(|it| !it.bases.is_disjoint(&missing));
        let ready = pending.extract_if(.., |it| is_cycle || it.bases.is_disjoint(&missing));
        groups.push(ready.map(|it| it.service).collect());
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::{BTreeMap, Build, in_order, use_private_bases};
    use serde_json::json;

    #[test]
    fn a_base_is_found_however_it_is_named() {
        let images = BTreeMap::from(
            ["shop/base:dev", "tools:latest"].map(|it| (it.into(), "private".into())),
        );
        for (dockerfile, expected) in [
            ("from --platform=x shop/base:dev AS a", "from --platform=x private AS a"),
            ("ARG BASE=\"shop/base:dev\"\nFROM ${BASE}", "FROM private"),
            ("ARG TAG=old\nFROM ${OWNER:-shop}/base:$TAG", "FROM private"),
            ("COPY --from=shop/base:dev /a /a", "COPY --from=private /a /a"),
            ("FROM shop/base", "FROM shop/base"),
            ("FROM scratch AS tools\nFROM tools", "FROM tools"),
        ] {
            let mut build = json!({ "args": { "TAG": "dev" } });
            let (renamed, bases) = use_private_bases(&mut build, dockerfile, &images);
            assert_eq!(renamed.lines().last(), Some(expected));
            assert_eq!(bases.contains("private"), expected.contains("private"));
        }
    }

    #[test]
    fn an_image_is_built_after_its_bases() {
        let build = |(name, base): (&str, &str)| Build {
            service: name.into(),
            image: name.into(),
            bases: [base.into()].into(),
        };
        let builds = [("a", "b"), ("b", "c"), ("c", "pulled"), ("d", "d")].map(build);
        assert_eq!(in_order(builds.into()), [["c"], ["b"], ["a"], ["d"]]);
    }
}

//! Circles of imports: parts of a module that need each other, so that nobody can read or change
//! one of them without the others.
//!
//! **The rule.** The parts of a module use each other in one direction. A part is a child module
//! with everything inside it. A module and its own inside may use each other, as the language means
//! it: what a module keeps private is there for its children.
//!
//! ```text
//!   a -> b -> a                   refused
//!   a -> b::inner, b -> a         refused: b needs a, and a needs what is inside b
//!   a -> a::inner -> a            allowed: inner is a part of a
//! ```
//!
//! Names are followed to the file that defines them: whoever takes a name from a re-export uses the
//! file behind it, and not the one that passes it on. Tests may use whatever they test. A method
//! counts for the type that it is called on, since the sources name no more than that.

use proc_macro2::{TokenStream, TokenTree};
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use syn::visit::{self, Visit};
use syn::{Attribute, Item, UseTree};

/// A module by its path below the crate; the crate itself has none.
type Module = Vec<String>;

/// So many re-exports may stand between a name and its definition.
const REEXPORTS_MAX: usize = 16;

/// What a file defines and which names it takes.
#[derive(Default)]
struct Source {
    defined: BTreeSet<String>,
    /// The path of each import, by the name that it has in this file.
    imports: Vec<(String, Vec<String>)>,
    /// Every path in the code, imports included.
    paths: BTreeSet<Vec<String>>,
    /// Child modules that are there for tests alone.
    of_tests: Vec<String>,
}

impl Source {
    fn read(text: &str) -> Self {
        let mut source = Self::default();
        for item in syn::parse_file(text).expect("the sources are Rust").items {
            source.item(&item);
        }
        source
    }

    fn item(&mut self, item: &Item) {
        let (attributes, name) = match item {
            Item::Const(item) => (&item.attrs, Some(&item.ident)),
            Item::Enum(item) => (&item.attrs, Some(&item.ident)),
            Item::Fn(item) => (&item.attrs, Some(&item.sig.ident)),
            Item::Impl(item) => (&item.attrs, None),
            Item::Macro(item) => (&item.attrs, item.ident.as_ref()),
            Item::Mod(item) => {
                if of_tests(&item.attrs) {
                    self.of_tests.push(item.ident.to_string());
                }
                (&item.attrs, None)
            }
            Item::Static(item) => (&item.attrs, Some(&item.ident)),
            Item::Struct(item) => (&item.attrs, Some(&item.ident)),
            Item::Trait(item) => (&item.attrs, Some(&item.ident)),
            Item::Type(item) => (&item.attrs, Some(&item.ident)),
            Item::Union(item) => (&item.attrs, Some(&item.ident)),
            Item::Use(item) => (&item.attrs, None),
            _ => return,
        };
        if !of_tests(attributes) {
            self.defined.extend(name.map(ToString::to_string));
            self.visit_item(item);
        }
    }

    fn import(&mut self, tree: &UseTree, before: &[String]) {
        let with = |name: &syn::Ident| [before, &[name.to_string()]].concat();
        let (name, path) = match tree {
            UseTree::Path(tree) => return self.import(&tree.tree, &with(&tree.ident)),
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.import(tree, before));
            }
            UseTree::Glob(_) => (None, before.to_vec()),
            UseTree::Name(tree) if tree.ident == "self" => {
                (before.last().cloned(), before.to_vec())
            }
            UseTree::Name(tree) => (Some(tree.ident.to_string()), with(&tree.ident)),
            UseTree::Rename(tree) => (Some(tree.rename.to_string()), with(&tree.ident)),
        };
        self.paths.insert(path.clone());
        self.imports.extend(name.map(|name| (name, path)));
    }

    /// The paths in the arguments of a macro, which are no syntax tree.
    fn tokens(&mut self, tokens: TokenStream) {
        let (mut path, mut colons) = (Vec::new(), 0);
        for token in tokens {
            match token {
                TokenTree::Ident(name) => {
                    if colons != 2 {
                        self.paths.insert(std::mem::take(&mut path));
                    }
                    path.push(name.to_string());
                    colons = 0;
                }
                TokenTree::Punct(mark) if mark.as_char() == ':' => colons += 1,
                TokenTree::Group(group) => self.tokens(group.stream()),
                _ => colons = 0,
            }
        }
        self.paths.insert(path);
    }
}

impl<'ast> Visit<'ast> for Source {
    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        self.import(&item.tree, &[]);
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        self.paths.insert(path.segments.iter().map(|segment| segment.ident.to_string()).collect());
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, call: &'ast syn::Macro) {
        self.tokens(call.tokens.clone());
    }
}

fn of_tests(attributes: &[Attribute]) -> bool {
    let mut conditions = attributes.iter().filter(|attribute| attribute.path().is_ident("cfg"));
    conditions.any(|cfg| cfg.parse_args::<syn::Path>().is_ok_and(|path| path.is_ident("test")))
}

/// The files of one crate.
struct Crate(BTreeMap<Module, Source>);

impl Crate {
    /// From pairs of a path below `src` and a text.
    fn read<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let module = |path: &str| -> Module {
            let path = path.trim_end_matches(".rs");
            let path = path.strip_suffix("/mod").unwrap_or(path);
            path.split('/').filter(|part| *part != "lib").map(str::to_owned).collect()
        };
        let product = |path: &str| path != "main.rs" && !path.ends_with("tests.rs");
        let files: Vec<_> = files.into_iter().filter(|(path, _)| product(path)).collect();
        let mut sources: BTreeMap<Module, Source> =
            files.into_par_iter().map(|(path, text)| (module(path), Source::read(text))).collect();
        let of_tests: Vec<Module> = sources
            .iter()
            .flat_map(|(module, source)| {
                source
                    .of_tests
                    .iter()
                    .map(|child| [&module[..], std::slice::from_ref(child)].concat())
            })
            .collect();
        sources.retain(|module, _| !of_tests.iter().any(|tests| module.starts_with(tests)));
        Self(sources)
    }

    /// The module that defines what a path names in a module, with the name.
    fn definition(&self, from: &Module, path: &[String], left: usize) -> Option<(Module, String)> {
        let (mut module, mut path) = (from.clone(), path);
        while let [first, rest @ ..] = path {
            match first.as_str() {
                "crate" => module.clear(),
                "super" => drop(module.pop()),
                "self" => {}
                name => {
                    let child = [&module[..], &[name.to_owned()]].concat();
                    if !self.0.contains_key(&child) {
                        return self.named(&module, path, left);
                    }
                    module = child;
                }
            }
            path = rest;
        }
        None
    }

    fn named(&self, module: &Module, path: &[String], left: usize) -> Option<(Module, String)> {
        let (name, source) = (path.first()?, self.0.get(module)?);
        if source.defined.contains(name) {
            return Some((module.clone(), name.clone()));
        }
        let (_, import) = source.imports.iter().find(|(known, _)| known == name)?;
        self.definition(module, &[import, &path[1..]].concat(), left.checked_sub(1)?)
    }

    /// Who takes which name from whom.
    fn uses(&self) -> BTreeSet<(&Module, Module, String)> {
        let mut uses = BTreeSet::new();
        for (user, source) in &self.0 {
            let found =
                source.paths.iter().filter_map(|path| self.definition(user, path, REEXPORTS_MAX));
            uses.extend(found.map(|(used, name)| (user, used, name)));
        }
        uses
    }

    /// Every circle among the parts of a module, in words.
    fn circles(&self) -> BTreeSet<String> {
        let mut circles = BTreeSet::new();
        let all = self.uses();
        for module in self.0.keys() {
            let uses = among_parts(module, &all);
            for (from, to) in uses.keys() {
                let Some(mut circle) = way(&uses, to, from) else { continue };
                // One circle is met from each of its parts; it is told from the first by name.
                let first = (0..circle.len()).min_by_key(|at| &circle[*at]).unwrap_or_default();
                circle.rotate_left(first);
                let next = circle.iter().cycle().skip(1);
                let steps = circle.iter().zip(next).map(|(from, to)| {
                    let names = &uses[&(from.clone(), to.clone())];
                    let names: Vec<&str> = names.iter().map(String::as_str).collect();
                    format!("{from} takes {} from {to}", names.join(", "))
                });
                let steps: Vec<String> = steps.collect();
                let place = [&["crate".to_owned()], &module[..]].concat().join("::");
                circles.insert(format!("{place}: {}", steps.join("; ")));
            }
        }
        circles
    }
}

/// The names that one part of a module takes from another, by both parts.
type Uses = BTreeMap<(String, String), BTreeSet<String>>;

fn among_parts(module: &Module, all: &BTreeSet<(&Module, Module, String)>) -> Uses {
    let part = |of: &Module| of.strip_prefix(&module[..])?.first().cloned();
    let mut uses = Uses::new();
    for (user, used, name) in all {
        if let (Some(from), Some(to)) = (part(user), part(used))
            && from != to
        {
            uses.entry((from, to)).or_default().insert(name.clone());
        }
    }
    uses
}

/// A shortest way along the uses, both ends included.
fn way(uses: &Uses, from: &str, to: &str) -> Option<Vec<String>> {
    let mut queue = VecDeque::from([vec![from.to_owned()]]);
    let mut met = BTreeSet::from([from.to_owned()]);
    while let Some(way) = queue.pop_front() {
        let last = way.last().expect("a way has a beginning");
        if last == to {
            return Some(way);
        }
        for (_, next) in uses.keys().filter(|(user, _)| user == last) {
            if met.insert(next.clone()) {
                queue.push_back([&way[..], std::slice::from_ref(next)].concat());
            }
        }
    }
    None
}

/// The circles of a crate, from pairs of a path below its `src` and a text.
pub(crate) fn circles<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> BTreeSet<String> {
    Crate::read(files).circles()
}

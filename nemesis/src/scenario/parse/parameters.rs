//! The text of a fault with its parameters.
//!
//! ```text
//!   FAULT [on NODES] with PARAMETER VALUE, ... [and on NODES with ...] [for DURATION]
//! ```

use super::{Parsed, Words, is_separator};
use crate::fault::Fault;
use crate::scenario::parameters::{Kind, PARTS, Parameter, parts, template};
use crate::shape::Shape;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use targets_core::links::Link;
use targets_core::user_input::unknown_name;

impl Words<'_> {
    pub(super) fn has_parameters(&self) -> bool {
        !self.is_name("with") && self.rest.split(is_separator).any(|it| it == "with")
    }

    /// Reads up to the length of the fault.
    pub(super) fn fault_with_parameters(&mut self, name: &str) -> Parsed<Fault> {
        self.action(name)?;
        let template = template(name).filter(|_| !self.roster.commands.contains_key(name));
        let template =
            template.ok_or_else(|| self.error(name, format!("{name} has no parameters")))?;
        let mut fault = self.part(name, &template)?;
        while let Some(clocks) = fault.get_mut(PARTS).and_then(Value::as_array_mut)
            && self.take(&["and"])
        {
            clocks.extend_from_slice(parts(&self.part(name, &template)?));
        }
        match Fault::deserialize(&fault).map_err(|error| self.error(name, error.to_string()))? {
            Fault::Links { link, .. } if link == Link::default() => {
                Err(self.error(name, "these parameters leave the links as they are"))
            }
            fault @ Fault::Partition(Shape::Ring { .. } | Shape::Bridge { .. })
                if BTreeSet::from_iter(fault.named_nodes()).len() < 3 =>
            {
                Err(self.error(name, format!("{name} needs three different nodes")))
            }
            fault => Ok(fault),
        }
    }

    /// The template with the parameters up to the next `and`.
    fn part(&mut self, name: &str, template: &Value) -> Parsed<Value> {
        let known = Parameter::all_of(&parts(template)[0]);
        let (mut fault, mut missing) = (template.clone(), known.clone());
        while !["", "for", "and"].contains(&self.peek()) {
            self.take(&["with"]);
            let word = self.next();
            let Some(parameter) = missing.extract_if(.., |it| it.word == word).next() else {
                let words = Vec::from_iter(known.iter().map(|it| it.word.to_owned()));
                return Err(self.error(
                    word,
                    match words.iter().any(|it| it == word) {
                        true => format!("`{word}` is given twice"),
                        false => unknown_name("parameter", word, &words),
                    },
                ));
            };
            let (place, (forms, expected)) = (self.peek(), self.stored_forms(&parameter.kind));
            let with_value = |value| {
                let mut changed = fault.clone();
                match changed.get_mut(PARTS) {
                    Some(parts) => parameter.set(&mut parts[0], value),
                    None => parameter.set(&mut changed, value),
                }
                Fault::deserialize(&changed).is_ok().then_some(changed)
            };
            fault = forms
                .into_iter()
                .find_map(with_value)
                .ok_or_else(|| self.error(place, format!("expected {expected}")))?;
        }
        match missing.iter().find(|it| it.is_required(&parts(template)[0])) {
            Some(it) => {
                Err(self.error(name, format!("{name} with parameters needs `{} NODE`", it.word)))
            }
            None => Ok(fault),
        }
    }

    /// The forms in which faults store the next value, and what was expected if none of them fits.
    fn stored_forms(&mut self, kind: &Kind) -> (Vec<Value>, &'static str) {
        let (value, expected) = match kind {
            Kind::Nodes => return (self.stored_nodes(), "the name of one node"),
            Kind::Flag => {
                let word = self.next();
                (["no", "yes"].contains(&word).then(|| json!(word == "yes")), "`yes` or `no`")
            }
            Kind::Word(expected) => (Some(self.next().into()), *expected),
            Kind::Count => (self.next().parse::<u64>().ok().map(Value::from), "a whole number"),
            Kind::Quantity(it) => (it.parse(self.next()).map(Value::from), it.expected),
        };
        (Vec::from_iter(value), expected)
    }

    /// Unlike those of a target, these nodes keep their order.
    fn stored_nodes(&mut self) -> Vec<Value> {
        self.take(&["the"]);
        if self.take(&["leader"]) {
            return vec![json!("leader")];
        }
        let (mut nodes, mut forms) = (Vec::new(), Vec::new());
        if self.take(&["all"]) {
            (nodes, forms) = (self.roster.victims(), vec![json!("everywhere")]);
        }
        while !self.peek().is_empty() && self.selects_nodes(self.peek()) {
            let word = self.next();
            for node in self.select(word) {
                nodes.extend((!nodes.contains(&node)).then_some(node));
            }
        }
        if let [node] = nodes[..] {
            forms.extend([json!(node), json!({ "node": node })]);
        }
        if !nodes.is_empty() {
            forms.extend([json!(nodes), json!({ "nodes": nodes })]);
        }
        forms
    }
}

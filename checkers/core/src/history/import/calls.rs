//! Porcupine's events, in which a call and its return share an id and have no times.
//!
//! ```text
//!   {"ClientId":0, "Kind":false, "Value":{"Op":"get"}, "Id":1}
//!   {"ClientId":0, "Kind":true,  "Value":7,            "Id":1}
//! ```
//!
//! Each pair becomes an operation whose start and end are the positions of its events.

use super::draft::{At, Draft};
use super::interval::piece_of_interval;
use super::pieces::Pieces;
use super::rules::Rules;
use crate::history::NOTHING;
use crate::history::edn::{Fallible, Fault};
use crate::history::quote::quote;
use rustc_hash::FxHashMap;

const KIND: &str = "kind";
const ID: &str = "id";

/// The calls that have not returned yet.
#[derive(Debug, Default)]
pub(super) struct Calls {
    /// By id, each with its position.
    open: FxHashMap<String, (usize, Draft)>,
    position: usize,
}

fn take_field(draft: &mut Draft, name: &str) -> Option<String> {
    let others = &mut draft.extra.as_mut()?.others;
    others.remove(others.iter().position(|it| it.0.eq_ignore_ascii_case(name))?).1
}

impl Calls {
    /// Whether a map that has no type is such an event.
    pub(super) fn has_layout(draft: &Draft) -> bool {
        [KIND, ID].iter().all(|name| draft.other_fields().any(|it| it.0.eq_ignore_ascii_case(name)))
    }

    /// Takes the next event.
    pub(super) fn add(
        &mut self,
        event: &mut Draft,
        pieces: &mut Pieces,
        rules: &mut Rules,
    ) -> Fallible<()> {
        let place = event.place;
        let wrong = |problem: String| Fault::wrong(place, problem);
        let (Some(kind), Some(id)) = (take_field(event, KIND), take_field(event, ID)) else {
            return Err(wrong("expected an event with Kind and Id, like the first".to_owned()));
        };
        let value = Some(event.value_as_text(&rules.symbols)).filter(|text| text != "null");
        let time = Some(self.position.to_string());
        self.position += 1;
        match kind.to_ascii_lowercase().trim_matches('"') {
            "false" | "0" | "call" => {
                let mut call = std::mem::replace(event, Draft::new());
                call.value = At { is: NOTHING, place };
                let extra = call.extra.get_or_insert_default();
                (extra.start, extra.input) = (time, value);
                if self.open.contains_key(&id) {
                    return Err(wrong(format!("expected one open call of the Id {}", quote(&id))));
                }
                self.open.insert(id, (self.position, call));
            }
            "true" | "1" | "return" => {
                let unknown = || wrong(format!("expected a call before the return {}", quote(&id)));
                let (_, mut call) = self.open.remove(&id).ok_or_else(unknown)?;
                let extra = call.extra.get_or_insert_default();
                (extra.end, extra.output) = (time, value);
                extra.others.extend(event.extra.take().into_iter().flat_map(|it| it.others));
                call.error = event.error;
                pieces.push(piece_of_interval(&mut call, rules)?);
            }
            other => {
                let found = quote(other);
                return Err(wrong(format!("expected the Kind false or true, found {found}")));
            }
        }
        Ok(())
    }

    /// Adds the calls that never returned.
    pub(super) fn finish(self, pieces: &mut Pieces, rules: &mut Rules) -> Fallible<()> {
        let mut open = Vec::from_iter(self.open.into_values());
        open.sort_by_key(|(position, _)| *position);
        for (_, mut call) in open {
            pieces.push(piece_of_interval(&mut call, rules)?);
        }
        Ok(())
    }
}

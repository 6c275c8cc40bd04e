//! Any model while events come: a frontier per part.

use super::super::model::Model;
use super::super::semantics::{Open, Semantics};
use super::lag::{End, Lag, Stuck};
use super::shelf::{Shelf, Shelved};
use super::{At, Judge, Stop, call, misfit, no_order, too_large};
use checkers_core::history::{Datum, EventType, Symbol, Symbols};
use rustc_hash::FxHashMap;

/// An open operation: what the queue and the shelf call it, and the part that it acts on if it
/// happens.
type Acting = (u32, Option<u32>);

/// An object of some model.
pub(super) struct Stream {
    shelf: Box<dyn Shelf + Send>,
    open: Open,
    /// Nothing any more once it could not be decided.
    lag: Option<Lag>,
    numbers: FxHashMap<Option<Datum>, u32>,
    /// Of the parts, as JSON text.
    names: Vec<Option<String>>,
    keys: FxHashMap<Symbol, Datum>,
    /// By the slot of the operation.
    acting: Vec<Option<Acting>>,
    bytes_max: u64,
}

impl Stream {
    pub(super) fn new<M: Model + Send + 'static>(
        model: M,
        semantics: &Semantics,
        bytes_max: u64,
    ) -> Self {
        let initial = model.initial();
        Self {
            shelf: Box::new(Shelved::new(model, initial)),
            open: semantics.open,
            lag: Some(Lag::default()),
            numbers: FxHashMap::default(),
            names: Vec::new(),
            keys: FxHashMap::default(),
            acting: Vec::new(),
            bytes_max,
        }
    }

    /// Puts what is known of an operation on the shelf, and gives its part.
    fn read(
        &mut self,
        tag: u32,
        at: At<'_>,
        end: Option<At<'_>>,
        symbols: &Symbols,
    ) -> Result<Option<u32>, Stop> {
        let keys = &mut self.keys;
        let key = at.event.key.map(|symbol| {
            &*keys.entry(symbol).or_insert_with(|| Datum::from_json_text(symbols.text(symbol)))
        });
        let call = call(at, end, key, symbols);
        let part = self.shelf.read(tag, &call).map_err(|m| misfit(at, symbols, &m))?;
        Ok(part.map(|part| {
            let names = &mut self.names;
            *self.numbers.entry(part).or_insert_with_key(|part| {
                names.push(part.as_ref().map(|part| part.to_json().to_string()));
                (names.len() - 1) as u32
            })
        }))
    }

    fn end(&mut self, tag: u32, kind: EventType, part: Option<u32>, ret: u32) -> Result<(), Stop> {
        let Some(lag) = &mut self.lag else { return Ok(()) };
        let end = match (kind, part) {
            (EventType::Ok | EventType::Fail, Some(part)) => End::Happened { ret, part },
            (EventType::Info, Some(part)) if self.open == Open::MayHaveHappened => {
                End::Maybe { part }
            }
            _ => End::Void,
        };
        lag.end(tag, end);
        let bytes_max = self.bytes_max;
        match lag.advance(&mut *self.shelf, bytes_max) {
            Ok(()) if lag.bytes() + self.shelf.shelf_bytes() <= bytes_max => Ok(()),
            Ok(()) | Err(Stuck::Exhausted) => {
                self.lag = None;
                Err(Stop::Undecided(too_large(None, bytes_max)))
            }
            Err(Stuck::Dead { tag, ret, part }) => {
                let sentence = no_order(&self.shelf.text(tag), ret);
                Err(Stop::Violation { key: self.names[part as usize].clone(), sentence })
            }
        }
    }
}

impl Judge for Stream {
    fn invoke(&mut self, slot: usize, at: At<'_>, symbols: &Symbols) -> Result<(), Stop> {
        // What cannot be decided any more is still read: it may be no history of this object.
        let tag = self.lag.as_mut().map_or(0, Lag::invoke);
        let part = self.read(tag, at, None, symbols)?;
        if slot >= self.acting.len() {
            self.acting.resize(slot + 1, None);
        }
        self.acting[slot] = Some((tag, part));
        Ok(())
    }

    fn complete(
        &mut self,
        slot: usize,
        at: At<'_>,
        end: At<'_>,
        symbols: &Symbols,
    ) -> Result<(), Stop> {
        let Some((tag, maybe)) = self.acting.get_mut(slot).and_then(Option::take) else {
            return Ok(());
        };
        let kind = end.event.kind;
        let part =
            if kind == EventType::Info { maybe } else { self.read(tag, at, Some(end), symbols)? };
        self.end(tag, kind, part, end.index as u32)
    }

    fn finish(&mut self) -> Result<(), Stop> {
        for slot in 0..self.acting.len() {
            if let Some((tag, maybe)) = self.acting[slot].take() {
                self.end(tag, EventType::Info, maybe, 0)?;
            }
        }
        Ok(())
    }

    fn bytes(&self) -> u64 {
        let acting = self.acting.capacity() * size_of::<Option<Acting>>();
        let lag = self.lag.as_ref().map_or(0, |lag| lag.bytes() + self.shelf.shelf_bytes());
        lag + acting as u64
    }
}

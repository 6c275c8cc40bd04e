//! Events as maps, in EDN or JSON: a vector or a list of them, or one after another.
//!
//! ```text
//!   [{:process 4, :type :invoke, :f :cas, :value [1 2]} ...]
//!   #jepsen.history.Op{:index 0, :type :info, :process :nemesis, :f :start, :value nil} ...
//!   [{"type":"invoke","f":"txn","value":[["w","x",2]],"process":0,"index":1}, ...]
//! ```
//!
//! Fields that no rule needs are noted, and a field that is nil is skipped. An `error` that is no
//! word is kept as its JSON text. The first event of a client says whether the maps are events,
//! whole operations as in `pieces.rs`, or Porcupine's calls and returns.

use super::calls::Calls;
use super::draft::{At, Draft, Extra};
use super::interval::{piece_of_completion, piece_of_interval};
use super::line_numbers::LineNumbers;
use super::names::Names;
use super::pieces::Pieces;
use super::rules::Rules;
use crate::history::assumptions::{INPUT_NAMES, OUTPUT_NAMES, is_operand};
use crate::history::edn::{Bracket, Dialect, Fallible, Fault, Forms, Place, Token};
use crate::history::fields::FieldPolicy;
use crate::history::jsonl::ahead::Ahead;
use crate::history::jsonl::fast::{self, Values};
use crate::history::jsonl::order::Order;
use crate::history::nil::{self, NilAnswer};
use crate::history::outcome::is_outcome_field;
use crate::history::{Datum, Event, EventType, Process};
use std::io::BufRead;

#[derive(Debug)]
pub(super) struct MapEvents<R> {
    forms: Forms<Ahead<R>>,
    draft: Draft,
    spare: String,
    within: Within,
    maps: Maps,
    /// Whether fields have other names than ours, so that nothing is plain.
    pub(super) loosely: bool,
    order: Order,
    plain_edn: fast::edn::Maps,
    /// The value of the last plain event in EDN.
    value_json: Vec<u8>,
    pieces: Pieces,
    /// The fields of the first map that hold lists of maps: it may only wrap the history.
    lists: Vec<String>,
    pub(super) rules: Rules,
}

/// What a map is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Maps {
    /// No event of a client was seen.
    Unknown,
    Events,
    /// All of them were read.
    Pieces,
}

/// What the events stand in.
#[derive(Clone, Copy, Debug)]
enum Within {
    /// The first token is still to come.
    Beginning,
    Nothing,
    Collection(Bracket),
}

/// How a field was named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Named {
    Exactly,
    Loosely,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    Type,
    Process,
    F,
    Time,
    Index,
    Value,
    Key,
    Node,
    Error,
    Final,
    Independent,
    NilMeans,
    /// Of operations in one piece; see [`Extra`].
    Start,
    End,
    Input,
    Output,
    Client,
    Operation,
    Other,
}

/// Where the text of this field belongs, if it is one of those.
fn slot(extra: &mut Extra, field: Field) -> Option<&mut Option<String>> {
    Some(match field {
        Field::Start => &mut extra.start,
        Field::End => &mut extra.end,
        Field::Input => &mut extra.input,
        Field::Output => &mut extra.output,
        Field::Client => &mut extra.client,
        Field::Operation => &mut extra.operation,
        _ => return None,
    })
}

impl Field {
    /// The field of a name as this program, Jepsen and elle-cli write it.
    fn exactly(name: &[u8]) -> Self {
        match name {
            b"type" => Self::Type,
            b"process" => Self::Process,
            b"f" => Self::F,
            b"time" => Self::Time,
            b"index" => Self::Index,
            b"value" => Self::Value,
            b"key" => Self::Key,
            b"node" => Self::Node,
            b"error" => Self::Error,
            b"final?" => Self::Final,
            b"independent?" => Self::Independent,
            b"nil-means" => Self::NilMeans,
            _ => Self::Other,
        }
    }

    /// The field of a name as others write it: `ClientId`, `start_time`.
    fn loosely(name: &[u8]) -> Self {
        const NAME_BYTES_MAX: usize = 16;
        if name.len() > NAME_BYTES_MAX {
            return Self::Other;
        }
        // Every event may have such a field, so nothing is allocated for it.
        let (mut plain, mut length) = ([0; NAME_BYTES_MAX], 0);
        for byte in name.iter().filter(|byte| byte.is_ascii_alphanumeric()) {
            plain[length] = byte.to_ascii_lowercase();
            length += 1;
        }
        match &plain[..length] {
            b"start" | b"call" | b"begin" | b"starttime" | b"calltime" | b"startns" => Self::Start,
            b"end" | b"return" | b"finish" | b"endtime" | b"returntime" | b"endns" => Self::End,
            plain if INPUT_NAMES.contains(&plain) => Self::Input,
            plain if OUTPUT_NAMES.contains(&plain) => Self::Output,
            b"client" | b"clientid" | b"thread" => Self::Client,
            b"op" | b"operation" | b"function" => Self::Operation,
            // `:op-index` is no `opindex`, but nobody has `TYPE` for anything but the type.
            plain if length == name.len() => Self::exactly(plain),
            _ => Self::Other,
        }
    }
}

impl<R: BufRead> MapEvents<R> {
    pub(super) fn new(reader: Ahead<R>, dialect: Dialect, rules: Rules) -> Self {
        let forms = Forms::new(reader, dialect);
        let (draft, spare) = (Draft::new(), String::new());
        let (within, maps, pieces) = (Within::Beginning, Maps::Unknown, Pieces::default());
        Self {
            forms,
            draft,
            spare,
            within,
            maps,
            loosely: false,
            order: Order::default(),
            plain_edn: fast::edn::Maps::default(),
            value_json: Vec::new(),
            pieces,
            lists: Vec::new(),
            rules,
        }
    }

    pub(super) fn next_event(&mut self) -> Fallible<Option<Event>> {
        if self.maps == Maps::Pieces {
            return self.pieces.next_event(&mut self.draft, &mut self.rules);
        }
        if self.maps == Maps::Unknown {
            let first =
                self.next_map().and_then(|found| if found { self.first() } else { Ok(None) });
            return first.map_err(|fault| match self.envelope_hint() {
                Some(hint) => fault.and(&hint),
                None => fault,
            });
        }
        if !self.next_map()? {
            return Ok(None);
        }
        self.note_operands();
        self.rules.admit(&self.draft).map(Some)
    }

    fn note_operands(&mut self) {
        let Self { draft, rules, .. } = self;
        let (Some(extra), Some(kind)) = (&draft.extra, draft.kind) else { return };
        if draft.process.is_some_and(|it| it.is == Process::NEMESIS) {
            return;
        }
        for (name, text) in extra.operands.iter().filter(|it| is_operand(it.0.as_bytes())) {
            let (f, value) = (
                draft.f.map_or("txn", |f| rules.symbols.text(f)),
                draft.value_json(&rules.symbols),
            );
            let found = Datum::from_json_text(text).to_json();
            rules.assumptions.note_beside_value(kind.is, f, &value, name, found);
        }
    }

    /// What to do if the first map is no event because it wraps the history.
    fn envelope_hint(&self) -> Option<String> {
        let last =
            self.lists.last().filter(|_| self.rules.count() == 0 && self.pieces.is_empty())?;
        let how = match self.forms.dialect() {
            Dialect::Json => format!(", as in: jq '.\"{last}\"' FILE | tribunal check -"),
            Dialect::Edn => String::new(),
        };
        let fields = self.lists.join(" or ");
        Some(format!("if the history is the list in the field {fields}, pass only that list{how}"))
    }

    /// Remembers a field if the value that begins with this token is a list of maps. The hint puts
    /// the name into a shell command, so a name that is long or needs escaping is left out.
    fn note_list(&mut self, name: String, token: Token) {
        const NAMED_MAX: usize = 5;
        const NAME_BYTES_MAX: usize = 32;
        const TOTAL_BYTES_MAX: usize = 64;
        let total_bytes = self.lists.iter().map(String::len).sum::<usize>() + name.len();
        let inside = self.forms.at_hand().get(1..).unwrap_or_default().trim_ascii_start();
        if matches!(token, Token::Open(Bracket::Vector | Bracket::List))
            && matches!(inside, [b'{' | b'#', ..])
            && self.lists.len() < NAMED_MAX
            && name.len() <= NAME_BYTES_MAX
            && total_bytes <= TOTAL_BYTES_MAX
            && name.escape_debug().eq(name.chars())
        {
            self.lists.push(name);
        }
    }

    pub(super) fn set_field_policy(&mut self, policy: &FieldPolicy) {
        self.rules.fields.clone_from(policy);
        self.forms.keeps_large_integers = policy.is_verbatim;
    }

    /// What the last event means by nil, if that is its value.
    pub(super) fn nil_answer(&self) -> NilAnswer {
        self.draft.nil.unwrap_or(NilAnswer::Empty)
    }

    /// Appends the events that are known already, as far as they follow the rules, and their lines.
    pub(super) fn take_known(&mut self, events: &mut Vec<Event>, lines: &mut LineNumbers) {
        if self.maps != Maps::Events || self.loosely {
            return;
        }
        loop {
            let Some(Place { line, .. }) = self.forms.begin() else { return };
            let offset_bytes = self.forms.start_bytes() as u64;
            let Some(mut known) = self.forms.reader_mut().known(offset_bytes) else { return };
            let taken = self.rules.admit_known(&mut known, events);
            let (length, all) = (known.bytes(taken), taken == known.len());
            lines.append(line, taken);
            self.forms.pass(length, taken);
            if !all {
                return;
            }
        }
    }

    /// Says what the maps are, unless this one is of the nemesis.
    fn first(&mut self) -> Fallible<Option<Event>> {
        let draft = &mut self.draft;
        let kind = draft.kind.map(|kind| kind.is);
        let of_nemesis = draft.process.is_some_and(|process| process.is == Process::NEMESIS);
        let event = of_nemesis || draft.time_ns.is_some() || kind == Some(EventType::Invoke);
        if !event && draft.extra.as_ref().is_some_and(|extra| extra.start.is_some()) {
            self.maps = Maps::Pieces;
            loop {
                self.pieces.push(piece_of_interval(&mut self.draft, &mut self.rules)?);
                if !self.next_map()? {
                    break;
                }
            }
            self.pieces.order_by_time(&mut self.rules)?;
            return self.next_event();
        }
        if kind.is_none() && Calls::has_layout(draft) {
            self.maps = Maps::Pieces;
            let mut calls = Calls::default();
            loop {
                calls.add(&mut self.draft, &mut self.pieces, &mut self.rules)?;
                if !self.next_map()? {
                    break;
                }
            }
            calls.finish(&mut self.pieces, &mut self.rules)?;
            self.pieces.order_by_time(&mut self.rules)?;
            return self.next_event();
        }
        if let Some(fault) = draft.extra.as_mut().and_then(|extra| extra.fault.take()) {
            return Err(fault);
        }
        if of_nemesis || matches!(kind, Some(EventType::Invoke) | None) {
            self.maps = if of_nemesis { Maps::Unknown } else { Maps::Events };
            self.note_operands();
            return self.rules.admit(&self.draft).map(Some);
        }
        // A completion that nothing was before: either all are, or this one is too much.
        let alone = self.rules.nothing_open(&self.draft);
        self.maps = Maps::Events;
        loop {
            if self.draft.kind.is_some_and(|kind| kind.is == EventType::Invoke) {
                return Err(alone);
            }
            self.note_operands();
            self.pieces.push(piece_of_completion(&self.draft, &mut self.rules)?);
            if !self.next_map()? {
                break;
            }
        }
        self.maps = Maps::Pieces;
        self.pieces.order_by_file(&mut self.rules)?;
        self.next_event()
    }

    /// Reads the next map into the draft; whether there was one.
    fn next_map(&mut self) -> Fallible<bool> {
        let mut token = self.forms.next()?;
        if matches!(self.within, Within::Beginning) {
            self.within = Within::Nothing;
            match token {
                Token::Open(bracket @ (Bracket::Vector | Bracket::List)) => {
                    self.within = Within::Collection(bracket);
                    token = self.forms.next()?;
                }
                Token::End => {
                    let problem = "expected events, found an empty file";
                    return Err(Fault::wrong(Place { line: 1, column: 1 }, problem));
                }
                _ => {}
            }
        }
        match (self.within, token) {
            (_, Token::Open(Bracket::Map)) => match self.map() {
                Err(fault) if self.forms.at_end() => Err(fault.and("the file is truncated here")),
                read => read.map(|()| true),
            },
            (Within::Collection(bracket), token) if token == bracket.close() => {
                self.close().map(|()| false)
            }
            (Within::Nothing, Token::End) => Ok(false),
            (Within::Collection(_), Token::End) => {
                let expected = "expected another event or the end of the history";
                Err(self.forms.unexpected(expected).and("the file is truncated here"))
            }
            _ => Err(self.forms.unexpected("expected an event as a map")),
        }
    }

    fn close(&mut self) -> Fallible<()> {
        if self.rules.count() == 0 && self.pieces.is_empty() {
            let problem = "expected events, found an empty history";
            return Err(Fault::wrong(self.forms.place(), problem));
        }
        match self.forms.next()? {
            Token::End => Ok(()),
            _ => Err(self.forms.unexpected("expected nothing after the history")),
        }
    }

    /// The map behind its opening brace.
    fn map(&mut self) -> Fallible<()> {
        self.draft.begin(self.forms.place());
        let plain = self.maps == Maps::Events && !self.loosely;
        if plain && self.plain_event().is_some() {
            return Ok(());
        }
        let (mut exact, mut loose) = (0u32, 0u32);
        loop {
            let token = self.forms.next()?;
            if token == Token::Close(b'}') {
                return Ok(());
            }
            let (mut field, named) = self.field(token)?;
            let bit = if field == Field::Other { 0 } else { 1 << field as u16 };
            match named {
                Named::Exactly if exact & bit != 0 => {
                    return Err(self.forms.unexpected("expected each field once"));
                }
                Named::Exactly => exact |= bit,
                // What has the right name counts.
                Named::Loosely if (exact | loose) & bit != 0 => field = Field::Other,
                Named::Loosely => {
                    loose |= bit;
                    self.loosely |= bit != 0 && field as u16 <= Field::Error as u16;
                }
            }
            let other = self.other_field(field, token);
            let is_of_operations = field != Field::Other && field as u16 >= Field::Start as u16;
            let operand = (is_of_operations && self.maps != Maps::Pieces)
                .then(|| self.forms.name(token).map(str::to_owned))
                .transpose()?;
            let may_wrap = self.maps == Maps::Unknown && field != Field::Value;
            let name = if may_wrap { self.forms.plain_name(token) } else { None };
            let name = name.map(|name| String::from_utf8_lossy(name).into_owned());
            let token = self.forms.value_of_key()?;
            if let Some(name) = name {
                self.note_list(name, token);
            }
            if let Some(name) = other {
                let text = self.text_of_other_field(&name, token)?;
                self.draft.extra.get_or_insert_default().others.push((name, text));
            } else if field == Field::Other {
                self.forms.skip(token)?;
            } else if !self.forms.is_nil(token) {
                self.take(field, token)?;
                if let (Some(name), Some(extra)) = (operand, &mut self.draft.extra) {
                    let text = slot(extra, field).and_then(|it| it.clone());
                    extra.operands.extend(text.map(|text| (name, text)));
                }
            }
        }
    }

    /// Nothing for what no model reads, since a collection may be a stack trace in any syntax.
    fn text_of_other_field(&mut self, name: &str, token: Token) -> Fallible<Option<String>> {
        let mut text = String::new();
        let fields = &self.rules.fields;
        if fields.is_verbatim
            || fields.is_declared(name)
            || self.maps != Maps::Events && is_outcome_field(name)
        {
            return self.forms.json(token, &mut text).map(|()| Some(text));
        }
        if matches!(token, Token::Number | Token::Keyword | Token::Symbol | Token::Str { .. }) {
            return Ok(self.forms.json(token, &mut text).ok().map(|()| text));
        }
        self.forms.skip(token).map(|()| None)
    }

    /// The name of this key, if no rule needs its field.
    fn other_field(&self, field: Field, key: Token) -> Option<String> {
        let is_name = matches!(key, Token::Keyword | Token::Str { .. });
        if field != Field::Other || !is_name {
            return None;
        }
        let name = std::str::from_utf8(self.forms.plain_name(key)?).ok()?;
        Some(name.to_owned())
    }

    /// Takes an event that is written plainly, and known before or whole in the window.
    fn plain_event(&mut self) -> Option<()> {
        let Self { forms, draft, rules, order, plain_edn, value_json, .. } = self;
        let Rules { symbols, names, .. } = rules;
        let (offset_bytes, bytes_max) = (forms.start_bytes() as u64, forms.at_hand().len());
        let length = if forms.dialect() == Dialect::Edn {
            let event = plain_edn.event(forms.at_hand(), symbols, value_json)?;
            draft.take(&event, value_json, names)?
        } else if let Some((event, text)) =
            forms.reader_mut().event(offset_bytes, bytes_max, symbols)
        {
            draft.take(&event, event.value_text(text), names)?
        } else {
            let text = forms.at_hand();
            let event = fast::event(text, Values::Canonical, order, symbols)?;
            draft.take(&event, event.value_text(text), names)?
        };
        forms.extend(length);
        Some(())
    }

    fn field(&mut self, token: Token) -> Fallible<(Field, Named)> {
        match token {
            Token::Keyword | Token::Str { .. } => {}
            _ if self.forms.dialect() == Dialect::Json => {
                return Err(self.forms.unexpected("expected a key in quotes"));
            }
            _ => return self.forms.skip(token).map(|()| (Field::Other, Named::Exactly)),
        }
        let of = |name: &[u8]| match Field::exactly(name) {
            Field::Other => (Field::loosely(name), Named::Loosely),
            field => (field, Named::Exactly),
        };
        match self.forms.plain_name(token) {
            Some(name) => Ok(of(name)),
            None => self.forms.name(token).map(|name| of(name.as_bytes())),
        }
    }

    fn take(&mut self, field: Field, token: Token) -> Fallible<()> {
        let Self { forms, draft, spare, rules, maps, .. } = self;
        let place = forms.place();
        match field {
            Field::Type => match kind(forms, token) {
                Ok(is) => draft.kind = Some(At { is, place }),
                Err(fault) if *maps != Maps::Events && forms.plain_name(token).is_some() => {
                    let extra = draft.extra.get_or_insert_default();
                    extra.fault = Some(fault);
                    let mut text = String::new();
                    forms.json(token, &mut text)?;
                    extra.operation.get_or_insert(text);
                }
                Err(fault) => return Err(fault),
            },
            Field::Process => {
                let is = process(forms, token, &mut rules.names)?;
                draft.process = Some(At { is, place });
            }
            Field::F => draft.f = Some(rules.symbols.intern(word(forms, token, "expected an f")?)),
            Field::Time => draft.time_ns = time_ns(forms, token)?.map(|is| At { is, place }),
            Field::Index => {
                let index = whole(forms, token).and_then(|index| u64::try_from(index).ok());
                let is = index.ok_or_else(|| forms.unexpected("expected an index"))?;
                draft.index = Some(At { is, place });
            }
            Field::Value => {
                draft.value = At { is: forms.shape(token, &mut draft.value_text)?, place };
            }
            Field::Key => {
                spare.clear();
                forms.json(token, spare)?;
                draft.key = Some(rules.symbols.intern(spare));
            }
            Field::Node | Field::Error => {
                spare.clear();
                match token {
                    Token::Keyword | Token::Str { .. } => spare.push_str(forms.name(token)?),
                    _ => forms.json(token, spare)?,
                }
                let symbol = Some(rules.symbols.intern(spare));
                if field == Field::Node { draft.node = symbol } else { draft.error = symbol }
            }
            Field::Final | Field::Independent => {
                spare.clear();
                forms.json(token, spare)?;
                let mark = if field == Field::Final {
                    &mut draft.is_final
                } else {
                    &mut draft.is_independent
                };
                *mark = spare == "true";
            }
            Field::NilMeans => {
                spare.clear();
                forms.json(token, spare)?;
                let meaning = NilAnswer::from_json(spare);
                draft.nil = Some(meaning.ok_or_else(|| forms.unexpected(nil::EXPECTED))?);
            }
            Field::Start
            | Field::End
            | Field::Input
            | Field::Output
            | Field::Client
            | Field::Operation => {
                let mut text = String::new();
                forms.json(token, &mut text)?;
                if let Some(slot) = slot(draft.extra.get_or_insert_default(), field) {
                    *slot = Some(text);
                }
            }
            Field::Other => unreachable!("other fields are skipped"),
        }
        Ok(())
    }
}

/// A keyword, or in JSON a string.
pub(super) fn word<'a, R: BufRead>(
    forms: &'a mut Forms<R>,
    token: Token,
    expected: &str,
) -> Fallible<&'a str> {
    if !matches!(token, Token::Keyword | Token::Symbol | Token::Str { .. }) {
        return Err(forms.unexpected(expected));
    }
    forms.name(token)
}

pub(super) fn kind<R: BufRead>(forms: &Forms<R>, token: Token) -> Fallible<EventType> {
    let kinds = [EventType::Invoke, EventType::Ok, EventType::Fail, EventType::Info];
    let named = |name: &[u8]| {
        let name = name.trim_ascii();
        let is = |kind: &EventType| name.eq_ignore_ascii_case(kind.as_str().as_bytes());
        kinds.into_iter().find(is)
    };
    forms
        .plain_name(token)
        .and_then(named)
        .ok_or_else(|| forms.unexpected("expected the type invoke, ok, fail or info"))
}

pub(super) fn process<R: BufRead>(
    forms: &mut Forms<R>,
    token: Token,
    names: &mut Names,
) -> Fallible<Process> {
    let process = match whole(forms, token) {
        Some(..0) => None,
        Some(number) => match u32::try_from(number) {
            Ok(number) => names.number(number),
            // The id of a thread is a name.
            Err(_) => names.name(&number.to_string()),
        },
        None => match token {
            // A bare word in JSON is no value.
            Token::Symbol if forms.dialect() == Dialect::Json => None,
            Token::Keyword | Token::Symbol | Token::Str { .. } => match forms.name(token)?.trim() {
                "" => None,
                name if name.eq_ignore_ascii_case("nemesis") => Some(Process::NEMESIS),
                name => names.name(name),
            },
            _ => None,
        },
    };
    process.ok_or_else(|| forms.unexpected("expected a process: a number, a name, or nemesis"))
}

/// A whole number, also as tools write it that know only text or only fractions: `"3"`, `3.0`.
fn whole<R: BufRead>(forms: &Forms<R>, token: Token) -> Option<i128> {
    if let Some(number) = forms.small_number() {
        return Some(number.into());
    }
    let text = match token {
        Token::Number => forms.text(),
        Token::Str { .. } => forms.plain_name(token)?,
        _ => return None,
    };
    let text = std::str::from_utf8(text).ok()?.trim_ascii();
    let (whole, zeros) = text.split_once('.').unwrap_or((text, ""));
    let plain = whole.strip_prefix('-').unwrap_or(whole).bytes().all(|byte| byte.is_ascii_digit());
    if plain && zeros.bytes().all(|byte| byte == b'0') { whole.parse().ok() } else { None }
}

/// Jepsen writes -1 for an event that was made without a clock.
fn time_ns<R: BufRead>(forms: &Forms<R>, token: Token) -> Fallible<Option<u64>> {
    match whole(forms, token) {
        Some(-1) => Ok(None),
        Some(time_ns) if let Ok(time_ns) = u64::try_from(time_ns) => Ok(Some(time_ns)),
        _ => Err(forms.unexpected("expected a time in integer nanoseconds")),
    }
}

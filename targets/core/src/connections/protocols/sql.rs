//! Names SQL statements by verb and table, and follows the transactions of a session.

use super::message::{Class, Request, SQL_VERBS, TEXT_BYTES_MAX, UNNAMED};
use super::message::{extend_text, hash, words};
use std::collections::BTreeMap;

const PREPARED_MAX: usize = 1024;
/// The name of a prepared statement whose text was not seen.
const EXECUTE: &str = "EXECUTE";
const HANDSHAKES: [&str; 4] = ["DEALLOCATE", "DISCARD", "SET", "SHOW"];
const WRITES: [&str; 5] = ["INSERT", "UPDATE", "DELETE", "MERGE", "REPLACE"];
/// Any other word before a parenthesis is taken for a function that may write. A word that is
/// missing here only costs further steps.
const KEYWORDS_AND_PURE_FUNCTIONS: [&str; 24] = [
    "ALL", "AND", "ANY", "ARRAY", "AS", "AVG", "CAST", "COALESCE", "COUNT", "EXISTS", "FROM", "IN",
    "JOIN", "LOWER", "MAX", "MIN", "NOT", "NOW", "ON", "OR", "OVER", "SELECT", "SUM", "WHERE",
];

#[derive(Clone, Default)]
struct Statement {
    verb: String,
    name: String,
    fingerprint: u64,
    /// False only for a `SELECT` that calls no unknown function.
    may_write: bool,
}

/// The words and the punctuation of some SQL. Literals may be secret, so they are left out.
fn tokens(mut sql: &str, has_escapes: bool) -> Vec<&str> {
    let (mut tokens, is_of_word) =
        (Vec::new(), |c: char| c.is_alphanumeric() || "_.\"`".contains(c));
    while let Some(first) = sql.chars().next() {
        let through =
            |from: usize, end: &str| sql[from..].find(end).map(|at| from + at + end.len());
        let tag = sql.strip_prefix('$').map(|it| it.trim_start_matches(char::is_alphabetic));
        let (length, is_token) = match first {
            '-' if sql.starts_with("--") => (through(2, "\n"), false),
            '/' if sql.starts_with("/*") => (through(2, "*/"), false),
            '\'' => (string_length(sql, has_escapes || tokens.last() == Some(&"E")), false),
            _ if let Some(rest) = tag.and_then(|it| it.strip_prefix('$')) => {
                let tag = &sql[..sql.len() - rest.len()];
                (through(tag.len(), tag), false)
            }
            _ if is_of_word(first) => (sql.find(|c| !is_of_word(c)), !first.is_ascii_digit()),
            _ => (Some(first.len_utf8()), "();".contains(first)),
        };
        let token;
        (token, sql) = sql.split_at(length.unwrap_or(sql.len()));
        tokens.extend(is_token.then_some(token));
    }
    tokens
}

fn string_length(sql: &str, has_escapes: bool) -> Option<usize> {
    let mut is_escaped = false;
    let end = sql.bytes().skip(1).position(|byte| {
        let is_end = byte == b'\'' && !is_escaped;
        is_escaped = has_escapes && byte == b'\\' && !is_escaped;
        is_end
    });
    Some(end? + 2)
}

impl Statement {
    fn parse(tokens: &[&str]) -> Option<Self> {
        let upper = Vec::from_iter(tokens.iter().map(|it| it.to_ascii_uppercase()));
        let is_word = |at: usize| tokens.get(at).is_some_and(|it| !["(", ")"].contains(it));
        let mut start = (0..tokens.len()).find(|at| is_word(*at))?;
        // MariaDB's way to give one statement its own settings.
        if upper[start] == "SET" && upper.get(start + 1).is_some_and(|it| it == "STATEMENT") {
            let end_of_settings = upper.iter().position(|it| it == "FOR")?;
            start = (end_of_settings + 1..tokens.len()).find(|at| is_word(*at))?;
        }
        if upper[start] == "WITH" {
            let is_write = |at: &usize| !is_word(at - 1) && WRITES[..4].contains(&&*upper[*at]);
            start = (start + 1..tokens.len()).find(is_write).unwrap_or(start);
        }
        let is_followed_by = |word: &str| upper.get(start + 1).is_some_and(|it| it == word);
        let verb = match &*upper[start] {
            // Each phase of a two-phase commit is a call of its own.
            verb @ ("COMMIT" | "ROLLBACK") if is_followed_by("PREPARED") => {
                return Some(Self::of_two_phase_commit(verb, "PREPARED"));
            }
            "PREPARE" if is_followed_by("TRANSACTION") => {
                return Some(Self::of_two_phase_commit("PREPARE", "TRANSACTION"));
            }
            "WITH" => "SELECT",
            "START" => "BEGIN",
            "END" => "COMMIT",
            "ABORT" => "ROLLBACK",
            "ROLLBACK" if upper.iter().any(|it| it == "TO") => "SAVEPOINT",
            verb => verb,
        };
        let after =
            |word: &str| (start + 1..tokens.len()).find(|at| upper[at - 1] == word && is_word(*at));
        let function = || {
            (start + 1..tokens.len()).find(|at| is_word(*at) && tokens.get(at + 1) == Some(&"("))
        };
        let object = match verb {
            "SELECT" | "DELETE" => Some(after("FROM").or_else(function)),
            "INSERT" | "MERGE" | "REPLACE" => Some(after("INTO")),
            "UPDATE" | "CALL" | "COPY" => Some(after(verb)),
            _ => None,
        };
        let calls_function = upper.windows(2).enumerate().any(|(at, pair)| {
            is_word(at) && pair[1] == "(" && !KEYWORDS_AND_PURE_FUNCTIONS.contains(&&*pair[0])
        });
        let may_write = verb != "SELECT" || calls_function || upper.iter().any(|it| it == "INTO");
        let object = object.map(|at| at.map_or("value", |at| tokens[at]).replace(['"', '`'], ""));
        let words =
            Vec::from_iter(upper.iter().filter(|it| !it.contains(|c: char| c.is_ascii_digit())));
        let name = object.map_or_else(|| verb.replace(['"', '`'], ""), |it| format!("{verb} {it}"));
        Some(Self { verb: verb.to_owned(), fingerprint: hash((&name, words)), name, may_write })
    }

    fn of_two_phase_commit(verb: &str, second_word: &str) -> Self {
        let name = format!("{verb} {second_word}");
        Self { verb: verb.to_owned(), fingerprint: hash(&name), name, may_write: true }
    }

    /// A request that is no SQL, or whose text was not seen.
    fn opaque(name: &str, text: &[u8]) -> Self {
        Self { verb: name.into(), name: name.into(), fingerprint: hash(text), may_write: true }
    }

    fn is_write(&self) -> bool {
        WRITES.contains(&&*self.verb)
    }
}

/// Collects the statements of each request.
#[derive(Default)]
pub(super) struct Session {
    /// Whether a backslash escapes a quote in every string.
    pub(super) has_escapes: bool,
    /// Whether a procedure may commit the caller's transaction. If it then opens another one, the
    /// server's status does not show that.
    pub(super) can_procedures_commit: bool,
    prepared: BTreeMap<Vec<u8>, (Vec<u8>, Option<Statement>)>,
    is_in_transaction: bool,
    /// The first write of the transaction, or else its first statement.
    subject: Option<Statement>,
    pub(super) has_opening: bool,
    /// Whether the transaction may have changed data.
    may_have_written: bool,
    previous: u64,
    /// The request so far, and the rank of the statement that has named it.
    request: Request,
    rank: u8,
}

impl Session {
    fn parse(&mut self, sql: &[u8]) -> Vec<Statement> {
        let text = String::from_utf8_lossy(sql);
        let tokens = tokens(&text, self.has_escapes);
        let statements = Vec::from_iter(tokens.split(|it| *it == ";").filter_map(Statement::parse));
        let first = tokens.first().unwrap_or(&"");
        let former_name = SQL_VERBS.into_iter().find(|it| it.eq_ignore_ascii_case(first));
        self.request.former_name.get_or_insert(former_name.unwrap_or(UNNAMED));
        self.add_text(sql);
        statements
    }

    pub(super) fn add_text(&mut self, text: &[u8]) {
        extend_text(&mut self.request.text, text);
    }

    pub(super) fn query(&mut self, sql: &[u8]) {
        self.parse(sql).into_iter().for_each(|it| self.run(it));
    }

    pub(super) fn prepare(&mut self, id: &[u8], sql: &[u8]) {
        if self.prepared.len() >= PREPARED_MAX {
            self.prepared.pop_first();
        }
        let statement = self.parse(sql).into_iter().next();
        self.prepared
            .insert(id.to_vec(), (sql[..sql.len().min(TEXT_BYTES_MAX)].to_vec(), statement));
    }

    /// Gives a statement the id that the server has chosen, or forgets it.
    pub(super) fn rename(&mut self, id: &[u8], new: Option<&[u8]>) {
        let statement = self.prepared.remove(id);
        self.prepared.extend(new.map(<[u8]>::to_vec).zip(statement));
    }

    pub(super) fn execute(&mut self, id: &[u8]) {
        let unknown = || Statement::opaque(EXECUTE, id);
        let (sql, statement) =
            self.prepared.get(id).cloned().unwrap_or_else(|| (Vec::new(), Some(unknown())));
        if *self.request.former_name.get_or_insert(EXECUTE) == EXECUTE {
            self.add_text(&sql);
        }
        statement.into_iter().for_each(|it| self.run(it));
    }

    /// Adds a command of the protocol that has no SQL text.
    pub(super) fn run_command(&mut self, name: &str, body: &[u8]) {
        self.add_text(body);
        self.run(Statement::opaque(name, &words(body).concat()));
    }

    /// The server knows better, as after an error or without autocommit.
    pub(super) fn set_in_transaction(&mut self, is_in_transaction: bool) {
        self.is_in_transaction = is_in_transaction;
        if !is_in_transaction {
            (self.subject, self.has_opening, self.may_have_written) = (None, false, false);
        }
    }

    /// A request is named after its statement of the highest rank.
    fn run(&mut self, statement: Statement) {
        let Statement { verb, mut name, mut fingerprint, mut may_write } = statement.clone();
        let is_first_phase = name == "PREPARE TRANSACTION";
        let (rank, class) = match (&*name, &self.subject) {
            ("COMMIT", Some(subject)) => {
                (name, fingerprint) = (format!("COMMIT of {}", subject.name), self.previous);
                may_write = self.may_have_written;
                (6, Class::Call)
            }
            ("BEGIN" | "COMMIT" | "ROLLBACK" | "SAVEPOINT" | "RELEASE", _) => (2, Class::Boundary),
            // Even these may commit an open transaction, as `SET autocommit = 1` does.
            (name, Some(_)) if HANDSHAKES.contains(&name) => (1, Class::InTransaction),
            (name, None) if HANDSHAKES.contains(&name) => (1, Class::Handshake),
            _ if !self.is_in_transaction => (5, Class::Call),
            (_, subject) => {
                self.may_have_written |= may_write;
                if subject.as_ref().is_none_or(|it| !it.is_write() && statement.is_write()) {
                    self.subject = Some(statement);
                }
                self.previous = fingerprint;
                let is_first = !std::mem::replace(&mut self.has_opening, true);
                name += if is_first { " (first in a transaction)" } else { " (in a transaction)" };
                let may_run_procedure = verb == "CALL" || verb == EXECUTE;
                match is_first {
                    _ if may_run_procedure && self.can_procedures_commit => (5, Class::Call),
                    true => (4, Class::Opening),
                    false => (3, Class::InTransaction),
                }
            }
        };
        if ["BEGIN", "COMMIT", "ROLLBACK"].contains(&&*verb) || is_first_phase {
            self.set_in_transaction(verb == "BEGIN");
        }
        self.request.may_write |= may_write && rank > 2;
        if rank > self.rank {
            (self.rank, self.request.name, self.request.class) = (rank, name, class);
        }
        self.request.fingerprint = hash((self.request.fingerprint, fingerprint));
        if !self.request.verbs.contains(&verb) && self.request.verbs.len() < PREPARED_MAX {
            self.request.verbs.push(verb);
        }
    }

    /// A request that executes nothing is a handshake, with the name `otherwise`.
    pub(super) fn finish_request(&mut self, otherwise: &str) -> Request {
        let (mut request, rank) =
            (std::mem::take(&mut self.request), std::mem::take(&mut self.rank));
        request.name = Request::new(if rank == 0 { otherwise } else { &request.name }, &[]).name;
        request.is_read = request.name.trim_start_matches("COMMIT of ").starts_with("SELECT ");
        request.verbs.extend((rank == 0).then(String::new));
        request.handshake_if(rank == 0)
    }
}

//! Splits SQL text into statements, and gives every parameter a name. So a statement can be cut into clauses, and `?1`
//! is the same value in each of them.

use std::collections::{BTreeSet, HashSet};

use sqlite3_parser::dialect::TokenType::{TK_COMMA, TK_SEMI, TK_VARIABLE};

use crate::errors::{Location, invalid, located, refused};
use crate::limits::Reservation;
use crate::text::{Boundary, Numbering, ParameterCounter, is_word, lex, parameter, words};
use ddb_model::SqlErrorKind::Syntax;
use ddb_model::{Failure, Part};

/// The first words of statements that only enclose others.
const FRAMES: [&str; 7] = ["BEGIN", "START", "COMMIT", "END", "ROLLBACK", "PRAGMA", "SET"];

/// The memory for a parsed statement: a fixed part, copies of its text, and each parameter and name in a list.
const STATEMENT_BYTES: usize = 320;
const TEXT_COPIES: usize = 4;
const NAME_BYTES: usize = 48;

/// One statement of a text.
#[derive(Debug, Default)]
pub(super) struct Piece {
    /// Its text, with named parameters.
    pub(super) text: String,
    /// The line and column of its first character, from 1.
    pub(super) place: (usize, usize),
    /// Whether it only encloses other statements, as BEGIN does.
    pub(super) is_frame: bool,
}

/// The parameters of a text.
#[derive(Debug, Default)]
pub(crate) struct Names {
    /// The names without the sign before them.
    pub(crate) used: BTreeSet<String>,
    /// Whether there is a `?` without a number.
    pub(super) has_unnumbered: bool,
    /// The highest number, and whether any parameter has none, or 0.
    pub(super) highest: usize,
    pub(super) has_names: bool,
}

/// What one pass over a text finds.
#[derive(Debug, Default)]
pub(super) struct Split {
    pub(super) pieces: Vec<Piece>,
    pub(super) parameters: Names,
    /// As `words::spelled`.
    pub(super) words: HashSet<String>,
}

/// The statements of `text`. It reserves the memory that they need once they are parsed.
///
/// # Errors
/// `bad_sql` if the text cannot be split into tokens; the budget is used up.
pub(super) fn split(text: &str, memory: &mut Reservation) -> Result<Split, Failure> {
    let Split { mut pieces, parameters: mut names, mut words } = Split::default();
    let mut places = Places { text, at: 0, place: (1, 1) };
    if let Some(at) = text.find('\0') {
        // SQLite would ignore the rest, which may be a condition.
        return Err(located(invalid(Syntax, "it contains a NUL character"), Location::Token(places.at(at)))
            .hint("write char(0), or use a parameter"));
    }
    memory.grow(TEXT_COPIES * text.len())?;
    let (mut current, mut copied, mut previous): (Option<Piece>, usize, _) = (None, 0, TK_SEMI);
    let mut counter = ParameterCounter::new(Numbering::Postgres);
    let mut boundary = Boundary::default();
    for (range, token) in lex(text) {
        let kind = token.map_err(|error| {
            // The message contains a position relative to the rest of the text, which is replaced.
            let said = error.to_string();
            let failure = located(
                invalid(Syntax, said.split(" at ").next().unwrap_or(&said)),
                Location::Token(places.at(range.start)),
            );
            let before = pieces.iter().filter(|piece| !piece.is_frame).count();
            if before > 0 { Part::Statement(before).says(failure) } else { failure }
        })?;
        let (token, is_item) = (&text[range.clone()], std::mem::replace(&mut previous, kind) == TK_COMMA);
        words::add_word(&mut words, token, kind, memory)?;
        if boundary.advance(kind) {
            pieces.extend(current.take());
            continue;
        }
        if current.is_none() {
            memory.grow(STATEMENT_BYTES)?;
            copied = range.start;
            counter = ParameterCounter::new(Numbering::Postgres);
        }
        let piece = current.get_or_insert_with(|| {
            let is_frame = FRAMES.iter().any(|word| word.eq_ignore_ascii_case(token));
            Piece { text: String::new(), place: places.at(range.start), is_frame }
        });
        if kind == TK_VARIABLE || is_item && is_word(token, kind) && !token.eq_ignore_ascii_case("null") {
            memory.grow(NAME_BYTES)?;
        }
        piece.text.push_str(&text[std::mem::replace(&mut copied, range.end)..range.start]);
        if kind == TK_VARIABLE {
            let number = counter.number(token);
            let name = parameter(token, number);
            names.highest = names.highest.max(number.unwrap_or(0));
            names.has_names |= number.is_none_or(|number| number == 0);
            names.has_unnumbered |= token == "?";
            piece.text.push_str(&name);
            names.used.insert(name[1..].into());
            // A word may follow `?` directly, but not a name.
            if text[range.end..]
                .starts_with(|next: char| next.is_alphabetic() || !next.is_ascii() || "_$(:".contains(next))
            {
                piece.text.push(' ');
            }
        } else {
            piece.text.push_str(token);
        }
    }
    pieces.extend(current);
    if names.has_unnumbered && pieces.len() > 1 {
        return Err(refused("\"?\" has no number, and there are several statements", "write ?1, $1 or :name"));
    }
    Ok(Split { pieces, parameters: names, words })
}

/// Finds the lines and columns of rising positions. It reads the text once, however many positions there are.
struct Places<'a> {
    text: &'a str,
    /// The last position, and its line and column.
    at: usize,
    place: (usize, usize),
}

impl Places<'_> {
    fn at(&mut self, at: usize) -> (usize, usize) {
        for byte in &self.text.as_bytes()[self.at..at] {
            match byte {
                b'\n' => self.place = (self.place.0 + 1, 1),
                // The later bytes of a character.
                0x80..=0xbf => {}
                _ => self.place.1 += 1,
            }
        }
        self.at = at;
        self.place
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str) -> Result<(Vec<Piece>, Names), Failure> {
        super::split(text, &mut crate::limits::Budget::default().empty()).map(|split| (split.pieces, split.parameters))
    }

    fn texts(text: &str) -> Vec<String> {
        split(text).unwrap().0.into_iter().map(|piece| piece.text).collect()
    }

    #[test]
    fn statements_end_at_semicolons_that_are_no_text() {
        let text = " ;UPDATE t SET a = ';' -- b;\n, c = \"d;e\";; DELETE FROM t /* ; */ ";
        assert_eq!(texts(text), ["UPDATE t SET a = ';' -- b;\n, c = \"d;e\"", "DELETE FROM t"]);
        let (pieces, _) = split("SELECT 1;\n  DELETE FROM t").unwrap();
        assert_eq!(pieces[1].place, (2, 3));
        let failure = split("SELECT 1;\nSELECT 'a").unwrap_err();
        assert!(failure.message.ends_with("non-terminated literal at line 2 column 8"), "{}", failure.message);
        let places: Vec<(usize, usize)> =
            split("é; a;b\n ü;\r\nc").unwrap().0.iter().map(|piece| piece.place).collect();
        assert_eq!(places, [(1, 1), (1, 4), (1, 6), (3, 1)]);
    }

    /// A search for the place of each statement from the beginning would take minutes.
    #[test]
    fn a_file_of_many_statements_is_read_once() {
        let text = "INSERT INTO t VALUES (1, 'a text of some length, as they are');\n".repeat(30_000);
        assert_eq!(split(&text).unwrap().0.last().unwrap().place, (30_000, 1));
    }

    #[test]
    fn parameters_get_names_that_mean_the_same_everywhere() {
        assert_eq!(texts("SELECT ?, ?5, ?, :a, $2, @b, '?'"), ["SELECT :_p1, :_p5, :_p6, :a, :_p2, @b, '?'"]);
        let (_, names) = split("SELECT $1; SELECT ?1, :a").unwrap();
        assert_eq!(names.used.into_iter().collect::<Vec<_>>(), ["_p1", "a"]);
        assert!(split("SELECT ?; SELECT 1").unwrap_err().hint.unwrap().contains("?1"));
    }
}

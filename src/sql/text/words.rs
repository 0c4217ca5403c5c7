//! Analysis of a query's text for warnings about columns and parameters, without the tables.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use sqlite3_parser::dialect::TokenType::{TK_IN, TK_LP, TK_RP, TK_STRING, TK_VARIABLE};

use super::lexer::{Tokens, is_word, lex, unquote};
use crate::limits::Reservation;
use ddb_model::{Failure, SqlParams, Value};

const BOUNDS: [&str; 5] = ["<", "<=", ">", ">=", "between"];
const EQUALS: [&str; 4] = ["=", "==", "<>", "!="];
/// Words that make a number, or another text, of a text.
const COMPUTES: [&str; 11] = ["+", "-", "*", "/", "%", "|", "||", "->", "->>", "(", "as"];
/// The words that can follow a column in ORDER BY.
const ORDERED: [&str; 10] = ["", ",", ")", ";", "asc", "desc", "nulls", "limit", "rows", "range"];

/// The meaning of an open bracket.
#[derive(Clone, Copy, PartialEq)]
enum Holds {
    Anything,
    Order,
    /// The argument of `min` or `max`.
    Extreme,
}

/// The lower-case names of the columns that the query sorts, uses in `min` or `max`, or compares with a number, without
/// a conversion.
pub(crate) fn sized(tokens: &Tokens<'_>) -> HashSet<String> {
    let word = |at: usize| word(tokens, at);
    let mut open = vec![Holds::Anything];
    let mut found = HashSet::new();
    for at in tokens.indexes().filter(|at| tokens.is_word(*at) || matches!(tokens.kind(*at), TK_LP | TK_RP)) {
        // The words around the name, and around that of its table.
        let before = tokens.qualified_start(at);
        let around = [before.wrapping_sub(1), at, at + 1].map(word);
        let [last, own, next] = around.each_ref().map(|word| &**word);
        match own {
            "(" => open.push(if matches!(last, "min" | "max") { Holds::Extreme } else { Holds::Anything }),
            ")" if open.len() > 1 => drop(open.pop()),
            "by" | "limit" | "union" | "rows" | "range" => {
                if let Some(holds) = open.last_mut() {
                    *holds = if (last, own) == ("order", "by") { Holds::Order } else { Holds::Anything };
                }
            }
            name => {
                let number = |at: usize| tokens.text(at).starts_with(|c: char| c.is_ascii_digit());
                let equals = (EQUALS.contains(&next) && number(at + 2))
                    || (EQUALS.contains(&last) && number(before.wrapping_sub(2)));
                let computes = (COMPUTES.contains(&last) && last != "(") || COMPUTES.contains(&next);
                let bounds = BOUNDS.contains(&last) || BOUNDS.contains(&next);
                let holds = open.last().copied().unwrap_or(Holds::Anything);
                let sorts = holds == Holds::Order && matches!(last, "by" | ",") && ORDERED.contains(&next);
                let extreme = holds == Holds::Extreme && last == "(" && next == ")";
                // Row ids are texts: they equal a number that is written in the same way, and rows are sorted by them
                // as texts.
                let row_id = matches!(name, "id" | "row_id");
                let is_name = name.starts_with(|c: char| c.is_alphabetic() || c == '_');
                if is_name && !computes && (bounds || extreme || (!row_id && (equals || sorts))) {
                    found.insert(name.into());
                }
            }
        }
    }
    found
}

/// The parameters that are alone in IN (…) and are a JSON array, which SQL treats as one text.
pub(crate) fn lists(tokens: &Tokens<'_>, params: &SqlParams) -> Vec<String> {
    let named: HashMap<&str, &Value> = match params {
        SqlParams::Listed(_) => HashMap::new(),
        SqlParams::Named(values) => values.iter().map(|(name, value)| (name.as_str(), value)).collect(),
    };
    let is_list = |&(count, at): &(usize, usize)| {
        let name = &tokens.text(at)[1..];
        let given = match params {
            SqlParams::Listed(values) => values.get(name.parse().unwrap_or(count).wrapping_sub(1)),
            SqlParams::Named(_) => named.get(name).copied(),
        };
        [at.wrapping_sub(2), at.wrapping_sub(1), at + 1].map(|at| tokens.kind(at)) == [TK_IN, TK_LP, TK_RP]
            && matches!(given, Some(Value::Json(text)) if text.starts_with('['))
    };
    let parameters = (1..).zip(tokens.indexes().filter(|at| tokens.kind(*at) == TK_VARIABLE));
    parameters.filter(is_list).map(|(_, at)| tokens.text(at).into()).collect()
}

/// Whether a query calls a function that tells about the last write.
pub(crate) fn ask_for_last_write(tokens: &Tokens<'_>) -> bool {
    tokens.indexes().any(|at| tokens.kind(at + 1) == TK_LP && tokens.is_any(at, &["last_insert_rowid", "changes"]))
}

/// A token in lower case, with a name unquoted; a text is represented by its opening quote.
pub(crate) fn word<'a>(tokens: &Tokens<'a>, at: usize) -> Cow<'a, str> {
    match tokens.kind(at) {
        TK_STRING => "'".into(),
        _ if tokens.is_word(at) => tokens.name(at).to_ascii_lowercase().into(),
        _ => tokens.text(at).into(),
    }
}

/// The names and keywords of a text as written, without quotes.
///
/// # Errors
/// There is no memory for them.
pub(crate) fn spelled(text: &str, memory: &mut Reservation) -> Result<HashSet<String>, Failure> {
    let mut words = HashSet::new();
    for (range, kind) in lex(text) {
        let token = &text[range];
        if kind.is_ok_and(|kind| is_word(token, kind)) && !words.contains(&*unquote(token)) {
            // Also for the sets that are derived from this one.
            memory.grow(2 * (64 + token.len()))?;
            words.insert(unquote(token).into_owned());
        }
    }
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::Budget;

    fn tokens(query: &str) -> Tokens<'_> {
        Tokens::new(query, &Budget::default()).unwrap()
    }

    #[test]
    fn columns_are_named_that_are_sorted_or_bounded_as_they_are() {
        for (query, wanted) in [
            ("SELECT max(age), min(t.b) FROM t", "age b"),
            ("SELECT name FROM t WHERE age > 200 AND 7 <= \"B\"", "age b"),
            ("SELECT name FROM t WHERE age BETWEEN 1 AND 3 OR c = 7 OR d = '7'", "age c"),
            ("SELECT name, zip FROM t ORDER BY t.age DESC, c, length(d), e + 0 LIMIT 3", "age c"),
            ("SELECT rank() OVER (ORDER BY age), b FROM t GROUP BY c", "age"),
            ("SELECT sum(age), count(b) FROM t WHERE CAST(age AS INTEGER) > 3 AND b + 0 > 1 AND 0 < +c", ""),
            ("SELECT max(id) FROM t", "id"),
            ("SELECT name FROM t WHERE id > 9", "id"),
            ("SELECT name FROM t WHERE id = 9 ORDER BY id", ""),
            ("SELECT 'max(age)' -- ORDER BY b\n /* c > 1 */ FROM t", ""),
            ("SELECT 'open", ""),
        ] {
            let mut found: Vec<String> = sized(&tokens(query)).into_iter().collect();
            found.sort_unstable();
            assert_eq!(found.join(" "), wanted, "{query}");
        }
    }

    #[test]
    fn calls_are_told_from_columns() {
        assert!(
            ask_for_last_write(&tokens("SELECT 1, Last_Insert_RowId ()"))
                && ask_for_last_write(&tokens("SELECT changes()"))
        );
        assert!(!ask_for_last_write(&tokens("SELECT changes, (1), 'changes()' FROM t -- changes()")));
    }

    #[test]
    fn a_list_that_stands_for_one_value_is_found() {
        let list = || Value::Json("[1]".into());
        let named = SqlParams::Named(vec![("l".into(), list()), ("n".into(), Value::Int(1))]);
        let query = "SELECT 1 WHERE 1 IN (:l) OR 1 IN (:n) OR 1 IN (SELECT value FROM json_each(:l))";
        assert_eq!(lists(&tokens(query), &named), [":l"]);
        assert_eq!(lists(&tokens("SELECT ? WHERE 1 IN ( ? )"), &SqlParams::Listed(vec![Value::Null, list()])), ["?"]);
        assert!(lists(&tokens("SELECT ?0, ?9 WHERE 1 IN (?)"), &SqlParams::Listed(vec![])).is_empty());
    }
}

//! Completion in SQL: tables where a statement names one, else its columns and keywords.

use super::candidates::starts_with_any_case;

/// The keywords that are offered.
const KEYWORDS: &str = "ALTER AND AS ASC BEGIN BETWEEN BY CASE COLUMN COMMIT CONFLICT CREATE DEFAULT DELETE DESC DISTINCT \
    DROP ELSE END EXISTS EXPLAIN FROM GROUP HAVING IMMEDIATE INDEX INSERT INTO JOIN LEFT LIKE LIMIT NOT NULL OFFSET ON \
    OR ORDER PRIMARY RELEASE RETURNING ROLLBACK SAVEPOINT SELECT SET TABLE THEN UNION UNIQUE UPDATE VALUES WHEN WHERE WITH";

/// The keywords that a table follows.
const BEFORE_TABLE: [&str; 5] = ["from", "join", "into", "update", "table"];

fn is_separator(c: char) -> bool {
    !c.is_alphanumeric() && c != '_'
}

/// The word at the end of a statement.
pub(crate) fn last_word(statement: &str) -> &str {
    statement.rsplit(is_separator).next().unwrap_or_default()
}

/// The keywords that begin with `word`, in its case.
pub(crate) fn keywords(word: &str) -> Vec<String> {
    let is_lower = word.ends_with(|c: char| c.is_ascii_lowercase());
    let rests = KEYWORDS.split_whitespace().filter_map(|keyword| keyword.strip_prefix(&word.to_ascii_uppercase()));
    rests.map(|rest| word.to_string() + &if is_lower { rest.to_ascii_lowercase() } else { rest.into() }).collect()
}

/// The words that may complete the last one of `statement`; names come before keywords.
pub(crate) fn complete(
    statement: &str,
    tables: impl Fn() -> Vec<String>,
    columns: impl Fn(&str) -> Vec<String>,
) -> Vec<String> {
    let word = last_word(statement);
    let before: Vec<&str> =
        statement[..statement.len() - word.len()].split(is_separator).filter(|own| !own.is_empty()).collect();
    let names_table = |word: &str| BEFORE_TABLE.iter().any(|keyword| word.eq_ignore_ascii_case(keyword));
    let matching = |mut names: Vec<String>| {
        names.retain(|name| name.starts_with(word));
        names.sort_unstable();
        names.dedup();
        Some(names).filter(|names| !names.is_empty())
    };
    if before.last().is_some_and(|last| names_table(last)) {
        let mut tables = tables();
        tables.retain(|name| starts_with_any_case(name, word));
        return matching(tables.clone()).unwrap_or(tables);
    }
    let named = before.windows(2).filter(|pair| names_table(pair[0])).flat_map(|pair| columns(pair[1]));
    let found = matching(named.collect()).or_else(|| matching(keywords(word)));
    found.or_else(|| matching(tables())).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_columns_and_keywords_are_offered_in_their_places() {
        let columns = |table: &str| if table == "students" { vec!["grade".into(), "name".into()] } else { Vec::new() };
        for (statement, wanted) in [
            ("select * from s", "students"),
            ("select * from students where gr", "grade"),
            ("select * from students s where s.na", "name"),
            ("UPDATE students SET n", "name"),
            ("select * from students wher", "where"),
            ("SELECT * FR", "FROM"),
            ("select 'é', stu", "students"),
        ] {
            assert_eq!(complete(statement, || vec!["students".into()], columns), [wanted], "{statement}");
        }
    }
}

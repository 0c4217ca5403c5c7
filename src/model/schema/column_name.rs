//! The name of a column in a filter, a list or an assignment. It may stand in double quotes, within which a quote is
//! doubled. A column whose name is exactly the word, with its quotes, takes precedence.

use std::borrow::Cow;

use super::table::Table;

/// A name in double quotes.
pub fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The quoted name at the start of a text, and the rest.
pub fn split_quoted(text: &str) -> Option<(String, &str)> {
    let (mut name, mut rest) = (String::new(), text);
    while let Some(inner) = rest.strip_prefix('"') {
        let part;
        (part, rest) = inner.split_once('"')?;
        name.extend([part, "\""]);
    }
    name.pop().map(|_| (name, rest))
}

/// The name that a word stands for.
pub fn resolve(word: &str, is_column: impl Fn(&str) -> bool) -> Cow<'_, str> {
    match split_quoted(word) {
        Some((name, "")) if !is_column(word) => name.into(),
        _ => word.into(),
    }
}

/// The words of a list such as `a,-"b,c"`, with their quotes and signs.
pub fn split_list(mut list: &str) -> Vec<&str> {
    let mut words = Vec::new();
    loop {
        let end = match split_quoted(list.strip_prefix('-').unwrap_or(list)) {
            Some((_, rest)) if rest.is_empty() || rest.starts_with(',') => list.len() - rest.len(),
            _ => list.find(',').unwrap_or(list.len()),
        };
        words.push(&list[..end]);
        let Some(rest) = list.get(end + 1..) else { return words };
        list = rest;
    }
}

/// A list of names for `split_list`.
pub fn join_list(names: &[impl AsRef<str>]) -> String {
    let word = |name: &str| if name.contains(',') { quote(name) } else { name.into() };
    names.iter().map(|name| word(name.as_ref())).collect::<Vec<_>>().join(",")
}

/// Splits `name=value` at the first `=` outside the quotes of the name. The left side keeps its quotes and its operator.
pub fn split_assignment(word: &str) -> Option<(&str, &str)> {
    let start =
        split_quoted(word).filter(|(_, rest)| rest.contains('=')).map_or(0, |(_, rest)| word.len() - rest.len());
    let equals = start + word[start..].find('=')?;
    Some((&word[..equals], &word[equals + 1..]))
}

impl Table {
    /// The name that a word stands for in this table.
    pub fn column_named<'w>(&self, word: &'w str) -> Cow<'w, str> {
        resolve(word, |name| self.columns.iter().any(|column| column.name == name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_within_quotes_belong_to_the_name() {
        assert_eq!(split_list(r#"a,-"b,""c",5" disk,"x,"#), ["a", r#"-"b,""c""#, r#"5" disk"#, r#""x"#, ""]);
        assert_eq!(split_assignment(r#""a=b":="c=d""#), Some((r#""a=b":"#, r#""c=d""#)));
        assert_eq!(resolve(r#""b,""c""#, |_| false), r#"b,"c"#);
        assert_eq!(resolve(r#""a""#, |name| name == r#""a""#), r#""a""#);
    }
}

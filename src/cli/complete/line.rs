//! Splitting a command line into words: quotes and backslashes as in shells.

/// A command line up to the cursor.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Line {
    /// The words before the cursor's, unquoted.
    pub(crate) words: Vec<String>,
    /// The word at the cursor, unquoted; empty after a space.
    pub(crate) current: String,
    /// The start of the part of `current` that bash replaces: after the open quote, else at the last unquoted break.
    pub(crate) kept: usize,
    /// The quote that is still open.
    pub(crate) quote: Option<char>,
    /// The position in `current` of an unquoted `~/`.
    pub(crate) home: Option<usize>,
    /// Whether `current` has a `$'` or `$"`, in which bash has other escapes.
    pub(crate) has_dollar_quote: bool,
}

/// Splits `text`. Unquoted characters of `breaks` separate words for bash, but not here.
pub(crate) fn split(text: &str, breaks: &str) -> Line {
    let mut line = Line::default();
    let (mut in_word, mut quote_start) = (false, 0);
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match (line.quote, c) {
            (Some(open), c) if c == open => line.quote = None,
            // Inside double quotes a backslash only escapes special characters.
            (Some('"'), '\\') => match chars.next_if(|next| matches!(next, '"' | '\\' | '$' | '`')) {
                Some(hidden) => line.current.push(hidden),
                // The common start of several candidates may end within an escape.
                None => line.current.extend(chars.peek().map(|_| '\\')),
            },
            (Some(_), c) => line.current.push(c),
            (None, '"' | '\'') => {
                line.quote = Some(c);
                quote_start = line.current.len();
            }
            (None, '\\') => line.current.extend(chars.next()),
            (None, c) if c.is_ascii_whitespace() => {
                if in_word {
                    line.words.push(std::mem::take(&mut line.current));
                }
                (line.kept, line.home, line.has_dollar_quote) = (0, None, false);
                in_word = false;
                continue;
            }
            (None, c) => {
                match (c, chars.peek()) {
                    ('~', Some('/')) => line.home = Some(line.current.len()),
                    ('$', Some('"' | '\'')) => line.has_dollar_quote = true,
                    _ => {}
                }
                line.current.push(c);
                if breaks.contains(c) {
                    // bash replaces these two as well, as the start of a host or a variable.
                    line.kept = line.current.len() - usize::from(matches!(c, '@' | '$'));
                }
            }
        }
        in_word = true;
    }
    if line.quote.is_some() {
        line.kept = quote_start;
    }
    line
}

/// A word with `~`, `$NAME` and `${NAME}` replaced, as the shell will do it. Nothing is executed.
pub(super) fn expand(word: &str, variable: impl Fn(&str) -> Option<String>) -> String {
    let word = word.strip_prefix("~/").map_or(word.into(), |rest| format!("$HOME/{rest}"));
    let mut parts = word.split('$');
    let mut out = parts.next().unwrap_or_default().to_string();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(part.len());
        let (name, rest) = part.strip_prefix('{').and_then(|inner| inner.split_once('}')).unwrap_or(part.split_at(end));
        out += &variable(name).unwrap_or_else(|| format!("${name}"));
        out += rest;
    }
    out
}

/// `text` escaped as one word for bash.
pub(crate) fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_ascii() && !c.is_ascii_alphanumeric() && !"_-./,:=@%+".contains(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

/// `text` escaped for bash after an opening `quote`, which is still open at its end.
pub(crate) fn escape_quoted(text: &str, quote: char) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match (quote, c) {
            // Within these quotes a backslash before them would stay.
            ('\'', '\'') | ('"', '!') => out.extend([quote, '\\', c, quote]),
            ('"', '"' | '\\' | '$' | '`') => out.extend(['\\', c]),
            _ => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const BREAKS: &str = " \t\n\"'@><=;|&(:";

    #[test]
    fn words_end_at_blanks_that_are_not_hidden() {
        for (text, words, current, quote) in [
            ("ddb get stu", &["ddb", "get"][..], "stu", None),
            ("ddb get ", &["ddb", "get"], "", None),
            ("ddb  get 'a b' \"c\\\"d\" e\\ f g", &["ddb", "get", "a b", "c\"d", "e f"], "g", None),
            ("ddb get 'a b", &["ddb", "get"], "a b", Some('\'')),
            ("ddb get \"\" \"a", &["ddb", "get", ""], "a", Some('"')),
            ("ddb get \\", &["ddb", "get"], "", None),
            ("", &[], "", None),
        ] {
            let line = split(text, BREAKS);
            assert_eq!((line.words.as_slice(), line.current.as_str(), line.quote), (&to(words)[..], current, quote));
        }
    }

    fn to(words: &[&str]) -> Vec<String> {
        words.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn bash_replaces_what_follows_the_last_break() {
        for (text, kept) in [
            ("ddb insert t 1 grade=", "grade=".len()),
            ("ddb insert t 1 grade=A", "grade=".len()),
            ("ddb insert t 1 a:@=f", "a:@=".len()),
            ("ddb insert t 1 a=@f", "a=".len()),
            ("ddb get t a'b'c", 0),
            ("ddb insert t 1 'a=b", 0),
            ("ddb insert t 1 a='b=c", 2),
            ("ddb insert t 1 a=b c", 0),
        ] {
            assert_eq!(split(text, BREAKS).kept, kept, "{text}");
        }
        assert_eq!(split("ddb get a=b", " ").kept, 0);
    }

    #[test]
    fn variables_and_the_home_directory_are_expanded() {
        let variable = |name: &str| matches!(name, "HOME" | "A").then(|| format!("<{name}>"));
        assert_eq!(expand("~/c.json", variable), "<HOME>/c.json");
        assert_eq!(expand("$A:1,${A}b,$B,$(x)~", variable), "<A>:1,<A>b,$B,$(x)~");
    }

    #[test]
    fn an_escaped_word_is_read_as_it_was() {
        for word in ["plain", "a b", "it's", "\"q\"", "$HOME", "a\\b", "é&ü", "x=@~/f(1)"] {
            assert_eq!(split(&escape(word), "").current, word);
            for quote in ['"', '\''] {
                assert_eq!(split(&format!("{quote}{}{quote} ", escape_quoted(word, quote)), "").words, [word]);
            }
        }
    }
}

//! Validates JSON5 and rewrites it as standard JSON without whitespace, as SQLite's `json()` does. Standard numbers and
//! escapes keep their spelling, and objects keep their order and duplicate keys.

/// The deepest nesting that SQLite accepts.
pub(super) const MAX_DEPTH: usize = 1000;

/// How SQLite writes infinity in JSON.
const INFINITY: &str = "9e999";

const LINE_BREAKS: [char; 4] = ['\n', '\r', '\u{2028}', '\u{2029}'];

/// The minified document; `None` if it is malformed.
pub(super) fn minify(text: &str) -> Option<String> {
    let mut parser = Parser { rest: text, out: String::with_capacity(text.len()) };
    // The closing brackets of the open arrays and objects.
    let mut open = Vec::new();
    loop {
        let brackets = [('[', ']'), ('{', '}')].into_iter().find(|(opening, _)| parser.accept(*opening));
        match brackets {
            Some(_) if open.len() == MAX_DEPTH => return None,
            Some((opening, closing)) => {
                parser.out.push(opening);
                open.push(closing);
            }
            None => parser.scalar()?,
        }
        let mut follows_value = brackets.is_none();
        loop {
            parser.skip_whitespace();
            let Some(&closing) = open.last() else { return parser.rest.is_empty().then_some(parser.out) };
            let has_comma = follows_value && parser.accept(',');
            if !parser.accept(closing) {
                if follows_value {
                    parser.out.push(has_comma.then_some(',')?);
                }
                break;
            }
            parser.out.extend(open.pop());
            follows_value = true;
        }
        if open.last() == Some(&'}') {
            parser.key()?;
        }
    }
}

struct Parser<'t> {
    rest: &'t str,
    out: String,
}

impl<'t> Parser<'t> {
    /// Skips whitespace and comments.
    fn skip_whitespace(&mut self) {
        loop {
            self.take_while(is_whitespace);
            if self.rest.starts_with("//") {
                self.take_while(|c| !LINE_BREAKS.contains(&c));
            } else if let Some((_, rest)) = self.rest.strip_prefix("/*").and_then(|comment| comment.split_once("*/")) {
                self.rest = rest;
            } else {
                return;
            }
        }
    }

    /// Skips whitespace, and then `sign` if it is next.
    fn accept(&mut self, sign: char) -> bool {
        self.skip_whitespace();
        self.rest.starts_with(sign) && self.next().is_some()
    }

    fn next(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    fn take_while(&mut self, is_taken: impl Fn(char) -> bool) -> &'t str {
        let (taken, rest) = self.rest.split_at(self.rest.find(|c| !is_taken(c)).unwrap_or(self.rest.len()));
        self.rest = rest;
        taken
    }

    /// Copies a key, which needs no quotes if it is an identifier, and its colon.
    fn key(&mut self) -> Option<()> {
        if self.rest.starts_with(['"', '\'']) {
            self.string()?;
        } else {
            let name = self
                .take_while(|c| c.is_ascii_alphanumeric() || "_$\\".contains(c) || !c.is_ascii() && !is_whitespace(c));
            let is_identifier = name.starts_with(|c: char| !c.is_ascii_digit())
                && name.split(|c: char| !c.is_ascii_alphanumeric()).next().and_then(keyword).is_none()
                && name.split('\\').skip(1).all(|escape| escape.starts_with('u') && starts_with_hex(&escape[1..], 4));
            self.out.extend(["\"", is_identifier.then_some(name)?, "\""]);
        }
        self.accept(':').then(|| self.out.push(':'))
    }

    fn scalar(&mut self) -> Option<()> {
        if self.rest.starts_with(['"', '\'']) {
            return self.string();
        }
        let word = self.take_while(|c| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.'));
        let unsigned = word.strip_prefix(['+', '-']).unwrap_or(word);
        self.out.extend(word.starts_with('-').then_some('-'));
        match keyword(unsigned) {
            Some(value) => (word == unsigned || value == INFINITY).then(|| self.out.push_str(value)),
            None => push_number(unsigned, &mut self.out),
        }
    }

    fn string(&mut self) -> Option<()> {
        let quote = self.next()?;
        self.out.push('"');
        loop {
            match self.next()? {
                '\\' => self.escape()?,
                end if end == quote => break,
                character => push_escaped(character, &mut self.out),
            }
        }
        self.out.push('"');
        Some(())
    }

    /// Copies the letter after a backslash. Any hexadecimal digits follow as ordinary characters.
    fn escape(&mut self) -> Option<()> {
        match self.next()? {
            letter @ ('"' | '\\' | '/' | 'b' | 'f' | 'n' | 'r' | 't') => self.out.extend(['\\', letter]),
            'u' if starts_with_hex(self.rest, 4) => self.out.push_str("\\u"),
            'x' if starts_with_hex(self.rest, 2) => self.out.push_str("\\u00"),
            '0' if !self.rest.starts_with(|c: char| c.is_ascii_digit()) => self.out.push_str("\\u0000"),
            'v' => self.out.push_str("\\u000b"),
            '\'' => self.out.push('\''),
            '\r' if self.rest.starts_with('\n') => self.rest = &self.rest[1..],
            other if LINE_BREAKS.contains(&other) => {}
            _ => return None,
        }
        Some(())
    }
}

/// The whitespace of JSON5. It is listed here, as `char::is_whitespace` depends on the version of Unicode.
fn is_whitespace(c: char) -> bool {
    matches!(c, '\t'..='\r' | ' ' | '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}')
        || matches!(c, '\u{2028}' | '\u{2029}' | '\u{202f}' | '\u{205f}' | '\u{3000}' | '\u{feff}')
}

fn starts_with_hex(text: &str, digits: usize) -> bool {
    text.as_bytes().get(..digits).is_some_and(|start| start.iter().all(u8::is_ascii_hexdigit))
}

/// The standard JSON for a word that names a value.
fn keyword(word: &str) -> Option<&str> {
    let is_any = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(word));
    match word {
        "true" | "false" | "null" => Some(word),
        _ if is_any(&["inf", "infinity"]) => Some(INFINITY),
        _ => is_any(&["nan", "qnan", "snan"]).then_some("null"),
    }
}

/// Appends a number without a sign; `None` if it is malformed.
fn push_number(number: &str, out: &mut String) -> Option<()> {
    match number.as_bytes() {
        [b'0', b'x' | b'X', digits @ ..] if digits.iter().all(u8::is_ascii_hexdigit) => {
            out.push_str(&u64::from_str_radix(&number[2..], 16).ok()?.to_string());
        }
        [b'0', b'0'..=b'9', ..] => return None,
        [b'0'..=b'9' | b'.', ..] if number.parse::<f64>().is_ok() => {
            let (mantissa, exponent) = number.split_at(number.find(['e', 'E']).unwrap_or(number.len()));
            let zero = |is_missing: bool| if is_missing { "0" } else { "" };
            out.extend([zero(mantissa.starts_with('.')), mantissa, zero(mantissa.ends_with('.')), exponent]);
        }
        _ => return None,
    }
    Some(())
}

/// Appends a character of a string, with an escape if JSON requires one.
pub(super) fn push_escaped(character: char, out: &mut String) {
    match character {
        '"' | '\\' => out.extend(['\\', character]),
        '\x08' => out.push_str("\\b"),
        '\x0c' => out.push_str("\\f"),
        '\n' => out.push_str("\\n"),
        '\r' => out.push_str("\\r"),
        '\t' => out.push_str("\\t"),
        ..' ' => out.push_str(&format!("\\u{:04x}", u32::from(character))),
        _ => out.push(character),
    }
}

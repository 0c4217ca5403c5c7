//! Format detection from the beginning of a file: objects or fields, the separator, the position of the header.

use crate::columns::Names;
use crate::json::value_end;
use crate::options::Options;
use crate::values::moment;
use ddb_model::{Code, Failure, shell_option};
use ddb_protocol::{Dialect, Field, LineFormat, Scan, check_field_count, line_length};

/// The separators to try, the most likely first.
const SEPARATORS: [u8; 4] = *b",;\t|";

/// How many lines are searched for the actual header.
pub(crate) const HEADER_SEARCH_LINES: usize = 20;

/// The detected beginning of a CSV file.
#[derive(Debug)]
pub(crate) struct Begin {
    pub(crate) dialect: Dialect,
    /// The names of the columns, as in the file.
    pub(crate) names: Vec<String>,
    /// The header record; empty if the file has none.
    pub(crate) header: Vec<u8>,
    /// The bytes and lines before the first row.
    pub(crate) bytes: usize,
    pub(crate) lines: u64,
}

/// Whether rows are JSON objects or CSV fields.
pub(crate) fn format(text: &[u8], options: &Options) -> LineFormat {
    options.format.unwrap_or_else(|| match text.trim_ascii_start().first() {
        None | Some(b'{' | b'[') => LineFormat::Jsonl,
        Some(_) => LineFormat::Csv,
    })
}

/// Whether the beginning of a stream shows its format: it has a whole line, and of JSON a whole object.
pub(crate) fn is_detectable(text: &[u8]) -> bool {
    let text = text.trim_ascii_start();
    text.contains(&b'\n')
        && (!text.starts_with(b"{") || value_end(text, 0).is_some() || memchr::memmem::find(text, b"\n{").is_some())
}

/// Whether the next records have as many fields as the header, whose length is `header`; with `pad` also fewer.
fn divides(dialect: Dialect, text: &[u8], header: usize, many: usize, pad: bool) -> bool {
    let (mut rest, mut fields, mut rows, mut alike) = (&text[header..], Vec::new(), 0, 0);
    while rows < HEADER_SEARCH_LINES
        && let Scan::Record { length: length @ 1.., .. } = dialect.scan(rest, true, &mut fields)
    {
        rest = &rest[length..];
        let is_blank = fields.iter().all(|field| field.start == field.end);
        rows += usize::from(!is_blank);
        alike += usize::from(!is_blank && (fields.len() == many || pad && (2..many).contains(&fields.len())));
    }
    many > 1 && (rows == 0 || alike * 2 > rows)
}

/// Whether a header has a space after every separator, which then is padding in the rows as well.
fn is_padded(dialect: Dialect, header: &[u8]) -> bool {
    let mut fields = Vec::new();
    dialect.scan(header, true, &mut fields);
    let mut names = fields.iter().skip(1).filter(|field| field.start < field.end).peekable();
    names.peek().is_some() && names.all(|field| header[field.start - usize::from(field.quoted) * 2] == b' ')
}

/// Detects the separator and the header of a CSV file.
///
/// # Errors
/// There is no readable header.
pub(crate) fn csv(text: &[u8], names: &Names, options: &Options) -> Result<Begin, Failure> {
    let skips_blanks = options.columns.len() != 1 || !options.keeps_empty_lines();
    let (mut at, mut lines) = (0, 0);
    let mut separator = options.delimiter;
    loop {
        let length = line_length(&text[at..]);
        let line = text[at..at + length].trim_ascii();
        let told = told_separator(line).filter(|_| lines == options.skip_lines);
        let blank = skips_blanks && line.iter().all(|byte| matches!(byte, b' ' | b',' | b';' | b'\t' | b'|' | b'"'));
        if length == 0 || (lines >= options.skip_lines && told.is_none() && !blank) {
            break;
        }
        separator = separator.or(told);
        at += length;
        lines += 1;
    }
    let rest = &text[at..];
    let candidates: &[u8] = separator.as_ref().map_or(&SEPARATORS, std::slice::from_ref);
    let read = |separator: &u8| {
        let dialect =
            Dialect { separator: *separator, escape: options.escape, unquoted: options.unquoted, ..Dialect::PLAIN };
        record(dialect, rest).map(|(names, length, lines)| (dialect, names, length, lines))
    };
    let score = |(dialect, found, length, _): &(Dialect, Vec<String>, usize, u64)| {
        let known = if options.columns.is_empty() { names.known(found) } else { 0 };
        let is_whole = found.len() == options.columns.len();
        let header = &rest[..*length];
        // Names may have commas, often with a space behind, but no tabs.
        let is_clean = !is_padded(*dialect, header) && (dialect.separator == b'\t' || !header.contains(&b'\t'));
        let is_rare = found.len() == 1 || dialect.separator != b',';
        (known, divides(*dialect, rest, *length, found.len(), options.pad), is_whole, is_clean, found.len(), is_rare)
    };
    // The first of equally good candidates wins.
    let best = candidates.iter().filter_map(read).rev().max_by_key(score);
    let Some((mut dialect, found, length, taken)) = best else {
        if rest.is_empty() {
            let dialect = Dialect { separator: separator.unwrap_or(b','), ..Dialect::PLAIN };
            return Ok(Begin { dialect, names: Vec::new(), header: Vec::new(), bytes: at, lines });
        }
        // As R writes tables.
        let is_spaced = memchr::memmem::find(&rest[..line_length(rest)], b"\" \"").is_some();
        let failure = Failure::new(Code::BadLine, "a quote in the header is not closed").at_line(lines + 1);
        return Err(if is_spaced {
            failure.hint("if spaces separate the fields, use --delimiter ' '")
        } else {
            failure
        });
    };
    check_field_count(found.len()).map_err(|failure| failure.at_line(lines + 1))?;
    dialect.padded = is_padded(dialect, &rest[..length]);
    if options.columns.is_empty() {
        let header = without_line_end(&rest[..length]).to_vec();
        return Ok(Begin { dialect, names: found, header, bytes: at + length, lines: lines + taken });
    }
    if found.len() > options.columns.len() || found.len() < options.columns.len() && !options.pad {
        let (has, named) = (found.len(), options.columns.len());
        let message = format!("the first row has {has} fields, and --columns names {named}");
        let hint = (has < named).then(|| "--pad fills the missing fields with null".into());
        return Err(Failure { hint, ..Failure::new(Code::BadLine, message) }.at_line(lines + 1));
    }
    Ok(Begin { dialect, names: options.columns.clone(), header: Vec::new(), bytes: at, lines })
}

/// A record without its line end.
pub(crate) fn without_line_end(record: &[u8]) -> &[u8] {
    let end = record.iter().rposition(|byte| !matches!(byte, b'\r' | b'\n'));
    &record[..end.map_or(0, |last| last + 1)]
}

/// The separator in a line for Excel: `sep=;`.
fn told_separator(line: &[u8]) -> Option<u8> {
    let line = line.strip_prefix(b"\"").and_then(|line| line.strip_suffix(b"\"")).unwrap_or(line);
    match line {
        [s, e, p, b'=', separator] if [s, e, p].map(u8::to_ascii_lowercase) == *b"sep" => Some(*separator),
        // A tab at the end was trimmed as white space.
        [s, e, p, b'='] if [s, e, p].map(u8::to_ascii_lowercase) == *b"sep" => Some(b'\t'),
        _ => None,
    }
}

/// The fields of the first record, and its size in bytes and lines.
pub(crate) fn record(dialect: Dialect, text: &[u8]) -> Option<(Vec<String>, usize, u64)> {
    let mut fields = Vec::new();
    let Scan::Record { length, lines, .. } = dialect.scan(text, true, &mut fields) else { return None };
    let name = |field: &Field| {
        let raw = String::from_utf8_lossy(&text[field.start..field.end]);
        let raw = if field.escaped { dialect.unescaped(&raw, field.quoted) } else { raw.into_owned() };
        raw.trim().trim_start_matches('\u{feff}').to_string()
    };
    (length > 0).then(|| (fields.iter().map(name).collect(), length, lines))
}

/// Refuses a first line that looks like a title when a table is to be created from it, because later lines have more
/// fields.
///
/// # Errors
/// The line that seems to have the names.
pub(crate) fn check_title(text: &[u8], begin: &Begin) -> Result<(), Failure> {
    let filled = |fields: &[String]| fields.iter().filter(|field| !field.is_empty()).count();
    if begin.names.first().is_none_or(String::is_empty) || filled(&begin.names) > 1 {
        return Ok(());
    }
    let below = SEPARATORS.iter().filter_map(|separator| {
        let dialect = Dialect { separator: *separator, ..begin.dialect };
        let (mut rest, mut line, mut records) = (&text[begin.bytes..], begin.lines, Vec::new());
        while let (0..HEADER_SEARCH_LINES, Some((fields, length, lines))) = (records.len(), record(dialect, rest)) {
            records.push((filled(&fields), fields.len(), line));
            rest = &rest[length..];
            line += lines;
        }
        // The line with the names is followed by a row with as many fields.
        let pairs = records.windows(2).filter(|pair| pair[0].0 > 1 && pair[0].1 == pair[1].1 && pair[1].0 > 1);
        pairs.map(|pair| (pair[0].0, std::cmp::Reverse(pair[0].2))).max()
    });
    let Some((names, std::cmp::Reverse(line))) = below.max() else { return Ok(()) };
    let message = format!("line {} has one name, and line {} has {names}", begin.lines, line + 1);
    Err(Failure::new(Code::BadLine, message).hint(format!("if those are the column names, use --skip-lines {line}")))
}

/// Refuses a first line that looks like a row when a table is to be created from it: numbers are seldom names, but for
/// years and other series.
///
/// # Errors
/// The option for a file without a header.
pub(crate) fn check_header(begin: &Begin) -> Result<(), Failure> {
    let number = |name: &String| name.parse::<f64>().ok().filter(|number| number.is_finite());
    let is_value = |name: &String| number(name).is_some() || moment(name, None).is_ok();
    let begins = begin.names.first().is_some_and(is_value);
    let is_mixed = begin.names.iter().any(|name| !name.is_empty() && !is_value(name));
    let numbers: Vec<f64> = begin.names.iter().filter_map(number).collect();
    let is_series = match numbers.as_slice() {
        [_] => !begin.names.iter().any(|name| number(name).is_some() && name.contains('.')),
        _ => numbers.is_sorted_by(|a, b| a < b) || numbers.is_sorted_by(|a, b| a > b),
    };
    if is_series && !(begins && is_mixed) {
        return Ok(());
    }
    Err(looks_like_row(begin))
}

/// The error for a header that is probably the first row.
pub(crate) fn looks_like_row(begin: &Begin) -> Failure {
    let (line, many) = (begin.lines, begin.names.len());
    let hint = format!("name the columns, here {many}: --columns A,B,C; if it is the header, add --skip-lines {line}");
    Failure::new(Code::BadLine, format!("line {line} looks like a row, not like column names")).hint(hint)
}

/// A hint for a header with unknown names: the line that has known ones, or the option for files without a header.
pub(crate) fn advice(text: &[u8], begin: &Begin, names: &Names) -> Option<String> {
    let mut rest = &text[begin.bytes..];
    let mut line = begin.lines;
    for _ in 0..HEADER_SEARCH_LINES {
        let Some((found, length, lines)) = record(begin.dialect, rest) else { break };
        let known = names.known(&found);
        if known > 1 && (known == found.len() || names.known(&begin.names) == 0) {
            return Some(format!("line {} has the names of its columns: --skip-lines {line}", line + 1));
        }
        rest = &rest[length..];
        line += lines;
    }
    let number = |name: &String| name.parse::<f64>().is_ok();
    let columns = names.some(begin.names.len());
    let looks_like_a_row = names.known(&begin.names) == 0 && begin.names.iter().any(number);
    (looks_like_a_row && !columns.is_empty()).then(|| {
        format!("the first line looks like a row; if the file has no header, use {}", shell_option("columns", &columns))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Target;
    use ddb_model::ColumnType;

    fn begin(text: &str, options: &Options) -> (Begin, Option<String>) {
        let columns = ["id", "name", "city"].map(|name| (name.to_string(), ColumnType::Text));
        let names = Names::new(&Target::new("t", columns.to_vec(), None), options).unwrap();
        let begin = csv(text.as_bytes(), &names, options).unwrap();
        let advice = advice(text.as_bytes(), &begin, &names);
        (begin, advice)
    }

    #[test]
    fn the_separator_is_the_one_that_makes_columns_of_the_names() {
        for (text, separator, bytes, lines) in [
            ("id,name,city\n1,Ann,Leeds\n", b',', 13, 1),
            ("id;name;city\n1;Ann, Bob;Leeds\n", b';', 13, 1),
            ("id\tname\n", b'\t', 8, 1),
            ("id|name\n", b'|', 8, 1),
            ("sep=;\nid;name\n", b';', 14, 2),
            ("\"sep=,\"\r\n\r\nid,name\r\n", b',', 20, 3),
            ("id\r1\r", b',', 3, 1),
            ("\r\nid,name\r1,a\n2,b\n", b',', 10, 2),
            ("id,x\r1,\"a\nb\"\r2,\"c\nd\"\r", b',', 5, 1),
            ("id\r\r\n5\"\r\r\n", b',', 5, 1),
            ("\n ,,\nid,name\n", b',', 13, 3),
        ] {
            let (begin, _) = begin(text, &Options::default());
            assert_eq!((begin.dialect.separator, begin.bytes, begin.lines), (separator, bytes, lines), "{text:?}");
            assert_eq!(begin.names[0], "id");
        }
    }

    #[test]
    fn a_separator_divides_the_rows_as_it_does_the_names() {
        for (text, separator, padded) in [
            ("Date;Amount, EUR;Fee, EUR;Tax, EUR\n2024-03-05;12,50;1,00;2,00\n", b';', false),
            ("Name;Preis,EUR\nNuss;12,50\n", b';', false),
            ("City\tLat, Lon, Alt\nBern\t46, 7, 540\n", b'\t', false),
            ("no,tags (a;b)\n1,x\n2,y;z\n", b',', false),
            ("no, name, city\n1, Ann, Leeds\n", b',', true),
            ("no, \"name\"\n1, Ann\n", b',', true),
            ("no, name,city\n1, Ann,Leeds\n", b',', false),
            ("name\nAnn, Bob\n", b',', false),
            ("a;b", b';', false),
        ] {
            let names = Names::new(&Target::open("t", None), &Options::default()).unwrap();
            let begin = csv(text.as_bytes(), &names, &Options::default()).unwrap();
            assert_eq!((begin.dialect.separator, begin.dialect.padded), (separator, padded), "{text}");
        }
    }

    #[test]
    fn a_title_is_told_from_the_names_of_columns() {
        for (text, hint) in [
            ("# Cars\n# Sold, and not, in 2024\n\nmodel\tmpg\nMazda\t21\n", Some("--skip-lines 3")),
            ("Sales,,\n,from,to\nid,name,city\n1,Ann,Leeds\n", Some("--skip-lines 2")),
            ("name\nAnn\nBob\n", None),
            (",name\n0,Ann\n1,Bob\n", None),
            ("name,\nAnn,\nBob,\n", None),
        ] {
            let (begin, _) = begin(text, &Options::default());
            let said = check_title(text.as_bytes(), &begin).err().and_then(|failure| failure.hint);
            assert!(
                said.as_deref().map_or(hint.is_none(), |said| hint.is_some_and(|hint| said.ends_with(hint))),
                "{said:?}"
            );
        }
    }

    #[test]
    fn a_row_is_told_from_the_names_of_columns() {
        let is_row = |text: &str| check_header(&begin(text, &Options::default()).0).is_err();
        for row in [
            "5.1,3.5,1.4,0.2,setosa\n",
            "1,\"Goroka\",GKA,-6.08,145.39\n",
            "2009-06-22 07:05:00,OSL,SVG\n",
            "1.51e+02\n",
            "2B,410,AER,2965,KZN,2990,,0\n",
            "0,0,5,13,9,1\n",
        ] {
            assert!(is_row(row), "{row}");
        }
        for header in [
            "name,2019,2020,2021\n",
            "name,2021,2020,2019\n",
            ",0,1,2\n",
            "0\n",
            "place,0.025,0.5,0.975\n",
            "place,1/22/20,1/23/20\n",
            "2024-01-31,2024-02-29\n",
            "name,city\n",
            "",
        ] {
            assert!(!is_row(header), "{header}");
        }
    }

    #[test]
    fn a_header_that_stands_further_down_or_nowhere_is_pointed_out() {
        let title = "Sales 2024,,\n,,\nid,name,city\n1,Ann,Leeds\n";
        let (_, advice) = begin(title, &Options::default());
        assert_eq!(advice.as_deref(), Some("line 3 has the names of its columns: --skip-lines 2"));
        let (begun, _) = begin(title, &Options { skip_lines: 2, ..Options::default() });
        assert_eq!(begun.names, ["id", "name", "city"]);
        let (_, advice) = begin("1,Ann\n2,Bob\n", &Options::default());
        assert!(advice.unwrap().ends_with("--columns id,name"));
        let columns = vec!["id".to_string(), "name".into()];
        let (begun, _) = begin("1;Ann\n", &Options { columns, ..Options::default() });
        assert_eq!((begun.dialect.separator, begun.bytes, begun.header.len()), (b';', 0, 0));
    }
}

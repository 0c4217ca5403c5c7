//! Parsing of filters on the command line, with hints for the syntax of other languages.

use std::time::Duration;

use crate::context::Context;
use crate::error::CliError;
use ddb_client::{Client, Search};
use ddb_model::spelling::timestamp;
use ddb_model::{Code, ColumnProfile, Failure, Filter, IdBound, Meaning, Naming, Op, shell_word};

/// An export has no timeout once it has begun, so the count before it gets a long one.
const COUNT_TIMEOUT: Duration = Duration::from_secs(600);

/// Operators of other languages, the longer ones first, and their equivalents.
const ELSEWHERE: [(&str, &str); 8] = [
    (">=", ".ge="),
    ("<=", ".le="),
    ("<>", "!="),
    (">", ".gt="),
    ("<", ".lt="),
    ("~", ".contains="),
    (" like ", ".contains="),
    (" LIKE ", ".contains="),
];

/// Parses filters; prints a remark if one probably means something else.
///
/// # Errors
/// The first invalid filter.
pub(crate) fn filters(words: &[String], context: &Context) -> Result<Vec<Filter>, CliError> {
    let filters = parse(words)?;
    filters.iter().filter_map(doubt).for_each(|hint| context.note(&format!("hint: {hint}")));
    Ok(filters)
}

/// Prints the node's warning about filters that may not fit their columns. An export and a feed have no place for it, so
/// a count of the same rows fetches it, up to `limit`. It also finds a row at which a filter fails. Other errors are left to
/// the command's own request.
pub(crate) async fn warn_of_misfits(
    client: &Client,
    table: &str,
    filters: &[Filter],
    limit: Option<u64>,
) -> Result<(), CliError> {
    if filters.is_empty() {
        return Ok(());
    }
    let Ok(schema) = client.schema_then(table).await else { return Ok(()) };
    let columns = schema.input_columns();
    let may_misfit = |filter: &Filter| {
        let Filter { column, op, text } = filter;
        let is_number = text.parse::<f64>().is_ok();
        let is_order = matches!(op, Op::Lt | Op::Le | Op::Gt | Op::Ge);
        let spec = columns.iter().find(|spec| spec.name.eq_ignore_ascii_case(column));
        match spec.map_or(Meaning::Plain, |spec| ColumnProfile::of(spec).meaning) {
            Meaning::Timestamp | Meaning::Date | Meaning::TimeOfDay => *op != Op::Null,
            Meaning::Integer => false,
            Meaning::Number | Meaning::Boolean => is_order,
            _ => {
                IdBound::new(filter).is_some_and(|bound| bound.is_number())
                    || is_order && !is_number && timestamp(text).is_none()
            }
        }
    };
    if !filters.iter().any(may_misfit) {
        return Ok(());
    }
    let count = Search { table: table.into(), filters: filters.into(), limit, count: true, ..Search::default() };
    match client.until(client.timeout().max(COUNT_TIMEOUT)).search(&count).next().await {
        Err(error) if error.has_code(Code::TypeMismatch) => Err(error.into()),
        _ => Ok(()),
    }
}

/// The remark for a filter that is probably a mistake.
fn doubt(Filter { column, op, text }: &Filter) -> Option<String> {
    match op {
        Op::Eq if text.starts_with('=') => Some(format!(
            "{column}={text} asks for the text \"{text}\"; equal is one =, {}",
            shell_word(&format!("{column}{text}"))
        )),
        Op::In if text.contains(", ") => Some(format!(
            "{column}.in= asks for a value that begins with a blank; one value with a comma is {}",
            shell_word(&format!("{column}={text}"))
        )),
        _ => None,
    }
}

fn parse(words: &[String]) -> Result<Vec<Filter>, CliError> {
    match words.iter().find_map(|word| Filter::parse(word).err().map(|failure| refused(failure, word))) {
        Some(error) => Err(error),
        None => Ok(Filter::parse_all(words.iter().map(String::as_str))?),
    }
}

fn refused(failure: Failure, word: &str) -> CliError {
    match meant(word) {
        Some(ours) => failure.hint(format!("did you mean {}? see: ddb help filters", shell_word(&ours))).into(),
        None => failure.into(),
    }
}

/// The filter with the equivalent operator, if it has one of another language.
fn meant(word: &str) -> Option<String> {
    ELSEWHERE.iter().find_map(|(theirs, ours)| {
        let (column, value) = word.split_once(theirs)?;
        let (column, value) = (column.trim(), value.trim());
        let plain = Naming::Ascii.check("column", column).is_ok() && !value.contains(char::is_control);
        plain.then(|| format!("{column}{ours}{}", value.trim_matches(['%', '\''])))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::print::Format;

    #[test]
    fn an_operator_of_another_language_is_told_in_ours() {
        let filters = |words: &[String]| parse(words);
        for (word, ours) in [
            ("age>18", "age.gt=18"),
            ("age >= 18", "age.ge=18"),
            ("age<=18", "age.le=18"),
            ("name<>Sara", "name!=Sara"),
            ("name like 'Ah%'", "name.contains=Ah"),
        ] {
            let said = filters(&[word.into()]).unwrap_err().report(Format::Table, false);
            assert!(said.contains(&format!("hint: did you mean '{ours}'? see: ddb help filters\n")), "{said}");
            assert!(Filter::parse(ours).is_ok(), "{ours}");
        }
        assert!(filters(&["age".into()]).unwrap_err().report(Format::Table, false).contains("hint: write a filter as"));
        assert_eq!(filters(&["age=1".into(), "name=a>b".into()]).unwrap().len(), 2);
    }

    #[test]
    fn a_filter_that_finds_something_else_than_it_seems_to_is_told_of() {
        let told = |word: &str| doubt(&Filter::parse(word).unwrap()).unwrap_or_default();
        assert!(told("name==Ana").ends_with("equal is one =, 'name=Ana'"));
        assert!(told("name.in=Smith, Ann").ends_with("one value with a comma is 'name=Smith, Ann'"));
        assert_eq!(told("name=a==b") + &told("name.in=a,b") + &told("name.in=\"Smith, Ann\""), "");
    }
}

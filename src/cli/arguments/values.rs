//! Column values on the command line: `name=text`, `age:=json`, `bio@=file`, `bio@=-` for stdin.
//!
//! A file is asked for before the `=`, because a script may put any text after it.

use std::borrow::Cow;

use super::text_file;
use crate::context::Context;
use crate::error::{CliError, unreadable, usage};
use crate::print::escape;
use ddb_client::{Client, Import, Piece};
use ddb_model::{
    Cell, Code, ColumnSpec, ColumnType, Failure, Naming, OnConflict, Value, check_name, column_name, encode_base64,
    io_message, normalize_name, shell_word,
};
use ddb_protocol::LineFormat;

/// The help of every command with values.
pub(crate) const HELP: &str = "\
Values:
  name=Ahmed     text, converted to the column's type
  age:=29        JSON: a number, true, null, \"text\", [1,2], {\"a\":1}
  bio@=file      the text of a file, or its bytes; bio:@=file reads JSON
  bio@=-         the text of stdin; bio:@=- reads JSON
  handle=@me     text that begins with @ needs --literal";

/// Reads the source named after `@=`: a file, or `-` for stdin. `None` with `--literal`.
type Read<'a> = Option<&'a mut dyn FnMut(&str) -> std::io::Result<String>>;

/// The left side without its `@`, and the source, of an argument that reads a file or stdin.
pub(crate) fn file(word: &str) -> Option<(&str, &str)> {
    let (left, source) = column_name::split_assignment(word)?;
    Some((left.strip_suffix('@')?, source))
}

/// The left side of an argument without the signs for a file and for JSON.
pub(crate) fn without_signs(left: &str) -> &str {
    let left = left.strip_suffix('@').unwrap_or(left);
    left.strip_suffix(':').unwrap_or(left)
}

/// Refuses a value that begins with `@`. Until release 0.7 it named a file, so a script may mean either.
pub(crate) fn check_unambiguous(word: &str) -> Result<(), CliError> {
    let Some((left, value)) = column_name::split_assignment(word) else { return Ok(()) };
    if !value.starts_with('@') || left.ends_with(['@', '+', '-']) {
        return Ok(());
    }
    Err(usage(
        format!("the value of \"{}\" begins with @, which names no file", short(without_signs(left))),
        format!("to read a file write {}@=FILE; to keep the value as it is add --literal", shell_word(left)),
    ))
}

/// The arguments, with the base64 of each file that is named for a `bytes` column of `table`.
///
/// # Errors
/// Such a file cannot be read.
async fn with_binary_files(words: &[String], table: &str, context: &Context) -> Result<Vec<String>, CliError> {
    let mut files = words.iter().filter_map(|word| file(word)).peekable();
    // A missing file is reported before anything is sent.
    if context.literal
        || files.peek().is_none()
        || files.any(|(_, file)| file != "-" && !std::path::Path::new(file).exists())
    {
        return Ok(words.to_vec());
    }
    let (client, mut binary) = (&context.client()?, Vec::new());
    match client.schema(table).await {
        Ok(table) => binary.extend(
            table.columns.into_iter().filter(|column| column.kind == ColumnType::Bytes).map(|column| column.name),
        ),
        Err(error) if error.has_code(Code::Forbidden) => {
            for (name, _) in words.iter().filter_map(|word| file(word)) {
                binary.extend(takes_only_base64(client, table, name).await?.then(|| name.to_string()));
            }
        }
        // The write reports it.
        Err(error) if error.has_code(Code::TableNotFound) => {}
        Err(error) => return Err(error.into()),
    }
    let encode = |word: &String| match file(word) {
        Some((name, file))
            if binary
                .iter()
                .any(|column| *column == normalize_name(&column_name::resolve(name, |name| name == column))) =>
        {
            let bytes = text_file::bytes(file).map_err(|error| unreadable(file, &error))?;
            Ok(format!("{name}={}", encode_base64(&bytes)))
        }
        _ => Ok(word.clone()),
    };
    words.iter().map(encode).collect()
}

/// Whether a column is `bytes`, for those who may write a table but not see its columns: a dry run tells.
async fn takes_only_base64(client: &Client, table: &str, column: &str) -> Result<bool, CliError> {
    let import = Import {
        table: table.into(),
        on_conflict: OnConflict::Error,
        id: None,
        generate_ids: None,
        append: true,
        max_errors: 0,
        dry_run: true,
        replacement: None,
    };
    let text = format!("{}\n", serde_json::json!({ column: "!" }));
    let piece =
        Piece { format: LineFormat::Jsonl, first_line: 1, body: text.into(), refused: Vec::new(), unit: "line" };
    let Err(error) = client.import(&import, piece).await else { return Ok(false) };
    let is_bytes = error.failure().is_some_and(|failure| failure.is_misfit_for(ColumnType::Bytes));
    Some(CliError::from(error)).filter(CliError::is_outage).map_or(Ok(is_bytes), Err)
}

/// Parses column values; each column may occur once.
///
/// # Errors
/// The invalid argument.
pub(crate) async fn cells(words: &[String], table: &str, context: &Context) -> Result<Vec<(String, Cell)>, CliError> {
    without_increments(changes(words, table, context).await?)
}

/// As `cells`, for the parameters of SQL.
pub(crate) fn parameters(words: &[String], context: &Context) -> Result<Vec<(String, Cell)>, CliError> {
    without_increments(read_and_parse(words, &[], context)?)
}

fn without_increments(cells: Vec<(String, Cell)>) -> Result<Vec<(String, Cell)>, CliError> {
    match cells.iter().find(|(_, cell)| matches!(cell, Cell::Increment(_))) {
        Some((name, _)) => {
            Err(usage(format!("only ddb update can increment \"{name}\""), format!("write {}=VALUE", shell_word(name))))
        }
        None => Ok(cells),
    }
}

/// As `cells`, with increments: `n+=1`, `n-=1`.
///
/// # Errors
/// The invalid argument.
pub(crate) async fn changes(words: &[String], table: &str, context: &Context) -> Result<Vec<(String, Cell)>, CliError> {
    let mut names = words
        .iter()
        .filter_map(|word| word.split_once('='))
        .map(|(name, _)| name.strip_suffix(['+', '-']).unwrap_or_else(|| without_signs(name)));
    // A name with punctuation is a usage error unless the table has it.
    let has_punctuation = names.any(|name| !name.is_empty() && check_name("column", name).is_err());
    let columns = if has_punctuation { known_columns(table, context).await } else { Vec::new() };
    read_and_parse(&with_binary_files(words, table, context).await?, &columns, context)
}

/// The columns of a table; none after an error, which a later request reports.
pub(crate) async fn known_columns(table: &str, context: &Context) -> Vec<ColumnSpec> {
    let Ok(client) = context.client() else { return Vec::new() };
    client.schema(table).await.map(|table| table.columns).unwrap_or_default()
}

fn read_and_parse(
    words: &[String],
    columns: &[ColumnSpec],
    context: &Context,
) -> Result<Vec<(String, Cell)>, CliError> {
    let mut stdin_read = false;
    let mut read = |source: &str| {
        if source == "-" && std::mem::replace(&mut stdin_read, true) {
            return Err(std::io::Error::other("it was read for another column already"));
        }
        text_file::exact(source).map_err(std::io::Error::other)
    };
    parse(words, columns, if context.literal { None } else { Some(&mut read) })
}

fn parse(words: &[String], columns: &[ColumnSpec], mut read: Read<'_>) -> Result<Vec<(String, Cell)>, CliError> {
    if read.is_some() {
        words.iter().try_for_each(|word| check_unambiguous(word))?;
    }
    let mut cells: Vec<(String, Cell)> = Vec::with_capacity(words.len());
    for word in words {
        let (name, cell) = cell(word, columns, &mut read)?;
        if cells.iter().any(|(other, _)| *other == name) {
            return Err(CliError::Usage { message: format!("column \"{name}\" is given twice"), hint: None });
        }
        cells.push((name, cell));
    }
    Ok(cells)
}

fn cell(word: &str, columns: &[ColumnSpec], read: &mut Read<'_>) -> Result<(String, Cell), CliError> {
    let Some((name, value)) = column_name::split_assignment(word) else {
        let shown = short(word);
        return Err(usage(
            format!("\"{shown}\" is not COLUMN=VALUE: it has no ="),
            "write COLUMN=VALUE, or COLUMN:=JSON",
        ));
    };
    let is_known = |name: &str| columns.iter().any(|column| column.name == name);
    let resolve = |word: &str| match column_name::resolve(&normalize_name(word), is_known) {
        Cow::Borrowed(name) if !is_known(name) => {
            check_name("column", name).map(|()| name.to_string()).map_err(Failure::from)
        }
        name => Ok(name.into_owned()),
    };
    if let Some(column) = name.strip_suffix(['+', '-']) {
        let column = &resolve(column)?;
        let (is_negative, digits) =
            value.strip_prefix('-').map_or((false, value.trim_start_matches('+')), |rest| (true, rest));
        let sign = if is_negative == name.ends_with('-') { "" } else { "-" };
        let amount =
            digits.starts_with(|c: char| c.is_ascii_digit()).then(|| Value::parse_json(&format!("{sign}{digits}")));
        return Ok((column.into(), Cell::increment(column, amount.and_then(Result::ok))?));
    }
    let is_file = name.ends_with('@');
    let json = name.ends_with(':') || name.ends_with(":@");
    let name = &resolve(without_signs(name))?;
    let text = if is_file { read_source(name, value, read)? } else { value.to_string() };
    if !json {
        return Ok((name.into(), Cell::Text(text)));
    }
    match Value::parse_json(&text) {
        Ok(value) => Ok((name.into(), Cell::Exact(value))),
        Err(why) => Err(usage(
            format!("column \"{name}\": \"{}\" is not valid: {}", short(&text), escape(&why)),
            format!("for text write {0}=… or {0}:='\"…\"'", shell_word(name)),
        )),
    }
}

/// The text of the file, or of stdin, that is named for a column.
fn read_source(column: &str, source: &str, read: &mut Read<'_>) -> Result<String, CliError> {
    let from = if source == "-" { "stdin".into() } else { format!("\"{}\"", short(source)) };
    let cannot_read = |why: &str| format!("column \"{column}\": cannot read {from}: {why}");
    let Some(read) = read else {
        return Err(usage(cannot_read("--literal reads no file"), "leave out --literal, and unset DDB_LITERAL"));
    };
    read(source).map_err(|error| {
        usage(
            cannot_read(&io_message(&error.to_string())),
            format!("for the text itself write {}=TEXT", shell_word(column)),
        )
    })
}

/// The column in an argument of the form COLUMN=VALUE.
pub(crate) fn column(word: &str) -> Option<&str> {
    let (name, _) = word.split_once('=')?;
    let name = name.strip_suffix(':').unwrap_or(name);
    // Words with other names are row ids, as they were before columns could have them.
    Naming::Ascii.check("column", name).is_ok().then_some(name)
}

fn short(text: &str) -> String {
    let cut: String = text.chars().take(60).collect();
    let dots = if cut.len() < text.len() { "…" } else { "" };
    format!("{}{dots}", escape(&cut))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(words: &[&str]) -> Result<Vec<(String, Cell)>, CliError> {
        let words: Vec<String> = words.iter().map(ToString::to_string).collect();
        parse(
            &words,
            &[],
            Some(&mut |source| match source {
                "-" => Ok("from stdin\n".into()),
                "list.json" => Ok(" [1, 2.50]\n".into()),
                _ => Err(std::io::ErrorKind::NotFound.into()),
            }),
        )
    }

    #[test]
    fn a_word_is_text_json_a_file_or_stdin() {
        let words = ["a=Ahmed", "b:=29", "c@=-", "d:@=list.json", "e=me@=x", "f==x:=y", "g=", "h:=null", "i:=\"7\""];
        let text = |text: &str| Cell::Text(text.into());
        let wanted = [
            ("a", text("Ahmed")),
            ("b", Cell::Exact(Value::Int(29))),
            ("c", text("from stdin\n")),
            ("d", Cell::Exact(Value::Json("[1,2.50]".into()))),
            ("e", text("me@=x")),
            ("f", text("=x:=y")),
            ("g", text("")),
            ("h", Cell::Exact(Value::Null)),
            ("i", Cell::Exact(Value::Text("7".into()))),
        ];
        assert_eq!(read(&words).unwrap(), wanted.map(|(name, cell)| (name.to_string(), cell)));
    }

    #[test]
    fn increments_are_signed_numbers() {
        let amounts = [Value::Int(1), Value::Int(-2), Value::Int(3), Value::Float(-0.5), Value::Int(i64::MIN)];
        let cells = read(&["a+=1", "b-=2", "c-=-3", "d+=-0.5", "e-=9223372036854775808"]).unwrap();
        assert_eq!(cells.into_iter().map(|(_, cell)| cell).collect::<Vec<_>>(), amounts.map(Cell::Increment));
        for word in ["a+=", "a+=x", "a+=null", "a-=--1", "a+=9223372036854775808"] {
            assert_eq!(read(&[word]).unwrap_err().exit(), 8, "{word}");
        }
    }

    #[test]
    fn a_bad_word_is_a_usage_error_that_names_it() {
        for (words, said) in [
            (&["name"][..], "\"name\" is not COLUMN=VALUE"),
            (&["=x"], "not a column name: it is empty"),
            (&["a/b=x"], "only letters"),
            (&["a=1", "a:=2"], "column \"a\" is given twice"),
            (&["a:=Ahmed"], "column \"a\": \"Ahmed\" is not valid"),
            (&["a:=9223372036854775808"], "does not fit in 64 bits"),
            (&["a:={\"k\":1,\"k\":2}"], "is given twice"),
            (&["a@=nowhere"], "column \"a\": cannot read \"nowhere\""),
            (&["a=@list.json"], "the value of \"a\" begins with @"),
            (&["a:=@list.json"], "the value of \"a\" begins with @"),
            (&["a=@-"], "the value of \"a\" begins with @"),
            (&["a=@@me"], "the value of \"a\" begins with @"),
        ] {
            let error = read(words).unwrap_err();
            assert_eq!(error.exit(), 2, "{words:?}");
            assert!(error.to_string().contains(said), "{words:?}: {error}");
        }
    }
}

//! The parameters that say how to read a file, which are options of `ddb import` under other names.

use crate::ingest::{DateForm, Options, decimal, delimiter, encoding, is_unquoted};
use crate::model::{Failure, excerpt};
use crate::server::params::Params;
use crate::server::request::bad;
use crate::server::routes::FILE_PARAMS;

/// The options that the reader's hints name in a form that their parameters do not have.
const SPECIAL_FORMS: [(&str, &str); 7] = [
    ("--ignore-extra", "ignore_extra=true"),
    ("--append", "append=true"),
    ("--id COLUMN", "id=COLUMN"),
    ("--generate-ids", "generate_ids=PREFIX"),
    ("--max-errors N", "max_errors=N"),
    ("--null=", "null="),
    ("--type ", "the type "),
];

/// Advice of the reader, with parameters in place of options.
pub(super) fn for_http(advice: &mut String) {
    let plain = FILE_PARAMS.iter().map(|name| (format!("--{} ", name.replace('_', "-")), format!("{name}=")));
    let special = SPECIAL_FORMS.iter().map(|(option, parameter)| (option.to_string(), parameter.to_string()));
    for (option, parameter) in special.chain(plain) {
        *advice = advice.replace(&option, &parameter);
    }
}

/// The reader's options.
pub(super) fn file_options(params: &Params) -> Result<Options, Failure> {
    let mapping = |pair: &str| {
        let (name, column) = pair.rsplit_once('=').ok_or_else(|| bad("parameter \"map\" must be NAME=COLUMN"))?;
        Ok((name.to_string(), column.to_string()))
    };
    Ok(Options {
        map: params.all("map").map(mapping).collect::<Result<_, Failure>>()?,
        columns: params.get("columns").iter().flat_map(|list| list.split(',')).map(String::from).collect(),
        ignore_extra: params.flag("ignore_extra")?,
        skip_lines: params.number("skip_lines")?.unwrap_or(0),
        delimiter: parsed(params, "delimiter", delimiter)?,
        decimal: parsed(params, "decimal", decimal)?,
        null: params.all("null").map(String::from).collect(),
        escape: parsed(params, "escape", delimiter)?,
        unquoted: parsed(params, "quote", is_unquoted)?.unwrap_or(false),
        encoding: parsed(params, "encoding", encoding)?,
        dates: parsed(params, "dates", DateForm::parse)?,
        from: params.get("from").map(String::from),
        ..Options::default()
    })
}

fn parsed<T>(params: &Params, name: &str, parse: fn(&str) -> Result<T, String>) -> Result<Option<T>, Failure> {
    let invalid = |word: &str| bad(format!("invalid value \"{}\" for parameter \"{name}\"", excerpt(word, 40)));
    params.get(name).map(|word| parse(word).map_err(|hint| invalid(word).hint(hint))).transpose()
}

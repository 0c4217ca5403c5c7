//! The parameters that say how to read a file, which are options of `ddb import` under other names.

use crate::request::{Params, bad};
use crate::routing::FILE_PARAMS;
use ddb_model::{Failure, excerpt};
use ddb_service::FileOptions;

/// The options that the reader's hints name in a form that their parameters do not have.
const SPECIAL_FORMS: [(&str, &str); 9] = [
    ("--ignore-extra", "ignore_extra=true"),
    ("; --add-columns adds it", ""),
    ("--pad", "pad=true"),
    ("--append", "append=true"),
    ("--id COLUMN", "id=COLUMN"),
    ("--generate-ids", "generate_ids=PREFIX"),
    ("--max-errors N", "max_errors=N"),
    ("--format csv", "format=csv"),
    ("--type ", "the type "),
];

/// Advice of the reader, with parameters in place of options.
pub(super) fn for_http(advice: &mut String) {
    let plain = FILE_PARAMS
        .iter()
        .flat_map(|name| [' ', '='].map(|mark| (format!("--{}{mark}", name.replace('_', "-")), format!("{name}="))));
    let special = SPECIAL_FORMS.iter().map(|(option, parameter)| (option.to_string(), parameter.to_string()));
    for (option, parameter) in special.chain(plain) {
        *advice = advice.replace(&option, &parameter);
    }
}

/// The reader's options.
pub(super) fn file_options(params: &Params) -> Result<FileOptions, Failure> {
    let (ignore_extra, skip_lines) = (params.flag("ignore_extra")?, params.number("skip_lines")?.unwrap_or(0));
    let mut options = FileOptions { ignore_extra, skip_lines, pad: params.flag("pad")?, ..FileOptions::default() };
    for name in FILE_PARAMS {
        for value in params.all(name) {
            let invalid = || bad(format!("invalid value \"{}\" for parameter \"{name}\"", excerpt(value, 40)));
            options.set(name, value).map_err(|hint| invalid().hint(hint))?;
        }
    }
    Ok(options)
}

//! Makes a declaration of the parts of a `CREATE TRIGGER`.

use sqlite3_parser::dialect::TokenType::*;

use crate::ddl::translate_ddl::Declared;
use crate::errors::refused;
use crate::text::{Tokens, TriggerParts, check_schema};
use ddb_model::{Failure, Naming, Trigger};

/// The longest trigger. Each write that fires one parses it.
const MAX_TRIGGER_BYTES: usize = 64 << 10;

pub(crate) fn parse_create(tokens: &Tokens<'_>) -> Result<Declared, Failure> {
    let TriggerParts { name, if_not_exists, event, table, .. } = TriggerParts::parse(tokens, tokens.indexes())?;
    if tokens.source.len() > MAX_TRIGGER_BYTES {
        return Err(refused("the trigger is longer than 64 KiB", "divide it into several triggers"));
    }
    (tokens.previous(name) == TK_DOT).then(|| check_schema(&tokens.name(name - 2))).transpose()?;
    let (sql, name) = (format!("CREATE TRIGGER {}", tokens.span(name..tokens.len())), tokens.name(name).into_owned());
    Naming::Punctuated.check("trigger", &name)?;
    Ok(Declared::Trigger { table, trigger: Trigger { name, event, sql, tables: Default::default() }, if_not_exists })
}

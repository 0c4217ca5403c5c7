//! Parses the forms of `ALTER TABLE` that `sqlite3_parser` lacks, as the `CREATE TABLE` that has the same part.

use sqlite3_parser::ast::{ColumnConstraint, CreateTableBody, Stmt};
use sqlite3_parser::dialect::TokenType::*;

use crate::ddl::translate_ddl::Declared;
use crate::ddl::{Constraints, column_default};
use crate::errors::{bad, refused};
use crate::text::{Tokens, check_schema, with_tree};
use ddb_model::{Alteration, ColumnDefault, Constraint, Failure, Value};

/// The statement that begins on this line, if it adds a constraint, redefines a column, or sets or drops a default.
pub(super) fn declared(tokens: &Tokens<'_>, line: usize) -> Result<Option<Declared>, Failure> {
    if [0, 1].map(|at| tokens.kind(at)) != [TK_ALTER, TK_TABLE] {
        return Ok(None);
    }
    let name = tokens.qualified_end(2);
    (name > 2).then(|| check_schema(&tokens.name(2))).transpose()?;
    let (table, rest) = (tokens.name(name).into_owned(), |from: usize| tokens.span(from..tokens.len()));
    let column = name + 2 + usize::from(tokens.kind(name + 2) == TK_COLUMNKW);
    let mut constraints = Constraints::default();
    let default = match [name + 1, name + 2, column + 1, column + 2, column + 3].map(|at| tokens.kind(at)) {
        [TK_ADD, TK_CONSTRAINT | TK_CHECK | TK_UNIQUE | TK_FOREIGN | TK_PRIMARY, ..] => {
            constraints.is_added = true;
            add_constraint(tokens, name + 2, line, &mut constraints)?;
            return Ok(Some(Declared::Alter { table, change: None, constraints }));
        }
        [TK_ALTER, _, TK_TO, ..] => {
            return Ok(Some(Declared::Redefine {
                table,
                column: tokens.name(column).into(),
                definition: rest(column + 2).into(),
            }));
        }
        [TK_ALTER, _, TK_DROP, TK_DEFAULT, TK_EOF] => ColumnDefault::Constant(Value::Null),
        [TK_ALTER, _, TK_SET, TK_DEFAULT, _] => {
            with_body(&format!("c DEFAULT ({})", rest(column + 3)), line, |body| match body {
                CreateTableBody::ColumnsAndConstraints { columns, constraints: None, .. }
                    if let [only] = &columns[..]
                        && let [only] = only.constraints
                        && let ColumnConstraint::Default(value) = &only.constraint =>
                {
                    column_default(
                        &tokens.name(column),
                        value,
                        Some(tokens.span(tokens.without_parentheses(column + 3..tokens.len()))),
                    )
                }
                _ => Err(bad("near \"DEFAULT\": syntax error")),
            })?
        }
        _ => return Ok(None),
    };
    let change = Alteration::Constrain(Constraint::SetDefault(tokens.name(column).into_owned(), default));
    Ok(Some(Declared::Alter { table, change: Some(change), constraints }))
}

/// Translates the constraint that begins at the token `first`.
fn add_constraint(
    tokens: &Tokens<'_>,
    first: usize,
    line: usize,
    constraints: &mut Constraints,
) -> Result<(), Failure> {
    with_body(&format!("c, {}", tokens.span(first..tokens.len())), line, |body| match body {
        CreateTableBody::ColumnsAndConstraints { constraints: Some([only]), .. } => constraints.add(only),
        _ => Err(refused("ALTER TABLE adds one constraint", "write a statement for each")),
    })?;
    if constraints.keys.iter().any(|key| key.is_primary) {
        return Err(refused("a primary key cannot be added", "write ADD UNIQUE (…), and ALTER COLUMN … SET NOT NULL"));
    }
    Ok(())
}

fn with_body<T>(
    body: &str,
    line: usize,
    translate: impl FnOnce(&CreateTableBody<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    with_tree(&format!("CREATE TABLE t ({body})"), line, |statement| match statement {
        Some(Stmt::CreateTable { body, .. }) => translate(body),
        _ => Err(bad("incomplete input")),
    })
}

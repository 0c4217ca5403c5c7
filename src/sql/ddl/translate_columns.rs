//! Translates the declarations of columns and constraints in `CREATE TABLE` and `ALTER TABLE`.

use sqlite3_parser::ast::{
    ColumnConstraint, ColumnDefinition, DeferSubclause, Expr, ForeignKeyClause, IndexedColumn, InitDeferredPred,
    Literal, Name, NamedTableConstraint, RefAct, RefArg, ResolveType, TableConstraint, TypeSize,
};

use crate::catalog::generate::NOT_ROW_ID;
use crate::errors::refused;
use crate::parse::ColumnText;
use crate::parse::parse_ddl::{IDENTITY, OTHER_IDENTITY, new_name};
use crate::text::{plain, unquoted};
use crate::values::{Unbound, UnboundIndex, column_type, constant, convert_value, is_nocase, truth, type_name};
use ddb_model::{
    Action, ColumnDefault, ColumnSpec, ColumnType, ExactType, Failure, ForeignKey, MAX_INDEX_COLUMNS, NowForm,
    Resolution, TableKind, Value, check_name,
};

/// The constraints of a statement, beyond those in its `ColumnSpec`s.
#[derive(Debug, Default)]
pub(crate) struct Constraints {
    pub(crate) keys: Vec<UniqueKey>,
    /// Each with its name, which may be empty.
    pub(crate) checks: Vec<(String, Unbound)>,
    pub(crate) foreign_keys: Vec<ForeignKey<String>>,
    /// Whether they are added to existing columns.
    pub(crate) is_added: bool,
    /// Whether a column is declared as the primary key, which is not among the keys if it is the row id.
    pub(super) has_primary_key: bool,
    /// Whether their table is exact and `STRICT`.
    pub(super) is_strict: bool,
    /// The columns with `NOT NULL ON CONFLICT ROLLBACK`.
    pub(super) rollback_on_null: Vec<String>,
    /// That of their table.
    pub(crate) kind: TableKind,
    /// Whether `id` is generated, or marked as `NOT_ROW_ID`.
    pub(super) has_ordinary_id: bool,
    /// The `ON CONFLICT` of the row id.
    pub(super) row_id_resolution: Option<Resolution>,
    /// The generated columns, each with whether it is `STORED`.
    pub(crate) generated: Vec<(String, Unbound, bool)>,
}

/// A primary key, or a `UNIQUE`.
#[derive(Debug)]
pub(crate) struct UniqueKey {
    /// Its name, which may be empty.
    pub(super) name: String,
    pub(super) index: UnboundIndex,
    pub(crate) is_primary: bool,
    pub(super) resolution: Option<Resolution>,
}

/// The name of a constraint. One that ddb cannot have is left out, as release 0.2 ignored all.
fn constraint_name(name: Option<&Name<'_>>) -> String {
    name.map(plain).filter(|name| check_name("constraint", name).is_ok()).unwrap_or_default()
}

fn resolution(clause: Option<ResolveType>, kind: TableKind) -> Option<Resolution> {
    match clause? {
        ResolveType::Rollback if kind == TableKind::Exact => Some(Resolution::Rollback),
        ResolveType::Abort | ResolveType::Rollback | ResolveType::Fail => None,
        ResolveType::Ignore => Some(Resolution::Ignore),
        ResolveType::Replace => Some(Resolution::Replace),
    }
}

fn check_not_null_clause(clause: Option<ResolveType>) -> Result<(), Failure> {
    resolution(clause, TableKind::Ddb)
        .map_or(Ok(()), |_| Err(refused("NOT NULL has no ON CONFLICT", "write INSERT OR IGNORE, or INSERT OR REPLACE")))
}

fn is_stored(word: Option<&str>) -> Result<bool, Failure> {
    match word.map(str::to_ascii_lowercase).as_deref() {
        None | Some("virtual") => Ok(false),
        Some("stored") => Ok(true),
        Some(_) => Err(crate::errors::bad("a generated column is STORED or VIRTUAL")),
    }
}

fn is_deferred(clause: Option<&DeferSubclause>) -> bool {
    clause.is_some_and(|clause| clause.deferrable && clause.init_deferred == Some(InitDeferredPred::InitiallyDeferred))
}

impl Constraints {
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.checks.is_empty() && self.foreign_keys.is_empty()
    }

    /// Whether a key has more columns, or a parent a longer name, than ddb's tables allow.
    pub(super) fn exceed_limits(&self) -> bool {
        self.keys.iter().any(|key| key.index.terms.len() > MAX_INDEX_COLUMNS)
            || self
                .foreign_keys
                .iter()
                .any(|key| key.columns.len() > MAX_INDEX_COLUMNS || check_name("table", &key.table).is_err())
    }

    /// Whether the name of a parent begins with a digit.
    pub(super) fn need_sql_names(&self) -> bool {
        self.foreign_keys.iter().any(|key| super::exact_table::begins_with_digit(&key.table))
    }

    /// Translates a column, and adds its constraints. `has_row_id` says that its table declares `row_id`.
    pub(super) fn add_column(
        &mut self,
        definition: &ColumnDefinition<'_>,
        text: Option<&ColumnText<'_>>,
        has_row_id: bool,
    ) -> Result<ColumnSpec, Failure> {
        let name = new_name("column", &definition.col_name, self.kind)?;
        let is_ordinary = self.kind != TableKind::Ddb
            || has_row_id
            || definition.constraints.iter().any(|own| constraint_name(own.name.as_ref()) == NOT_ROW_ID);
        // SQL ignores case, but only a column named `id` in lower case is the row id.
        let name = if name.eq_ignore_ascii_case("id") && !is_ordinary { "id".into() } else { name };
        let mut spec = ColumnSpec::plain(&name, self.column_type(&name, definition)?);
        let (kind, is_exact) = (self.kind, self.kind == TableKind::Exact);
        spec.options.auto = !is_exact && is_numbered(&name, definition)?;
        let mut default = ColumnDefault::Constant(Value::Null);
        for own in definition.constraints {
            let constraint = constraint_name(own.name.as_ref());
            let key = |is_primary, clause| UniqueKey {
                resolution: resolution(clause, kind),
                name: constraint.clone(),
                index: UnboundIndex::of_columns([&name]),
                is_primary,
            };
            spec.options.auto |= constraint == IDENTITY;
            self.has_ordinary_id |= name == "id"
                && (constraint == NOT_ROW_ID || matches!(own.constraint, ColumnConstraint::Generated { .. }));
            match &own.constraint {
                ColumnConstraint::PrimaryKey { conflict_clause, auto_increment, .. } => {
                    spec.options.auto |= auto_increment;
                    (spec.not_null, spec.unique, self.has_primary_key) = (spec.not_null || !is_exact, true, true);
                    self.keys.push(key(true, *conflict_clause));
                }
                ColumnConstraint::NotNull { nullable, conflict_clause } => {
                    check_not_null_clause(*conflict_clause)?;
                    self.rollback_on_null.extend(resolution(*conflict_clause, kind).map(|_| name.clone()));
                    spec.not_null |= !nullable;
                }
                ColumnConstraint::Unique(conflict_clause) => {
                    spec.unique = true;
                    self.keys.push(key(false, *conflict_clause));
                }
                ColumnConstraint::Default(value) => {
                    default = self.column_default(&spec, value, text.and_then(ColumnText::default_expression))?
                }
                ColumnConstraint::Defer(clause) => {
                    self.foreign_keys.last_mut().into_iter().for_each(|key| key.is_deferred = is_deferred(Some(clause)))
                }
                ColumnConstraint::ForeignKey { clause, defer_clause } => {
                    self.add_foreign_key(constraint, vec![name.clone()], clause, defer_clause.as_ref())
                }
                ColumnConstraint::Check(expression) => self.checks.push((constraint, Unbound::new(expression)?)),
                // Only texts have a case.
                ColumnConstraint::Collate { collation_name } => {
                    spec.options.nocase = is_nocase(collation_name.0)?
                        && matches!(
                            spec.kind,
                            ColumnType::Text | ColumnType::Any | ColumnType::Variant | ColumnType::Exact(_)
                        );
                }
                ColumnConstraint::Generated { expr, typ } => self.generated.push((
                    name.clone(),
                    Unbound::new(expr)?,
                    is_stored(typ.as_ref().map(|word| word.0))?,
                )),
            }
        }
        read_list_default(&spec, definition, &mut default)?;
        // A number column whose default is a text, such as `''`, is meant to hold both.
        if kind == TableKind::Legacy
            && matches!(spec.kind, ColumnType::Int | ColumnType::Float)
            && with_default(spec.clone(), default.clone()).is_err()
        {
            spec.kind = ColumnType::Variant;
        }
        with_default(spec, default)
    }

    fn column_type(&self, name: &str, definition: &ColumnDefinition<'_>) -> Result<ColumnType, Failure> {
        match type_name(definition.col_type.as_ref()).as_str() {
            "ANY" if self.is_strict => Ok(ColumnType::Exact(ExactType::Untyped)),
            _ => column_type(name, definition.col_type.as_ref(), self.kind),
        }
    }

    fn column_default(
        &self,
        spec: &ColumnSpec,
        value: &Expr<'_>,
        text: Option<&str>,
    ) -> Result<ColumnDefault, Failure> {
        Ok(match (column_default(&spec.name, value, text)?, spec.kind, text) {
            // Without an affinity, the expression decides whether seconds are a number or a text.
            (
                ColumnDefault::Now(NowForm::Seconds),
                ColumnType::Exact(ExactType::Untyped | ExactType::Blob),
                Some(sql),
            ) => ColumnDefault::Computed(sql.into()),
            (default, ..) => default,
        })
    }

    /// Adds a constraint of the table; returns whether it is a primary key with `AUTOINCREMENT`.
    pub(crate) fn add(&mut self, named: &NamedTableConstraint<'_>) -> Result<bool, Failure> {
        let name = constraint_name(named.name.as_ref());
        match &named.constraint {
            TableConstraint::PrimaryKey { columns, conflict_clause, .. }
            | TableConstraint::Unique { columns, conflict_clause } => {
                let is_primary = matches!(named.constraint, TableConstraint::PrimaryKey { .. });
                self.keys.push(UniqueKey {
                    name,
                    index: UnboundIndex::new(columns, None)?,
                    is_primary,
                    resolution: resolution(*conflict_clause, self.kind),
                });
            }
            TableConstraint::Check(expression, _) => self.checks.push((name, Unbound::new(expression)?)),
            TableConstraint::ForeignKey { columns, clause, defer_clause } => {
                self.add_foreign_key(name, names(columns), clause, defer_clause.as_ref())
            }
        }
        Ok(matches!(named.constraint, TableConstraint::PrimaryKey { auto_increment: true, .. }))
    }

    fn add_foreign_key(
        &mut self,
        name: String,
        columns: Vec<String>,
        clause: &ForeignKeyClause<'_>,
        defer: Option<&DeferSubclause>,
    ) {
        let (table, references) = (plain(&clause.tbl_name), names(clause.columns.unwrap_or_default()));
        let mut key =
            ForeignKey { name, columns, table, references, is_deferred: is_deferred(defer), ..ForeignKey::default() };
        let action = |action: &RefAct| match action {
            RefAct::SetNull => Action::SetNull,
            RefAct::SetDefault => Action::SetDefault,
            RefAct::Cascade => Action::Cascade,
            RefAct::Restrict => Action::Restrict,
            RefAct::NoAction => Action::NoAction,
        };
        for argument in clause.args {
            match argument {
                RefArg::OnDelete(own) => key.on_delete = action(own),
                RefArg::OnUpdate(own) => key.on_update = action(own),
                // SQLite ignores these, too.
                RefArg::OnInsert(_) | RefArg::Match(_) => {}
            }
        }
        self.foreign_keys.push(key);
    }
}

fn with_default(mut spec: ColumnSpec, default: ColumnDefault) -> Result<ColumnSpec, Failure> {
    match default {
        ColumnDefault::Now(form) => spec.options.default_now = Some(form),
        ColumnDefault::Computed(sql) => spec.options.default_sql = Some(sql),
        ColumnDefault::Constant(value) => {
            convert_value::check_blob(&spec.name, spec.kind, &value)?;
            let cell = convert_value::constant(spec.kind, value);
            return spec.with_default(Some(cell));
        }
    }
    Ok(spec)
}

/// Turns the default of an `F32_BLOB` into a vector, if it is a text.
fn read_list_default(
    spec: &ColumnSpec,
    definition: &ColumnDefinition<'_>,
    default: &mut ColumnDefault,
) -> Result<(), Failure> {
    if let (ColumnType::Bytes, ColumnDefault::Constant(value)) = (spec.kind, default)
        && type_name(definition.col_type.as_ref()) == "F32_BLOB"
    {
        convert_value::read_list(&spec.name, value)?;
    }
    Ok(())
}

/// Whether the type of a column says that it is numbered.
fn is_numbered(name: &str, definition: &ColumnDefinition<'_>) -> Result<bool, Failure> {
    let type_name = type_name(definition.col_type.as_ref());
    let is_numbered = type_name.ends_with("SERIAL") || type_name.ends_with(" IDENTITY");
    let is_one = |size: &Expr<'_>| constant(size) == Some(Value::Int(1));
    let has_steps = matches!(definition.col_type.as_ref().and_then(|own| own.size.as_ref()),
            Some(TypeSize::TypeSize(start, step)) if is_numbered && !(is_one(start) && is_one(step)));
    let has_options =
        definition.constraints.iter().any(|own| own.name.as_ref().is_some_and(|name| plain(name) == OTHER_IDENTITY));
    // Release 0.2 ignored those of `id`.
    if name != "id" && (has_steps || has_options) {
        return Err(refused(
            format!("column \"{name}\" is numbered by ones"),
            "leave the options out; numbers continue after the highest",
        ));
    }
    Ok(is_numbered)
}

fn names(columns: &[IndexedColumn<'_>]) -> Vec<String> {
    columns.iter().map(|column| plain(&column.col_name)).collect()
}

/// The default that an expression gives; a constant is not converted to the column's type yet.
pub(crate) fn column_default(column: &str, value: &Expr<'_>, text: Option<&str>) -> Result<ColumnDefault, Failure> {
    let mut inner = value;
    while let Expr::Parenthesized(own) = inner
        && let [only] = &own[..]
    {
        inner = only;
    }
    let word = match inner {
        // There, SQLite takes a name for a text.
        Expr::Id(word) => truth(word.0).or_else(|| std::ptr::eq(inner, value).then(|| Value::Text(unquoted(word.0)))),
        _ => None,
    };
    let default =
        constant(inner).or(word).map(ColumnDefault::Constant).or_else(|| now_form(inner).map(ColumnDefault::Now));
    default.or(text.map(|sql| ColumnDefault::Computed(sql.into()))).ok_or_else(|| {
        refused(format!("the default of column \"{column}\" is no constant"), "put an expression in parentheses")
    })
}

/// The form in which an expression gives the current time, if it does.
fn now_form(value: &Expr<'_>) -> Option<NowForm> {
    let (value, cast) = match value {
        Expr::Cast { expr, type_name } => (*expr, Some(column_type("", type_name.as_ref(), TableKind::Ddb).ok()?)),
        value => (value, None),
    };
    let form = match value {
        Expr::Literal(Literal::CurrentTimestamp) => NowForm::Timestamp,
        Expr::Literal(Literal::CurrentDate) => NowForm::Date,
        Expr::Literal(Literal::CurrentTime) => NowForm::Time,
        Expr::FunctionCall { name, args, .. } => {
            let text = |argument| if let Some(Value::Text(text)) = constant(argument) { Some(text) } else { None };
            let mut arguments: Vec<String> = args.unwrap_or_default().iter().map(text).collect::<Option<_>>()?;
            arguments.pop_if(|last| last.eq_ignore_ascii_case("now"));
            match (
                unquoted(name.0).to_ascii_lowercase().as_str(),
                &arguments.iter().map(String::as_str).collect::<Vec<_>>()[..],
            ) {
                ("datetime" | "now", []) => NowForm::Timestamp,
                ("date", []) => NowForm::Date,
                ("time", []) => NowForm::Time,
                ("unixepoch", []) | ("strftime", ["%s"]) => NowForm::Seconds,
                _ => return None,
            }
        }
        _ => return None,
    };
    // A date as a number would be its year.
    Some(form).filter(|form| *form == NowForm::Seconds || matches!(cast, None | Some(ColumnType::Text)))
}

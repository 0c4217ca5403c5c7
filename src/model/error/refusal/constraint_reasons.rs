//! More of the table of reasons: constraints and views, from edition 3 on.

/// The table of the `earlier` reasons, and these.
macro_rules! with_constraint_reasons { ($($earlier:tt)*) => { with_shard_reasons! {
    $($earlier)*

    /// A check is false for a row.
    CheckFailed { table: String, constraint: String, row_id: String } CheckViolation
        "row \"{row_id}\" of table \"{table}\" violates check constraint \"{constraint}\"" nothing written;
    /// A child has no parent.
    NoParent { table: String, columns: Names, parent: Box<str>, references: Names, constraint: Box<str>, row: RowName }
        ForeignKeyViolation "{row} of table \"{table}\" ({columns}) refers to no row of table \"{parent}\" ({references})"
        nothing written hint "foreign key \"{constraint}\" requires that row, or a null";
    /// A parent cannot go, or change its key.
    StillReferenced { table: String, columns: Names, parent: Box<str>, references: Names, constraint: Box<str>, row: RowName }
        ForeignKeyViolation "table \"{parent}\" ({references}) is still referenced by {row} of table \"{table}\" ({columns})"
        nothing written hint "foreign key \"{constraint}\" requires that such rows are changed or deleted first";
    /// The columns that a key refers to are missing or not unique.
    NoParentKey { table: String, columns: Names, parent: String } BadRequest
        "({columns}) of table \"{table}\" must refer to a primary key or unique columns of table \"{parent}\"" nothing changed
        hint "a foreign key needs a unique index over exactly the columns that it refers to; name them if they are not a declared primary key";
    /// The actions of foreign keys would change too much.
    ActionsTooLarge { rows: u64, bytes: u64 } TooLarge "foreign keys would change more than {rows} rows or {bytes} bytes"
        nothing written hint "use ddb sql --write, or change or delete the referring rows first: ddb delete TABLE --where FILTER";
    /// A key or an expression has a column that is to be dropped, or to change its type.
    ColumnInUse { table: String, column: String, constraint: String } BadRequest
        "column \"{column}\" of table \"{table}\" is used by \"{constraint}\"" nothing changed hint "drop that constraint or index first";
    /// A column cannot do `what`.
    ColumnUnfit { table: String, column: String, what: String } BadRequest
        "column \"{column}\" of table \"{table}\" cannot {what}" nothing changed;
    /// The name of a new constraint is taken.
    ConstraintExists { table: String, constraint: String } IndexExists
        "table \"{table}\" already has a constraint \"{constraint}\"" nothing changed;
    /// There is no such constraint.
    ConstraintNotFound { table: String, constraint: String } IndexNotFound
        "table \"{table}\" has no constraint \"{constraint}\"" nothing changed hint "ddb table show {table} lists them",
        table = shell_word(table);
    /// The table has the maximum number of options.
    TooManyConstraints { table: String, most: u64 } BadRequest "table \"{table}\" can have {most} constraints" nothing changed;
    /// Rows are still being checked for an earlier change.
    ConstraintsChanging { table: String } BadRequest "the rows of table \"{table}\" are still being checked"
        nothing changed hint "ddb table show {table} shows the progress", table = shell_word(table);
    /// A change of types waits for the rows, and would take constraints with it.
    RetypedWithConstraints { table: String } BadRequest
        "column types of table \"{table}\" cannot change together with its constraints" nothing changed;
    /// An expression is too long or incomplete.
    BadExpression { table: String } BadSql "an expression of table \"{table}\" is too long" nothing changed;
    /// An expression takes too much work for a row.
    ExpressionTooLarge { table: String, name: String } TooLarge
        "the values are too long for the expression of \"{name}\" of table \"{table}\"" nothing written;
    /// An existing row has no value in a column that is to refuse null.
    RowHasNull { table: String, column: String, row_id: String } NotNullViolation
        "row \"{row_id}\" of table \"{table}\" has no value in column \"{column}\"" nothing changed;
    /// An index was added for a foreign key.
    IndexOfKey { index: String } BadRequest "a foreign key needs index \"{index}\"" nothing changed hint "it goes with that key";
    /// A view is used as a table.
    IsView { view: String } TableNotFound "\"{view}\" is a view, not a table" hint "SELECT reads it, and DROP VIEW drops it";
    /// There is no such view.
    ViewNotFound { view: String } TableNotFound "view \"{view}\" does not exist" nothing changed;
} } }

pub(super) use with_constraint_reasons;

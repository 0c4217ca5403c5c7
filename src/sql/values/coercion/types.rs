//! What is known about the value of an expression before the query runs.

use std::ops::Range;

use super::convert::is_converted;
use crate::plan::VtabColumn;
use ddb_model::{ColumnType, Table};

/// The class of an expression's values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Kind {
    /// Compared as SQLite does, without any conversion.
    #[default]
    Opaque,
    Null,
    Parameter,
    Number,
    Text,
    /// A text that spells a number, such as `'7'` or `strftime('%s')`.
    Digits,
    /// A time as SQLite's functions write it.
    TimeText,
    /// The result of arithmetic on a timestamp, which SQLite does with its year.
    TimeArithmetic,
    /// A number in some rows and a text in others, as from `json_extract`.
    Dynamic,
    /// A row id without a declared type, which is always a text.
    UntypedId,
    /// The same in a table with numeric ids.
    NumericId,
    /// A value of a column.
    Stored(ColumnType),
}

impl Kind {
    pub(super) fn is_number(self) -> bool {
        use ColumnType::{Bool, Decimal, Float, Int};
        matches!(self, Kind::Number | Kind::TimeArithmetic | Kind::Stored(Int | Float | Bool | Decimal(_)))
    }

    pub(super) fn is_dynamic(self) -> bool {
        matches!(self, Kind::Dynamic | Kind::Stored(ColumnType::Any))
    }

    pub(super) fn is_untyped(self) -> bool {
        matches!(self, Kind::UntypedId | Kind::NumericId | Kind::Stored(ColumnType::Any))
    }

    pub(super) fn is_time(self) -> bool {
        matches!(self, Kind::Stored(ColumnType::Timestamp | ColumnType::Date))
    }

    /// The kind of a value that is of either kind.
    fn union(self, other: Kind) -> Kind {
        use Kind::{Dynamic, Null, Number, NumericId, Opaque, Parameter, Stored, Text, TimeArithmetic, UntypedId};
        let is_column = |kind: Kind| matches!(kind, Stored(_) | UntypedId | NumericId);
        match (self, other) {
            _ if self == other => self,
            (Null, kind) | (kind, Null) => kind,
            (Parameter, kind) | (kind, Parameter) => kind,
            (Opaque, _) | (_, Opaque) => Opaque,
            (TimeArithmetic, _) | (_, TimeArithmetic) => TimeArithmetic,
            _ if self.is_time() && other.is_time() => Stored(ColumnType::Timestamp),
            (Stored(stored), kind) | (kind, Stored(stored)) if is_converted(stored) && !is_column(kind) => {
                Stored(stored)
            }
            (Stored(ColumnType::Any), _) | (_, Stored(ColumnType::Any)) => Stored(ColumnType::Any),
            (id @ (UntypedId | NumericId), kind) | (kind, id @ (UntypedId | NumericId)) if !is_column(kind) => id,
            (Stored(stored), Number) | (Number, Stored(stored)) if Stored(stored).is_number() => Stored(stored),
            _ if self.is_number() && other.is_number() => Number,
            _ if [self, other].iter().any(|kind| kind.is_number() || kind.is_dynamic()) => Dynamic,
            _ => Text,
        }
    }
}

/// A column, after the id of its table.
pub(crate) type ColumnRef = (u32, VtabColumn);

/// The stored columns for which SQLite may offer a plan the conditions on an expression.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Reference {
    #[default]
    None,
    Column(ColumnRef),
    /// A column of a compound query, by its number in `Access`.
    Compound(usize),
    /// A name that only SQLite can resolve.
    Unknown,
}

/// Whether SQLite compares an expression as an instant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Collation {
    /// It is not a timestamp.
    #[default]
    Other,
    /// A timestamp that has lost its collation in a subquery.
    Lost,
    /// A timestamp column, whose collation yields to that of a column on its left.
    Declared,
    /// A timestamp with `COLLATE`.
    Explicit,
    /// The user has written another collation.
    Chosen,
}

impl Collation {
    pub(super) fn is_instant(self) -> bool {
        matches!(self, Collation::Lost | Collation::Declared | Collation::Explicit)
    }

    /// The collation outside of its SELECT, where that of a timestamp becomes `instant`.
    pub(super) fn outside(self, instant: Collation) -> Collation {
        match self {
            Collation::Declared | Collation::Explicit => instant,
            Collation::Lost => self,
            Collation::Other | Collation::Chosen => Collation::Other,
        }
    }
}

/// The inferred type of an expression.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Type {
    pub(super) kind: Kind,
    /// The column that the value comes from; the first, if there are several.
    pub(super) origin: Option<ColumnRef>,
    pub(super) reference: Reference,
    pub(super) collation: Collation,
    /// Whether SQLite gives it an affinity, as it does for a column or a `CAST`.
    pub(super) has_affinity: bool,
    pub(super) is_nocase: bool,
    /// Whether it is a column with an affinity for numbers.
    pub(super) is_numeric_column: bool,
    /// Whether some values are not of its kind, as the 0 in `coalesce(deleted_at, 0)`.
    pub(super) is_mixed: bool,
    /// Whether the value may be that of a parameter.
    pub(super) may_be_parameter: bool,
    /// Whether the value may be a quoted text.
    pub(super) may_be_literal: bool,
    /// Whether it is computed from a column.
    pub(super) varies_by_row: bool,
    /// Whether each evaluation may give another value.
    pub(super) is_volatile: bool,
    /// Whether SQLite only knows its value when the query runs, as that of a stored column or a call.
    pub(super) is_variable: bool,
    /// Whether it is a timestamp or date, or is computed from one.
    pub(super) depends_on_time: bool,
    /// Whether it is always a date without a time of day, or null.
    pub(super) is_date: bool,
    /// Whether it is the hidden column of an exact table, read by its name `row_id`.
    pub(super) is_hidden_row_id: bool,
    /// Whether it is a condition that no row meets for which the final `LEFT JOIN` has found a match.
    pub(super) rejects_matches: bool,
}

impl Type {
    pub(super) fn new(kind: Kind) -> Type {
        let is_date = matches!(kind, Kind::Null | Kind::Stored(ColumnType::Date));
        Type { kind, is_date, may_be_parameter: kind == Kind::Parameter, ..Type::default() }
    }

    pub(super) fn of_column(table: &Table, column: VtabColumn) -> Type {
        let column = if table.id_column().map(VtabColumn::Column) == Some(column) { VtabColumn::RowId } else { column };
        let kind = match column {
            _ if table.is_exact() => Kind::Opaque,
            VtabColumn::Column(position) if table.columns[position].kind == ColumnType::Variant => Kind::Opaque,
            VtabColumn::Column(position) => Kind::Stored(table.columns[position].kind),
            VtabColumn::RowId if table.has_numeric_ids() => Kind::NumericId,
            VtabColumn::RowId if table.has_untyped_ids() => Kind::UntypedId,
            VtabColumn::RowId => Kind::Stored(table.id_type().unwrap_or(ColumnType::Text)),
            VtabColumn::Revision => Kind::Stored(ColumnType::Int),
        };
        let is_nocase = column.is_nocase(table);
        Type {
            kind,
            origin: Some((table.id, column)),
            reference: Reference::Column((table.id, column)),
            collation: if kind == Kind::Stored(ColumnType::Timestamp) { Collation::Declared } else { Collation::Other },
            is_variable: true,
            depends_on_time: kind.is_time(),
            is_date: kind == Kind::Stored(ColumnType::Date),
            has_affinity: true,
            is_nocase,
            is_numeric_column: column.kind(table).has_numeric_affinity(),
            ..Type::default()
        }
    }

    /// The type of a value that is of either type.
    pub(super) fn union(self, other: Type) -> Type {
        let kind = self.kind.union(other.kind);
        let is_mixed =
            |side: Type| side.is_mixed || side.kind != kind && !matches!(side.kind, Kind::Null | Kind::TimeText);
        Type {
            kind,
            origin: if self.kind == kind { self.origin } else { other.origin },
            reference: Reference::None,
            collation: match self.collation {
                first if first == other.collation => first,
                first if first.is_instant() || kind == Kind::Stored(ColumnType::Timestamp) => Collation::Lost,
                _ => Collation::Other,
            },
            has_affinity: self.has_affinity && other.has_affinity,
            is_nocase: self.is_nocase,
            is_numeric_column: self.is_numeric_column || other.is_numeric_column,
            is_mixed: is_mixed(self) || is_mixed(other),
            may_be_parameter: self.may_be_parameter || other.may_be_parameter,
            may_be_literal: self.may_be_literal || other.may_be_literal,
            varies_by_row: self.varies_by_row || other.varies_by_row,
            is_volatile: self.is_volatile || other.is_volatile,
            is_variable: self.is_variable && other.is_variable,
            depends_on_time: self.depends_on_time || other.depends_on_time,
            is_date: self.is_date && other.is_date,
            is_hidden_row_id: self.is_hidden_row_id && other.is_hidden_row_id,
            rejects_matches: false,
        }
    }

    /// The type of a function that returns one of these operands.
    pub(super) fn one_of<'o>(operands: impl IntoIterator<Item = &'o Operand>) -> Type {
        operands.into_iter().fold(Type::new(Kind::Null), |union, operand| union.union(operand.ty))
    }
}

/// An expression in the query.
#[derive(Clone, Debug, Default)]
pub(super) struct Operand {
    /// Its tokens; empty for a column that `*` stands for.
    pub(super) range: Range<usize>,
    pub(super) ty: Type,
    /// The elements, if it is a row value.
    pub(super) elements: Vec<Operand>,
}

impl Operand {
    pub(super) fn new(range: Range<usize>, ty: Type) -> Operand {
        Operand { range, ty, elements: Vec::new() }
    }
}

/// The kind of the result of a function that computes a new value. Its name is in lower case.
pub(super) fn result_kind(function: &str) -> Kind {
    const NUMERIC: &str = "abs avg changes count cume_dist dense_rank glob instr json_array_length json_error_position \
        json_valid julianday last_insert_rowid length like ntile octet_length percent_rank random rank round row_number \
        median percentile percentile_cont percentile_disc sign sum total total_changes unicode unixepoch \
        bit_and bit_or bit_xor regexp stddev_pop stddev_samp unix_micros var_pop var_samp";
    match function {
        "json_extract" | "jsonb_extract" => Kind::Dynamic,
        "date" | "datetime" | "time" | "convert_tz" | "timestamp_micros" => Kind::TimeText,
        _ if NUMERIC.split(' ').chain(crate::functions::names()).any(|name| name == function) => Kind::Number,
        _ => Kind::Text,
    }
}

//! The parameters that stand for a trigger's `NEW` and `OLD`.

use crate::catalog::place;
use crate::text::INPUT;
use ddb_model::{ColumnType, Ids, Table};

/// The parameter for a column of `NEW` or `OLD`. Its name has all that a prepared statement depends on.
pub(crate) struct RowParameter {
    pub(crate) is_new: bool,
    /// `None` for the row id.
    pub(crate) place: Option<usize>,
    /// The type by which it is compared.
    pub(crate) kind: ColumnType,
    pub(crate) is_nocase: bool,
}

impl RowParameter {
    pub(crate) fn parse(name: &str) -> Option<RowParameter> {
        let mut parts = name.strip_prefix(INPUT)?.split('_');
        let (is_new, place) = (parts.next()? == "new", parts.next()?.parse().ok());
        Some(RowParameter { is_new, place, kind: ColumnType::parse(parts.next()?)?, is_nocase: parts.next().is_some() })
    }

    pub(crate) fn of(table: &Table, is_new: bool, column: &str) -> Option<RowParameter> {
        let place = place(table, column).ok()?;
        let kind = match place.map(|place| table.columns[place].kind) {
            None if table.ids() == Ids::Int => ColumnType::Int,
            None | Some(ColumnType::Decimal(_) | ColumnType::Exact(_)) => ColumnType::Variant,
            Some(kind) => kind,
        };
        Some(RowParameter { is_new, place, kind, is_nocase: place.is_some_and(|place| table.is_nocase(place)) })
    }
}

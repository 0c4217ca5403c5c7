//! Compares the definitions of tables and views. Their ids tell nothing, because the undo of a later migration may have
//! created them anew, and their texts count only apart from quotes and spaces.

use std::borrow::Cow;

use sqlite3_parser::dialect::TokenType::TK_STRING;

use crate::catalog::generate::{Layout, create_index, create_table, index_sql, separate_indexes, table_sql};
use crate::query::create_view;
use crate::text::{lex, unquote};
use ddb_model::{Index, Table};

fn words(text: &str) -> impl Iterator<Item = (bool, Cow<'_, str>)> {
    lex(text).map(|(range, kind)| (kind.is_ok_and(|kind| kind == TK_STRING), unquote(&text[range])))
}

pub(crate) fn is_same_text(one: &str, other: &str) -> bool {
    words(one).eq(words(other))
}

/// The name of an index in SQL.
pub(crate) fn index_name<'t>(table: &'t Table, index: &'t Index) -> &'t str {
    table.declared_index_name(index).unwrap_or(&index.name)
}

pub(crate) fn index_text(table: &Table, index: &Index) -> String {
    index_sql(table, index, index_name(table, index))
}

/// Whether their own declarations are the same. A change of a setting discards the user's text, and so does not count.
pub(crate) fn is_same_declaration(one: &Table, other: &Table) -> bool {
    if let Some((first, second)) = one.view().zip(other.view()) {
        return is_same_text(
            &create_view(&one.name, first, &first.select),
            &create_view(&other.name, second, &second.select),
        );
    }
    let generated =
        |table| create_table(table, Layout { shows_row_id: false, is_as_declared: true, keeps_id_order: true });
    is_same_text(&table_sql(one), &table_sql(other))
        || (one.source_sql().is_none() || other.source_sql().is_none()) && generated(one) == generated(other)
}

/// Whether the second table has this index of the first.
pub(crate) fn has_same_index(one: &Table, index: &Index, other: &Table) -> bool {
    let name = index_name(one, index);
    separate_indexes(other).filter(|own| index_name(other, own) == name).any(|own| {
        is_same_text(&index_text(one, index), &index_text(other, own))
            || one.index_source_sql(index).and(other.index_source_sql(own)).is_none()
                && create_index(one, index, name) == create_index(other, own, name)
    })
}

/// Whether they have the same declarations, indexes and triggers.
pub(crate) fn is_same_definition(one: &Table, other: &Table) -> bool {
    is_same_declaration(one, other)
        && separate_indexes(one).count() == separate_indexes(other).count()
        && separate_indexes(one).all(|index| has_same_index(one, index, other))
        && one.triggers().count() == other.triggers().count()
        && one.triggers().zip(other.triggers()).all(|(one, other)| is_same_text(&one.sql, &other.sql))
}

//! The grammar of `INSERT`, `UPDATE` and `DELETE`.

use sqlite3_parser::dialect::TokenType::*;

use super::nodes::{Action, Assignment, Rows, Upsert, Write};
use super::parser::{Parsed, Parser};
use super::value_list::ValueList;

impl<'t> Parser<'t> {
    /// A write, from its verb on.
    pub(super) fn write(&mut self, has_with: bool) -> Parsed<&'t Write<'t>> {
        let verb = self.at;
        let kind = self.peek();
        self.at += 1;
        let on_conflict = self.after(TK_OR, Self::name)?;
        if kind != TK_UPDATE {
            self.expect(if kind == TK_DELETE { TK_FROM } else { TK_INTO })?;
        }
        let (schema, table) = self.qualified_name()?;
        let alias = self.after(TK_AS, Self::name)?;
        let is_insert = matches!(kind, TK_INSERT | TK_REPLACE);
        let index_hint = if is_insert { self.at..self.at } else { self.index_hint()? };
        let action = match kind {
            TK_DELETE => Action::Delete,
            TK_UPDATE => {
                let set = self.assignments()?;
                Action::Update { set, from: self.after(TK_FROM, Self::joins)?.unwrap_or_default() }
            }
            _ => self.insert(has_with)?,
        };
        let filter = if is_insert { None } else { self.after(TK_WHERE, Self::condition)? };
        let returning = self.after(TK_RETURNING, |this| {
            let start = this.at;
            this.results()?;
            Ok(start..this.at)
        })?;
        let tail_start = self.at;
        let has_order_by = !is_insert && !self.order_by()?.is_empty();
        let has_limit = !is_insert && !self.limit()?.is_empty();
        let tail = tail_start..self.at;
        Ok(self.alloc(Write {
            verb,
            on_conflict,
            schema,
            table,
            alias,
            index_hint,
            action,
            filter,
            returning,
            tail,
            has_order_by,
            has_limit,
        }))
    }

    fn insert(&mut self, has_with: bool) -> Parsed<Action<'t>> {
        let columns = self.skip_parentheses();
        let rows = if self.accept(TK_DEFAULT) {
            self.expect(TK_VALUES)?;
            Rows::Default
        } else if !has_with && let Some(list) = ValueList::parse(self.tokens, self.at) {
            self.at = list.range.end;
            Rows::List(list)
        } else {
            Rows::Query(self.query(false)?)
        };
        let mut upserts = self.new_list();
        while self.peek() == TK_ON {
            upserts.push(self.descend(Self::upsert)?);
        }
        Ok(Action::Insert { columns, rows, upserts: upserts.into_bump_slice() })
    }

    fn upsert(&mut self) -> Parsed<Upsert<'t>> {
        let start = self.at;
        self.expect(TK_ON)?;
        self.expect(TK_CONFLICT)?;
        let terms = if self.peek() == TK_LP { self.enclosed_list(Self::sort_term)? } else { &[] };
        let is_partial = self.after(TK_WHERE, Self::expression)?.is_some();
        let target = start + 2..self.at;
        self.expect(TK_DO)?;
        if self.accept(TK_NOTHING) {
            return Ok(Upsert { range: start..self.at, target, terms, is_partial, set: &[], filter: None });
        }
        self.expect(TK_UPDATE)?;
        let set = self.assignments()?;
        let filter = self.after(TK_WHERE, Self::condition)?;
        Ok(Upsert { range: start..self.at, target, terms, is_partial, set, filter })
    }

    fn assignments(&mut self) -> Parsed<&'t [Assignment<'t>]> {
        self.expect(TK_SET)?;
        self.list(|this| {
            let columns = match this.skip_parentheses() {
                Some(names) => names,
                None => this.name().map(|name| name..name + 1)?,
            };
            this.expect(TK_EQ)?;
            Ok(Assignment { columns, value: this.expression()? })
        })
    }
}

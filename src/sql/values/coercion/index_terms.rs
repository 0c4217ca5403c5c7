//! Replaces an expression that an index has by its hidden column (`plan/term_columns`), where both behave the same.

use std::ops::Range;

use sqlite3_parser::lexer::sql::TokenType::{TK_COLLATE, TK_DOT, TK_ID, TK_LP, TK_SELECT};

use super::analyzer::{Analyzer, Step};
use super::scope::{Relation, Source, find};
use super::types::{ColumnRef, Kind, Operand, Type};
use crate::plan::{VtabColumn, hidden_terms, term_column_name};
use crate::text::{Tokens, quoted};
use crate::values::compile_expression::parse_index;
use ddb_model::{Function, IndexTerm, Node, Operator, RowKey, Table, Value};

/// Longer operands are not compared with the indexes, nor those of a longer statement.
const MAX_OPERAND_TOKENS: usize = 100;
const MAX_STATEMENT_TOKENS: usize = 10_000;

fn has_word(tokens: &Tokens<'_>, words: &[&str]) -> bool {
    tokens.indexes().any(|at| tokens.kind(at) != TK_ID && tokens.is_any(at, words))
}

/// Whether a column compares with a value of this type as the term does, which has neither an affinity nor a collation.
fn compares_alike(term: &IndexTerm, other: Type) -> bool {
    use Function::{LeftTrim, Lower, RightTrim, Trim, Upper};
    let is_text = matches!(
        term.expression.0.last(),
        Some(Node::Apply(Operator::Concat | Operator::Call(Lower | Upper | Trim | LeftTrim | RightTrim), _))
    );
    !(other.is_nocase || other.is_volatile || other.kind.is_time() || term.expression.as_column().is_some())
        && match other.origin {
            Some(_) => is_text || other.is_numeric_column,
            None => !other.has_affinity && other.kind != Kind::Opaque,
        }
}

impl<'c> Analyzer<'_, 'c> {
    /// Replaces an operand of a comparison with these values.
    pub(super) fn compare_by_index(&mut self, operand: &Operand, others: &[Operand]) -> Step {
        let is_alike = |_: &Self, term: &IndexTerm| others.iter().all(|other| compares_alike(term, other.ty));
        if let Some(column) = self.replace_term(operand, is_alike)? {
            let compared = &mut self.context.compared;
            compared.with_columns.extend(others.iter().any(|other| other.ty.varies_by_row).then_some(column));
            compared
                .with_numeric_columns
                .extend(others.iter().any(|other| other.ty.is_numeric_column).then_some(column));
        }
        Ok(())
    }

    /// Replaces a term of `ORDER BY`, unless that has to match a result column.
    pub(super) fn order_by_index(&mut self, operand: &Operand) -> Step {
        let is_free = |this: &Self, term: &IndexTerm| {
            // The same column of another row may have its name.
            let has_other_rows = this.scopes.last().is_some_and(|scope| scope.relations.len() > 1)
                || this.tokens.indexes().filter(|at| this.tokens.kind(*at) == TK_SELECT).count() > 1;
            let is_alias = |at: usize| {
                let result = this.scopes.last().and_then(|scope| find(&scope.results, &this.tokens.name(at)));
                result.is_some_and(|result| {
                    has_other_rows && this.tokens.previous(at) != TK_DOT
                        || !result.has_affinity
                        || result.origin != this.resolve(None, &this.tokens.name(at)).and_then(|column| column.origin)
                })
            };
            !(has_word(this.tokens, &["union", "except", "intersect", "group", "distinct", "over"])
                || term.expression.as_column().is_some() && operand.range.clone().any(is_alias))
        };
        self.replace_term(operand, is_free).map(drop)
    }

    fn replace_term(
        &mut self,
        Operand { range, ty, .. }: &Operand,
        suits: impl Fn(&Self, &IndexTerm) -> bool,
    ) -> Step<Option<ColumnRef>> {
        let is_candidate = self.context.has_hidden_terms
            && !ty.has_affinity
            && (3..MAX_OPERAND_TOKENS).contains(&range.len())
            && self.tokens.len() < MAX_STATEMENT_TOKENS;
        let Some((alias, table)) = is_candidate.then(|| self.only_table(range)).flatten() else { return Ok(None) };
        let terms = hidden_terms(table);
        let parse =
            || parse_index(&format!("({})", self.tokens.span(range.clone()))).and_then(|index| index.bind(table)).ok();
        let parsed = (!terms.is_empty() && self.edits.is_untouched(range.clone())).then(parse).flatten();
        let Some(number) = parsed.and_then(|index| terms.iter().position(|term| index.terms.first() == Some(term)))
        else {
            return Ok(None);
        };
        // In the missing row of an outer join or of an aggregate, the hidden column is null.
        let keeps_null = terms[number].value(table, &RowKey::int(0), &vec![Value::Null; table.columns.len()])
            == Some(Value::Null)
            && terms[number].expression.columns().all(|id| table.place_of(id) != table.id_column());
        let has_row = self.scopes.last().is_some_and(|scope| scope.is_filtering) && !has_word(self.tokens, &["left"]);
        if !((keeps_null || has_row) && suits(self, &terms[number])) || has_word(self.tokens, &["right", "full"]) {
            return Ok(None);
        }
        // An explicit collation stays, as it wins over that of the other side.
        let end = range.clone().find(|at| self.tokens.kind(*at) == TK_COLLATE).unwrap_or(range.end);
        if end + 2 < range.end {
            return Ok(None);
        }
        let mut name = format!("{}.{} ", quoted(&alias), term_column_name(number));
        (range.start..end).try_for_each(|token| self.edits.replace(token, std::mem::take(&mut name)))?;
        self.context.compared.has_index_terms = true;
        Ok(Some((table.id, VtabColumn::Column(table.columns.len() + number))))
    }

    /// The name and the table of the innermost FROM to which all columns among these tokens belong.
    fn only_table(&self, range: &Range<usize>) -> Option<(String, &'c Table)> {
        let (tokens, scope) = (self.tokens, self.scopes.last().filter(|scope| !scope.has_nested_join)?);
        let mut owner = None;
        for at in range.clone().filter(|at| tokens.is_word(*at) && !matches!(tokens.kind(at + 1), TK_LP | TK_DOT)) {
            let (name, qualifier) = (tokens.name(at), (tokens.previous(at) == TK_DOT).then(|| tokens.name(at - 2)));
            let has_it = |relation: &Relation<'_>| {
                qualifier.iter().all(|table| relation.name.eq_ignore_ascii_case(table))
                    && relation.column(&name).is_some()
            };
            match (0..scope.relations.len()).filter(|position| has_it(&scope.relations[*position])).collect::<Vec<_>>()
                [..]
            {
                [] if qualifier.is_none() && tokens.text(at) == name && self.resolve(None, &name).is_none() => {}
                [position] if *owner.get_or_insert(position) == position => {}
                _ => return None,
            }
        }
        let Relation { name, source: Source::Table(table), .. } = &scope.relations[owner?] else { return None };
        Some((name.clone(), *table))
    }
}

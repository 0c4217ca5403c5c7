//! The state of the parser, and its limits. Nodes live in an arena, so that a deep tree is freed without recursion.

use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType::{self, *};
use sqlite3_parser::{Bump, Vec as ArenaVec};

use super::nodes::{Call, Predicate, Query, Root, TableName, Tree};
use crate::errors::bad;
use crate::limits::{Budget, Reservation};
use crate::text::Tokens;
use ddb_model::Failure;

/// The most levels of expressions, subqueries and views together. SQLite accepts fewer.
const MAX_DEPTH: usize = 6_000;

/// The stack that one level may need, and the size of each further piece of stack.
const STACK_RED_ZONE: usize = 64 << 10;
const STACK_SEGMENT: usize = 1 << 20;

/// Enough for the tree of an ordinary statement.
const FIRST_BYTES: usize = 4 << 10;

/// Runs one level of a recursion that is already `depth` levels deep, on enough stack.
///
/// # Errors
/// It is too deep.
pub(crate) fn deeper<T>(depth: usize, level: impl FnOnce() -> T) -> Result<T, Failure> {
    if depth >= MAX_DEPTH {
        return Err(bad("it is nested too deeply").hint("split it into several statements"));
    }
    Ok(stacker::maybe_grow(STACK_RED_ZONE, STACK_SEGMENT, level))
}

/// The memory of trees, which counts against a budget.
pub(crate) struct Arena {
    bump: Bump,
    memory: RefCell<Reservation>,
}

impl Arena {
    pub(crate) fn new(budget: &Budget) -> Arena {
        Arena { bump: Bump::with_capacity(FIRST_BYTES), memory: RefCell::new(budget.empty()) }
    }

    /// Parses the first statement among these tokens.
    ///
    /// # Errors
    /// It is nested too deeply, or the budget is used up.
    pub(crate) fn statement<'t>(&'t self, tokens: &'t Tokens<'t>, range: Range<usize>) -> Result<Tree<'t>, Failure> {
        self.parse(tokens, range, Parser::statement)
    }

    /// The same for expressions with commas between them, which may have aliases.
    pub(crate) fn expressions<'t>(&'t self, tokens: &'t Tokens<'t>, range: Range<usize>) -> Result<Tree<'t>, Failure> {
        self.parse(tokens, range, |parser| parser.results().map(|_| Root::Other))
    }

    fn parse<'t>(
        &'t self,
        tokens: &'t Tokens<'t>,
        range: Range<usize>,
        rule: impl FnOnce(&mut Parser<'t>) -> Parsed<Root<'t>>,
    ) -> Result<Tree<'t>, Failure> {
        let bump = &self.bump;
        let mut parser = Parser {
            tokens,
            at: range.start,
            end: range.end,
            depth: 0,
            arena: self,
            common_tables: HashMap::new(),
            tables: ArenaVec::new_in(bump),
            queries: ArenaVec::new_in(bump),
            calls: ArenaVec::new_in(bump),
            predicates: ArenaVec::new_in(bump),
            columns: ArenaVec::new_in(bump),
            conditions: ArenaVec::new_in(bump),
        };
        let root = match rule(&mut parser) {
            Ok(root) if matches!(parser.peek(), TK_SEMI | TK_EOF) => root,
            Ok(_) | Err(Stop::Syntax) => Root::Invalid(parser.at),
            Err(Stop::Failed(failure)) => return Err(*failure),
        };
        // Each was listed when it was complete, and so after those within it.
        parser.tables.sort_by_key(|table| table.name);
        parser.queries.sort_by_key(|query| query.range.start);
        parser.calls.sort_by_key(|call| call.range.start);
        parser.predicates.sort_by_key(|predicate| predicate.left.range.end);
        parser.conditions.sort_by_key(|condition| condition.start);
        Ok(Tree {
            root,
            tables: parser.tables.into_bump_slice(),
            queries: parser.queries.into_bump_slice(),
            calls: parser.calls.into_bump_slice(),
            predicates: parser.predicates.into_bump_slice(),
            columns: parser.columns.into_bump_slice(),
            conditions: parser.conditions.into_bump_slice(),
        })
    }
}

/// Why the parser ends early.
pub(super) enum Stop {
    /// The next token cannot stand there.
    Syntax,
    Failed(Box<Failure>),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Stop {
        Stop::Failed(Box::new(failure))
    }
}

pub(super) type Parsed<T> = Result<T, Stop>;

pub(super) struct Parser<'t> {
    pub(super) tokens: &'t Tokens<'t>,
    /// The next token, and the one after the last.
    pub(super) at: usize,
    end: usize,
    depth: usize,
    arena: &'t Arena,
    /// By each name in lower case, how many of the enclosing WITH clauses define it.
    pub(super) common_tables: HashMap<String, usize>,
    pub(super) tables: ArenaVec<'t, &'t TableName<'t>>,
    pub(super) queries: ArenaVec<'t, &'t Query<'t>>,
    pub(super) calls: ArenaVec<'t, &'t Call<'t>>,
    pub(super) predicates: ArenaVec<'t, &'t Predicate<'t>>,
    pub(super) columns: ArenaVec<'t, Range<usize>>,
    pub(super) conditions: ArenaVec<'t, Range<usize>>,
}

impl<'t> Parser<'t> {
    fn statement(&mut self) -> Parsed<Root<'t>> {
        while self.accept(TK_SEMI) {}
        if self.accept(TK_EXPLAIN) && self.accept(TK_QUERY) {
            self.expect(TK_PLAN)?;
        }
        if self.tokens.begins_query(self.at) || self.is_write() {
            let start = self.at;
            return self.with(|this, with| match this.is_write() {
                true => this.write(!with.is_empty()).map(Root::Write),
                false => this.query_after_with(start, with, false).map(Root::Query),
            });
        }
        while !matches!(self.peek(), TK_SEMI | TK_EOF) {
            if self.peek() == TK_AS && self.tokens.begins_query(self.at + 1) {
                self.at += 1;
                self.query(false)?;
                break;
            }
            self.at = self.tokens.after(self.at);
        }
        Ok(Root::Other)
    }

    fn is_write(&self) -> bool {
        matches!(self.peek(), TK_INSERT | TK_REPLACE | TK_UPDATE | TK_DELETE)
    }

    pub(super) fn peek(&self) -> TokenType {
        if self.at < self.end { self.tokens.kind(self.at) } else { TK_EOF }
    }

    /// Consumes the next token if it is of this kind.
    pub(super) fn accept(&mut self, kind: TokenType) -> bool {
        let is_next = self.peek() == kind;
        self.at += usize::from(is_next);
        is_next
    }

    pub(super) fn expect(&mut self, kind: TokenType) -> Parsed<()> {
        if self.accept(kind) { Ok(()) } else { Err(Stop::Syntax) }
    }

    /// Whether a name may come next. SQLite accepts a text where only a name can stand.
    pub(super) fn is_name(&self) -> bool {
        self.peek() == TK_STRING || self.at < self.end && self.tokens.is_word(self.at)
    }

    pub(super) fn name(&mut self) -> Parsed<usize> {
        if !self.is_name() {
            return Err(Stop::Syntax);
        }
        self.at += 1;
        Ok(self.at - 1)
    }

    /// A name after its optional schema.
    pub(super) fn qualified_name(&mut self) -> Parsed<(Option<usize>, usize)> {
        let first = self.name()?;
        if self.accept(TK_DOT) { Ok((Some(first), self.name()?)) } else { Ok((None, first)) }
    }

    /// Skips the parentheses that come next, if any do, and returns the tokens within them.
    pub(super) fn skip_parentheses(&mut self) -> Option<Range<usize>> {
        let inside = self.tokens.inside(self.at)?;
        self.at = inside.end + 1;
        Some(inside)
    }

    /// What `rule` parses, if this keyword comes first.
    pub(super) fn after<T>(
        &mut self,
        keyword: TokenType,
        rule: impl FnOnce(&mut Self) -> Parsed<T>,
    ) -> Parsed<Option<T>> {
        if self.accept(keyword) { rule(self).map(Some) } else { Ok(None) }
    }

    pub(super) fn in_parentheses<T>(&mut self, rule: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        self.expect(TK_LP)?;
        let inner = rule(self)?;
        self.expect(TK_RP)?;
        Ok(inner)
    }

    pub(super) fn alloc<T>(&self, node: T) -> &'t T {
        self.arena.bump.alloc(node)
    }

    pub(super) fn new_list<T>(&self) -> ArenaVec<'t, T> {
        ArenaVec::new_in(&self.arena.bump)
    }

    /// One item or more, with commas between them.
    pub(super) fn list<T>(&mut self, item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<&'t [T]> {
        self.list_with_capacity(1, item)
    }

    /// The same in parentheses, which may be empty. Such a list can be huge, so its items are counted first.
    pub(super) fn enclosed_list<T>(&mut self, item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<&'t [T]> {
        let inside = self.tokens.inside(self.at).ok_or(Stop::Syntax)?;
        let count = self.tokens.items(inside.clone()).count();
        self.in_parentheses(|this| if inside.is_empty() { Ok(&[][..]) } else { this.list_with_capacity(count, item) })
    }

    fn list_with_capacity<T>(
        &mut self,
        capacity: usize,
        mut item: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<&'t [T]> {
        self.reserve(capacity * size_of::<T>())?;
        let mut items = ArenaVec::with_capacity_in(capacity, &self.arena.bump);
        loop {
            items.push(item(self)?);
            if !self.accept(TK_COMMA) {
                return Ok(items.into_bump_slice());
            }
        }
    }

    /// Charges the budget for the arena so far, and for this much more.
    pub(super) fn reserve(&self, bytes: usize) -> Parsed<()> {
        Ok(self.arena.memory.borrow_mut().grow_to(self.arena.bump.allocated_bytes() + bytes)?)
    }

    /// Runs a rule that may lead back to itself.
    pub(super) fn descend<T>(&mut self, rule: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        self.reserve(0)?;
        self.depth += 1;
        let result = deeper(self.depth - 1, || rule(self));
        self.depth -= 1;
        result?
    }
}

//! `REGEXP`. A match cannot be interrupted, so it is refused if its worst case would take too long.

use std::sync::Arc;

use parking_lot::Mutex;
use regex_automata::Input;
use regex_automata::meta::{Cache, Regex};
use regex_automata::nfa::thompson::WhichCaptures;
use regex_syntax::ast;
use regex_syntax::ast::ClassSetBinaryOp;
use regex_syntax::hir::translate::Translator;
use regex_syntax::hir::{Hir, HirKind};
use rusqlite::functions::Context;
use rusqlite::{Connection, Error, Result};

use super::builtins::{Builtins, PURE};
use crate::limits::{HeapCharge, PATTERN};

pub(super) const NAME: &str = "regexp";

/// The most work for one match: bytes of the text times positions in the pattern.
const MAX_STEPS: usize = 200_000_000;
/// A match with more steps first checks whether its request has ended.
const QUICK_STEPS: usize = 10_000;
/// The limit of an automaton. A pattern has one for each direction.
const MAX_NFA_BYTES: usize = 8 << 20;
/// Most patterns fit this, so it is tried first.
const SMALL_NFA_BYTES: usize = 256 << 10;
const DFA_CACHE_BYTES: usize = 256 << 10;

struct Pattern {
    regex: Regex,
    cache: Mutex<Cache>,
    positions: usize,
    _charge: HeapCharge,
}

pub(super) fn register(connection: &Connection, builtins: Arc<Builtins>) -> Result<()> {
    connection.create_scalar_function(NAME, 2, PURE, move |context| call(context, &builtins))
}

fn call(context: &Context<'_>, builtins: &Builtins) -> Result<Option<bool>> {
    let argument = |at: usize| builtins.text(context.get_raw(at));
    let (Some(source), Some(text)) = (argument(0)?, argument(1)?) else { return Ok(None) };
    let pattern = match context.get_aux::<Pattern>(0)? {
        Some(pattern) => pattern,
        None => context.set_aux(0, compile(&String::from_utf8_lossy(&source))?)?,
    };
    match text.len().saturating_mul(pattern.positions) {
        steps if steps > MAX_STEPS => return Err(invalid(&format!("too complex for a text of {} bytes", text.len()))),
        steps if steps > QUICK_STEPS => builtins.check_cancelled()?,
        _ => {}
    }
    let mut cache = pattern.cache.lock();
    Ok(Some(pattern.regex.search_half_with(&mut cache, &Input::new(&text).earliest(true)).is_some()))
}

fn compile(source: &str) -> Result<Pattern> {
    if source.len() > PATTERN as usize {
        return Err(invalid(&format!("longer than {PATTERN} bytes")));
    }
    let source = translate_end_of_text(source);
    let mut parser = ast::parse::ParserBuilder::new().nest_limit(50).build();
    let tree = parser.parse(&source).map_err(|error| invalid(&error.kind().to_string()))?;
    ast::visit(&tree, SetOperatorCheck)?;
    let hir = Translator::new().translate(&source, &tree).map_err(|error| invalid(&error.kind().to_string()))?;
    let config = Regex::config().which_captures(WhichCaptures::Implicit).dfa(false).onepass(false).backtrack(false);
    for limit in [SMALL_NFA_BYTES, MAX_NFA_BYTES] {
        let config = config.clone().hybrid_cache_capacity(DFA_CACHE_BYTES).nfa_size_limit(Some(limit));
        let built =
            HeapCharge::new(2 * limit).map(|_charge| Regex::builder().configure(config).build_from_hir(&hir).ok())?;
        if let Some(regex) = built {
            let _charge = HeapCharge::new(2 * regex.memory_usage() + DFA_CACHE_BYTES)?;
            return Ok(Pattern { cache: Mutex::new(regex.create_cache()), regex, positions: positions(&hir), _charge });
        }
    }
    Err(invalid(r"too complex; repeat less, or write [0-9A-Za-z_] for \w, which has the letters of all languages"))
}

/// Refuses a set operator that lacks an operand, as in `[a-z&&]`. Other dialects read it as plain characters.
struct SetOperatorCheck;

impl ast::Visitor for SetOperatorCheck {
    type Output = ();
    type Err = Error;

    fn finish(self) -> Result<()> {
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, operation: &ClassSetBinaryOp) -> Result<()> {
        if operation.lhs.span().is_empty() || operation.rhs.span().is_empty() {
            return Err(invalid("&&, -- and ~~ in a class need a set on each side; write the character once"));
        }
        Ok(())
    }
}

/// Replaces Python's `\Z` by `\z`, unless its backslash is escaped.
fn translate_end_of_text(source: &str) -> String {
    let parts: Vec<String> = source.split(r"\\").map(|part| part.replace(r"\Z", r"\z")).collect();
    parts.join(r"\\")
}

/// The size of a pattern whose counted repetitions are written out.
fn positions(hir: &Hir) -> usize {
    let inner = hir.kind().subs().iter().map(positions).fold(0, usize::saturating_add);
    match hir.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Repetition(repetition) => {
            inner.saturating_add(1).saturating_mul(repetition.max.unwrap_or(repetition.min).max(1) as usize)
        }
        _ => inner.max(1),
    }
}

fn invalid(reason: &str) -> Error {
    Error::UserFunctionError(format!("invalid regular expression: {reason}").into())
}

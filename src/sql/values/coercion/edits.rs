//! Changes to the text of a query, by token. Everything else stays as the user wrote it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::collation::COLLATE;
use crate::limits::Reservation;
use crate::text::{ParameterTable, Tokens};
use ddb_model::Failure;

/// The memory for an edit besides its texts.
const EDIT_BYTES: usize = 2 * size_of::<Edit>();

/// The memory that a copy takes on its way into an edit, as a multiple of its size.
const BUFFERS_PER_COPY: usize = 8;

#[derive(Clone, Default)]
struct Edit {
    prefix: String,
    replacement: Option<String>,
    suffix: String,
}

pub(super) struct Edits<'a> {
    tokens: &'a Tokens<'a>,
    by_token: BTreeMap<usize, Edit>,
    /// The tokens that get the collation of timestamps.
    pub(super) collated: BTreeSet<usize>,
    /// SQLite's number for each parameter, by token, once they are needed.
    numbers: Option<BTreeMap<usize, usize>>,
    pub(super) memory: Reservation,
}

impl<'a> Edits<'a> {
    pub(super) fn new(tokens: &'a Tokens<'a>, memory: Reservation) -> Edits<'a> {
        Edits { tokens, by_token: BTreeMap::new(), collated: BTreeSet::new(), numbers: None, memory }
    }

    /// Puts texts around these tokens and their earlier edits. An empty range is ignored.
    pub(super) fn wrap(&mut self, range: &Range<usize>, prefix: &str, suffix: &str) -> Result<(), Failure> {
        if !range.is_empty() {
            self.memory.grow(2 * (EDIT_BYTES + prefix.len() + suffix.len()))?;
            self.by_token.entry(range.start).or_default().prefix.insert_str(0, prefix);
            self.by_token.entry(range.end - 1).or_default().suffix.push_str(suffix);
        }
        Ok(())
    }

    pub(super) fn replace(&mut self, token: usize, text: String) -> Result<(), Failure> {
        self.memory.grow(EDIT_BYTES + 2 * text.len())?;
        self.by_token.entry(token).or_default().replacement = Some(text);
        Ok(())
    }

    pub(super) fn collate(&mut self, token: usize) -> Result<(), Failure> {
        self.collated.insert(token);
        self.memory.grow(3 * COLLATE.len())
    }

    pub(super) fn has_any(&self, range: Range<usize>) -> bool {
        self.by_token.range(range).next().is_some()
    }

    pub(super) fn is_replaced(&self, token: usize) -> bool {
        self.by_token.get(&token).is_some_and(|edit| edit.replacement.is_some())
    }

    pub(super) fn is_untouched(&self, range: Range<usize>) -> bool {
        !self.has_any(range.clone()) && self.collated.range(range).next().is_none()
    }

    pub(super) fn clear(&mut self, range: Range<usize>) {
        range.for_each(|token| drop(self.by_token.remove(&token)));
    }

    /// The edited text of these tokens, to be inserted elsewhere. Each `?` gets its number, so that both mean the same.
    pub(super) fn copy(&mut self, range: &Range<usize>) -> Result<String, Failure> {
        let numbers = self.numbers.get_or_insert_with(|| parameter_numbers(self.tokens));
        let unnumbered = numbers.range(range.clone()).filter(|(at, _)| self.tokens.text(**at) == "?");
        let numbered: Vec<_> = unnumbered.map(|(at, number)| (*at, format!("?{number}"))).collect();
        numbered.into_iter().try_for_each(|(token, text)| self.replace(token, text))?;
        // Copies of copies double in size, so their memory is reserved before they are made.
        let edits = self.by_token.range(range.clone()).map(|(_, edit)| edit.prefix.len() + edit.suffix.len());
        self.memory.grow(BUFFERS_PER_COPY * edits.sum::<usize>())?;
        // Without the comments, as one to the end of the line would swallow what follows.
        let texts = range.clone().map(|token| self.edited(token).unwrap_or_else(|| self.tokens.text(token).into()));
        Ok(texts.fold(String::new(), |copy, text| copy + " " + &text))
    }

    pub(super) fn parameter_number(&mut self, token: usize) -> usize {
        self.numbers.get_or_insert_with(|| parameter_numbers(self.tokens)).get(&token).copied().unwrap_or_default()
    }

    /// As `copy`, with further edits that only the copy gets.
    pub(super) fn copy_with(
        &mut self,
        range: &Range<usize>,
        edit: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<String, Failure> {
        let saved: Vec<_> = self.by_token.range(range.clone()).map(|(token, edit)| (*token, edit.clone())).collect();
        edit(self)?;
        let copy = self.copy(range)?;
        self.clear(range.clone());
        self.by_token.extend(saved);
        Ok(copy)
    }

    fn edited(&self, token: usize) -> Option<String> {
        let (text, collation) = (self.tokens.text(token), if self.collated.contains(&token) { COLLATE } else { "" });
        match self.by_token.get(&token) {
            Some(Edit { prefix, replacement, suffix }) => {
                Some([" ", prefix, replacement.as_deref().unwrap_or(text), collation, suffix, " "].concat())
            }
            None => (!collation.is_empty()).then(|| [text, collation].concat()),
        }
    }

    /// The whole text; `None` if nothing has changed.
    pub(super) fn apply(&self) -> Option<String> {
        (!self.by_token.is_empty() || !self.collated.is_empty())
            .then(|| self.tokens.rewrite(self.tokens.len(), |token| self.edited(token)))
    }
}

fn parameter_numbers(tokens: &Tokens<'_>) -> BTreeMap<usize, usize> {
    let uses = ParameterTable::of(tokens).unwrap_or_default().uses;
    uses.into_iter().map(|(token, index)| (token, index + 1)).collect()
}

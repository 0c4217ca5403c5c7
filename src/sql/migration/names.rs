//! Follows the names of tables and columns through a migration, and orders the renames that take them back.

use std::collections::{BTreeMap, BTreeSet};

use crate::text::alike;
use ddb_store::Rename;

/// A table or column on one side of a migration: its id and its name.
pub(crate) type Named<'n> = (Option<u32>, &'n str);

/// For each old table or column, the position of the new one that is the same.
///
/// What has kept its id was at most renamed. One that has not, as in a rebuild, is followed through the renames. Only for
/// what is then left on both sides does an equal name decide.
pub(crate) fn match_names(old: &[Named<'_>], new: &[Named<'_>], renames: &[&Rename]) -> Vec<Option<usize>> {
    let by_id: BTreeMap<u32, usize> =
        new.iter().zip(0..).filter_map(|((id, _), place)| Some(((*id)?, place))).collect();
    let mut matches: Vec<Option<usize>> = old.iter().map(|(id, _)| by_id.get(&(*id)?).copied()).collect();
    let taken: BTreeSet<usize> = matches.iter().flatten().copied().collect();
    let by_name = |all: &[Named<'_>]| -> BTreeMap<String, usize> {
        all.iter().zip(0..).map(|((_, name), place)| (name.to_ascii_lowercase(), place)).collect()
    };
    let (mut free, mut followed) = (by_name(new), by_name(old));
    free.retain(|_, place| !taken.contains(place));
    for rename in renames {
        // What had the new name has been dropped.
        if let Some(place) = followed.remove(&rename.from.to_ascii_lowercase()) {
            followed.insert(rename.to.to_ascii_lowercase(), place);
        }
    }
    for (name, place) in followed.into_iter().chain(by_name(old)) {
        if matches[place].is_none() {
            matches[place] = free.remove(&name);
        }
    }
    matches
}

/// A rename of the table or column with this number.
pub(crate) struct Move {
    pub(crate) number: usize,
    pub(crate) from: String,
    pub(crate) to: String,
}

/// Orders renames so that each new name is free. A cycle goes through a `spare` name.
pub(crate) fn in_order(moves: impl IntoIterator<Item = Move>, spare: &str) -> Vec<Move> {
    let mut pending: BTreeMap<String, Move> =
        moves.into_iter().map(|own| (own.from.to_ascii_lowercase(), own)).collect();
    let mut ordered = Vec::new();
    while let Some((_, mut first)) = pending.pop_first() {
        let mut chain = Vec::<Move>::new();
        while let Some(next) = pending.remove(&chain.last().unwrap_or(&first).to.to_ascii_lowercase()) {
            chain.push(next);
        }
        if chain.last().is_some_and(|last| alike(&last.to, &first.from)) {
            let from = std::mem::replace(&mut first.from, spare.into());
            ordered.push(Move { number: first.number, from, to: spare.into() });
        }
        ordered.extend(chain.into_iter().rev().chain([first]));
    }
    ordered
}

/// This name, or a longer one that is not in use.
pub(crate) fn unused(name: &str, is_used: impl Fn(&str) -> bool) -> String {
    let mut name = name.to_string();
    while is_used(&name) {
        name.push('_');
    }
    name
}

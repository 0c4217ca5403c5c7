//! Mapping of the column names in a file to the columns of a table.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use icu_normalizer::DecomposingNormalizerBorrowed;

use super::column_warnings::Spellings;
use super::unnamed_columns::numbered_name;
use crate::options::{Options, Target};
use crate::values::Decimal;
use ddb_model::{
    Code, ColumnProfile, ColumnType, Failure, MAX_COLUMNS, check_name, column_name, excerpt, nearest, normalize_name,
    shell_option,
};
use ddb_protocol::{missing_row_id, write_csv_text};

/// The key of documents from MongoDB and similar stores, and its column if it cannot be the row id.
pub(super) const DOCUMENT_ID: &str = "_id";
pub(super) const DOCUMENT_ID_COLUMN: &str = "id_";

const MAX_HINT_NAME_BYTES: usize = 1_000;

/// The target of a column of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ColumnPlace {
    /// Its values go into the column with this name.
    Kept(String),
    /// Its values are ignored.
    Left,
    /// It has no name: it must be empty, or number the rows. Contains the next number, if it does.
    Nameless(Option<i64>),
}

/// A column of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Column {
    pub(crate) place: ColumnPlace,
    pub(crate) kind: ColumnType,
    /// Its profile, in an application's table.
    pub(crate) profile: Option<ColumnProfile>,
    /// The spellings of the first rows, if its type was guessed from those. Later values must not speak against it.
    pub(crate) guess: Option<Arc<Spellings>>,
    /// Whether an empty field is empty text.
    pub(crate) keeps_empty: bool,
    pub(crate) decimal: Decimal,
}

/// The mapping of a CSV file's columns.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    pub(crate) columns: Vec<Column>,
    /// Whether no column is ignored.
    pub(crate) whole: bool,
    /// Names mapped to different ones, to be reported.
    pub(crate) renamed: Vec<(String, String)>,
    /// Ignored names.
    pub(crate) left: Vec<String>,
    /// Names that only their position maps to a column.
    pub(crate) positional: Vec<(String, String)>,
}

/// A name without letter case, spaces, punctuation and accents.
pub(crate) fn folded(name: &str) -> String {
    let plain = DecomposingNormalizerBorrowed::new_nfd().normalize(name);
    plain.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// A valid column or table name made from `name` in a file.
pub fn made(name: &str) -> String {
    if folded(name) == "id" {
        return "id".into();
    }
    let plain = DecomposingNormalizerBorrowed::new_nfd().normalize(name.trim());
    let mark = |c: &char| matches!(c, '\u{300}'..='\u{36f}');
    let letters = plain.chars().filter(|c| !mark(c)).map(|c| if c.is_ascii_alphanumeric() { c } else { '_' });
    let words: String = letters.collect();
    let mut made = words.split('_').filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_");
    if !made.starts_with(|c: char| c.is_ascii_alphabetic()) {
        made.insert_str(0, if made.is_empty() { "column" } else { "c" });
    }
    made.truncate(63);
    made
}

/// Like `made`, but with the letters of any script.
pub fn kept(name: &str) -> String {
    let is_kept = |c: char| check_name("column", &format!("a{c}a")).is_ok() && !matches!(c, ' ' | '-' | '_');
    let name = normalize_name(name.trim());
    let mut kept = name.split(|c| !is_kept(c)).filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_");
    if kept.is_ascii() {
        return made(&kept);
    }
    if !kept.starts_with(char::is_alphabetic) {
        kept.insert(0, 'c');
    }
    normalize_name(&kept[..kept.floor_char_boundary(63)]).into()
}

/// The name, with a number if it is taken: `Price_2`.
pub(crate) fn free_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let short = &name[..name.floor_char_boundary(58)];
    let numbered = (2..10_000).map(|number| format!("{short}_{number}"));
    std::iter::once(name.to_string()).chain(numbered).find(|name| !is_taken(name)).unwrap_or_else(|| name.into())
}

/// The mapping of names, with a cache.
pub(crate) struct Names {
    target: Target,
    map: Vec<(String, String)>,
    /// The columns by their folded names, if the folded name is unique.
    loose: HashMap<String, Option<usize>>,
    /// Makes the name of a new column.
    pub(crate) made: fn(&str) -> String,
}

/// The target of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// The column at that position in the target.
    Column(usize),
    /// A column that has to be created.
    Made(String),
    /// The name is to be ignored.
    Left,
    /// Unknown.
    Nothing,
}

impl Names {
    /// # Errors
    /// A name is mapped to a column that there is not.
    pub(crate) fn new(target: &Target, options: &Options) -> Result<Names, Failure> {
        // A table that was created with the letters of its file takes that file again.
        let has_letters = target.columns.iter().any(|(name, _)| !name.is_ascii());
        let made = if options.keep_names || has_letters { kept } else { made };
        let mut loose = HashMap::new();
        for (at, (name, _)) in target.columns.iter().enumerate() {
            loose.entry(folded(name)).and_modify(|one| *one = None).or_insert(Some(at));
        }
        let unknown = |to: &&String| !target.open && !target.extends && !to.is_empty() && target.position(to).is_none();
        let listed = options.columns.iter().filter(|name| target.position(&made(name)).is_none());
        if let Some(to) = options.map.iter().map(|(_, to)| to).chain(listed).find(unknown) {
            let to = excerpt(to, 80);
            return Err(Failure::new(
                Code::UnknownColumn,
                format!("table \"{}\" has no column \"{to}\"", target.table),
            )
            .hint(its_columns(target)));
        }
        let mut seen = HashSet::new();
        let map = options.map.iter().filter(|pair| pair.1.is_empty() || seen.insert(*pair)).cloned().collect();
        Ok(Names { target: target.clone(), map, loose, made })
    }

    /// The target that the user mapped a name to.
    pub(crate) fn mapped(&self, name: &str) -> Option<Found> {
        self.mapped_nth(name, 0)
    }

    /// As `mapped`, after `nth` equal names: each takes the next mapping, but one that leaves the name out covers all.
    fn mapped_nth(&self, name: &str, nth: usize) -> Option<Found> {
        let mut pairs: Vec<_> = self.map.iter().filter(|(from, _)| from == name).collect();
        if pairs.is_empty() {
            if name == DOCUMENT_ID
                && let (None, Some(at)) = (self.target.position(name), self.target.position(DOCUMENT_ID_COLUMN))
            {
                return Some(Found::Column(at));
            }
            let name = folded(name);
            pairs.extend(self.map.iter().filter(|(from, _)| !name.is_empty() && folded(from) == name));
        }
        let (_, to) = pairs.get(nth).or(pairs.last().filter(|(_, to)| to.is_empty()))?;
        Some(match self.column(to) {
            _ if to.is_empty() => Found::Left,
            Found::Nothing if self.target.open || self.target.extends => Found::Made(to.clone()),
            found => found,
        })
    }

    /// The target of an unknown name, whose column in a new table would be `new`.
    pub(crate) fn added(&self, new: &str) -> Found {
        if !self.target.extends || ["id", "row_id"].contains(&new) {
            return Found::Nothing;
        }
        Found::Made(free_name(new, |name| self.target.position(name).is_some()))
    }

    /// The indexes of the empty names in a header that are not mapped, each with a name that no other column gets.
    pub(super) fn unnamed(&self, names: &[String]) -> Vec<(usize, String)> {
        let taken: HashSet<String> = self.new_columns(names).into_iter().flatten().collect();
        let is_taken = |name: &str| taken.contains(name) || names.iter().take(MAX_COLUMNS).any(|own| own == name);
        let all = occurrences(names).enumerate().take(MAX_COLUMNS);
        all.filter(|(_, (name, nth))| name.is_empty() && self.mapped_nth(name, *nth).is_none())
            .map(|(index, _)| (index, free_name(&numbered_name(index), is_taken)))
            .collect()
    }

    /// The column with exactly this name.
    pub(crate) fn column(&self, name: &str) -> Found {
        self.target.position(name).map_or(Found::Nothing, Found::Column)
    }

    /// The column with exactly this name, or the one that the user mapped it to.
    fn exact(&self, name: &str) -> Found {
        self.mapped(name).unwrap_or_else(|| self.column(name))
    }

    /// The names of the columns that a new table gets for a header; `None` for a name that gets none.
    fn new_columns(&self, names: &[String]) -> Vec<Option<String>> {
        let mut taken = HashSet::new();
        // A repeated name must not get the column of a later one: `x,x,x_2`.
        let reserved: HashSet<String> = names.iter().take(MAX_COLUMNS).map(|name| (self.made)(name)).collect();
        let column = |(name, nth): (&String, usize)| {
            let column = match self.mapped_nth(name, nth) {
                Some(Found::Made(to)) => to,
                Some(Found::Column(at)) => self.target.columns[at].0.clone(),
                None if !name.trim().is_empty() && taken.len() <= MAX_COLUMNS => {
                    let stem = (self.made)(name);
                    free_name(&stem, |to| taken.contains(to) || nth > 0 && to != stem && reserved.contains(to))
                }
                _ => return None,
            };
            taken.insert(column.clone());
            Some(column)
        };
        occurrences(names).map(column).collect()
    }

    /// The target of each name in a header. A header fits the table that was created from it, whatever else its names
    /// resemble.
    fn find_all(&self, names: &[String]) -> Vec<Found> {
        let new = self.new_columns(names);
        let is_column = |name: &String| self.target.position(name).is_some();
        let is_own_table = new.iter().flatten().all(is_column) && !names.iter().all(is_column);
        let header: HashSet<&String> = names.iter().collect();
        let find = |((name, nth), new): ((&String, usize), Option<String>)| match (self.mapped_nth(name, nth), new) {
            (Some(found), _) => found,
            (None, Some(new)) if self.target.open => Found::Made(new),
            (None, Some(new)) if is_own_table && (!is_column(name) || (self.made)(name) == *name) => self.column(&new),
            (None, Some(new)) if nth > 0 && is_column(&new) && !header.contains(&new) => self.column(&new),
            (None, Some(new)) if nth > 0 && self.target.extends => self.added(&new),
            (None, None) if name.is_empty() => Found::Nothing,
            _ if is_column(name) => self.column(name),
            (None, new) => match new.clone().filter(is_column).map_or_else(|| self.find(name), |new| self.column(&new))
            {
                // A name that is only similar gives way to the exact one.
                Found::Column(at) if !header.contains(&self.target.columns[at].0) => Found::Column(at),
                _ => new.map_or(Found::Nothing, |new| self.added(&new)),
            },
        };
        occurrences(names).zip(new).map(find).collect()
    }

    /// Whether only the position of a name tells that it means `column` of an existing table.
    pub(crate) fn is_positional(&self, name: &str, column: &str) -> bool {
        let is_numbered =
            column.rsplit_once('_').is_some_and(|(stem, number)| !number.is_empty() && stem == (self.made)(name));
        let is_placeholder = column == "column" && folded(name) != "column";
        let has_sibling = !name.eq_ignore_ascii_case(column) && self.target.position(&format!("{column}_2")).is_some();
        !self.target.open && self.mapped(name).is_none() && (is_numbered || is_placeholder || has_sibling)
    }

    /// The target of a name, on its own.
    pub(crate) fn find(&self, name: &str) -> Found {
        match self.exact(name) {
            Found::Nothing if self.target.open => Found::Made((self.made)(name)),
            Found::Nothing => self.loose.get(&folded(name)).copied().flatten().map_or(Found::Nothing, Found::Column),
            found => found,
        }
    }

    /// How many of these names are known.
    pub(crate) fn known(&self, names: &[String]) -> usize {
        names.iter().filter(|name| !matches!(self.find(name), Found::Nothing | Found::Made(_))).count()
    }

    /// The first `many` columns, in the syntax of `--columns`.
    pub(crate) fn some(&self, many: usize) -> String {
        let names: Vec<&str> = self.target.columns.iter().take(many).map(|(name, _)| name.as_str()).collect();
        column_name::join_list(&names)
    }

    /// The mapping for the names in a header.
    ///
    /// # Errors
    /// A name is unknown, or two names map to the same column.
    pub(crate) fn plan(&self, names: &[String], separator: u8, options: &Options) -> Result<Plan, Failure> {
        let decimal = Decimal::of(options, separator);
        let mut plan = Plan { whole: true, ..Plan::default() };
        let mut unknown: Vec<&str> = Vec::new();
        let mut taken: Vec<(String, &str)> = Vec::new();
        for (name, found) in names.iter().zip(self.find_all(names)) {
            let (to, kind) = match found {
                Found::Nothing if name.trim().is_empty() => (None, ColumnType::Any),
                Found::Nothing if self.target.open => return Err(too_many_columns()),
                Found::Column(at) => {
                    let (to, kind) = self.target.columns[at].clone();
                    (Some(to), kind)
                }
                Found::Made(to) => (Some(to), if options.typed { ColumnType::Any } else { ColumnType::Text }),
                Found::Left => (Some(String::new()), ColumnType::Any),
                Found::Nothing => {
                    unknown.push(name);
                    (Some(String::new()), ColumnType::Any)
                }
            };
            check_not_mixed(name, kind, options)?;
            let profile = self.target.profiles.iter().find(|profile| Some(&profile.name) == to.as_ref()).cloned();
            let guess = to.as_ref().and_then(|to| self.target.guessed.get(to)).cloned();
            let keeps_empty = (options.sheet || !options.typed)
                && !options.pad
                && to.as_ref().is_some_and(|to| self.target.required_texts.contains(to));
            let place = match to {
                None => ColumnPlace::Nameless(None),
                Some(to) if to.is_empty() => {
                    plan.left.push(name.clone());
                    ColumnPlace::Left
                }
                Some(to) => {
                    if let Some((_, other)) = taken.iter().find(|(column, _)| *column == to) {
                        return Err(twice(name, other, &to));
                    }
                    taken.push((to.clone(), name));
                    if *name != to {
                        plan.renamed.push((name.clone(), to.clone()));
                    }
                    if self.is_positional(name, &to) {
                        plan.positional.push((name.clone(), to.clone()));
                    }
                    ColumnPlace::Kept(to)
                }
            };
            plan.whole &= matches!(place, ColumnPlace::Kept(_));
            plan.columns.push(Column { profile, guess, keeps_empty, place, kind, decimal });
        }
        if !unknown.is_empty() && !options.ignore_extra {
            return Err(self.unknown(&unknown));
        }
        if !self.target.open && taken.is_empty() {
            return Err(self.no_match());
        }
        if !self.target.open && !options.numbered && !taken.iter().any(|(to, _)| *to == self.target.id) {
            return Err(missing_row_id(&self.target.id));
        }
        Ok(plan)
    }

    /// The error for a file that has none of the table's columns, such as the error message of an API.
    pub(crate) fn no_match(&self) -> Failure {
        let message = format!("no column of the file matches a column of table \"{}\"", self.target.table);
        Failure::new(Code::UnknownColumn, message).hint(its_columns(&self.target))
    }

    /// The error for unknown names.
    pub(crate) fn unknown(&self, names: &[&str]) -> Failure {
        let quoted: Vec<String> = names.iter().take(20).map(|name| format!("\"{}\"", excerpt(name, 80))).collect();
        let columns = if quoted.len() == 1 { "column" } else { "columns" };
        let message = format!("table \"{}\" has no {columns} {}", self.target.table, quoted.join(", "));
        let own: Vec<&str> = self.target.columns.iter().map(|(name, _)| name.as_str()).collect();
        let first = names.first().copied().unwrap_or_default();
        let hint = match nearest(first, own) {
            Some(near) => format!("did you mean \"{near}\"? {} says so", map_option(first, near)),
            None => format!("{}; {} says which column it is", its_columns(&self.target), map_option(first, "COLUMN")),
        };
        Failure::new(Code::UnknownColumn, message)
            .hint(format!("{hint}, and --ignore-extra leaves it out; --add-columns adds it"))
    }
}

/// The names of a header, each with the number of equal ones before it.
fn occurrences(names: &[String]) -> impl Iterator<Item = (&String, usize)> {
    let mut counts = HashMap::new();
    names.iter().map(move |name| (name, *counts.entry(name).and_modify(|count| *count += 1).or_default()))
}

/// Refuses to read the texts and numbers among a source's blobs as base64.
fn check_not_mixed(name: &str, kind: ColumnType, options: &Options) -> Result<(), Failure> {
    let is_mixed = |(own, declared): &(String, ColumnType)| own.trim() == name && *declared == ColumnType::Variant;
    if kind != ColumnType::Bytes || !options.declared.iter().any(is_mixed) {
        return Ok(());
    }
    let message = format!("column \"{}\" has texts or numbers, which would be read as base64", excerpt(name, 80));
    Err(Failure::new(Code::BadLine, message).hint("import --all keeps them"))
}

fn its_columns(target: &Target) -> String {
    let names: Vec<&str> = target.columns.iter().map(|(name, _)| name.as_str()).collect();
    format!("its columns are: {}", names.join(", "))
}

/// The option that maps a name to a column, for a hint. What is longer than any name is not repeated.
fn map_option(name: &str, column: &str) -> String {
    shell_option("map", &format!("{}={column}", if name.len() > MAX_HINT_NAME_BYTES { "NAME" } else { name }))
}

fn twice(name: &str, other: &str, column: &str) -> Failure {
    let (keep, omit) = (map_option(name, column), map_option(name, ""));
    let (name, other) = (excerpt(name, 80), excerpt(other, 80));
    if name == other {
        return Failure::new(Code::BadLine, format!("the header has column \"{name}\" twice"))
            .hint(format!("map each in turn: {keep} {omit} leaves out the second"));
    }
    let message = format!("\"{other}\" and \"{name}\" of the file both map to column \"{column}\"");
    Failure::new(Code::BadLine, message).hint(format!("{omit} leaves one of them out"))
}

/// The error for a file that no new table can hold.
pub(super) fn too_many_columns() -> Failure {
    Failure::new(Code::BadLine, format!("the file has more than {MAX_COLUMNS} columns, the limit of a table"))
}

impl Plan {
    /// The header of the clean file.
    pub(crate) fn head(&self) -> Vec<u8> {
        let mut head = Vec::new();
        for column in &self.columns {
            if let ColumnPlace::Kept(name) = &column.place {
                if !head.is_empty() {
                    head.push(b',');
                }
                write_csv_text(&mut head, name);
            }
        }
        head.push(b'\n');
        head
    }
}

#[cfg(test)]
mod tests;

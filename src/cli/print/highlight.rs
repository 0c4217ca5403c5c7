//! Highlights the words of `--match` on a terminal. They are marked before a table is laid out, and coloured afterwards.

use icu_normalizer::DecomposingNormalizerBorrowed;

use super::{Format, Style};
use ddb_model::Value;

/// Precedes a word to highlight. It has no width.
const MARK: char = '\u{2063}';

/// The characters that a shortened text keeps before its first match.
const LEAD: usize = 12;

pub(crate) struct Highlighter {
    /// The folded words, and whether each is a prefix.
    words: Vec<(String, bool)>,
    /// The width at which rows are cut.
    width: Option<usize>,
}

fn is_accent(c: char) -> bool {
    ('\u{300}'..='\u{36f}').contains(&c)
}

fn is_separator(c: char) -> bool {
    !c.is_alphanumeric() && !is_accent(c)
}

/// A word in lower case, without accents and what follows it.
fn fold(word: &str) -> String {
    DecomposingNormalizerBorrowed::new_nfd()
        .normalize_iter(word.chars())
        .filter(|c| c.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

impl Highlighter {
    /// `None` unless people read the output, in colour.
    pub(crate) fn new(text: &str, format: Format, style: Style) -> Option<Highlighter> {
        let words = text
            .split_inclusive(is_separator)
            .map(|word| (fold(word), word.ends_with('*')))
            .filter(|(word, _)| !word.is_empty());
        let width = style.width.filter(|_| format == Format::Table).map(usize::from);
        (style.color && matches!(format, Format::Table | Format::Line))
            .then(|| Highlighter { words: words.collect(), width })
    }

    /// Marks the words in a row. A text that will be cut begins shortly before its first match.
    pub(crate) fn mark(&self, row: &mut [Value]) {
        let needed: usize = row.iter().map(|value| super::value_text(value).chars().count() + 3).sum();
        let share = self.width.filter(|width| needed >= *width).map_or(usize::MAX, |width| width / row.len().max(1));
        for value in row {
            let Value::Text(text) = value else { continue };
            let mut marked = String::new();
            for word in text.split_inclusive(is_separator) {
                let folded = fold(word);
                marked.extend(
                    self.words
                        .iter()
                        .any(|(sought, is_prefix)| folded == *sought || *is_prefix && folded.starts_with(sought))
                        .then_some(MARK),
                );
                marked += word;
            }
            *text = match marked.chars().position(|c| c == MARK) {
                Some(first) if first > 2 * LEAD && first + LEAD > share => {
                    ['…'].into_iter().chain(marked.chars().skip(first - LEAD)).collect()
                }
                _ => marked,
            };
        }
    }

    /// Colours the marked words in the printed rows.
    pub(crate) fn paint(printed: &str) -> String {
        let mut parts = printed.split(MARK);
        let mut out = String::from(parts.next().unwrap_or_default());
        for part in parts {
            let (word, rest) = part.split_at(part.find(is_separator).unwrap_or(part.len()));
            out.extend(["\x1b[1;31m", word, "\x1b[0m", rest]);
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::print::Printer;

    #[test]
    fn matches_are_visible_and_keep_the_frame() {
        let style = Style { color: true, width: Some(50), ..Style::default() };
        let mut rows = ["A QUICK café, no cafés".into(), "far ".repeat(40) + "quite" + &" far".repeat(40)]
            .map(|text| vec![Value::Text(text)]);
        rows.iter_mut().for_each(|row| Highlighter::new("\"cafe\" qui*", Format::Table, style).unwrap().mark(row));
        let mut printer = Printer::new(Format::Table, Style { color: false, ..style }, vec!["body".into()]);
        let printed = Highlighter::paint(&(printer.rows(rows.into()) + &printer.foot()))
            .replace("\x1b[1;31m", "[")
            .replace("\x1b[0m", "]");
        assert!(
            printed.contains("A [QUICK] [café], no cafés") && printed.contains("…far far far [quite] far"),
            "{printed}"
        );
        let widths: Vec<_> = printed.replace(['[', ']'], "").lines().map(|line| line.chars().count()).collect();
        assert!(widths.iter().all(|width| *width == widths[0]), "{printed}");
        assert!(Highlighter::new("cafe", Format::Csv, style).is_none());
    }
}

//! What an exact table must do, given what its strict twin did, and the released forms that are exempt from that.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::cases::{Action, Case};
use super::requests::Outcome;
use super::spelling::{SECOND, Spelling};
use super::tables::{Kind, Row, STRICT};

/// One case on one exact table.
pub(super) struct Trial<'a> {
    pub(super) case: &'a Case,
    pub(super) rows: &'a [Row],
    pub(super) declared: &'a str,
    pub(super) spelling: Spelling,
    pub(super) twin: &'a Outcome,
    pub(super) exact: &'a Outcome,
    /// By how many microseconds the two tables may disagree about `now`.
    pub(super) elapsed: i128,
}

/// Returns whether a trial obeys the rule, or `None` if the rule does not apply to it.
type Rule = fn(&Trial<'_>) -> Option<bool>;

/// The first rule that applies takes the place of the comparison with the twin.
const RELEASED_FORMS: [(&str, Rule); 11] = [
    ("prefix and contains read the stored text", text_operator),
    ("no time becomes a number", time_among_numbers),
    ("no number becomes a time", number_among_times),
    ("a beginning such as 2026-03 orders times", beginning),
    ("plain text for a TEXT column is never reinterpreted", plain_text),
    ("a number among numbers is never reinterpreted", plain_number),
    ("an INTEGER need not take other booleans than true and false", boolean_word),
    ("a day or an hour beyond its range sorts among times", field_beyond_its_range),
    ("= and != take a word that does not fit as it is typed", misfit_in_equality),
    ("a relative time in a file may stay a word, with a warning", relative_time_in_file),
    ("a written-out time stays as written, and warns unless the rows spell it so", written_out_time),
];

impl Trial<'_> {
    /// The rule that the exact table has broken.
    pub(super) fn violation(&self) -> Option<&'static str> {
        let Trial { case, twin, exact, .. } = self;
        if exact.is_refused && !exact.selected.is_empty() {
            return Some("a refused write changes nothing");
        }
        let released = RELEASED_FORMS.iter().find_map(|(name, rule)| Some((*name, rule(self)?)));
        let (rule, holds) = match released {
            Some(verdict) if case.operator != ".null=" => verdict,
            _ if twin.is_refused => {
                ("a misfit changes no rows by a filter, and is not stored in silence", self.is_guarded())
            }
            // No strict type says whether `9:00` is a time of day, so it may be either understood or a misfit.
            _ if case.kind() == Kind::Clock && case.is_mistyped && self.objects() => {
                ("a doubtful time of day is guarded", self.is_guarded())
            }
            _ if exact.is_refused => ("valid input is accepted", false),
            _ if exact.selected != twin.selected => ("valid input selects the same rows", false),
            _ if !self.has_same_values() => ("valid input is stored as the application spells it", false),
            _ => ("valid input causes no warning", !exact.has_warning || twin.has_warning),
        };
        (!holds).then_some(rule)
    }

    fn objects(&self) -> bool {
        self.exact.is_refused || self.exact.has_warning
    }

    /// Whether the input was treated as a misfit must be.
    fn is_guarded(&self) -> bool {
        let may_proceed = !self.case.is_filter() || self.case.action == Action::Search;
        self.exact.selected.is_empty() || (may_proceed && self.exact.has_warning)
    }

    fn has_same_values(&self) -> bool {
        self.twin.written.iter().all(|(number, expected)| match (expected, self.exact.written.get(number)) {
            (Some(expected), Some(Some(stored))) => self.has_meaning(stored, expected) == Some(true),
            (None, Some(None)) => true,
            _ => false,
        })
    }

    fn has_meaning(&self, stored: &str, in_twin: &str) -> Option<bool> {
        if self.case.kind() == Kind::Decimal {
            return Some(stored.parse::<f64>().ok()? == in_twin.parse::<f64>().ok()?);
        }
        let expected = STRICT.declaration(self.case.column)?.1.decode(in_twin)?;
        if !self.case.is_relative() {
            return Some(stored == self.spelling.encode(expected));
        }
        let earliest = self.spelling.decode(&self.spelling.encode(expected - SECOND))?;
        let is_in_time = (earliest..=expected + self.elapsed + SECOND).contains(&self.spelling.decode(stored)?);
        Some(is_in_time && self.spelling.is_used_by(stored))
    }

    fn is_declared(&self, name: &str) -> bool {
        self.declared.eq_ignore_ascii_case(name)
    }

    fn is_stored_as_written(&self) -> bool {
        let text = self.case.text.trim();
        self.exact.written.values().any(|stored| {
            let stored = stored.as_deref().unwrap_or_default().trim();
            stored == text || stored.parse::<f64>().is_ok_and(|number| text.parse::<f64>() == Ok(number))
        })
    }

    /// Whether the filter has selected the rows that it would without any conversion, if they had this spelling.
    fn selects_literally(&self, spelling: Spelling) -> bool {
        let case = self.case;
        let passes = |number: &usize| {
            let Some(value) = self.rows[*number][case.column] else { return false };
            (case.action != Action::UpdateIf || *number == case.row)
                && case.values().iter().any(|text| compare(spelling, &spelling.encode(value), case.operator, text))
        };
        self.exact.selected == (0..self.rows.len()).filter(passes).collect::<BTreeSet<usize>>()
    }

    fn is_literal(&self) -> bool {
        let is_duplicate = self.case.column == 0 && self.twin.selected.is_empty() && self.exact.selected.is_empty();
        if self.case.is_filter() {
            self.selects_literally(self.spelling)
        } else {
            self.is_stored_as_written() || is_duplicate
        }
    }

    fn is_spelled_like_rows(&self) -> bool {
        !self.twin.is_refused && self.case.values().iter().all(|text| self.spelling.is_used_by(text))
    }
}

fn compare(spelling: Spelling, stored: &str, operator: &str, text: &str) -> bool {
    let is_numeric = spelling.is_epoch() || matches!(spelling, Spelling::Boolean(..));
    let order: Ordering = match (stored.parse::<f64>(), text.trim().parse::<f64>()) {
        (Ok(left), Ok(right)) if is_numeric => left.partial_cmp(&right).unwrap_or(Ordering::Less),
        _ => stored.cmp(text),
    };
    match operator {
        ".prefix=" => stored.starts_with(text),
        ".contains=" => stored.contains(text),
        ".lt=" => order.is_lt(),
        ".le=" => order.is_le(),
        ".gt=" => order.is_gt(),
        ".ge=" => order.is_ge(),
        "!=" => order.is_ne(),
        _ => order.is_eq(),
    }
}

/// Scripts find a month with `at.prefix=2026-03`. Numbers and booleans need not count as text.
fn text_operator(trial: &Trial<'_>) -> Option<bool> {
    let is_number = trial.spelling.is_epoch() || matches!(trial.case.kind(), Kind::Decimal | Kind::Boolean);
    matches!(trial.case.operator, ".prefix=" | ".contains=")
        .then(|| trial.is_literal() || (is_number && trial.exact.selected.is_empty()))
}

/// Only the application knows what its numbers mean. A time is refused, or else stored as it is written, with a warning.
fn time_among_numbers(trial: &Trial<'_>) -> Option<bool> {
    let case = trial.case;
    let has_time = case.values().iter().any(|text| !text.trim().is_empty() && text.trim().parse::<f64>().is_err());
    let is_stored = !case.is_filter() && trial.exact.has_warning && trial.is_stored_as_written();
    // A condition on a row without a value has met no number.
    (trial.spelling.is_epoch() && has_time && !trial.twin.is_refused).then(|| {
        trial.exact.selected.is_empty() && (trial.exact.is_refused || case.action == Action::UpdateIf) || is_stored
    })
}

/// The twin reads a large number as milliseconds.
fn number_among_times(trial: &Trial<'_>) -> Option<bool> {
    let case = trial.case;
    let has_number = case.values().iter().any(|text| text.trim().parse::<f64>().is_ok());
    let applies = case.is_time() && has_number && !trial.spelling.is_epoch() && !trial.is_declared("text");
    (applies && !trial.twin.is_refused).then(|| trial.objects() || trial.exact.selected.is_empty())
}

/// Text that ends after a whole field sorts correctly among times. `2026-1` does not, and is no beginning.
fn beginning(trial: &Trial<'_>) -> Option<bool> {
    let text = &trial.case.text;
    let spelling = if trial.spelling.is_epoch() { Spelling::Spaced } else { trial.spelling };
    let completed = format!("{text}{}", spelling.encode(0).get(text.len()..)?);
    let is_whole_field = !completed[text.len()..].starts_with(char::is_numeric) || !text.ends_with(char::is_numeric);
    let is_text = trial.is_declared("text");
    let applies = trial.case.is_ordering()
        && (trial.case.is_time() || trial.case.kind() == Kind::Clock)
        && (is_text || (trial.twin.is_refused && text.parse::<i64>().is_err()))
        && !text.is_empty()
        && is_whole_field
        && spelling.is_used_by(&completed);
    let must_work = text.len() == "2026-03".len() && !trial.spelling.is_epoch();
    applies.then(|| if trial.objects() { !must_work && trial.is_guarded() } else { trial.selects_literally(spelling) })
}

/// A `TEXT` or `char(32)` may hold anything. Among times, a malformed bound and the word `now` are still misfits.
fn plain_text(trial: &Trial<'_>) -> Option<bool> {
    let case = trial.case;
    let is_no_uuid = case.kind() == Kind::Uuid && case.values().iter().all(|text| Spelling::Hex.decode(text).is_none());
    if !(trial.is_declared("text") || is_no_uuid) || trial.is_spelled_like_rows() {
        return None;
    }
    Some(if trial.exact.is_refused {
        case.is_time() || trial.is_declared("uuid")
    } else if case.is_relative() && case.is_ordering() {
        trial.is_literal() && trial.is_guarded()
    } else if case.is_relative() && !case.is_filter() && !trial.twin.is_refused {
        trial.is_literal() && trial.exact.has_warning
    } else {
        trial.is_literal()
    })
}

/// Scripts compute the number that a column stores.
fn plain_number(trial: &Trial<'_>) -> Option<bool> {
    let holds_numbers = trial.is_declared("integer") || trial.spelling.is_epoch();
    let is_stored_form = |text: &&str| holds_numbers && text.trim().parse::<f64>().is_ok();
    let values = trial.case.values();
    let must_work = trial.is_declared("integer") && trial.case.text.parse::<i64>().is_ok() && !trial.case.is_ordering();
    match values.iter().copied().filter(is_stored_form).count() {
        0 => None,
        // Neither the twin nor a literal comparison can judge a list of a number and a word.
        count if count < values.len() => Some(true),
        _ if trial.exact.is_refused => Some(!must_work),
        _ => Some(trial.is_literal()),
    }
}

/// Nothing tells Drizzle's booleans from counters.
fn boolean_word(trial: &Trial<'_>) -> Option<bool> {
    (trial.case.kind() == Kind::Boolean && trial.is_declared("integer") && trial.exact.is_refused)
        .then_some(!matches!(trial.case.text.as_str(), "true" | "false"))
}

/// `2026-02-31` ends a month, and `24:30:00` follows midnight. The twin refuses both.
fn field_beyond_its_range(trial: &Trial<'_>) -> Option<bool> {
    let case = trial.case;
    let shape = |text: &str| text.replace(char::is_numeric, "0").replace('T', " ");
    let text = case.text.trim_end_matches(['-', ' ', 'T', ':']);
    let applies = match case.kind() {
        Kind::Clock => case
            .values()
            .iter()
            .any(|text| text.trim().split_once(':').is_some_and(|(hours, _)| hours >= "24" || hours.len() > 2)),
        _ => {
            case.is_time() && case.is_ordering() && text.len() >= 10 && "0000-00-00 00:00:00".starts_with(&shape(text))
        }
    };
    // The rows have no such hours, so only an order of dates can be judged.
    let is_right = || case.kind() == Kind::Clock || trial.is_guarded() || trial.is_literal();
    (applies && trial.twin.is_refused).then(is_right)
}

/// A row may hold such a word, as with `expires!=never`. The other words of a list keep their meaning.
fn misfit_in_equality(trial: &Trial<'_>) -> Option<bool> {
    let case = trial.case;
    let is_equality = case.is_filter() && matches!(case.operator, "!=" | ".in=");
    let takes_any_word = case.kind() != Kind::Boolean && !trial.is_declared("integer");
    (is_equality && takes_any_word && trial.twin.is_refused && !trial.exact.is_refused)
        .then(|| case.values().len() > 1 || trial.is_literal() || trial.is_guarded() || case.kind() == Kind::Clock)
}

/// An export that has the word must come back unchanged, and a resumed import must not depend on the clock.
fn relative_time_in_file(trial: &Trial<'_>) -> Option<bool> {
    (trial.case.is_import() && trial.case.is_relative() && trial.objects())
        .then(|| trial.exact.is_refused || trial.is_stored_as_written())
}

/// Scripts read back what they wrote. An unusual spelling may be converted instead, and then the twin decides.
fn written_out_time(trial: &Trial<'_>) -> Option<bool> {
    let case = trial.case;
    let must_stay = case.is_time() && !case.is_mistyped && case.action != Action::ImportDates;
    let applies = (case.is_time() || case.kind() == Kind::Clock)
        && !(case.is_filter() || case.is_relative() || case.text.is_empty())
        && !(trial.twin.is_refused || trial.is_declared("integer") || trial.is_declared("text"))
        && (must_stay || (trial.is_stored_as_written() && case.action != Action::ImportDates));
    // Django writes a fraction only if there is one, which rows of a single length do not reveal.
    let has_same_length = |value: i128| trial.spelling.encode(value).len() == case.text.len();
    let is_evident = trial.rows.iter().filter_map(|row| row[case.column]).any(has_same_length);
    applies.then(|| {
        let is_found = trial.exact.written.values().flatten().all(|stored| trial.spelling.is_used_by(stored));
        let warns = trial.exact.has_warning;
        trial.is_stored_as_written() && if is_found { !warns || !is_evident } else { warns }
    })
}

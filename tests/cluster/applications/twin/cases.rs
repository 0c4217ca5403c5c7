//! Generates what a user types: an action, a column, and a value that is valid or mistyped.

use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::spelling::Spelling::{
    Boolean, Clock, ClockMicros, Dashed, Date, Decimal, Hex, Iso, Micros, Millis, Seconds, Spaced,
};
use super::spelling::{DAY, SECOND};
use super::tables::{COLUMNS, Kind, ROWS, Row, random_value};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Action {
    Search,
    UpdateWhere,
    DeleteWhere,
    UpdateIf,
    UpdateByKey,
    Update,
    Insert,
    Increment,
    Import,
    /// An import with `--dates`.
    ImportDates,
}

const FILTERS: [Action; 5] =
    [Action::Search, Action::UpdateWhere, Action::UpdateWhere, Action::DeleteWhere, Action::UpdateIf];
const ORDERINGS: [&str; 4] = [".lt=", ".le=", ".gt=", ".ge="];

#[derive(Clone)]
pub(super) struct Case {
    pub(super) action: Action,
    pub(super) column: usize,
    pub(super) operator: &'static str,
    pub(super) text: String,
    /// The number of the row, for an action on one row.
    pub(super) row: usize,
    pub(super) is_mistyped: bool,
}

fn pick<T: Copy>(rng: &mut SmallRng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())]
}

impl Case {
    pub(super) fn random(rng: &mut SmallRng, rows: &[Row]) -> Case {
        let column: usize = pick(rng, &[0, 1, 2, 2, 2, 2, 3, 4, 5, 6, 7]);
        let (name, kind) = COLUMNS[column];
        let action = match kind {
            _ if name != "seen" && rng.random() => pick(rng, &FILTERS),
            _ if name == "id" => pick(rng, &[Action::UpdateByKey, Action::Insert, Action::Import]),
            Kind::Time | Kind::Date if rng.random_bool(0.2) => Action::ImportDates,
            Kind::Decimal if rng.random() => Action::Increment,
            _ => pick(rng, &[Action::Update, Action::Insert, Action::Import]),
        };
        let operator = match action {
            Action::Increment => "+=",
            _ if !FILTERS.contains(&action) => "=",
            _ if rng.random() => pick(rng, &ORDERINGS),
            _ => pick(rng, &["=", "=", "!=", "!=", "!=", ".in=", ".in=", ".null=", ".prefix=", ".contains="]),
        };
        let row = rng.random_range(0..ROWS);
        let value = rows[row][column].filter(|_| rng.random_bool(0.7)).unwrap_or_else(|| random_value(rng, kind));
        let other = rows[0][column].unwrap_or(value);
        let text = match (action, operator) {
            (Action::ImportDates, _) => day_first(&Date.encode(value), "."),
            (_, ".null=") => rng.random::<bool>().to_string(),
            (_, ".in=") => format!("{},{}", spell(rng, kind, value), spell(rng, kind, other)),
            _ => spell(rng, kind, value),
        };
        // An edit must differ from what its row has.
        let row = if action == Action::UpdateIf { row } else { (row + 1) % ROWS };
        Case { action, column, operator, text, row, is_mistyped: false }
    }

    pub(super) fn mistyped(&self, rng: &mut SmallRng) -> Case {
        loop {
            let text = typo(rng, self.kind(), &self.text);
            // Other characters have a meaning in the name of a row.
            let is_name =
                text.starts_with(char::is_alphabetic) && text.chars().all(|c| c.is_alphanumeric() || c == '-');
            if text != self.text && (self.kind() != Kind::Uuid || is_name) {
                return Case { text, is_mistyped: true, ..self.clone() };
            }
        }
    }

    /// Strict tables keep UUIDs and times of day as text, so the twin gets them in one spelling. Returns `None` for
    /// an invalid time of day.
    pub(super) fn for_twin(&self) -> Option<Case> {
        let normalize = |text: &str| match self.kind() {
            _ if self.operator == ".null=" => Some(text.to_owned()),
            Kind::Uuid => Some(Dashed.decode(text).map_or_else(|| text.to_owned(), |uuid| Dashed.encode(uuid))),
            Kind::Clock => Clock.decode(text.trim()).map(|time| ClockMicros.encode(time)),
            _ => Some(text.to_owned()),
        };
        let values: Vec<String> = self.values().into_iter().map(normalize).collect::<Option<_>>()?;
        Some(Case { text: values.join(","), ..self.clone() })
    }

    pub(super) fn values(&self) -> Vec<&str> {
        if self.operator == ".in=" { self.text.split(',').collect() } else { vec![self.text.as_str()] }
    }

    pub(super) fn name(&self) -> &'static str {
        COLUMNS[self.column].0
    }

    pub(super) fn kind(&self) -> Kind {
        COLUMNS[self.column].1
    }

    pub(super) fn argument(&self) -> String {
        [self.name(), self.operator, self.text.as_str()].concat()
    }

    pub(super) fn is_filter(&self) -> bool {
        FILTERS.contains(&self.action) || self.action == Action::UpdateByKey
    }

    pub(super) fn is_import(&self) -> bool {
        matches!(self.action, Action::Import | Action::ImportDates)
    }

    pub(super) fn is_ordering(&self) -> bool {
        ORDERINGS.contains(&self.operator)
    }

    pub(super) fn is_time(&self) -> bool {
        matches!(self.kind(), Kind::Time | Kind::Date)
    }

    pub(super) fn is_relative(&self) -> bool {
        let text = self.text.trim().to_lowercase();
        self.is_time() && (text == "now" || (text.starts_with(['+', '-']) && text.ends_with(char::is_alphabetic)))
    }
}

fn day_first(date: &str, separator: &str) -> String {
    date.rsplit('-').collect::<Vec<_>>().join(separator)
}

fn spell(rng: &mut SmallRng, kind: Kind, value: i128) -> String {
    match kind {
        Kind::Uuid => pick(rng, &[Hex, Dashed, Dashed]).encode(value),
        Kind::Date if rng.random_bool(0.6) => Date.encode(value),
        Kind::Time | Kind::Date => match rng.random_range(0..12) {
            0 => "now".to_owned(),
            1 | 2 => format!("{:+}{}", rng.random_range(-2000..2000), pick(rng, &["d", "d", "h", "m", "s"])),
            3 => Iso("+02:00").encode(value + 7200 * SECOND),
            4 => Spaced.encode(value)[..16].to_owned(),
            _ => pick(rng, &[Spaced, Spaced, Micros, Iso("Z"), Iso("+00:00"), Date, Date, Millis]).encode(value),
        },
        Kind::Clock if rng.random_bool(0.3) => Clock.encode(value)[..5].to_owned(),
        Kind::Clock => pick(rng, &[Clock, ClockMicros]).encode(value),
        Kind::Decimal if rng.random() => format!("{:.2}", value as f64 / 100.0),
        Kind::Decimal => Decimal.encode(value),
        Kind::Boolean => {
            pick(rng, &[Boolean("false", "true"), Boolean("f", "t"), Boolean("0", "1"), Boolean("no", "yes")])
                .encode(value)
        }
    }
}

/// A slip of the finger, or a habit from elsewhere. The result may happen to be valid.
fn typo(rng: &mut SmallRng, kind: Kind, text: &str) -> String {
    let (head, tail) = text.split_at(rng.random_range(0..text.len()));
    let stray = pick(rng, &["0", "1", "3", "9", "O", "l", " ", "-", ".", ",", ":", "/"]);
    match (rng.random_range(0..15), Spaced.decode(text).filter(|_| text.contains('-'))) {
        (0, _) => format!("{head}{}", &tail[1..]),
        (1, _) => format!("{head}{stray}{tail}"),
        (2, _) => format!("{head}{stray}{}", &tail[1..]),
        (3, _) if tail.len() > 1 => format!("{head}{}{}{}", &tail[1..2], &tail[..1], &tail[2..]),
        (4, _) => head.to_owned(),
        (5 | 6, _) => text.trim_start_matches(['0', '+', '-']).replace("-0", "-").replace(" 0", " "),
        (7, _) => text.replace('.', ",").replace('-', "/").replace(':', "."),
        (8, _) if kind != Kind::Uuid => text.to_uppercase(),
        (9, _) => pick(rng, &["", "null", "yesterday", "#DIV/0!", "N/A", "30d"]).to_owned(),
        (10, Some(time)) => day_first(&Date.encode(time), pick(rng, &[".", "/", "-"])),
        (11, Some(_)) => format!("{}{}{}", &text[..5], day_first(&text[5..10], "-"), &text[10..]),
        (12, Some(time)) => Seconds.encode(time),
        // A spreadsheet counts the days since 1900.
        (13, Some(time)) => (time / DAY + 25_569).to_string(),
        (14, Some(_)) => text[..7].to_owned(),
        _ => text.to_owned(),
    }
}

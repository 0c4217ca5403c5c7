//! What a row gets for a column without a value: the column's default, or a refusal if it is NOT NULL.

use serde::{Deserialize, Serialize};

use crate::{Cell, Column, ColumnType, Reason, Refusal, Table, TableOption, Value, utc_ms};

/// What new rows get in a column that they leave out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ColumnDefault {
    /// This value, which may be null.
    Constant(Value),
    /// The time of the write.
    Now(NowForm),
    /// The value of this SQL expression, which the proposer computes. Since edition 4.
    Computed(String),
}

/// How the time of a write is written, where the column's type leaves a choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NowForm {
    /// `2001-02-03 04:05:06`.
    Timestamp,
    /// `2001-02-03`.
    Date,
    /// `04:05:06`.
    Time,
    /// The seconds since 1970.
    Seconds,
}

impl NowForm {
    /// Each form with its SQL.
    pub const NAMES: [(&'static str, NowForm); 4] = [
        ("CURRENT_TIMESTAMP", NowForm::Timestamp),
        ("CURRENT_DATE", NowForm::Date),
        ("CURRENT_TIME", NowForm::Time),
        ("(unixepoch())", NowForm::Seconds),
    ];

    /// The form that `default=now` means for a type; `None` if there it is no time.
    pub fn of(kind: ColumnType) -> Option<NowForm> {
        match kind {
            ColumnType::Timestamp => Some(NowForm::Timestamp),
            ColumnType::Date => Some(NowForm::Date),
            ColumnType::Int => Some(NowForm::Seconds),
            _ => None,
        }
    }

    /// Its SQL.
    pub fn sql(self) -> &'static str {
        NowForm::NAMES.iter().find(|(_, form)| *form == self).map_or("", |(sql, _)| sql)
    }

    /// The value of a column of type `kind` at `now_ms`; `None` if it cannot hold one. Replicas apply this rule.
    pub fn value(self, kind: ColumnType, now_ms: u64) -> Option<Value> {
        let (stamp, seconds) = (utc_ms(now_ms), Value::Int((now_ms / 1_000) as i64));
        let (date, time) = (&stamp[..10], &stamp[11..19]);
        Some(match (kind, self) {
            (ColumnType::Exact(exact), _) => exact.store(self.value(ColumnType::Any, now_ms)?).ok()?,
            (ColumnType::Bool | ColumnType::Json | ColumnType::Bytes, _) => return None,
            (ColumnType::Text | ColumnType::Any | ColumnType::Variant, NowForm::Time) => Value::Text(time.into()),
            (_, NowForm::Time) => return None,
            (ColumnType::Timestamp, NowForm::Date) => Value::Text(format!("{date}T00:00:00Z")),
            (ColumnType::Timestamp, _) => Value::Text(stamp),
            (ColumnType::Date, _) | (ColumnType::Text | ColumnType::Any | ColumnType::Variant, NowForm::Date) => {
                Value::Text(date.into())
            }
            (ColumnType::Text | ColumnType::Any | ColumnType::Variant, NowForm::Timestamp) => {
                Value::Text(format!("{date} {time}"))
            }
            (ColumnType::Text, NowForm::Seconds) => Value::Text((now_ms / 1_000).to_string()),
            _ => Cell::Exact(seconds).fit(kind).ok()?,
        })
    }
}

impl Table {
    /// The values of a new row without any cells, apart from the time of the write.
    pub fn defaults(&self) -> Vec<Value> {
        self.defaults_with(|_, _| None)
    }

    /// The values of a new row without any cells that is written at `now_ms`.
    pub fn defaults_at(&self, now_ms: u64) -> Vec<Value> {
        self.defaults_with(|form, kind| form.value(kind, now_ms))
    }

    fn defaults_with(&self, now: impl Fn(NowForm, ColumnType) -> Option<Value>) -> Vec<Value> {
        let mut values: Vec<Value> =
            self.columns.iter().map(|column| column.default.clone().unwrap_or(Value::Null)).collect();
        for option in &self.options {
            if let TableOption::Default(id, default) = option
                && let Some(place) = self.place_of(*id)
            {
                values[place] = match default {
                    ColumnDefault::Constant(value) => value.clone(),
                    ColumnDefault::Computed(_) => Value::Null,
                    ColumnDefault::Now(form) => now(*form, self.columns[place].kind).unwrap_or(Value::Null),
                };
            }
        }
        values
    }

    /// The positions of the columns whose default is computed, with their expressions.
    pub fn computed_defaults(&self) -> impl Iterator<Item = (usize, &str)> {
        self.options.iter().filter_map(|option| match option {
            TableOption::Default(id, ColumnDefault::Computed(sql)) => Some((self.place_of(*id)?, sql.as_str())),
            _ => None,
        })
    }

    /// The default of the column at `place`, if it has one.
    pub fn default_of(&self, place: usize) -> Option<ColumnDefault> {
        let column = &self.columns[place];
        let set = self.options.iter().find_map(|option| match option {
            TableOption::Default(id, default) if *id == column.id => Some(default.clone()),
            _ => None,
        });
        set.or_else(|| column.default.clone().map(ColumnDefault::Constant))
            .filter(|default| *default != ColumnDefault::Constant(Value::Null))
    }

    /// Refuses a row without a value in a column that cannot be null; `values` are in column order.
    ///
    /// # Errors
    /// `not_null_violation`; in a `STRICT` exact table also `type_mismatch`.
    pub fn check_nulls(&self, values: &[Value]) -> Result<(), Refusal> {
        // SQLite checks the types before it computes generated columns.
        if self.is_exact() && self.generated_columns().next().is_some() {
            self.check_strict(values)?;
        }
        let missing = |(column, value): &(&Column, &Value)| column.not_null && **value == Value::Null;
        // The id is in the row's key, so it is never null.
        match self.columns.iter().zip(values).filter(missing).find(|(column, _)| !self.is_id_column(&column.name)) {
            None => self.check_strict(values),
            Some((column, _)) => {
                Err(Reason::NullValue { table: self.name.clone(), column: column.name.clone() }.into())
            }
        }
    }
}

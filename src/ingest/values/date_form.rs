//! Date formats: those given by the user, and those that a text may have.

use jiff::fmt::strtime::BrokenDownTime;

use ddb_model::{instant, shell_option, spelling};

/// A date format: `%d/%m/%Y`, `%m/%d/%Y %I:%M %p`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DateForm {
    text: String,
    /// The formats for jiff, which has one for each way to write a month's name.
    variants: Vec<String>,
    has_time: bool,
    has_century: bool,
}

/// The names of months in jiff's terms: `Sep`, `September`, and the British `Sept`.
const MONTH_NAMES: [&str; 3] = ["%b", "%B", "%bt"];

impl DateForm {
    /// Parses a format.
    ///
    /// # Errors
    /// The valid syntax.
    pub fn parse(text: &str) -> Result<DateForm, String> {
        // `%p` alone decides between the clocks.
        let hour = if text.contains("%p") { "%I" } else { "%H" };
        let format = text.replace("%B", "%b").replace("%I", "%H");
        let fields: Vec<char> = format.split('%').skip(1).map(|rest| rest.chars().next().unwrap_or('%')).collect();
        if !fields.iter().all(|field| "dmbYyHMSp".contains(*field)) {
            return Err("use %d %m %b %Y %y %H %I %M %S %p, as in %d/%m/%Y %H:%M".into());
        }
        if fields.iter().enumerate().any(|(at, field)| fields[..at].contains(field)) {
            return Err("it has a field twice; %m is the month, and %M the minute".into());
        }
        let has = |wanted: &str| fields.iter().any(|field| wanted.contains(*field));
        if !(has("d") && has("mb") && has("Yy")) {
            return Err("it needs a day, a month and a year, as in %d/%m/%Y".into());
        }
        let mut variants: Vec<String> = MONTH_NAMES.map(|name| format.replace("%H", hour).replace("%b", name)).into();
        variants.dedup();
        Ok(DateForm { text: text.into(), variants, has_time: has("HMSp"), has_century: has("Y") })
    }

    /// The formats that a text may have: two if the day and the month could be swapped.
    pub(crate) fn of(word: &str) -> Vec<DateForm> {
        let (mut lengths, mut between, mut rest) = (Vec::new(), Vec::new(), word);
        while lengths.len() < 3 {
            let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
            let letters = rest.find(|c: char| !c.is_alphabetic()).unwrap_or(rest.len());
            let named = letters >= 3;
            if digits == 0 && !named {
                return Vec::new();
            }
            lengths.push(digits);
            rest = &rest[if named { letters } else { digits }..];
            let mark = rest.find(char::is_alphanumeric).unwrap_or(0);
            // A colon separates the parts of a time.
            if lengths.len() < 3 && rest[..mark].contains(':') {
                return Vec::new();
            }
            between.push(if lengths.len() < 3 { &rest[..mark] } else { "" });
            rest = &rest[between[between.len() - 1].len()..];
        }
        // The name of a month has no digits.
        let orders: &[[&str; 3]] = match lengths[..] {
            [0, 1 | 2, 4] => &[["%b", "%d", "%Y"]],
            [1 | 2, 0, 4] => &[["%d", "%b", "%Y"]],
            [1 | 2, 0, 2] => &[["%d", "%b", "%y"]],
            [4, 0, 1 | 2] => &[["%Y", "%b", "%d"]],
            [4, 1 | 2, 1 | 2] => &[["%Y", "%m", "%d"]],
            [1 | 2, 1 | 2, 4] => &[["%d", "%m", "%Y"], ["%m", "%d", "%Y"]],
            [1 | 2, 1 | 2, 2] => &[["%d", "%m", "%y"], ["%m", "%d", "%y"]],
            _ => &[],
        };
        let text = |order: &[&str; 3]| {
            order.iter().zip(&between).map(|(part, mark)| format!("{part}{mark}")).collect::<String>()
        };
        let forms = orders.iter().filter_map(|order| DateForm::parse(&text(order)).ok());
        forms.filter(|form| form.read(word).is_some()).collect()
    }

    /// Whether its dates look like those of ISO 8601, but have the day before the month.
    pub(crate) fn contradicts_iso(&self) -> bool {
        self.text.starts_with("%Y-%d-%m")
    }

    /// The option that gives this format.
    pub(crate) fn option(&self) -> String {
        shell_option("dates", &self.text)
    }

    /// Parses a text of this format and returns the timestamp in UTC, and whether it is a date alone. A time may follow
    /// if the format has none.
    pub(crate) fn read(&self, word: &str) -> Option<(String, bool)> {
        self.variants.iter().find_map(|format| self.read_variant(format, word))
    }

    fn read_variant(&self, format: &str, word: &str) -> Option<(String, bool)> {
        let (fields, length) = BrokenDownTime::parse_prefix(format, word).ok()?;
        let (time, rest) = (fields.to_datetime().ok()?, word.get(length..)?);
        // For jiff, `%Y` also takes `24`, as the year 24.
        if self.has_century && time.year() < 1000 && !word.contains(&format!("{:04}", time.year())) {
            return None;
        }
        let text = match rest {
            "" => format!("{time}Z"),
            _ if self.has_time => return None,
            _ => spelling::timestamp(&format!("{}{rest}", time.date()))?,
        };
        instant(&text).map(|_| (text, rest.is_empty() && !self.has_time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_field_overwrites_another() {
        assert!(DateForm::parse("%d/%m/%Y %H:%m").is_err());
        assert_eq!(DateForm::parse("%d/%m/%Y %H:%M").unwrap().read("31/01/2026 10:30 11:45"), None);
    }

    #[test]
    fn the_forms_of_a_word_are_those_by_which_it_is_a_date() {
        for (word, forms) in [
            ("05/03/2024", &["%d/%m/%Y", "%m/%d/%Y"][..]),
            ("5.13.24", &["%m.%d.%y"]),
            ("5/19/2006 0:00:00", &["%m/%d/%Y"]),
            ("2024/03/05", &["%Y/%m/%d"]),
            ("Jan 1 2000", &["%b %d %Y"]),
            ("January 1, 2000", &["%b %d, %Y"]),
            ("05-Mar-24", &["%d-%b-%y"]),
            ("1.2.3", &[]),
            ("09:30:00", &[]),
            ("5.3.24 09:30", &["%d.%m.%y", "%m.%d.%y"]),
            ("10.0.0.1", &[]),
            ("Monday", &[]),
            ("05 Marketing 2024", &[]),
            ("", &[]),
            ("é 1 2000", &[]),
        ] {
            let found = DateForm::of(word);
            assert_eq!(found.iter().map(|form| form.text.as_str()).collect::<Vec<_>>(), forms, "{word}");
        }
    }
}

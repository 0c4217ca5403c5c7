//! Parsing of dates and timestamps: unambiguous spellings, and formats given by the user.

use crate::DateForm;
use ddb_model::{instant, is_date, spelling, value_from_text};

/// Converts a text to a timestamp; `None` if it is valid as it is.
///
/// # Errors
/// A hint, if there is one.
pub(crate) fn moment(word: &str, form: Option<&DateForm>) -> Result<Option<String>, Option<String>> {
    if instant(word).is_some() {
        return Ok(None);
    }
    let read = read(word, form).ok_or_else(|| how(word, "a timestamp is written as 2024-03-05T09:30:00Z"))?;
    Ok(Some(read.0))
}

/// Converts a text to a date; `None` if it is valid as it is.
///
/// # Errors
/// A hint, if there is one.
pub(crate) fn day(word: &str, form: Option<&DateForm>) -> Result<Option<String>, Option<String>> {
    if is_date(word) {
        return Ok(None);
    }
    let (moment, _) = read(word, form).ok_or_else(|| how(word, "a date is written as 2024-03-05"))?;
    // Many files write a date as midnight of that day.
    let day =
        value_from_text::date(&moment).ok_or_else(|| Some("it has a time, which a timestamp column keeps".into()))?;
    Ok(Some(day))
}

/// Whether a text is a date without a time.
pub(crate) fn is_day(word: &str, form: Option<&DateForm>) -> bool {
    read(word, form).is_some_and(|(_, is_day)| is_day)
}

/// The timestamp in a text, and whether it is a date without a time.
fn read(word: &str, form: Option<&DateForm>) -> Option<(String, bool)> {
    let word = word.trim();
    form.and_then(|form| form.read(word)).or_else(|| Some((spelling::timestamp(word)?, is_date(word))))
}

/// The hint for a text that is not a date.
fn how(word: &str, spelled: &str) -> Option<String> {
    Some(match DateForm::of(word.trim()).as_slice() {
        [] => format!("{spelled}; --dates gives the format of others"),
        [form] => format!("use {}", form.option()),
        [day, month, ..] => {
            format!("day or month first? use {} or {}", day.option(), month.option())
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_that_can_mean_one_thing_is_taken() {
        for (word, wanted) in [
            ("2024-03-05 09:30:00", "2024-03-05T09:30:00Z"),
            ("2024-03-05 09:30", "2024-03-05T09:30:00Z"),
            ("2024-03-05", "2024-03-05T00:00:00Z"),
            ("2024-03-05 09:30:00.25+00", "2024-03-05T09:30:00.25+00:00"),
            ("2024-03-05T09:30:00-0330", "2024-03-05T09:30:00-03:30"),
            (" 2024-03-05 09:30:00+02:00 ", "2024-03-05T09:30:00+02:00"),
            ("2024-03-05 09:30:00 +0200", "2024-03-05T09:30:00+02:00"),
            ("2024-03-05 09:30:00 UTC", "2024-03-05T09:30:00Z"),
            ("2024-03-05 9:30", "2024-03-05T09:30:00Z"),
            ("2024-03-05 12:30:00 AM", "2024-03-05T00:30:00Z"),
        ] {
            let made = moment(word, None).unwrap().unwrap_or_else(|| word.into());
            assert_eq!(instant(&made), instant(wanted), "{word}: {made}");
        }
        assert_eq!(moment("2024-03-05T09:30:00.120Z", None), Ok(None), "kept as it was written");
        for word in ["", "soon", "2024-13-05", "2024-03-05 25:00", "2024-3-5", "é2024-03-05", "2024-03-0é"] {
            assert!(moment(word, None).is_err(), "{word}");
        }
    }

    #[test]
    fn a_day_is_taken_alone_or_as_its_first_moment() {
        let form = DateForm::parse("%d/%m/%Y").unwrap();
        for (word, form, wanted) in [
            ("2024-03-05", None, Some("2024-03-05")),
            (" 2024-03-05 ", None, Some("2024-03-05")),
            ("2024-03-05 00:00:00", None, Some("2024-03-05")),
            ("2024-03-05 09:30", None, None),
            ("05/03/2024", None, None),
            ("05/03/2024", Some(&form), Some("2024-03-05")),
            ("05/03/2024 00:00", Some(&form), Some("2024-03-05")),
        ] {
            let read = day(word, form).ok().map(|made| made.unwrap_or_else(|| word.into()));
            assert_eq!(read.as_deref(), wanted, "{word}");
        }
        assert!(is_day("5/3/2024", Some(&form)) && !is_day("5/3/2024 00:00", Some(&form)));
        assert!(is_day("2024-03-05", None) && !is_day("2024-03-05 00:00", None));
    }

    #[test]
    fn an_unclear_date_is_asked_about_and_read_as_it_is_said() {
        let hint = moment("05/03/2024 09:30", None).unwrap_err().unwrap();
        assert_eq!(hint, "day or month first? use --dates '%d/%m/%Y' or --dates '%m/%d/%Y'");
        for (form, word, wanted) in [
            ("%d/%m/%Y", "05/03/2024 09:30", Some("2024-03-05T09:30:00Z")),
            ("%d/%m/%Y", "5/3/2024", Some("2024-03-05T00:00:00Z")),
            ("%m/%d/%y %I:%M %p", "3/5/24 12:05 AM", Some("2024-03-05T00:05:00Z")),
            ("%d %b %Y", "5 March 2024", Some("2024-03-05T00:00:00Z")),
            ("%d %b %Y", "05 Sept 2024", Some("2024-09-05T00:00:00Z")),
            ("%d-%B-%y", "05-MAR-69", Some("1969-03-05T00:00:00Z")),
            ("%d %b %Y", "05 Marketing 2024", None),
            ("%d/%m/%Y", "05/03/24", None),
            ("%d/%m/%Y", "01/01/0001", Some("0001-01-01T00:00:00Z")),
            ("%d/%m/%Y", "30/02/2024", None),
            ("%d%m%Y %H:%M:%S %p", "05032024 1:05:09 pm", Some("2024-03-05T13:05:09Z")),
            ("%d.%m.%Y %I:%M", "5.3.2024 13:05", Some("2024-03-05T13:05:00Z")),
            ("%m/%d/%Y", "3/5/2024 1:05:00 PM", Some("2024-03-05T13:05:00Z")),
            ("%d/%m/%Y", "05/13/2024", None),
            ("%d/%m/%Y", "2024-03-05", Some("2024-03-05T00:00:00Z")),
        ] {
            let form = DateForm::parse(form).unwrap();
            assert_eq!(moment(word, Some(&form)).ok().flatten().as_deref(), wanted, "{word}");
        }
        for bad in ["", "%d", "%d/%m", "%Q/%m/%Y %d", "%"] {
            assert!(DateForm::parse(bad).is_err(), "{bad}");
        }
    }
}

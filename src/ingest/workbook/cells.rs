//! The cells of a workbook as fields of CSV.

use calamine::{Data, ExcelDateTime, ExcelDateTimeType};
use time::{Date, Duration, Month};

/// The day number of 9999-12-31 in a workbook that counts from 1900; 1904-01-01 is `EPOCH_1904`.
const LAST_DAY: f64 = 2_958_465.0;
const EPOCH_1904: f64 = 1_462.0;

/// The day number of 0001-01-01.
const FIRST_DAY: f64 = -693_593.0;

/// Appends a cell; a whole number gets leading zeros up to `width` digits.
///
/// # Errors
/// The number of a cell that is formatted as a date, but is none.
pub(super) fn write_cell(out: &mut Vec<u8>, cell: &Data, width: usize) -> Result<(), f64> {
    let word = match cell {
        Data::Empty => return Ok(()),
        // The result of many formulas, which looks like an empty cell.
        Data::String(text) if text.is_empty() => return Ok(()),
        Data::Int(number @ 0..) => format!("{number:0width$}"),
        Data::Int(number) => number.to_string(),
        // Larger than any integer.
        Data::Float(number) if number.abs() >= 2_f64.powi(63) => format!("{number:e}"),
        Data::Float(number) if number.is_sign_positive() && number.fract() == 0.0 => format!("{number:0width$}"),
        Data::Float(number) => number.to_string(),
        Data::Bool(truth) => truth.to_string(),
        Data::DateTime(moment) => spelled(*moment)?,
        Data::DateTimeIso(text) => text.clone(),
        Data::DurationIso(text) => clock(text).unwrap_or_else(|| text.clone()),
        Data::Error(error) => error.to_string(),
        Data::String(text) => {
            out.push(b'"');
            out.extend_from_slice(text.replace('"', "\"\"").as_bytes());
            out.push(b'"');
            return Ok(());
        }
        #[expect(unreachable_patterns, reason = "future kinds of cells are read as their displayed text")]
        other => other.to_string(),
    };
    out.extend_from_slice(word.as_bytes());
    Ok(())
}

/// A duration in ISO 8601 as spreadsheets show it: `PT36H00M00S` is `36:00:00`.
fn clock(text: &str) -> Option<String> {
    let (sign, rest) = text.strip_prefix('-').map_or(("", text), |rest| ("-", rest));
    let (hours, rest) = rest.strip_prefix("PT")?.split_once('H')?;
    let (minutes, rest) = rest.split_once('M')?;
    let seconds = rest.strip_suffix('S')?;
    let seconds = if seconds.contains('.') { seconds.trim_end_matches('0').trim_end_matches('.') } else { seconds };
    Some(format!("{sign}{hours:0>2}:{minutes:0>2}:{seconds:0>2}"))
}

/// A duration in days as spreadsheets show it: 1.5 is `36:00:00`.
fn hours(days: f64) -> String {
    let millis = (days.abs() * 86_400_000.0).round() as u64;
    let (seconds, rest) = (millis / 1000, millis % 1000);
    let fraction = if rest == 0 { String::new() } else { format!(".{rest:03}") };
    let sign = if days < 0.0 && millis > 0 { "-" } else { "" };
    format!("{sign}{:02}:{:02}:{:02}{fraction}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

/// A date and time in ISO 8601; without the time if it is a date.
fn spelled(moment: ExcelDateTime) -> Result<String, f64> {
    let value = moment.as_f64();
    if moment.is_duration() || value.abs() < 1.0 {
        return Ok(hours(value));
    }
    // The cell does not tell its epoch, but it compares by it.
    let is_1904 = moment == ExcelDateTime::new(value, ExcelDateTimeType::DateTime, true);
    let days = if is_1904 { value + EPOCH_1904 } else { value };
    if !(FIRST_DAY..LAST_DAY + 1.0).contains(&days) {
        return Err(value);
    }
    let (year, month, day, hour, minute, second, milli) = if value > 0.0 {
        moment.to_ymd_hms_milli()
    } else {
        let epoch = Date::from_calendar_date(1899, Month::December, 30).map_err(|_| value)?.midnight();
        let at = epoch + Duration::milliseconds((days * 86_400_000.0).round() as i64);
        (at.year() as u16, at.month().into(), at.day(), at.hour(), at.minute(), at.second(), at.millisecond())
    };
    let fraction = if milli == 0 { String::new() } else { format!(".{milli:03}") };
    let time = format!("{hour:02}:{minute:02}:{second:02}{fraction}");
    let date = format!("{year:04}-{month:02}-{day:02}");
    Ok(if (hour, minute, second, milli) == (0, 0, 0, 0) { date } else { format!("{date}T{time}Z") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_without_letters_is_an_empty_cell_and_a_large_number_has_an_exponent() {
        for (cell, wanted) in [
            (Data::String(String::new()), ""),
            (Data::String(" ".into()), "\" \""),
            (Data::Float(6.022_140_76e23), "6.02214076e23"),
            (Data::Float(1e18), "1000000000000000000"),
        ] {
            let mut line = Vec::new();
            write_cell(&mut line, &cell, 0).unwrap();
            assert_eq!(String::from_utf8(line).unwrap(), wanted);
        }
    }

    #[test]
    fn durations_keep_their_days() {
        for (days, wanted) in [
            (1.5, "36:00:00"),
            (1.0, "24:00:00"),
            (0.395_833_333_333_333_3, "09:30:00"),
            (-0.25, "-06:00:00"),
            (100.000_005_787_037, "2400:00:00.500"),
        ] {
            assert_eq!(hours(days), wanted);
        }
        for (text, wanted) in
            [("PT09H30M00S", "09:30:00"), ("PT36H00M00S", "36:00:00"), ("-PT1H2M3.5000000S", "-01:02:3.5")]
        {
            assert_eq!(clock(text).as_deref(), Some(wanted));
        }
        assert_eq!(clock("P1D"), None);
    }

    #[test]
    fn dates_before_the_epoch_are_dates_and_those_after_9999_are_refused() {
        let date = |days, is_1904| spelled(ExcelDateTime::new(days, ExcelDateTimeType::DateTime, is_1904));
        assert_eq!(date(-239.0, false), Ok("1899-05-05".into()));
        assert_eq!(date(-238.5, false), Ok("1899-05-05T12:00:00Z".into()));
        assert_eq!(date(-1.0, true), Ok("1903-12-31".into()));
        assert_eq!(date(LAST_DAY, false), Ok("9999-12-31".into()));
        assert_eq!([date(20_240_101.0, false), date(LAST_DAY, true)], [Err(20_240_101.0), Err(LAST_DAY)]);
    }
}

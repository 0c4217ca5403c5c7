//! Values in paths and parameters: durations, levels, percent-encoded names.

use std::time::Duration;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use ddb_model::{Code, Failure, Level, Naming, check_row_id, check_table_name, excerpt};

/// The characters that need no encoding in a path segment or a query value.
const PLAIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// Parses a duration: `500ms`, `5s`, `2m`; a plain number is in seconds.
///
/// # Errors
/// `bad_request` for anything else.
pub fn parse_duration(text: &str) -> Result<Duration, Failure> {
    let digits = text.bytes().take_while(|b| b.is_ascii_digit() || *b == b'.').count();
    let (number, unit) = text.split_at(digits);
    let scale = match unit {
        "ms" => Some(0.001),
        "" | "s" => Some(1.0),
        "m" => Some(60.0),
        _ => None,
    };
    let seconds = number.parse::<f64>().ok().zip(scale).map(|(number, scale)| number * scale);
    seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()).ok_or_else(|| {
        let shown = excerpt(text, 40);
        Failure::new(Code::BadRequest, format!("\"{shown}\" is not a duration")).hint("write it as 500ms, 5s or 2m")
    })
}

/// Formats a duration for `parse_duration`, to the millisecond.
pub fn format_duration(duration: Duration) -> String {
    format!("{}ms", duration.as_millis())
}

/// Parses the name of a level.
///
/// # Errors
/// `bad_request` for anything else.
pub fn parse_level(text: &str) -> Result<Level, Failure> {
    Level::ALL.into_iter().find(|level| level.name() == text).ok_or_else(|| {
        Failure::new(Code::BadRequest, format!("\"{}\" is not a level", excerpt(text, 40)))
            .hint("levels are linearizable, leader and stale")
    })
}

/// Percent-encodes a name for a path or a query value.
pub fn encode_segment(name: &str) -> String {
    utf8_percent_encode(name, PLAIN).to_string()
}

/// Decodes a path segment, once.
///
/// # Errors
/// `bad_name` for an invalid percent encoding or text that is not UTF-8.
pub fn decode_segment(segment: &str) -> Result<String, Failure> {
    let bad = |why: &str| {
        let shown = excerpt(segment, 80);
        Failure::new(Code::BadName, format!("\"{shown}\" is not a name: {why}"))
    };
    if !segment.contains('%') {
        return Ok(segment.into());
    }
    let whole = |rest: &str| rest.len() >= 2 && rest.as_bytes()[..2].iter().all(u8::is_ascii_hexdigit);
    if segment.split('%').skip(1).any(|rest| !whole(rest)) {
        return Err(bad("a % is not followed by two hexadecimal digits"));
    }
    match percent_decode_str(segment).decode_utf8() {
        Ok(name) => Ok(name.into_owned()),
        Err(_) => Err(bad("it is not UTF-8")),
    }
}

/// The path of a table: `/v1/tables/{t}`.
///
/// # Errors
/// `bad_name`: an invalid name must not become another path.
pub fn table_path(table: &str) -> Result<String, Failure> {
    check_table_name(table)?;
    Ok(format!("/v1/tables/{}", encode_segment(table)))
}

/// The path of a replacement of a table's rows: `/v1/tables/{t}/replacements/{name}`.
///
/// # Errors
/// `bad_name` for the table or the replacement.
pub fn replacement_path(table: &str, name: &str) -> Result<String, Failure> {
    Naming::Ascii.check("replacement", name)?;
    Ok(format!("{}/replacements/{name}", table_path(table)?))
}

/// The path of a row: `/v1/tables/{t}/rows/{id}`.
///
/// # Errors
/// `bad_name`, as of a table.
pub fn row_path(table: &str, row_id: &str) -> Result<String, Failure> {
    check_row_id(row_id)?;
    Ok(format!("{}/rows/{}", table_path(table)?, encode_segment(row_id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_a_unit_and_come_back() {
        for (text, ms) in [("500ms", 500), ("5s", 5_000), ("2m", 120_000), ("3", 3_000), ("0.5s", 500), ("0s", 0)] {
            let duration = parse_duration(text).unwrap();
            assert_eq!(duration.as_millis(), ms, "{text}");
            assert_eq!(parse_duration(&format_duration(duration)), Ok(duration));
        }
        for bad in ["", "s", "5h", "-5s", "5 s", "1e3s", "..s", "nans", &format!("{}m", "9".repeat(400))] {
            assert_eq!(parse_duration(bad).map_err(|f| f.code), Err(Code::BadRequest), "{bad}");
        }
    }

    #[test]
    fn a_segment_is_decoded_once_and_comes_back() {
        for name in ["students", "a/b c?d#e%f", "é\"", "%2e"] {
            assert_eq!(decode_segment(&encode_segment(name)).as_deref(), Ok(name));
        }
        assert_eq!(decode_segment("%252e").as_deref(), Ok("%2e"));
        for bad in ["%", "a%2", "%zz", "%ff", "%c3%28", "%é1"] {
            assert_eq!(decode_segment(bad).map_err(|f| f.code), Err(Code::BadName), "{bad}");
        }
        assert_eq!(row_path("t", "../a").as_deref(), Ok("/v1/tables/t/rows/..%2Fa"));
        for (table, row_id) in [("..", "1"), ("t", ".."), ("t", "")] {
            assert_eq!(row_path(table, row_id).map_err(|f| f.code), Err(Code::BadName));
        }
    }

    #[test]
    fn levels_come_back() {
        for level in Level::ALL {
            assert_eq!(parse_level(level.name()), Ok(level));
        }
        assert_eq!(parse_level("strong").map_err(|f| f.code), Err(Code::BadRequest));
    }
}

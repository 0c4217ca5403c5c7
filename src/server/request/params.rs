//! Query parameters: which ones a route accepts, each at most once, decoded once.

use std::time::Duration;

use percent_encoding::percent_decode_str;

use ddb_model::{Code, Failure, Filter, Level, excerpt, suggestion};
use ddb_protocol::{parse_duration, parse_level};
use ddb_replication::ReadWant;

/// The default timeout of a request.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum timeout; longer ones are reduced to it.
pub(crate) const MAX_TIMEOUT: Duration = Duration::from_secs(60);

/// The same for a large transaction.
const MAX_LARGE_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// The parameters that every route accepts.
const COMMON: [&str; 3] = ["level", "min_revision", "timeout"];

/// The parameters of one request.
#[derive(Clone, Debug)]
pub(crate) struct Params {
    /// How fresh a read must be.
    pub(crate) want: ReadWant,
    /// The level, if one was given.
    pub(crate) level: Option<Level>,
    /// How long the request may take.
    pub(crate) timeout: Duration,
    /// How long it may take as a large transaction, if a timeout was given.
    pub(crate) large_timeout: Option<Duration>,
    /// The route's own parameters, in the order given.
    own: Vec<(&'static str, String)>,
}

impl Params {
    /// Parses a query; `own` are the route's own parameters.
    ///
    /// # Errors
    /// `bad_request` for an unknown, repeated or malformed parameter.
    pub(crate) fn parse(query: &str, own: &'static [&'static str]) -> Result<Params, Failure> {
        let mut params = Params {
            want: ReadWant::default(),
            level: None,
            timeout: DEFAULT_TIMEOUT,
            large_timeout: None,
            own: Vec::new(),
        };
        let mut seen: Vec<&'static str> = Vec::new();
        for piece in query.split('&').filter(|piece| !piece.is_empty()) {
            let (name, value) = piece.split_once('=').unwrap_or((piece, ""));
            let (name, value) = (known(&decode(name)?, own)?, decode(value)?);
            if !may_repeat(name, own) && seen.contains(&name) {
                return Err(bad(format!("parameter \"{name}\" is given twice")));
            }
            seen.push(name);
            match name {
                // Log lines have levels of their own.
                name if own.contains(&name) => params.own.push((name, value)),
                "level" => {
                    let level = parse_level(&value)?;
                    params.want.level = level;
                    params.level = Some(level);
                }
                "min_revision" => params.want.min_revision = Some(number(name, &value)?),
                "timeout" => {
                    let timeout = parse_duration(&value)?;
                    (params.timeout, params.large_timeout) =
                        (timeout.min(MAX_TIMEOUT), Some(timeout.min(MAX_LARGE_TIMEOUT)));
                }
                _ => params.own.push((name, value)),
            }
        }
        Ok(params)
    }

    /// The value of one of the route's own parameters.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    /// The values of a parameter that can be repeated.
    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.own.iter().filter(move |(own, _)| *own == name).map(|(_, value)| value.as_str())
    }

    /// The filters, in their order.
    ///
    /// # Errors
    /// `bad_filter` for the first invalid one, or if there are too many.
    pub(crate) fn filters(&self) -> Result<Vec<Filter>, Failure> {
        Filter::parse_all(self.all("filter"))
    }

    /// The value of a numeric parameter.
    ///
    /// # Errors
    /// `bad_request` if it is not a number.
    pub(crate) fn number(&self, name: &str) -> Result<Option<u64>, Failure> {
        self.get(name).map(|value| number(name, value)).transpose()
    }

    /// The most results, if they are limited.
    ///
    /// # Errors
    /// `bad_request` if that is not a positive number.
    pub(crate) fn limit(&self) -> Result<Option<u64>, Failure> {
        match self.number("limit")? {
            Some(0) => Err(bad("parameter \"limit\" must be at least 1".into())),
            limit => Ok(limit),
        }
    }

    /// The value of a boolean parameter; without a value it is true.
    ///
    /// # Errors
    /// `bad_request` if it is neither true nor false.
    pub(crate) fn flag(&self, name: &str) -> Result<bool, Failure> {
        match self.get(name) {
            None | Some("0" | "false") => Ok(false),
            Some("" | "1" | "true") => Ok(true),
            Some(_) => Err(bad(format!("parameter \"{name}\" must be true or false"))),
        }
    }
}

/// Whether a parameter may stand more than once: filters, mapped names, and the tables of a feed.
fn may_repeat(name: &str, own: &[&str]) -> bool {
    matches!(name, "filter" | "map" | "null") || (name == "table" && own.contains(&"since"))
}

fn bad(message: String) -> Failure {
    Failure::new(Code::BadRequest, message)
}

fn number(name: &str, value: &str) -> Result<u64, Failure> {
    match value.parse() {
        Ok(number) if value.bytes().all(|b| b.is_ascii_digit()) => Ok(number),
        _ => Err(bad(format!("parameter \"{name}\" is not a number: \"{}\"", short(value)))),
    }
}

fn known(name: &str, own: &'static [&'static str]) -> Result<&'static str, Failure> {
    let mut all = own.iter().chain(&COMMON).copied();
    if let Some(known) = all.find(|known| *known == name) {
        return Ok(known);
    }
    let all: Vec<&str> = own.iter().chain(&COMMON).copied().collect();
    let hint = suggestion(name, all.iter().copied()).unwrap_or_else(|| format!("this route takes {}", all.join(", ")));
    Err(bad(format!("unknown parameter \"{}\"", short(name))).hint(hint))
}

fn short(text: &str) -> String {
    excerpt(text, 80)
}

/// Decodes a name or value of a query; `+` is a space, as in forms.
fn decode(text: &str) -> Result<String, Failure> {
    let text = if text.contains('+') { &text.replace('+', " ") } else { text };
    if !text.contains('%') {
        return Ok(text.into());
    }
    let whole = |rest: &str| rest.len() >= 2 && rest.as_bytes()[..2].iter().all(u8::is_ascii_hexdigit);
    if text.split('%').skip(1).any(|rest| !whole(rest)) {
        return Err(bad(format!("a % in the query is not followed by two hexadecimal digits: \"{}\"", short(text))));
    }
    match percent_decode_str(text).decode_utf8() {
        Ok(text) => Ok(text.into_owned()),
        Err(_) => Err(bad(format!("the query is not UTF-8 once decoded: \"{}\"", short(text)))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &[&str] = &["filter", "limit", "cursor"];

    #[test]
    fn parameters_are_decoded_once_and_found() {
        let query = "filter=a%3D1+2&filter=b%3D%252B&&limit=7&level=stale&min_revision=9&timeout=500ms&cursor";
        let params = Params::parse(query, OWN).unwrap();
        assert_eq!(params.all("filter").collect::<Vec<_>>(), ["a=1 2", "b=%2B"]);
        assert_eq!((params.number("limit"), params.get("cursor")), (Ok(Some(7)), Some("")));
        assert_eq!((params.want.level, params.want.min_revision), (Level::Stale, Some(9)));
        assert_eq!(params.timeout, Duration::from_millis(500));
        let params = Params::parse("", OWN).unwrap();
        assert_eq!(
            (params.want.level, params.timeout, params.get("limit")),
            (Level::Linearizable, DEFAULT_TIMEOUT, None)
        );
        assert_eq!(Params::parse("timeout=2m", OWN).map(|p| p.timeout), Ok(MAX_TIMEOUT));
    }

    #[test]
    fn what_is_unknown_repeated_or_malformed_is_refused() {
        for (query, said) in [
            ("levle=stale", "unknown parameter \"levle\""),
            ("order=a", "unknown parameter"),
            ("level=strong", "\"strong\" is not a level"),
            ("level=", "is not a level"),
            ("level=stale&level=stale", "\"level\" is given twice"),
            ("limit=1&limit=2", "\"limit\" is given twice"),
            ("min_revision=-1", "\"min_revision\" is not a number"),
            ("min_revision=+1", "\"min_revision\" is not a number"),
            ("timeout=soon", "is not a duration"),
            ("cursor=%zz", "two hexadecimal digits"),
            ("cursor=%ff", "not UTF-8"),
            ("%6cimit2=1", "unknown parameter \"limit2\""),
        ] {
            let failure = Params::parse(query, OWN).unwrap_err();
            assert!(failure.code == Code::BadRequest && failure.message.contains(said), "{query}: {}", failure.message);
        }
        let params = Params::parse("limit=x", OWN).unwrap();
        assert_eq!(params.number("limit").map_err(|f| f.code), Err(Code::BadRequest));
        assert_eq!(Params::parse("limt=1", OWN).unwrap_err().hint.as_deref(), Some("did you mean \"limit\"?"));
    }
}

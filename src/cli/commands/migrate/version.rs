//! The version at the start of a migration's name.

/// A number of any length: the count of its digits without leading zeros, and those digits.
type Number<'a> = (usize, &'a str);

/// The numbers of a version, which compare one by one. It is empty for a name without any.
pub(super) type Version<'a> = Vec<Number<'a>>;

fn number(digits: &str) -> Number<'_> {
    let digits = digits.trim_start_matches('0');
    (digits.len(), digits)
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

/// Splits a name into its version and the rest: `V1_2__a.sql`, `1.2_a.sql`, `2024-06-01-120000_a/up.sql`.
pub(super) fn split_version(name: &str) -> (Version<'_>, &str) {
    let prefixes: &[char] = if name.contains("__") { &['V', 'v', 'U', 'u', 'B'] } else { &['V', 'v'] };
    let (first, mut rest) = split_digits(name.strip_prefix(prefixes).unwrap_or(name));
    if first.is_empty() {
        return (Vec::new(), name);
    }
    // The directories of Diesel and Prisma mix dates with and without dashes or a time.
    let is_date = name.contains('/') && first.len() >= 8 && first.starts_with("20");
    let parts = if is_date { vec![&first[..4], &first[4..6], &first[6..8], &first[8..]] } else { vec![first] };
    let mut version: Version<'_> = parts.into_iter().filter(|part| !part.is_empty()).map(number).collect();
    while let Some((digits, after)) = rest.strip_prefix(['.', '_', '-']).map(split_digits) {
        // The description may begin with a digit, as in 7_2fa.sql.
        if digits.is_empty() || !rest.starts_with('.') && after.starts_with(char::is_alphabetic) {
            break;
        }
        version.push(number(digits));
        rest = after;
    }
    while version.len() > 1 && version.last() == Some(&number("0")) {
        version.pop();
    }
    (version, rest)
}

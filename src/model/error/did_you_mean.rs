//! "Did you mean …?": finds the known name that is most similar to a misspelled one.

use strsim::osa_distance;

/// The hint `did you mean "NAME"?`, if a known name is similar enough to `wanted`.
pub fn suggestion<'a>(wanted: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    nearest(wanted, known).map(|near| format!("did you mean \"{near}\"?"))
}

/// The known name most similar to `wanted`, if it is similar enough.
pub fn nearest<'a>(wanted: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let limit = (wanted.chars().count() / 3).max(1);
    known
        .into_iter()
        .map(|name| (osa_distance(&wanted.to_lowercase(), &name.to_lowercase()), name))
        .filter(|(d, _)| *d <= limit)
        .min()
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_name_is_a_slip_of_the_hand_away() {
        assert_eq!(nearest("studnets", ["teachers", "students"]), Some("students"));
        assert_eq!(nearest("Grade", ["grade", "name"]), Some("grade"));
        assert_eq!(nearest("zzz", ["students"]), None);
    }
}

//! Names that differ only in case, which SQL does not distinguish: the query's spelling decides.

use std::collections::HashSet;

/// The name among `alike` that a query with these words means; the first if it uses none of them. `None` if it uses
/// several, or another spelling.
pub(crate) fn resolve<'a>(alike: &[&'a str], words: &HashSet<String>) -> Option<&'a str> {
    let first = *alike.first()?;
    if alike.len() == 1 {
        return Some(first);
    }
    let mut spelled = words.iter().filter(|word| word.eq_ignore_ascii_case(first));
    match (spelled.next(), spelled.next()) {
        (None, _) => Some(first),
        (Some(word), None) => alike.iter().copied().find(|name| name == word),
        (Some(_), Some(_)) => None,
    }
}

/// The names of these columns in SQL: of several that differ only in case, one keeps its name, and the others get a
/// number as a suffix.
///
/// # Errors
/// The second of several names, if the query does not say which one it means.
pub(crate) fn distinct_names<'a>(names: &[&'a str], words: &HashSet<String>) -> Result<Vec<String>, &'a str> {
    let mut taken: HashSet<String> = names.iter().map(|name| name.to_ascii_lowercase()).collect();
    if taken.len() == names.len() {
        return Ok(names.iter().map(ToString::to_string).collect());
    }
    let known = |name: &&'a str| -> Result<String, &'a str> {
        let alike: Vec<&str> = names.iter().copied().filter(|other| other.eq_ignore_ascii_case(name)).collect();
        if resolve(&alike, words).ok_or_else(|| alike[1])? == *name {
            return Ok(name.to_string());
        }
        let numbered = (2..).map(|number| format!("{name}_{number}"));
        let free = numbered.take(names.len() + 1).find(|name| taken.insert(name.to_ascii_lowercase()));
        Ok(free.unwrap_or_default())
    };
    names.iter().map(known).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(query: &str) -> HashSet<String> {
        query.split(' ').map(String::from).collect()
    }

    #[test]
    fn the_name_that_is_spelled_is_the_one_that_is_meant() {
        let alike = ["people", "People"];
        for (query, wanted) in [
            ("SELECT People", Some("People")),
            ("SELECT people", Some("people")),
            ("SELECT 1", Some("people")),
            ("SELECT PEOPLE", None),
            ("SELECT people People", None),
        ] {
            assert_eq!(resolve(&alike, &words(query)), wanted, "{query}");
        }
        assert_eq!(resolve(&["people"], &words("SELECT PEOPLE People")), Some("people"));
    }

    #[test]
    fn columns_that_differ_only_in_case_get_names_that_sql_tells_apart() {
        let names = ["a", "A", "a_2", "b"];
        assert_eq!(distinct_names(&names, &words("SELECT b")), Ok(["a", "A_3", "a_2", "b"].map(String::from).to_vec()));
        assert_eq!(distinct_names(&names, &words("SELECT A")), Ok(["a_3", "A", "a_2", "b"].map(String::from).to_vec()));
        assert_eq!(distinct_names(&names, &words("SELECT a A")), Err("A"));
    }
}

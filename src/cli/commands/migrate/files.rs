//! The migrations in a directory: their order, their text and their checksums.

use std::path::Path;

use crate::cli::error::{CliError, unreadable};
use crate::cli::text_file;
use crate::model::{Failure, check_row_id};
use crate::protocol::digest_text;
use crate::secrets::sha256;

/// One file.
pub(super) struct Migration {
    /// Its name without the directory, which is the id of its row.
    pub(super) name: String,
    pub(super) path: String,
    /// Its text, with the line ends of Unix.
    pub(super) text: String,
    pub(super) sha256: String,
}

/// The migrations in a directory, in order.
///
/// # Errors
/// The directory or a file cannot be read.
pub(super) fn read_all(directory: &Path) -> Result<Vec<Migration>, CliError> {
    let failed = |error| unreadable(&directory.display().to_string(), &error);
    let mut names = Vec::new();
    for entry in std::fs::read_dir(directory).map_err(failed)? {
        names.push(entry.map_err(failed)?.file_name().to_string_lossy().into_owned());
    }
    // Editors and macOS leave hidden files beside the real ones.
    names.retain(|name| name.ends_with(".sql") && !name.ends_with(".down.sql") && !name.starts_with('.'));
    names.sort_by(|a, b| order(a).cmp(&order(b)));
    let read = |name: String| {
        let path = directory.join(&name).display().to_string();
        check_row_id(&name).map_err(Failure::from)?;
        let text = text_file::lines(&path)?.replace("\r\n", "\n");
        Ok(Migration { sha256: digest_text(&sha256(&[text.as_bytes()])), name, path, text })
    };
    names.into_iter().map(read).collect()
}

/// The key that orders names by their leading number, of any length. Names without one come last.
fn order(name: &str) -> (bool, usize, &str, &str) {
    let digits = &name[..name.bytes().take_while(u8::is_ascii_digit).count()];
    let number = digits.trim_start_matches('0');
    (digits.is_empty(), number.len(), number, name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_ordered_by_number_and_line_ends_do_not_change_the_checksum() {
        let directory = tempfile::tempdir().unwrap();
        let wanted = ["0_a.sql", "02_b.sql", "2_a.up.sql", "10.sql", "20260101000000000000000_x.sql", "seed.sql"];
        for (name, end) in
            wanted.iter().chain(&["2_a.down.sql", "._3.sql", "README.md"]).zip(["\n", "\r\n"].iter().cycle())
        {
            std::fs::write(directory.path().join(name), format!("SELECT 1;{end}")).unwrap();
        }
        let all = read_all(directory.path()).unwrap();
        assert_eq!(all.iter().map(|file| file.name.as_str()).collect::<Vec<_>>(), wanted);
        assert!(
            all.iter().all(|file| file.sha256 == "b4e0497804e46e0a0b0b8c31975b062152d551bac49c3c2e80932567b4085dcd")
        );
    }
}

//! The migrations in a directory: their order, their text and their checksums.

use std::path::Path;

use crate::error::{CliError, unreadable, usage};
use crate::text_file;
use ddb_model::{Failure, check_row_id};
use ddb_protocol::digest_text;
use ddb_secrets::sha256;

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
    let nested = names.iter().filter(|name| is_nested_migration(&directory.join(name))).min().cloned();
    // Editors and macOS leave hidden files beside the real ones.
    names.retain(|name| name.ends_with(".sql") && !name.ends_with(".down.sql") && !name.starts_with('.'));
    if let Some(name) = nested.filter(|_| names.is_empty()) {
        let message = format!("\"{}\" has migrations only in directories, such as \"{name}\"", directory.display());
        return Err(usage(message, format!("copy each to a file beside them, such as \"{name}.sql\"")));
    }
    names.sort_by(|a, b| order(a).cmp(&order(b)));
    let read = |name: String| {
        let path = directory.join(&name).display().to_string();
        check_row_id(&name).map_err(Failure::from)?;
        let text = text_file::lines(&path)?.replace("\r\n", "\n");
        if let Some(index) = text.lines().position(begins_down_section) {
            let message = format!("{path}: line {}: a section that reverts the migration would run too", index + 1);
            return Err(usage(message, "move that section to a file whose name ends with .down.sql"));
        }
        Ok(Migration { sha256: digest_text(&sha256(&[text.as_bytes()])), name, path, text })
    };
    names.into_iter().map(read).collect()
}

/// Whether a directory is a migration of Diesel or Prisma.
fn is_nested_migration(directory: &Path) -> bool {
    ["up.sql", "migration.sql"].iter().any(|name| directory.join(name).is_file())
}

/// Whether a line is the comment after which goose, sql-migrate, dbmate, Play, MyBatis or tern have the reverse of a migration.
fn begins_down_section(line: &str) -> bool {
    let Some(comment) = line.trim_start().strip_prefix("--") else { return false };
    let comment = comment.replace([' ', '\t', '-'], "").to_ascii_lowercase();
    ["+goosedown", "+migratedown", "migrate:down", "!downs", "//@undo", "createabove/dropbelow"]
        .iter()
        .any(|marker| comment.starts_with(marker))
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
    fn down_sections_and_nested_migrations_are_refused() {
        for (name, text, is_ok) in [
            ("1.sql", "-- +goose Up\n-- down to ten columns", true),
            ("1.sql", "-- +goose Up\r\n-- +goose Down\r\nDROP TABLE t", false),
            ("1.sql", "-- migrate:down transaction:false", false),
            ("first/up.sql", "SELECT 1", false),
        ] {
            let directory = tempfile::tempdir().unwrap();
            std::fs::create_dir(directory.path().join("first")).unwrap();
            std::fs::write(directory.path().join(name), text).unwrap();
            assert_eq!(read_all(directory.path()).is_ok(), is_ok, "{text}");
        }
    }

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

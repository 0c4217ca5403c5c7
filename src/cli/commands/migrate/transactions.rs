//! A migration that ends and begins transactions, as some do around `PRAGMA foreign_keys`, still runs as one.

use ddb_sql::{Control, Setting, each_statement};

/// The script with spaces in place of each `BEGIN` and `COMMIT`. `None` if it has work that is not committed.
pub(super) fn as_one_transaction(script: &str) -> Option<String> {
    let (mut text, mut is_open, mut has_open_work, mut keys_are_off) = (String::new(), false, false, false);
    for statement in each_statement(script) {
        let is_kept = match Control::parse(statement).ok()? {
            Some(Control::Begin(_)) => std::mem::replace(&mut is_open, true),
            Some(Control::Commit) => {
                (is_open, has_open_work) = (false, false);
                false
            }
            Some(Control::Rollback) => return None,
            // SQLite ignores it in a transaction, so it must not turn on actions that delete rows.
            Some(Control::Pragma(Setting::ForeignKeys, Some(_))) if is_open => !keys_are_off,
            Some(Control::Pragma(Setting::ForeignKeys, Some(value))) => {
                keys_are_off = value == 0;
                true
            }
            control => {
                has_open_work |= is_open && control.is_none();
                true
            }
        };
        text.extend(statement.chars().map(|c| if is_kept || c == '\n' { c } else { ' ' }));
    }
    (!has_open_work).then(|| text + "\n-- end")
}

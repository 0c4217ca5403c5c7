//! `\e`: edits statements in the user's editor.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use crate::arguments::text_file;
use crate::error::{CliError, exit, unwritable};
use crate::process::signals::Unfinished;
use crate::process::{code_of, not_run};

/// Edits a text in a private file; `None` if the user did not save it.
pub(super) fn edit_text(text: &str) -> Result<Option<String>, CliError> {
    let path = std::env::temp_dir().join(format!("ddb-edit-{}.sql", uuid::Uuid::new_v4()));
    let _removed = Unfinished::new(&path);
    let create = || {
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
        writeln!(file, "{}", text.trim_end())?;
        // With an old time, saving shows however soon it happens.
        file.set_modified(UNIX_EPOCH + Duration::from_secs(1))
    };
    create().map_err(|error| unwritable(&path, &error))?;
    edit_file(&path)
}

/// Edits a file and returns its text; `None` if the user did not save it.
pub(super) fn edit_file(path: &Path) -> Result<Option<String>, CliError> {
    let modified = || path.metadata().and_then(|metadata| metadata.modified()).ok();
    let variable = |name| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    let (editor, before) = (variable("VISUAL").or_else(|| variable("EDITOR")).unwrap_or("vi".into()), modified());
    // The variable may have arguments, as in `code --wait`.
    let status = Command::new("sh").args(["-c", &format!("exec {editor} \"$1\""), "sh"]).arg(path).status();
    match code_of(status.map_err(|error| not_run("sh", &error))?) {
        exit::DONE => (modified() != before).then(|| text_file::lines(&path.to_string_lossy())).transpose(),
        exit => {
            Err(CliError::Result { exit, message: format!("the editor failed with exit code {exit}; nothing was run") })
        }
    }
}

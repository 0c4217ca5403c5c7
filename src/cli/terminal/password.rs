//! Reading passwords: typed without echo, or from a file. No option and no URL contains one.

use std::io::{IsTerminal as _, Read as _, stderr, stdin};

use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

use super::output;
use crate::arguments::text_file;
use crate::error::{CliError, exit, usage};
use crate::process::ctrl_c;

/// A password: the first line of `file` (`-` is stdin), else typed by the user, twice if it is new.
///
/// # Errors
/// There is no terminal, the two inputs differ, or the file cannot be read.
pub(crate) fn read(file: Option<&str>, whose: &str, new: bool) -> Result<String, CliError> {
    if let Some(file) = file {
        let text = text_file::exact(file).map_err(|error| error.error_for(file))?;
        return Ok(text.lines().next().unwrap_or_default().to_string());
    }
    if !(stdin().is_terminal() && stderr().is_terminal()) {
        return Err(usage(format!("the password of {whose} is required"), "--password-file FILE, or - for stdin"));
    }
    let password = typed(&format!("password of {whose}: "))?;
    if new && typed("once more: ")? != password {
        return Err(usage("the two passwords differ", "nothing was done; try again"));
    }
    Ok(password)
}

/// Reads a line without echo.
fn typed(prompt: &str) -> Result<String, CliError> {
    let failed =
        |error: rustix::io::Errno| usage(format!("cannot read from the terminal: {error}"), "--password-file FILE");
    let before = tcgetattr(stdin()).map_err(failed)?;
    let mut unseen = before.clone();
    // Ctrl-C arrives as a character, so that the terminal is always restored.
    unseen.local_modes -= LocalModes::ECHO | LocalModes::ICANON | LocalModes::ISIG;
    (unseen.special_codes[SpecialCodeIndex::VMIN], unseen.special_codes[SpecialCodeIndex::VTIME]) = (1, 0);
    // Before the prompt, so that nothing typed after it is shown or lost.
    tcsetattr(stdin(), OptionalActions::Flush, &unseen).map_err(failed)?;
    output::remark(prompt);
    let line = line();
    let restored = tcsetattr(stdin(), OptionalActions::Now, &before).map_err(failed);
    output::remark("\n");
    restored?;
    match line {
        Some(bytes) => String::from_utf8(bytes).map_err(|_| usage("the password is not UTF-8", "type it again")),
        None => Err(CliError::Said(exit::INTERRUPTED)),
    }
}

/// The bytes up to the end of the line; `None` if the input was cancelled.
fn line() -> Option<Vec<u8>> {
    let mut line = Vec::new();
    let mut byte = [0];
    loop {
        if stdin().lock().read(&mut byte).unwrap_or(0) == 0 {
            return None;
        }
        match byte[0] {
            b'\r' | b'\n' => return Some(line),
            // Ctrl-C, and Ctrl-D on an empty line.
            3 => {
                ctrl_c::mark_intercepted();
                return None;
            }
            4 if line.is_empty() => return None,
            // Ctrl-U.
            21 => line.clear(),
            8 | 127 => while line.pop().is_some_and(|last| last & 0xc0 == 0x80) {},
            byte => line.push(byte),
        }
    }
}

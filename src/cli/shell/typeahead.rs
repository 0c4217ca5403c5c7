//! Detects the rest of a paste on terminals without bracketed paste, where its lines arrive as if they were typed.
//!
//! The line editor does not tell whether its buffer has more. So the terminal gets a read timeout while the line is
//! empty, which the editor reports as the end of the input. It restores the terminal's settings after each line.

use std::fs::File;
use std::io::{Write as _, stdin};

use rustix::termios::{OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

/// The terminal of the line editor.
fn terminal() -> std::io::Result<File> {
    use std::os::fd::AsFd as _;
    let controlling = File::options().read(true).write(true).open("/dev/tty");
    controlling.or_else(|_| stdin().as_fd().try_clone_to_owned().map(File::from))
}

/// Whether another line may be waiting. On terminals without line editing, the kernel knows.
pub(super) fn is_possible() -> bool {
    let name = std::env::var("TERM").unwrap_or_default().to_ascii_lowercase();
    !["dumb", "cons25", "emacs"].contains(&name.as_str()) || rustix::io::ioctl_fionread(stdin()).is_ok_and(|n| n > 0)
}

/// Sets whether reads in raw mode give up after a tenth of a second.
pub(super) fn set_read_timeout(is_on: bool) -> std::io::Result<()> {
    let terminal = terminal()?;
    let mut settings = tcgetattr(&terminal)?;
    settings.special_codes[SpecialCodeIndex::VMIN] = u8::from(!is_on);
    settings.special_codes[SpecialCodeIndex::VTIME] = u8::from(is_on);
    Ok(tcsetattr(&terminal, OptionalActions::Now, &settings)?)
}

/// Takes back the line feed that the editor writes after a timeout.
pub(super) fn move_cursor_up() {
    // At worst an empty line remains.
    let _ = terminal().and_then(|mut terminal| terminal.write_all(b"\x1b[A"));
}

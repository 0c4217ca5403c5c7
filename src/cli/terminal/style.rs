//! The colours and the width that the terminal allows.

use std::ffi::OsString;
use std::io::{IsTerminal as _, stderr, stdout};

use crate::arguments::ColorChoice;
use crate::print::Style;

/// An error with its labels in colour, if stderr supports colours.
pub(crate) fn painted(said: String, choice: ColorChoice) -> String {
    if !is_colored(choice, stderr().is_terminal(), |name| std::env::var_os(name)) {
        return said;
    }
    let line = |line: &str| match (line.strip_prefix("error:"), line.strip_prefix("hint:")) {
        (Some(rest), _) => format!("\u{1b}[1;31merror:\u{1b}[0m{rest}\n"),
        (_, Some(rest)) => format!("\u{1b}[1;36mhint:\u{1b}[0m{rest}\n"),
        _ => format!("{line}\n"),
    };
    said.lines().map(line).collect()
}

/// The style for stdout.
pub(crate) fn style(choice: ColorChoice) -> Style {
    let terminal = stdout().is_terminal();
    let width = if terminal { columns().or_else(terminal_width) } else { None };
    Style { color: is_colored(choice, terminal, |name| std::env::var_os(name)), terminal, width, ..Style::default() }
}

fn is_colored(choice: ColorChoice, terminal: bool, env: impl Fn(&str) -> Option<OsString>) -> bool {
    match choice {
        ColorChoice::Always => true,
        ColorChoice::Never => false,
        // NO_COLOR applies unless it is empty: https://no-color.org
        ColorChoice::Auto => {
            let given = |name: &str| env(name).filter(|value| !value.is_empty());
            // The rules of https://bixense.com/clicolors, in the same order as anstream.
            let wanted = given("CLICOLOR").map(|value| value != "0");
            let able = given("TERM").is_some_and(|term| term != "dumb");
            let forced = given("CLICOLOR_FORCE").is_some_and(|value| value != "0");
            match given("NO_COLOR") {
                Some(_) => false,
                None if forced => true,
                None => wanted != Some(false) && terminal && (able || wanted == Some(true) || env("CI").is_some()),
            }
        }
    }
}

fn columns() -> Option<u16> {
    std::env::var("COLUMNS").ok()?.parse().ok().filter(|width| *width > 0)
}

fn terminal_width() -> Option<u16> {
    rustix::termios::tcgetwinsize(stdout()).ok().map(|size| size.ws_col).filter(|width| *width > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_are_for_terminals_that_want_them_unless_somebody_says_otherwise() {
        let env = |own: &'static str, value: &'static str| move |name: &str| (name == own).then(|| value.into());
        let auto = |terminal, own, value| is_colored(ColorChoice::Auto, terminal, env(own, value));
        assert!(auto(true, "TERM", "xterm"));
        let mixed = |name: &str| match name {
            "NO_COLOR" => Some("".into()),
            "CLICOLOR" => Some("0".into()),
            _ => Some("xterm".into()),
        };
        assert!(is_colored(ColorChoice::Auto, false, env("CLICOLOR_FORCE", "1")));
        assert!(is_colored(ColorChoice::Auto, true, env("CLICOLOR", "1")));
        assert!(is_colored(ColorChoice::Auto, true, |name| mixed(name).filter(|_| name != "CLICOLOR")));
        assert!(!is_colored(ColorChoice::Auto, true, |name| mixed(name).filter(|_| name != "CLICOLOR_FORCE")));
        assert!(!is_colored(ColorChoice::Auto, true, |_| Some("1".into())));
        assert!(!auto(true, "TERM", "dumb"));
        assert!(!auto(false, "TERM", "xterm"));
        assert!(is_colored(ColorChoice::Always, false, env("NO_COLOR", "1")));
        assert!(!is_colored(ColorChoice::Never, true, env("TERM", "xterm")));
    }
}

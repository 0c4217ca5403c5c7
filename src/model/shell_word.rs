//! Quotes the arguments of the commands that messages suggest. Names come from files, and people paste hints.

/// A text as one argument for a POSIX shell.
pub fn shell_word(text: &str) -> String {
    if text.contains(char::is_control) {
        // Messages show control characters as escapes, which within quotes would stay as they are.
        let escaped = |byte: u8| match byte {
            b' '..=b'~' if byte != b'\\' => char::from(byte).to_string(),
            _ => format!("\\0{byte:03o}"),
        };
        return format!("\"$(printf %b {})\"", shell_word(&text.bytes().map(escaped).collect::<String>()));
    }
    let is_plain = !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "_-+./:,".contains(c));
    if is_plain { text.into() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// The option `--name` with its value. After a space, a value that begins with a dash would be another option.
pub fn shell_option(name: &str, value: &str) -> String {
    format!("--{name}{}{}", if value.starts_with('-') { '=' } else { ' ' }, shell_word(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_gives_back_the_text_as_one_word() {
        let texts = ["a", "", "a b", "Owner's", "o'; echo x; #", "$(echo x)`echo y`", "\\n", "*", "~", "é\n1\\c\t'%s"];
        let script = format!("printf '[%s]' {}", texts.map(shell_word).join(" "));
        assert!(!script.contains(char::is_control));
        let printed = std::process::Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
        assert_eq!(String::from_utf8(printed).unwrap(), texts.map(|text| format!("[{text}]")).concat());
        assert_eq!([shell_option("null", "NA"), shell_option("null", "- -")], ["--null NA", "--null='- -'"]);
    }
}

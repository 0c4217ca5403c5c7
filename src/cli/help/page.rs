//! The man pages: one for each command, one for the program, one for its configuration.

use std::io;

use clap::Command;
use clap_mangen::Man;

use super::roff::{escape, section, text, wrap};
use super::{EXIT_CODES, Topic, topic};

/// The date in the pages; fixed, so that the output is reproducible.
const DATE: &str = "2027-01-03";

/// The title of the manual.
const MANUAL: &str = "ddb Manual";

/// The version in the pages.
const SOURCE: &str = concat!("ddb ", env!("CARGO_PKG_VERSION"));

const FILES: &str = "  ./config.json     the configuration, where nothing names another
  DATA_DIR/node-N/  the data of node N";

const SEE_PROGRAM: &str = "The variables, and the options that all commands take, are in ddb(1).";

/// A man page: its file name and its contents.
pub(crate) struct Page {
    pub(crate) file: String,
    pub(crate) text: String,
}

/// All man pages for the grammar `root`.
///
/// # Errors
/// None in practice: the pages are written to memory.
pub(crate) fn pages(mut root: Command) -> io::Result<Vec<Page>> {
    root.build();
    let mut pages = Vec::new();
    collect(&root, &[], &mut pages)?;
    pages.push(config_page());
    Ok(pages)
}

/// Adds the page of `command`, whose parents are `above`, and those of its subcommands.
fn collect(command: &Command, above: &[&str], pages: &mut Vec<Page>) -> io::Result<()> {
    let path: Vec<&str> = above.iter().copied().chain([command.get_name()]).collect();
    let shown: Vec<&Command> = command.get_subcommands().filter(|sub| !sub.is_hide_set()).collect();
    pages.push(Page { file: format!("{}.1", path.join("-")), text: page(command, &path)? });
    shown.into_iter().try_for_each(|sub| collect(sub, &path, pages))
}

fn page(command: &Command, path: &[&str]) -> io::Result<String> {
    let help = command.get_after_long_help().or(command.get_after_help()).map(ToString::to_string);
    let sections = sections(help.as_deref().unwrap_or_default());
    let mut text = grammar(command, path, &sections)?;
    if command.get_subcommands().any(|sub| !sub.is_hide_set()) {
        text += &commands(command, path);
    }
    for (heading, body) in sections.iter().filter(|(heading, _)| !matches!(*heading, DESCRIPTION | EXAMPLES | EXIT)) {
        text += &section(heading, body);
    }
    if path.len() == 1 {
        text.extend(["values", "filters", "output", "consistency"].map(|name| section(name, &about(name))));
    }
    text += &section("exit status", EXIT_CODES);
    text += &section("environment", &if path.len() == 1 { about("environment") } else { SEE_PROGRAM.into() });
    text += &section("files", FILES);
    Ok(wrap(&(text + &see_also(command, path))))
}

/// The sections up to the options, and the text of the help that has no heading.
fn grammar(command: &Command, path: &[&str], sections: &[(&str, &str)]) -> io::Result<String> {
    let name = path.join("-");
    let usage = command.clone().render_usage().to_string();
    let plain = command.clone().override_usage(usage.trim_start_matches("Usage: ").to_string()).display_name(&name);
    let plain = plain.mut_args(|arg| if path.len() > 1 && arg.is_global_set() { arg.hide(true) } else { arg });
    let man = Man::new(plain).title(name.to_uppercase()).section("1").date(DATE).source(SOURCE).manual(MANUAL);
    let mut out = Vec::new();
    man.render_title(&mut out)?;
    man.render_name_section(&mut out)?;
    man.render_synopsis_section(&mut out)?;
    man.render_description_section(&mut out)?;
    for (_, body) in sections.iter().filter(|(heading, _)| *heading == DESCRIPTION) {
        out.extend_from_slice(format!(".PP\n{}", text(body)).as_bytes());
    }
    for (_, body) in sections.iter().filter(|(heading, _)| *heading == EXAMPLES) {
        out.extend_from_slice(section("examples", body).as_bytes());
    }
    man.render_options_section(&mut out)?;
    // Every section defines the apostrophe; once is enough.
    let markup = String::from_utf8_lossy(&out).replace(APOSTROPHE, "");
    Ok(format!("{APOSTROPHE}{markup}"))
}

/// The definition of an apostrophe that formatters do not change.
const APOSTROPHE: &str = ".ie \\n(.g .ds Aq \\(aq\n.el .ds Aq '\n";

const DESCRIPTION: &str = "";
const EXAMPLES: &str = "Examples";
const EXIT: &str = "Exit codes";

/// Splits the text after a command's options into (heading, body). A heading is a separate line that ends in a colon;
/// the text before the first one has no heading.
fn sections(help: &str) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    for part in help.split("\n\n") {
        match part.split_once('\n') {
            Some((heading, body)) if heading.ends_with(':') && body.starts_with("  ") => {
                found.push((heading.trim_end_matches(':'), body));
            }
            // The pages include the topics or refer to them.
            _ if part.starts_with("Topics: ddb help") => {}
            _ => found.push((DESCRIPTION, part)),
        }
    }
    found.retain(|(_, body)| !body.trim().is_empty());
    found
}

fn commands(command: &Command, path: &[&str]) -> String {
    let mut out = String::from(".SH COMMANDS\n");
    for sub in command.get_subcommands().filter(|sub| !sub.is_hide_set()) {
        let about = sub.get_about().map(ToString::to_string).unwrap_or_default();
        let name = escape(&format!("{}-{}", path.join("-"), sub.get_name()));
        out += &format!(".TP\n\\fB{name}\\fR(1)\n{}\n", escape(&about));
    }
    out
}

fn see_also(command: &Command, path: &[&str]) -> String {
    let mut names: Vec<String> = Vec::new();
    if path.len() > 1 {
        names.extend((1..path.len()).rev().map(|length| format!("{}(1)", path[..length].join("-"))));
    }
    let subs = command.get_subcommands().filter(|sub| !sub.is_hide_set());
    names.extend(subs.map(|sub| format!("{}-{}(1)", path.join("-"), sub.get_name())));
    names.push("ddb-config(5)".into());
    see(&names)
}

fn see(names: &[String]) -> String {
    let line = |name: &String| {
        let (name, number) = name.split_once('(').unwrap_or((name, ")"));
        format!(".BR {} ({number}", escape(name))
    };
    let lines: Vec<String> = names.iter().map(line).collect();
    format!(".SH SEE ALSO\n{}\n", lines.join(" ,\n"))
}

/// The text of a topic without its examples.
fn about(name: &str) -> String {
    let text = topic(name).map_or(String::new(), Topic::text);
    text.split("\nExamples:\n").next().unwrap_or_default().to_string()
}

fn config_page() -> Page {
    let text = topic("config").map_or(String::new(), Topic::text);
    let examples = text.split("\nExamples:\n").nth(1).unwrap_or_default();
    let mut page = format!(".TH DDB\\-CONFIG 5 {DATE} \"{SOURCE}\" \"{MANUAL}\"\n");
    page += ".SH NAME\nddb\\-config \\- the file that describes a cluster\n";
    page += &section("synopsis", "./config.json\n/etc/ddb/config.json");
    page += &section("description", &about("config"));
    page += &section("environment", &about("environment"));
    page += &section("files", FILES);
    page += &section("examples", examples);
    page += &see(&["ddb(1)".into(), "ddb-config-show(1)".into(), "ddb-serve(1)".into()]);
    Page { file: "ddb-config.5".into(), text: wrap(&page) }
}

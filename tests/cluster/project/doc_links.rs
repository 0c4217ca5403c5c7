//! Links between the pages of the documentation, and references to them in the code, have a target.

use std::fs;
use std::path::{Path, PathBuf};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The text files at or below `path`, with their contents.
fn text_files(path: PathBuf) -> Vec<(PathBuf, String)> {
    if path.is_dir() && !path.ends_with("node_modules") {
        return fs::read_dir(path).unwrap().flat_map(|entry| text_files(entry.unwrap().path())).collect();
    }
    fs::read_to_string(&path).map(|text| (path, text)).into_iter().collect()
}

fn files_in(paths: &[&str]) -> Vec<(PathBuf, String)> {
    paths.iter().flat_map(|path| text_files(root().join(path))).collect()
}

/// A page without its fenced code blocks.
fn prose(page: &str) -> String {
    page.split("\n```").step_by(2).collect()
}

/// The anchor that GitHub gives a heading.
fn slug(heading: &str) -> String {
    heading.trim().to_lowercase().replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "").replace(' ', "-")
}

fn has_target(file: &Path, anchor: &str) -> bool {
    if anchor.is_empty() {
        return file.exists();
    }
    let page = prose(&fs::read_to_string(file).unwrap_or_default());
    page.lines().any(|line| line.starts_with('#') && slug(line.trim_start_matches('#')) == anchor)
}

#[test]
fn links_have_targets() {
    let mut broken = Vec::new();
    for (path, text) in files_in(&["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "docs"]) {
        for (link, _) in prose(&text).split("](").skip(1).filter_map(|rest| rest.split_once(')')) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let file = if file.is_empty() { path.clone() } else { path.with_file_name(file) };
            if !link.contains("://") && !has_target(&file, anchor) {
                broken.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn every_page_is_in_an_index() {
    let indexes: String = files_in(&["README.md", "ARCHITECTURE.md"]).into_iter().map(|(_, text)| text).collect();
    for (path, _) in files_in(&["docs"]) {
        let link = format!("]({})", path.strip_prefix(root()).unwrap().display());
        assert!(indexes.contains(&link), "{link}");
    }
}

/// Hints and alerts name a page, and sometimes a heading in quotes before it.
#[test]
fn pages_and_headings_named_in_code_exist() {
    let mut broken = Vec::new();
    for (path, text) in files_in(&["src", "tests", "contrib", "Cargo.toml", "Makefile"]) {
        for (at, _) in text.match_indices("docs/") {
            let (before, rest) = text.split_at(at);
            let name = rest.split(|c: char| !c.is_ascii_lowercase() && !"/.-".contains(c)).next().unwrap();
            let name = name.trim_end_matches('.');
            let heading = before.strip_suffix("\" in ").and_then(|before| before.rsplit('"').next()).unwrap_or("");
            let is_own_page = name.ends_with(".md") && !before.ends_with("redb's `");
            if is_own_page && !has_target(&root().join(name), &slug(heading)) {
                broken.push(format!("{}: {name} {heading}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

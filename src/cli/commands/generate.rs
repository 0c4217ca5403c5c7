//! `ddb generate`: writes the man pages, for developers.

use std::path::{Path, PathBuf};

use clap::CommandFactory as _;

use crate::arguments::Cli;
use crate::error::CliError;
use crate::help::pages;

const EXAMPLES: &str = "\
Examples:
  ddb generate man";

/// Write the man pages to a directory, and remove obsolete pages of ddb.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The directory
    #[arg(value_name = "DIR")]
    dir: PathBuf,
}

pub(crate) fn run(args: &Args) -> Result<(), CliError> {
    write(&args.dir).map_err(CliError::Output)
}

fn write(dir: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(dir)?;
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if is_own_page(&path)? {
            std::fs::remove_file(path)?;
        }
    }
    for page in pages(Cli::command())? {
        std::fs::write(dir.join(page.file), page.text)?;
    }
    Ok(())
}

/// Whether a file is a man page that some release of ddb has generated. Other programs' names may begin with `ddb` too.
fn is_own_page(path: &Path) -> std::io::Result<bool> {
    let is_page = path.extension().is_some_and(|section| section == "1" || section == "5");
    let has_prefix = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"ddb"));
    if !is_page || !has_prefix || !path.is_file() {
        return Ok(false);
    }
    let bytes = std::fs::read(path)?;
    Ok(String::from_utf8_lossy(&bytes).lines().any(|line| line.starts_with(".TH ") && line.ends_with("\"ddb Manual\"")))
}

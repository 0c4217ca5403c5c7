//! The named clusters of `ddb context`: a private file beside the logins.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::logins;
use crate::arguments::text_file;
use crate::error::{CliError, unreadable, unwritable, usage};
use ddb_client::Endpoint;
use ddb_model::{excerpt, suggestion};

/// A named cluster, and how to reach it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedContext {
    pub(crate) name: String,
    pub(crate) endpoints: Vec<String>,
    /// The certificates to trust: an absolute path, or their text.
    pub(crate) ca: Option<String>,
    pub(crate) token_file: Option<PathBuf>,
    pub(crate) read_only: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) insecure: bool,
}

impl SavedContext {
    /// The database that its addresses name, if any.
    pub(crate) fn database(&self) -> Option<String> {
        Endpoint::parse(self.endpoints.first()?).ok()?.database().map(String::from)
    }
}

/// All contexts of the user.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct SavedContexts {
    /// The name that `ddb context use` has chosen.
    pub(crate) current: Option<String>,
    pub(crate) contexts: Vec<SavedContext>,
}

fn path() -> Option<PathBuf> {
    Some(logins::path()?.with_file_name("contexts"))
}

impl SavedContexts {
    /// Reads the file; without one there are no contexts.
    ///
    /// # Errors
    /// It cannot be read.
    pub(crate) fn load() -> Result<SavedContexts, CliError> {
        let Some(path) = path() else { return Ok(SavedContexts::default()) };
        let parsed = text_file::read_to_string(&path).and_then(|text| Ok(serde_json::from_str(&text)?));
        match parsed {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                Ok(SavedContexts::default())
            }
            parsed => parsed.map_err(|error| unreadable(&path.display().to_string(), &error)),
        }
    }

    /// Changes the file, while no other process does.
    ///
    /// # Errors
    /// That of `change`, or the file cannot be written.
    pub(crate) fn update<T>(change: impl FnOnce(&mut SavedContexts) -> Result<T, CliError>) -> Result<T, CliError> {
        let path = path().ok_or_else(|| usage("there is no directory for contexts", "set HOME or XDG_CONFIG_HOME"))?;
        let lock = || -> io::Result<File> {
            let directory = File::open(logins::create_directory(&path)?)?;
            // Some network file systems cannot lock a directory; the file is still replaced as a whole.
            let _ = directory.lock();
            Ok(directory)
        };
        let _lock = lock().map_err(|error| unwritable(&path, &error))?;
        let mut all = SavedContexts::load()?;
        let result = change(&mut all)?;
        logins::write(&path, &all).map_err(|error| unwritable(&path, &error))?;
        Ok(result)
    }

    /// The context with this name.
    ///
    /// # Errors
    /// There is none.
    pub(crate) fn get(&self, name: &str) -> Result<&SavedContext, CliError> {
        self.contexts.iter().find(|context| context.name == name).ok_or_else(|| {
            let near = suggestion(name, self.contexts.iter().map(|context| context.name.as_str()));
            let hint = near.unwrap_or_else(|| "ddb context list shows them, and ddb context add creates one".into());
            usage(format!("context \"{}\" does not exist", excerpt(name, 80)), hint)
        })
    }
}

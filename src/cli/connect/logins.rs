//! The logins stored by `ddb login`: a private file of the user, and the endpoints of each login.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::arguments::text_file;
use crate::error::{CliError, usage};
use ddb_client::{Credential, Endpoint};

/// A login, and the endpoints to which it may be sent.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SavedLogin {
    pub(crate) user: String,
    pub(crate) token: String,
    pub(crate) expires: Option<String>,
    pub(crate) endpoints: Vec<String>,
    /// The certificates that were trusted, PEM.
    pub(crate) ca: Option<String>,
}

impl SavedLogin {
    /// The addresses to which it may be sent: those it was made for, and the same over TLS.
    fn addresses(&self) -> impl Iterator<Item = String> {
        let over_tls = self.endpoints.iter().map(|address| address.replacen("http://", "https://", 1));
        self.endpoints.iter().cloned().chain(over_tls)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Document {
    /// The latest login is the last.
    logins: Vec<SavedLogin>,
}

/// The file with the logins: `$XDG_CONFIG_HOME/ddb/credentials`, else `~/.config/ddb/credentials`.
pub(crate) fn path() -> Option<PathBuf> {
    let given = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let base = given("XDG_CONFIG_HOME").or_else(|| given("HOME").map(|home| home.join(".config")))?;
    Some(base.join("ddb").join("credentials"))
}

/// The latest login for any of these endpoints; `None` if other users can read the file.
pub(crate) fn find(endpoints: &[Endpoint]) -> Option<SavedLogin> {
    let is_for = |login: &SavedLogin| endpoints.iter().any(|own| login.addresses().any(|known| known == own.as_str()));
    read(&path()?).ok()?.logins.into_iter().rev().find(is_for)
}

fn read(path: &Path) -> io::Result<Document> {
    let text = match text_file::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Document::default()),
        text => text?,
    };
    if fs::metadata(path)?.permissions().mode() & 0o077 != 0 {
        return Err(io::Error::other("other users can read it"));
    }
    Ok(serde_json::from_str(&text)?)
}

/// Stores a login instead of others for the same endpoints; without a login it only removes those.
///
/// # Errors
/// The file cannot be written, or other users can read it.
pub(crate) fn save(endpoints: &[String], login: Option<SavedLogin>) -> Result<PathBuf, CliError> {
    let path = path().ok_or_else(|| usage("there is no directory for the login", "set HOME or XDG_CONFIG_HOME"))?;
    let shown = path.display().to_string();
    let failed = |error: io::Error| {
        usage(
            format!("cannot write the login to {shown}: {error}"),
            format!("chmod 600 {}, or remove it", ddb_model::shell_word(&shown)),
        )
    };
    let mut document = read(&path).map_err(failed)?;
    document.logins.retain(|known| !known.endpoints.iter().any(|known| endpoints.contains(known)));
    document.logins.extend(login);
    write(&path, &document).map_err(failed)?;
    Ok(path)
}

/// Creates the private directory of a file if it is missing, and returns it.
pub(super) fn create_directory(file: &Path) -> io::Result<&Path> {
    let directory = file.parent().unwrap_or(Path::new("."));
    if !directory.is_dir() {
        fs::create_dir_all(directory)?;
        fs::set_permissions(directory, Permissions::from_mode(0o700))?;
    }
    Ok(directory)
}

/// Writes a new file that replaces the old one, and that other users can never read.
pub(crate) fn write(path: &Path, document: &impl Serialize) -> io::Result<()> {
    create_directory(path)?;
    let temporary = path.with_extension(format!("new-{}", std::process::id()));
    let mut file: File = File::options().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    file.write_all(&serde_json::to_vec_pretty(document)?)?;
    file.sync_all()?;
    fs::rename(&temporary, path)
}

/// The token for a command, and the endpoints to which it may be sent: from a file, else `DDB_TOKEN`, else the last
/// login.
///
/// # Errors
/// The file cannot be read, or the token has invalid characters.
pub(crate) fn credential(file: Option<&Path>, endpoints: &[Endpoint]) -> Result<Option<Credential>, CliError> {
    // Access to the socket needs no other proof.
    if endpoints.iter().any(|endpoint| endpoint.socket().is_some()) {
        return Ok(None);
    }
    let given = match file {
        Some(file) => {
            let name = file.display().to_string();
            let text = text_file::read_to_string(file).map_err(|error| crate::error::unreadable(&name, &error))?;
            Some(text.trim().to_string())
        }
        None => std::env::var("DDB_TOKEN").ok().map(|token| token.trim().to_string()).filter(|token| !token.is_empty()),
    };
    let bad = || usage("the token has invalid characters", "a token consists of ddb_, letters and digits");
    if let Some(token) = given {
        let good = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
        return Credential::new(&token, None).filter(|_| good).map(Some).ok_or_else(bad);
    }
    let Some(login) = find(endpoints) else { return Ok(None) };
    let known: Vec<Endpoint> = login.addresses().filter_map(|text| Endpoint::parse(&text).ok()).collect();
    Ok(Credential::new(&login.token, Some(&known)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_others_may_read_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ddb").join("credentials");
        assert!(read(&path).unwrap().logins.is_empty());
        let endpoints = vec!["http://a:1".to_string()];
        let login = SavedLogin { user: "sara".into(), token: "ddb_x".into(), expires: None, endpoints, ca: None };
        // It may go to the same node over TLS.
        assert_eq!(login.addresses().collect::<Vec<_>>(), ["http://a:1", "https://a:1"]);
        write(&path, &Document { logins: vec![login] }).unwrap();
        assert_eq!(read(&path).unwrap().logins.len(), 1);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
        assert!(read(&path).is_err());
    }
}

//! Passes data through the program `age`.

use std::io::ErrorKind;
use std::process::Stdio;

use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use crate::error::{ArchiveError, Result};

/// Returns its output. `refused` gets the first line of its error.
pub(super) async fn pipe(age: &mut Command, input: &[u8], refused: impl Fn(String) -> ArchiveError) -> Result<Vec<u8>> {
    let mut child =
        match age.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Err(ArchiveError::Unusable(
                    "encryption needs the program age".into(),
                    "install it: apt install age",
                ));
            }
            child => child?,
        };
    let stdin = child.stdin.take();
    let write = async move { stdin.ok_or(ErrorKind::BrokenPipe)?.write_all(input).await };
    let (written, output) = tokio::join!(write, child.wait_with_output());
    let output = output?;
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        return Err(refused(
            text.lines()
                .next()
                .map_or(output.status.to_string(), |line| line.trim_start_matches("age: error: ").into()),
        ));
    }
    Ok(written.map(|()| output.stdout)?)
}

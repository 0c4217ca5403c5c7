//! Keeps the rows of `--initial` in a temporary file until all have arrived. A node drops a reader that is slow, and rows cannot
//! be resumed: they would come again, and a deletion in between would be missed.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Seek as _, Split, Write as _};

use super::follow::Follower;
use crate::error::{CliError, unwritable};
use crate::offline_backup::temporary_file;
use ddb_protocol::{FeedLine, decode_feed_line};

/// The lines that were read ahead.
#[derive(Default)]
pub(super) struct Spool(Option<Split<BufReader<File>>>);

impl Spool {
    /// As `Follower::next`.
    pub(super) async fn next(&mut self, follower: &mut Follower<'_>) -> Result<Option<(Vec<u8>, FeedLine)>, CliError> {
        let failed = |error| unwritable(&std::env::temp_dir(), &error);
        loop {
            if let Some(raw) = self.0.as_mut().and_then(Iterator::next).transpose().map_err(failed)? {
                return Ok(Some(decode_feed_line(&raw).map(|line| (raw, line))?));
            }
            self.0 = None;
            let mut next = follower.next().await?;
            // Without a place for the file, rows are passed on as they come.
            let file = matches!(next, Some((_, FeedLine::Rows(_, true)))).then(temporary_file);
            let Some(Ok(mut file)) = file else { return Ok(next) };
            while let Some((raw, line)) = next.take() {
                if let FeedLine::Rows(_, true) = line {
                    file.set_len(0).and_then(|()| file.rewind()).map_err(failed)?;
                }
                file.write_all(&raw).and_then(|()| file.write_all(b"\n")).map_err(failed)?;
                if let FeedLine::Rows(..) = line {
                    next = follower.next().await?;
                }
            }
            file.rewind().map_err(failed)?;
            self.0 = Some(BufReader::new(file).split(b'\n'));
        }
    }
}

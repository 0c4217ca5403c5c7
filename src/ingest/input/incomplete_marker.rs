//! Finds the end of the rows of a command that has failed, also if the rows of another one follow.

/// It comes after a whole line, or after the byte 0xff. It is neither JSON nor CSV, and `max_errors` does not leave it out.
pub const INCOMPLETE_MARKER: &[u8] = b"\n\"error: these rows are incomplete\n";

#[derive(Default)]
pub(crate) struct MarkerScanner {
    /// The last bytes so far, enough for a marker with the line break before it.
    tail: Vec<u8>,
}

impl MarkerScanner {
    /// Takes the next bytes of a file, or none at its end; returns where a marker ends in them.
    pub(crate) fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        // At the end it cannot begin a quoted value, so it counts even if a filter has removed its empty line.
        if bytes.is_empty() {
            return self.tail.ends_with(INCOMPLETE_MARKER).then_some(0);
        }
        let (length, before) = (INCOMPLETE_MARKER.len() + 1, self.tail.len());
        let seam = [&self.tail, &bytes[..length.min(bytes.len())]].concat();
        self.tail.extend(&bytes[bytes.len().saturating_sub(length)..]);
        self.tail.drain(..self.tail.len().saturating_sub(length));
        marker_end(&seam).map(|end| end - before).or_else(|| marker_end(bytes))
    }
}

fn marker_end(bytes: &[u8]) -> Option<usize> {
    // Its line breaks may have become CRLF.
    let text = INCOMPLETE_MARKER.trim_ascii_end();
    memchr::memmem::find_iter(bytes, text)
        .find(|at| matches!(bytes[..*at], [.., b'\n' | 0xff] | [.., b'\n' | 0xff, b'\r']))
        .map(|at| at + text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_is_found_in_chunks_of_any_size_but_not_in_a_quoted_value() {
        for (rows, is_marked) in [(&b"id\n1\n"[..], true), (b"id\n1\xff", true), (b"1\r\n\r", true), (b"id\n1", false)]
        {
            let file = [rows, INCOMPLETE_MARKER, b"\"\n2\n"].concat();
            for size in 1..=file.len() {
                let mut scanner = MarkerScanner::default();
                let end = file.chunks(size).enumerate().find_map(|(at, own)| Some(at * size + scanner.find_end(own)?));
                assert_eq!(end, is_marked.then_some(rows.len() + INCOMPLETE_MARKER.len() - 1), "chunks of {size}");
            }
        }
    }
}

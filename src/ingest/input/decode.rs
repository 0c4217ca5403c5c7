//! Bytes that are no text in a file's encoding. They are marked, so that only their own line is refused.

use ddb_model::{Code, Failure, TextDecoder};

/// A byte that never occurs in UTF-8.
const UNREADABLE: u8 = 0xff;

/// Appends the decoded `bytes` to `out`, with a mark for each invalid sequence.
pub(crate) fn decode(decoder: &mut TextDecoder, mut bytes: &[u8], is_last: bool, out: &mut Vec<u8>) {
    let mut text = String::new();
    while decoder.decode(&mut bytes, is_last, &mut text).is_err() {
        out.extend_from_slice(text.as_bytes());
        out.push(UNREADABLE);
        text.clear();
    }
    out.extend_from_slice(text.as_bytes());
}

/// The error for a line with such a mark.
pub(crate) fn unreadable(line: &[u8], encoding: &str) -> Failure {
    let column = line.utf8_chunks().next().map_or(0, |chunk| chunk.valid().chars().count()) + 1;
    Failure::new(Code::BadLine, format!("the character at column {column} is not {encoding}"))
        .hint("save the file as UTF-8, or name its encoding, as in --encoding windows-1252")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: &[u8], encoding: &str, step: usize) -> Vec<u8> {
        let (mut decoder, mut out) = (TextDecoder::new(crate::encoding(encoding).unwrap()), Vec::new());
        for piece in bytes.chunks(step) {
            decode(&mut decoder, piece, false, &mut out);
        }
        decode(&mut decoder, &[], true, &mut out);
        out
    }

    #[test]
    fn marks_and_named_encodings_become_utf_8_however_the_file_is_cut() {
        let text = "id,name\n1,José €\n";
        let little: Vec<u8> = [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect();
        let big: Vec<u8> = [0xfe, 0xff].into_iter().chain(text.encode_utf16().flat_map(u16::to_be_bytes)).collect();
        let marked = [&[0xef, 0xbb, 0xbf], text.as_bytes()].concat();
        for step in 1..5 {
            for (bytes, encoding) in [
                (text.as_bytes(), "utf-8"),
                (&marked, "utf-8"),
                (&little, "utf-8"),
                (&big, "utf-8"),
                (b"id,name\n1,Jos\xe9 \x80\n", "windows-1252"),
                (&marked, "windows-1252"),
            ] {
                assert_eq!(String::from_utf8(decoded(bytes, encoding, step)).unwrap(), text);
            }
            assert_eq!(decoded(b"Jos\xe9\nAnn\xc3", "utf-8", step), b"Jos\xff\nAnn\xff");
            assert_eq!(decoded(b"\xff\xfe\0\xd8\n\0a\0", "utf-8", step), b"\xff\na");
        }
    }
}

//! The one decoder for text that people save or pipe in: UTF-8, or the encoding that a byte-order mark names.

use std::fmt;

pub use encoding_rs::Encoding;
use encoding_rs::{Decoder, DecoderResult, UTF_8};

/// The position of bytes that are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotText {
    /// The line, from 1.
    pub line: usize,
    /// The column, from 1.
    pub column: usize,
    /// The name of the encoding in which they are invalid.
    pub encoding: &'static str,
}

impl NotText {
    /// The reason, for a message.
    pub fn reason(&self) -> String {
        format!("it is not {}; save the file as UTF-8", self.encoding)
    }
}

impl fmt::Display for NotText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.line, self.column, self.reason())
    }
}

/// Decodes a file piece by piece. It removes a byte-order mark, and replaces nothing.
pub struct TextDecoder {
    decoder: Decoder,
    has_ended: bool,
}

impl Default for TextDecoder {
    fn default() -> TextDecoder {
        TextDecoder::new(UTF_8)
    }
}

impl TextDecoder {
    /// A decoder for a file in this encoding, unless it begins with the mark of another.
    pub fn new(encoding: &'static Encoding) -> TextDecoder {
        TextDecoder { decoder: encoding.new_decoder(), has_ended: false }
    }

    /// The name of the encoding, as far as the file has shown it.
    pub fn encoding(&self) -> &'static str {
        self.decoder.encoding().name()
    }

    /// Whether the last piece was decoded.
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Takes the next `bytes` of the file, and appends their characters to `text`.
    ///
    /// # Errors
    /// Invalid bytes follow the end of `text`, which is the position. `bytes` then has what comes after them.
    pub fn decode(&mut self, bytes: &mut &[u8], is_last: bool, text: &mut String) -> Result<(), NotText> {
        while !self.has_ended {
            text.reserve(self.decoder.max_utf8_buffer_length_without_replacement(bytes.len()).unwrap_or(bytes.len()));
            let (result, read) = self.decoder.decode_to_string_without_replacement(bytes, text, is_last);
            *bytes = &bytes[read..];
            match result {
                DecoderResult::InputEmpty => {
                    self.has_ended = is_last;
                    break;
                }
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(..) => {
                    let column = text.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
                    return Err(NotText { line: text.matches('\n').count() + 1, column, encoding: self.encoding() });
                }
            }
        }
        Ok(())
    }
}

/// Decodes a whole file.
///
/// # Errors
/// The position of the first invalid byte.
pub fn file_text(mut bytes: &[u8]) -> Result<String, NotText> {
    let mut text = String::new();
    TextDecoder::default().decode(&mut bytes, true, &mut text).map(|()| text)
}

/// Converts line ends to LF if the text uses CR alone.
pub fn with_line_ends(text: String) -> String {
    if text.contains('\r') && !text.contains('\n') { text.replace('\r', "\n") } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_and_utf_16_are_read_and_other_bytes_named() {
        let text = "a\r\né€𝄞";
        let little: Vec<u8> = [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect();
        let big: Vec<u8> = [0xfe, 0xff].into_iter().chain(text.encode_utf16().flat_map(u16::to_be_bytes)).collect();
        for bytes in [text.as_bytes().to_vec(), [b"\xef\xbb\xbf", text.as_bytes()].concat(), little.clone(), big] {
            assert_eq!(file_text(&bytes).as_deref(), Ok(text));
        }
        let cut = file_text(&little[..little.len() - 1]).unwrap_err();
        assert_eq!((cut.line, cut.column, cut.encoding), (2, 3, "UTF-16LE"));
        let said = file_text(b"\xef\xbb\xbfa\n\xc3\xa9 Jos\xe9").unwrap_err().to_string();
        assert_eq!(said, "line 2, column 6: it is not UTF-8; save the file as UTF-8");
        assert_eq!(with_line_ends("a\rb\r".into()), "a\nb\n");
        assert_eq!(with_line_ends("a\r\nb\rc".into()), "a\r\nb\rc");
    }
}

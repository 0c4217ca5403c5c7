//! Decoding of a file's bytes to UTF-8: byte-order marks, UTF-16, and encodings given by the user.

use chardetng::EncodingDetector;
use encoding_rs::{DecoderResult, Encoding, MACINTOSH, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// A byte that never occurs in UTF-8. It marks undecodable text, so that its line is refused.
const UNREADABLE: u8 = 0xff;

/// Decodes a file to UTF-8, piece by piece.
pub(crate) struct Decoder {
    /// The first bytes, until it is clear whether they are a byte-order mark.
    begin: Vec<u8>,
    /// The encoding given by the user.
    named: Option<&'static Encoding>,
    state: State,
}

enum State {
    /// The encoding is not known yet.
    Begin,
    /// The bytes are UTF-8; lines with anything else will be refused.
    Plain,
    /// Another encoding.
    Other(encoding_rs::Decoder),
}

impl Decoder {
    pub(crate) fn new(named: Option<&'static Encoding>) -> Decoder {
        Decoder { begin: Vec::new(), named: named.filter(|encoding| *encoding != UTF_8), state: State::Begin }
    }

    /// The encoding of the file, if it is not UTF-8.
    pub(crate) fn encoding(&self) -> Option<&'static str> {
        match &self.state {
            State::Other(decoder) => Some(decoder.encoding().name()),
            _ => None,
        }
    }

    /// Appends the decoded `bytes`, which may be empty if they are the `last`.
    pub(crate) fn decode(&mut self, bytes: &[u8], last: bool, out: &mut Vec<u8>) {
        match &mut self.state {
            State::Plain => out.extend_from_slice(bytes),
            State::Other(decoder) => convert(decoder, bytes, last, out),
            State::Begin => {
                self.begin.extend_from_slice(bytes);
                if self.begin.len() >= 3 || last {
                    let begin = std::mem::take(&mut self.begin);
                    let (state, mark) = begun(&begin, self.named);
                    self.state = state;
                    self.decode(&begin[mark..], last, out);
                }
            }
        }
    }
}

/// The encoding of a file that begins with these bytes, and the length of its byte-order mark.
fn begun(begin: &[u8], named: Option<&'static Encoding>) -> (State, usize) {
    match Encoding::for_bom(begin) {
        Some((encoding, mark)) if encoding == UTF_8 => (State::Plain, mark),
        Some((encoding, mark)) => (State::Other(encoding.new_decoder_without_bom_handling()), mark),
        None => (named.map_or(State::Plain, |named| State::Other(named.new_decoder_without_bom_handling())), 0),
    }
}

fn convert(decoder: &mut encoding_rs::Decoder, mut bytes: &[u8], last: bool, out: &mut Vec<u8>) {
    loop {
        let have = out.len();
        // A byte becomes up to three, and the decoder may add bytes that it held back.
        out.resize(have + bytes.len() * 3 + 16, 0);
        let (result, read, written) = decoder.decode_to_utf8_without_replacement(bytes, &mut out[have..], last);
        out.truncate(have + written);
        bytes = &bytes[read..];
        match result {
            DecoderResult::InputEmpty => return,
            DecoderResult::OutputFull => {}
            DecoderResult::Malformed(..) => out.push(UNREADABLE),
        }
    }
}

/// Why a line is not UTF-8, and a hint.
pub(crate) fn unreadable(line: &[u8], decoded_as: Option<&str>) -> (String, String) {
    let good = std::str::from_utf8(line).map_or_else(|error| error.valid_up_to(), str::len);
    let column = String::from_utf8_lossy(&line[..good]).chars().count() + 1;
    if let Some(name) = decoded_as {
        let hint = "name the encoding that the file was saved in: --encoding NAME".into();
        return (format!("the character at column {column} is not {name}"), hint);
    }
    let mut detector = EncodingDetector::new();
    detector.feed(line, true);
    let mut fits = detector.guess(None, false);
    // The word around the byte shows whether the guess is right.
    let from = line[..good].iter().rposition(|byte| !byte.is_ascii_alphanumeric()).map_or(0, |at| at + 1);
    let rest = &line[good..];
    let to = good + rest.iter().position(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric()).unwrap_or(rest.len());
    let decoded = |encoding: &'static Encoding| -> String {
        encoding.decode_without_bom_handling(&line[from..to]).0.chars().take(30).collect()
    };
    // The detector does not know the encoding of Excel for Mac.
    if fits == WINDOWS_1252 && is_odd(&decoded(fits)) && !is_odd(&decoded(MACINTOSH)) {
        fits = MACINTOSH;
    }
    let word = decoded(fits);
    let byte = line.get(good).copied().unwrap_or_default();
    let name = fits.name().to_lowercase();
    let others = if fits == UTF_16LE || fits == UTF_16BE { "" } else { ", or another encoding if that is wrong" };
    (
        format!("it is not UTF-8: byte 0x{byte:02x} at column {column}"),
        format!("--encoding {name} reads it as \"{}\"{others}", word.escape_debug()),
    )
}

/// Whether a capital letter or an opening quote follows a small letter, as in `cafŽ` and `Chlo‘`.
fn is_odd(word: &str) -> bool {
    let odd = |c: char| !c.is_ascii() && c.is_uppercase() || matches!(c, '‘' | '“' | '‡' | '•');
    word.chars().zip(word.chars().skip(1)).any(|(before, c)| before.is_lowercase() && odd(c))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: &[u8], named: Option<&'static Encoding>, step: usize) -> Vec<u8> {
        let (mut decoder, mut out) = (Decoder::new(named), Vec::new());
        for piece in bytes.chunks(step) {
            decoder.decode(piece, false, &mut out);
        }
        decoder.decode(&[], true, &mut out);
        out
    }

    #[test]
    fn marks_and_named_encodings_become_utf_8_however_the_file_is_cut() {
        let text = "id,name\n1,José €\n";
        let little: Vec<u8> = [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect();
        let big: Vec<u8> = [0xfe, 0xff].into_iter().chain(text.encode_utf16().flat_map(u16::to_be_bytes)).collect();
        let marked = [&[0xef, 0xbb, 0xbf], text.as_bytes()].concat();
        let western = encoding_rs::WINDOWS_1252.encode(text).0.into_owned();
        for step in 1..5 {
            for (bytes, named) in [
                (text.as_bytes(), None),
                (&marked, None),
                (&little, None),
                (&big, None),
                (&western, Some(encoding_rs::WINDOWS_1252)),
                (&marked, Some(encoding_rs::WINDOWS_1252)),
            ] {
                assert_eq!(String::from_utf8(decoded(bytes, named, step)).unwrap(), text);
            }
        }
        assert!(std::str::from_utf8(&decoded(b"a\x81", Some(encoding_rs::SHIFT_JIS), 9)).is_err());
    }

    #[test]
    fn a_line_of_another_encoding_is_shown_as_it_would_be_read() {
        let (what, hint) = unreadable(b"2,Jos\xe9,Paris", None);
        assert_eq!(what, "it is not UTF-8: byte 0xe9 at column 6");
        assert!(hint.starts_with("--encoding windows-1252 reads it as \"José\""), "{hint}");
        for (line, wanted) in [(&b"2,caf\x8e"[..], "café"), (b"2,don\xd5t", "don’t"), (b"2,Chlo\x91", "Chloë")] {
            let (_, hint) = unreadable(line, None);
            assert!(hint.starts_with(&format!("--encoding macintosh reads it as \"{wanted}\"")), "{hint}");
        }
    }
}

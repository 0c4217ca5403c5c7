//! Recognition of files that are neither CSV nor JSON, and what to do with them.

use ddb_model::{Code, Failure};
use ddb_protocol::line_length;

/// How many bytes show a binary format. The mark of tar comes last.
pub(crate) const MAGIC_BYTES: usize = 262;

/// The first bytes of binary formats, and a hint for each.
const BINARY: [(&[u8], &str); 15] = [
    (&[0x1f, 0x8b], "this is gzip: unpack it first (gunzip -c FILE), or let ddb import read it"),
    (&[0x28, 0xb5, 0x2f, 0xfd], "this is zstd: unpack it first (zstd -dc FILE), or let ddb import read it"),
    (b"PK\x03\x04", "this is a workbook or a ZIP archive: let ddb import read it, or save it as CSV"),
    (&[0xd0, 0xcf, 0x11, 0xe0], "this is an Excel workbook: let ddb import read it, or save it as CSV"),
    (b"SQLite format 3\0", "this is an SQLite file: let ddb import read it"),
    (b"\xfd7zXZ\0", "this is xz: unpack it first: xz -dc FILE | ddb import TABLE -"),
    (b"7z\xbc\xaf\x27\x1c", "this is a 7-Zip archive: unpack it first"),
    (b"Rar!\x1a", "this is a RAR archive: unpack it first"),
    (b"%PDF-", "this is a PDF: ask for the data as CSV, JSON or a workbook"),
    (b"PAR1\x15", "this is Parquet: convert it first, as with pandas: read_parquet(FILE).to_csv(NEW, index=False)"),
    (b"ARROW1\0", "this is Arrow: convert it first, as with pandas: read_feather(FILE).to_csv(NEW, index=False)"),
    (b"Obj\x01", "this is Avro: convert it to JSON first"),
    (b"RDX2\n", FROM_R),
    (b"RDX3\n", FROM_R),
    (b"X\n\0\0\0", FROM_R),
];

const FROM_R: &str = "this is a file of R: write.csv(data, FILE, row.names = FALSE) saves the data as CSV";

/// How pages of HTML, and XML, begin.
const MARKUP: [&[u8]; 9] =
    [b"<!doctype", b"<html", b"<?xml", b"<table", b"<head", b"<body", b"<meta", b"<style", b"<!--"];

/// The error for a file that is certainly neither CSV nor JSON, from its first bytes before and after decoding.
pub(crate) fn check_is_text(begin: &[u8], decoded: &[u8]) -> Result<(), Failure> {
    let refused =
        |hint: &str| Err(Failure::new(Code::UnsupportedMediaType, "the file is neither CSV nor JSON").hint(hint));
    if let Some((_, hint)) = BINARY.iter().find(|(magic, _)| begin.starts_with(magic)) {
        return refused(hint);
    }
    if begin.starts_with(b"BZh") && begin.get(4..7) == Some(b"1AY") {
        return refused("this is bzip2: unpack it first: bunzip2 -c FILE | ddb import TABLE -");
    }
    if begin.get(257..MAGIC_BYTES) == Some(b"ustar") {
        return refused("this is a tar archive: unpack it first: tar -xf FILE");
    }
    let text = decoded.trim_ascii_start();
    let line = &text[..line_length(text)];
    let is_markup = MARKUP.iter().any(|tag| text.get(..tag.len()).is_some_and(|own| own.eq_ignore_ascii_case(tag)));
    let is_one_tag = line.starts_with(b"<") && line.trim_ascii_end().ends_with(b">") && !line.contains(&b',');
    if is_markup || is_one_tag && text[line.len()..].trim_ascii_start().starts_with(b"<") {
        return refused("this is HTML or XML: if a spreadsheet opens it, save it there as CSV UTF-8");
    }
    // Neither names of columns nor JSON have NUL bytes, but UTF-16 has one for each letter of English.
    let line = &decoded[..line_length(decoded)];
    match line.iter().position(|byte| *byte == 0) {
        None => Ok(()),
        Some(at) if at % 2 == 1 => refused("it has NUL bytes: if it is UTF-16, --encoding utf-16le reads it"),
        Some(_) => refused("it has NUL bytes: if it is UTF-16, --encoding utf-16be reads it"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_files_are_named_and_ordinary_ones_are_not_taken_for_them() {
        let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        let tar = [b"people.csv".as_slice(), &[0; 247], b"ustar\0"].concat();
        for (begin, hint) in [
            (b"BZh91AY&SY".as_slice(), "bzip2"),
            (b"\xfd7zXZ\0\0", "xz"),
            (b"%PDF-1.7\n", "PDF"),
            (b"PAR1\x15\x04", "Parquet"),
            (&tar, "tar"),
            (b"X\n\0\0\0\x03\0", "write.csv"),
            (b"RDX3\nX\n\0", "write.csv"),
            (b"\n<HTML>\n<body><table><tr><td>id</td>", "HTML"),
            (b"<people>\n  <person id=\"1\"/>\n", "XML"),
            (&utf16("id,name\n1,Ann\n"), "--encoding utf-16le"),
            (&utf16("{\"id\":1}"), "--encoding utf-16le"),
            (&[&[0], utf16("id,name\n1,Ann").as_slice()].concat(), "--encoding utf-16be"),
        ] {
            let said = check_is_text(begin, begin).unwrap_err().hint.unwrap();
            assert!(said.contains(hint), "{said}");
        }
        for begin in [
            "<TICKER>,<DATE>\nA,1\n",
            "<DATE>\t<TIME>\n1\t2\n",
            "<DATE>\n1\n",
            "PAR1,PAR2\n",
            "RDX,price\n",
            "X\n1\n",
            "",
            "id\n\0\n",
            "BZh\n",
        ] {
            assert_eq!(check_is_text(begin.as_bytes(), begin.as_bytes()), Ok(()), "{begin}");
        }
    }
}

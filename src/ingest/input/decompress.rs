//! Decompression of gzip and zstd, recognized by their first bytes, including files of several concatenated parts.

use std::io::{self, BufRead, Read};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

/// The compression of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packing {
    /// gzip.
    Gzip,
    /// zstd.
    Zstd,
}

impl Packing {
    /// The compression of a file that begins with these bytes, if any.
    pub fn of(begin: &[u8]) -> Option<Packing> {
        match begin {
            [0x1f, 0x8b, ..] => Some(Packing::Gzip),
            // pzstd begins with a skippable frame (RFC 8878, 3.1.2).
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(Packing::Zstd),
            _ => None,
        }
    }

    /// Its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Packing::Gzip => "gzip",
            Packing::Zstd => "zstd",
        }
    }
}

/// The decompressed contents.
pub fn unpacked(source: impl BufRead + 'static, packing: Packing) -> Box<dyn Read> {
    match packing {
        Packing::Gzip => Box::new(MultiGzDecoder::new(source)),
        Packing::Zstd => Box::new(Frames { source, decoder: FrameDecoder::new(), begun: false }),
    }
}

/// The window of `zstd --long=31`. Memory is only taken for as much of it as the contents fill.
const MAX_WINDOW_BYTES: u64 = 1 << 31;

/// The frames of a zstd file.
struct Frames<R> {
    source: R,
    decoder: FrameDecoder,
    /// Whether the decoder is within a frame.
    begun: bool,
}

impl<R: BufRead> Frames<R> {
    /// Starts the next frame, if there is one; skippable frames are ignored.
    fn begin(&mut self) -> io::Result<bool> {
        while !self.source.fill_buf()?.is_empty() {
            // A decoder that is used again reserves the whole window at once.
            self.decoder = FrameDecoder::new();
            self.decoder.set_max_window_size(MAX_WINDOW_BYTES);
            match self.decoder.init(&mut self.source) {
                Ok(()) => return Ok(true),
                Err(FrameDecoderError::WindowSizeTooBig { .. }) => {
                    return Err(io::Error::other("the zstd file has a window of more than 2 GiB"));
                }
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
                    io::copy(&mut self.source.by_ref().take(length.into()), &mut io::sink())?;
                }
                Err(error) => return Err(broken(error)),
            }
        }
        Ok(false)
    }
}

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while !into.is_empty() {
            if !self.begun {
                self.begun = self.begin()?;
                if !self.begun {
                    return Ok(0);
                }
            }
            while self.decoder.can_collect() == 0 && !self.decoder.is_finished() {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                self.decoder.decode_blocks(&mut self.source, one).map_err(broken)?;
            }
            let got = self.decoder.read(into)?;
            if got > 0 {
                return Ok(got);
            }
            let told = self.decoder.get_checksum_from_data();
            if told.is_some() && told != self.decoder.get_calculated_checksum() {
                return Err(broken("its checksum is wrong"));
            }
            self.begun = false;
        }
        Ok(0)
    }
}

fn broken(error: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the zstd file is damaged: {error}"))
}

#[cfg(test)]
mod tests {
    use std::io::{BufReader, Write as _};

    use super::*;

    fn read(packed: &[u8]) -> io::Result<String> {
        let packing = Packing::of(packed).unwrap();
        let mut text = String::new();
        let source = BufReader::with_capacity(7, io::Cursor::new(packed.to_vec()));
        unpacked(source, packing).read_to_string(&mut text).map(|_| text)
    }

    #[test]
    fn files_of_several_parts_are_unpacked_whole_and_broken_ones_refused() {
        let gzip = |text: &str| {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(text.as_bytes()).unwrap();
            encoder.finish().unwrap()
        };
        let zstd = |text: &str| {
            ruzstd::encoding::compress_to_vec(text.as_bytes(), ruzstd::encoding::CompressionLevel::Fastest)
        };
        let skipped = [&[0x50, 0x2a, 0x4d, 0x18, 3, 0, 0, 0][..], b"xyz"].concat();
        assert_eq!(read(&[gzip("id\n"), gzip("1\n")].concat()).unwrap(), "id\n1\n");
        assert_eq!(read(&[zstd("id\n"), skipped.clone(), zstd("1\n")].concat()).unwrap(), "id\n1\n");
        assert_eq!(read(&[skipped, zstd("id\n")].concat()).unwrap(), "id\n");
        // A frame with a window of 2^31 bytes and one raw block.
        assert_eq!(read(b"\x28\xb5\x2f\xfd\x00\xa8\x19\x00\x00id\n").unwrap(), "id\n");
        let whole = gzip(&"id,name\n".repeat(100));
        assert!(read(&whole[..whole.len() / 2]).is_err());
    }
}

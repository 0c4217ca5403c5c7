//! The names of objects: a folder, then hexadecimal fields, a random number, and a hash of these and of the bytes.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub(crate) const OWNER: &str = "owner";
pub(crate) const POINTS: &str = "points";
pub(crate) const FULL: &str = "full";
pub(crate) const LOG: &str = "log";

/// So many fields fit into a file's name. A point of many shards continues in a folder.
const FIELDS_PER_SEGMENT: usize = 14;
const ENCRYPTED: &str = ".age";

/// Identifies the log of a shard.
pub(crate) type Timeline = u32;

/// A full copy of one shard, with all its databases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CopyId {
    pub(crate) timeline: Timeline,
    /// The last log entry in it.
    pub(crate) index: u64,
    /// Tells it from other copies of that entry. Since release 0.6, a later copy has a higher one.
    pub(crate) attempt: u64,
}

/// What the name of a restore point says. Points sort by their positions, because clocks can step back.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Point {
    /// The log index of each shard, that of shard 0 first.
    pub(crate) positions: Vec<(Timeline, u64)>,
    /// That of `default`.
    pub(crate) revision: u64,
    pub(crate) time_ms: u64,
    /// The time of the point that it continues; 0 after a gap.
    pub(crate) previous_ms: u64,
    pub(crate) is_sharded: bool,
}

impl Point {
    pub(crate) fn index(&self, timeline: Timeline) -> Option<u64> {
        self.positions.iter().find(|(own, _)| *own == timeline).map(|(_, index)| *index)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Content {
    /// A `Manifest`.
    Point(Point),
    /// Nothing; it is written after the last part of a copy. `version` is the `data_version` of its point.
    CopyEnd { copy: CopyId, parts: u64, time_ms: u64, version: u64 },
    /// A piece of the stream that a follower gets as a snapshot.
    CopyPart { copy: CopyId, number: u64 },
    /// The entries after one index, up to another, whose CRC and running checksum are 0 if they are unknown.
    Log { timeline: Timeline, after: u64, last: u64, proof: [u64; 2] },
    /// Nothing; it claims the destination for the timeline of a shard 0, and has the id by which that knows the archive.
    Owner { timeline: Timeline, id: u32 },
}

impl Content {
    /// Whether it has users' data, and so is compressed and may be encrypted.
    pub(super) fn is_data(&self) -> bool {
        matches!(self, Content::CopyPart { .. } | Content::Log { .. })
    }

    fn fields(&self) -> (&'static str, Vec<u64>) {
        match *self {
            Content::Point(ref point) => {
                let head = [point.time_ms, point.revision, point.previous_ms, point.is_sharded.into()];
                let positions = point.positions.iter().flat_map(|(timeline, index)| [u64::from(*timeline), *index]);
                (POINTS, head.into_iter().chain(positions).collect())
            }
            Content::CopyEnd { copy, parts, time_ms, version } => {
                (FULL, vec![copy.timeline.into(), copy.index, copy.attempt, parts, time_ms, version])
            }
            Content::CopyPart { copy, number } => (FULL, vec![copy.timeline.into(), copy.index, copy.attempt, number]),
            Content::Log { timeline, after, last, proof: [crc, checksum] } => {
                (LOG, vec![timeline.into(), after, last, crc, checksum])
            }
            Content::Owner { timeline, id } => (OWNER, vec![timeline.into(), id.into()]),
        }
    }

    fn from_fields(folder: &str, fields: &[u64]) -> Option<Content> {
        let copy = |timeline: u64, index, attempt| CopyId { timeline: timeline as Timeline, index, attempt };
        Some(match (folder, fields) {
            (POINTS, &[time_ms, revision, previous_ms, is_sharded, _, _, ..]) => {
                let positions =
                    fields[4..].as_chunks().0.iter().map(|[timeline, index]| (*timeline as Timeline, *index)).collect();
                Content::Point(Point { positions, revision, time_ms, previous_ms, is_sharded: is_sharded == 1 })
            }
            (FULL, &[timeline, index, attempt, parts, time_ms, version]) => {
                Content::CopyEnd { copy: copy(timeline, index, attempt), parts, time_ms, version }
            }
            (FULL, &[timeline, index, attempt, number]) => {
                Content::CopyPart { copy: copy(timeline, index, attempt), number }
            }
            (OWNER, &[timeline, id]) => Content::Owner { timeline: timeline as Timeline, id: id as u32 },
            (LOG, &[timeline, after, last, crc, checksum]) if after < last => {
                Content::Log { timeline: timeline as Timeline, after, last, proof: [crc, checksum] }
            }
            _ => return None,
        })
    }
}

/// An object of the archive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Object {
    pub(crate) content: Content,
    pub(crate) is_encrypted: bool,
    pub(crate) bytes: u64,
    nonce: u64,
    hash: u64,
}

impl Object {
    /// An object with these stored bytes, under a name that no other has.
    pub(crate) fn new(content: Content, is_encrypted: bool, bytes: &[u8]) -> Object {
        let object =
            Object { content, is_encrypted, bytes: bytes.len() as u64, nonce: rand::random::<u32>().into(), hash: 0 };
        Object { hash: object.hash_of(bytes), ..object }
    }

    fn hash_of(&self, bytes: &[u8]) -> u64 {
        xxh3_64_with_seed(bytes, xxh3_64(Object { hash: 0, ..self.clone() }.name().as_bytes()))
    }

    pub(super) fn matches(&self, bytes: &[u8]) -> bool {
        self.hash == self.hash_of(bytes)
    }

    pub(crate) fn name(&self) -> String {
        let (folder, fields) = self.content.fields();
        let fields: Vec<String> =
            fields.iter().chain([&self.nonce, &self.hash]).map(|field| format!("{field:08x}")).collect();
        let segments: Vec<String> = fields.chunks(FIELDS_PER_SEGMENT).map(|segment| segment.join("-")).collect();
        format!("{folder}/{}{}", segments.join("/"), if self.is_encrypted { ENCRYPTED } else { "" })
    }

    /// `None` for a foreign file.
    pub(super) fn parse(name: &str, bytes: u64) -> Option<Object> {
        let (folder, fields) = name.trim_end_matches(ENCRYPTED).split_once('/')?;
        let fields: Vec<u64> =
            fields.split(['-', '/']).map(|field| u64::from_str_radix(field, 16).ok()).collect::<Option<_>>()?;
        let (fields, &[nonce, hash]) = fields.split_last_chunk()?;
        let object = Object {
            content: Content::from_fields(folder, fields)?,
            is_encrypted: name.ends_with(ENCRYPTED),
            bytes,
            nonce,
            hash,
        };
        (object.name() == name).then_some(object)
    }

    pub(crate) fn point(&self) -> Option<&Point> {
        if let Content::Point(point) = &self.content { Some(point) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn point_of_many_shards_fits_file_names() {
        let point = Point {
            positions: vec![(u32::MAX, u64::MAX); 16],
            revision: 1,
            time_ms: 2,
            previous_ms: 3,
            is_sharded: true,
        };
        let object = Object::new(Content::Point(point), false, b"");
        assert!(object.name().len() < 600 && object.name().split('/').all(|segment| segment.len() < 250));
        assert_eq!(Object::parse(&object.name(), 0), Some(object));
    }

    #[test]
    fn foreign_and_renamed_files_are_recognized() {
        let name = Object::new(Content::Log { timeline: 1, after: 2, last: 3, proof: [0; 2] }, true, b"x").name();
        assert!(Object::parse(&name, 1).unwrap().matches(b"x"));
        assert!(!Object::parse(&name.replacen("00000003", "00000004", 1), 1).unwrap().matches(b"x"));
        for foreign in ["log/2026-01-02-10-30", "log/notes.txt", &format!("{name}.bak")] {
            assert_eq!(Object::parse(foreign, 1), None);
        }
    }
}

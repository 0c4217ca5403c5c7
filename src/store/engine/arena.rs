//! An arena: memory for many keys and values, which is freed all at once.
//!
//! Large chunks are allocated directly from the system and returned to it at once. An allocator would keep the memory of
//! old memtables, some megabytes each time. The first chunks come from the allocator, as most drafts need no more.

use std::alloc::{Layout, handle_alloc_error};
use std::num::NonZeroU32;

use memmap2::{MmapMut, MmapOptions};

/// The size of the first chunk.
const CHUNK_BYTES: usize = 4 << 10;
/// The largest chunk that comes from the allocator.
const MAX_HEAP_BYTES: usize = 16 << 10;
/// How many chunks of a short-lived arena come from the allocator, whatever their size.
const SHORT_LIVED_CHUNKS: usize = 16;
/// How many of the following chunks double in size.
const DOUBLINGS: usize = 6;
/// How many low bits of an offset are the position within a chunk. No value begins at a position that needs more.
const BITS: u32 = 18;
const _: () = assert!(CHUNK_BYTES << DOUBLINGS == 1 << BITS);

/// The position of a value, which begins with its length.
#[derive(Clone, Copy)]
pub(crate) struct ArenaOffset(NonZeroU32);

/// Append-only memory that can be read.
#[derive(Default)]
pub(crate) struct Arena {
    chunks: Vec<Chunk>,
    is_short_lived: bool,
}

/// The end of an arena at some moment.
#[derive(Clone, Copy)]
pub(crate) struct ArenaMark {
    chunks: usize,
    used: usize,
}

/// A piece of memory, and how much of it is used.
enum Chunk {
    Heap(Vec<u8>),
    Mapped { map: MmapMut, used: usize },
}

impl Chunk {
    fn mapped(size: usize) -> Chunk {
        // The process ends, as it does when the allocator has no memory: a panic would leave half a batch behind.
        let none = |_| handle_alloc_error(Layout::array::<u8>(size).unwrap_or(Layout::new::<u8>()));
        // One call maps all pages at less cost than a fault for each.
        Chunk::Mapped { map: MmapOptions::new().len(size).populate().map_anon().unwrap_or_else(none), used: 0 }
    }

    fn capacity(&self) -> usize {
        match self {
            Chunk::Heap(bytes) => bytes.capacity(),
            Chunk::Mapped { map, .. } => map.len(),
        }
    }

    #[inline]
    fn used(&self) -> &[u8] {
        match self {
            Chunk::Heap(bytes) => bytes,
            Chunk::Mapped { map, used } => &map[..*used],
        }
    }

    fn used_mut(&mut self) -> &mut [u8] {
        match self {
            Chunk::Heap(bytes) => bytes,
            Chunk::Mapped { map, used } => &mut map[..*used],
        }
    }

    #[inline]
    fn put(&mut self, added: &[u8]) {
        match self {
            Chunk::Heap(bytes) => bytes.extend_from_slice(added),
            Chunk::Mapped { map, used } => {
                map[*used..][..added.len()].copy_from_slice(added);
                *used += added.len();
            }
        }
    }

    fn truncate(&mut self, length: usize) {
        match self {
            Chunk::Heap(bytes) => bytes.truncate(length),
            Chunk::Mapped { used, .. } => *used = length,
        }
    }
}

impl Arena {
    /// An arena whose memory the next one will use again, so that it is better kept by the allocator.
    pub(crate) fn short_lived() -> Arena {
        Arena { chunks: Vec::new(), is_short_lived: true }
    }

    /// Stores a copy of `bytes`. The total must stay below 4 GiB.
    pub(crate) fn put(&mut self, bytes: &[u8]) -> ArenaOffset {
        let (number, digits) = digits(bytes.len());
        let length = digits + bytes.len();
        let fits = |last: &Chunk| last.capacity() - last.used().len() >= length && last.used().len() < 1 << BITS;
        if !self.chunks.last().is_some_and(fits) {
            self.add_chunk(length);
        }
        let place = u32::try_from(self.chunks.len()).ok().and_then(|chunk| chunk.checked_mul(1 << BITS));
        let chunk = self.chunks.len() - 1;
        let chunk = &mut self.chunks[chunk];
        // The first chunk counts as 1.
        let place = place.and_then(|place| NonZeroU32::new(place + chunk.used().len() as u32));
        number[..digits].iter().for_each(|digit| chunk.put(&[*digit]));
        chunk.put(bytes);
        ArenaOffset(place.expect("an arena of 4 GiB"))
    }

    #[cold]
    fn add_chunk(&mut self, least_bytes: usize) {
        let size = least_bytes.max(CHUNK_BYTES << self.chunks.len().min(DOUBLINGS));
        let is_on_heap = size <= MAX_HEAP_BYTES || self.is_short_lived && self.chunks.len() < SHORT_LIVED_CHUNKS;
        self.chunks.push(if is_on_heap { Chunk::Heap(Vec::with_capacity(size)) } else { Chunk::mapped(size) });
    }

    pub(crate) fn mark(&self) -> ArenaMark {
        ArenaMark { chunks: self.chunks.len(), used: self.chunks.last().map_or(0, |last| last.used().len()) }
    }

    /// Frees what was stored after the mark.
    pub(crate) fn truncate(&mut self, mark: ArenaMark) {
        self.chunks.truncate(mark.chunks);
        if let Some(last) = self.chunks.last_mut() {
            last.truncate(mark.used);
        }
    }

    pub(crate) fn get_mut(&mut self, offset: ArenaOffset) -> &mut [u8] {
        let (length, place) = (self.get(offset).len(), offset.0.get() as usize);
        &mut self.chunks[(place >> BITS) - 1].used_mut()[(place & ((1 << BITS) - 1)) + digits(length).1..][..length]
    }

    /// The stored bytes.
    #[inline]
    pub(crate) fn get(&self, ArenaOffset(place): ArenaOffset) -> &[u8] {
        let (chunk, at) = (place.get() >> BITS, place.get() & ((1 << BITS) - 1));
        let mut rest = &self.chunks[chunk as usize - 1].used()[at as usize..];
        let (mut length, mut shift) = (0, 0);
        while let Some((digit, after)) = rest.split_first() {
            rest = after;
            length |= usize::from(digit & 0x7f) << shift;
            shift += 7;
            if *digit < 0x80 {
                break;
            }
        }
        &rest[..length]
    }
}

/// Encodes a number as a varint (LEB128), and returns its length.
fn digits(mut number: usize) -> ([u8; 5], usize) {
    let mut digits = [0; 5];
    let mut length = 0;
    loop {
        digits[length] = (number & 0x7f) as u8;
        number >>= 7;
        if number == 0 {
            return (digits, length + 1);
        }
        digits[length] |= 0x80;
        length += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_that_was_put_is_there_and_lies_in_few_chunks() {
        let mut arena = Arena::default();
        let bytes = |n: usize| vec![n as u8; if n.is_multiple_of(500) { 300 << 10 } else { n % 400 }];
        let places: Vec<ArenaOffset> = (0..30_000).map(|n| arena.put(&bytes(n))).collect();
        assert!(places.iter().enumerate().all(|(n, place)| arena.get(*place) == bytes(n)));
        let length: usize = arena.chunks.iter().map(|chunk| chunk.used().len()).sum();
        let room: usize = arena.chunks.iter().map(Chunk::capacity).sum();
        assert!(room < length * 2 && arena.chunks.len() < 200, "{} chunks, {length} of {room}", arena.chunks.len());
    }
}

//! How a table is spread over shards: whole in one, or hashed over several by the keys of its rows.

use std::fmt;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::{Code, Failure, Filter, MAIN, MAX_SHARD, Op, ShardId};

/// The shards of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "Listed", try_from = "Listed")]
pub struct Distribution {
    /// A bit for each shard; at least one is set.
    shards: u16,
    separator: Option<char>,
}

#[derive(Serialize, Deserialize)]
struct Listed {
    shards: Vec<u64>,
    separator: Option<String>,
}

impl From<Distribution> for Listed {
    fn from(own: Distribution) -> Listed {
        Listed { shards: own.shards().map(u64::from).collect(), separator: own.separator.map(String::from) }
    }
}

impl TryFrom<Listed> for Distribution {
    type Error = Failure;

    fn try_from(Listed { shards, separator }: Listed) -> Result<Distribution, Failure> {
        Distribution::new(&shards, separator.as_deref())
    }
}

impl Default for Distribution {
    fn default() -> Distribution {
        Distribution::whole(MAIN)
    }
}

impl Distribution {
    /// That of a table in one shard.
    pub const fn whole(shard: ShardId) -> Distribution {
        Distribution { shards: 1 << shard, separator: None }
    }

    /// That of a request.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn new(shards: &[u64], separator: Option<&str>) -> Result<Distribution, Failure> {
        let bad = |message: String| Err(Failure::new(Code::BadRequest, message));
        if let Some(id) = shards.iter().find(|id| **id > MAX_SHARD.into()) {
            return bad(format!("{id} is not a shard: they have the numbers 0 to {MAX_SHARD}"));
        }
        let shards = shards.iter().fold(0_u16, |all, id| all | 1 << id);
        // Generated ids must be able to have any shard key, so none of their characters may end one.
        let is_fit = |own: &char| own.is_ascii_punctuation() && *own != '-';
        match separator.map(|text| text.parse::<char>().ok().filter(is_fit)) {
            _ if shards == 0 => bad("a table needs at least one shard".into()),
            Some(_) if shards.count_ones() == 1 => bad("a separator needs several shards".into()),
            Some(None) => bad("a separator is one ASCII punctuation mark other than \"-\", such as \"/\"".into()),
            separator => Ok(Distribution { shards, separator: separator.flatten() }),
        }
    }

    /// The same shards with the separator of another distribution, if they are several.
    #[must_use]
    pub fn with_separator_of(self, other: Distribution) -> Distribution {
        Distribution { separator: other.separator.filter(|_| self.is_hashed()), ..self }
    }

    /// Its shards, in rising order.
    pub fn shards(self) -> impl Iterator<Item = ShardId> + Clone {
        (0..=MAX_SHARD).filter(move |shard| self.contains(*shard))
    }

    /// The lowest of them.
    pub fn first(self) -> ShardId {
        self.shards.trailing_zeros() as ShardId
    }

    /// Whether a shard is among them.
    pub fn contains(self, shard: ShardId) -> bool {
        shard <= MAX_SHARD && self.shards >> shard & 1 == 1
    }

    /// Whether they are several.
    pub fn is_hashed(self) -> bool {
        self.shards.count_ones() > 1
    }

    /// The character that ends the shard key in a row id.
    pub fn separator(self) -> Option<char> {
        self.separator
    }

    /// The part of a row id that decides its shard.
    pub fn shard_key(self, row_id: &str) -> &str {
        self.separator.and_then(|separator| row_id.split_once(separator)).map_or(row_id, |(key, _)| key)
    }

    /// The shard key of all ids with this beginning, if they have the same.
    pub fn key_of_prefix(self, prefix: &str) -> Option<&str> {
        prefix.split_once(self.separator?).map(|(key, _)| key)
    }

    /// The shard of a row. Stored rows depend on this function, so it is frozen.
    pub fn shard_of(self, row_id: &str) -> ShardId {
        if self.is_hashed() { self.pick(xxh3_64(self.shard_key(row_id).as_bytes())) } else { self.first() }
    }

    /// Those of its shards that may have rows which pass these filters.
    #[must_use]
    pub fn narrowed_by(self, filters: &[Filter]) -> Distribution {
        // Other spellings of a number are filters for the same integer id.
        let is_exact = |text: &str| {
            text.trim().parse::<f64>().is_err() || text.parse::<i64>().is_ok_and(|id| id.to_string() == text)
        };
        let bit = |key: &str| 1 << self.shard_of(key);
        let mut of_ids = filters.iter().filter(|filter| ["id", "row_id"].contains(&filter.column.as_str()));
        let shards = of_ids.find_map(|Filter { op, text, .. }| match op {
            Op::Eq if is_exact(text) => Some(bit(text)),
            Op::In if text.split(',').all(is_exact) => text.split(',').map(bit).reduce(|all, own| all | own),
            Op::Prefix => self.key_of_prefix(text).map(bit),
            _ => None,
        });
        shards.map_or(self, |shards| Distribution { shards, separator: None })
    }

    /// One of its shards, by any number.
    pub fn pick(self, number: u64) -> ShardId {
        self.shards().nth((number % u64::from(self.shards.count_ones())) as usize).unwrap_or(MAIN)
    }

    /// The first generated id that belongs to a shard; any, if that has no rows of the table.
    pub fn text_id_in(self, shard: ShardId, generate: impl Fn() -> String) -> String {
        let fits = |id: &String| !self.contains(shard) || self.shard_of(id) == shard;
        std::iter::repeat_with(generate).find(fits).unwrap_or_default()
    }

    /// The same for the integers from `least` on; `None` if they run out.
    pub fn int_id_in(self, shard: ShardId, least: i64) -> Option<i64> {
        (least..=i64::MAX)
            .find(|id| !self.is_hashed() || !self.contains(shard) || self.shard_of(&id.to_string()) == shard)
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shards: Vec<String> = self.shards().map(|shard| shard.to_string()).collect();
        write!(out, "{} {}", if self.is_hashed() { "shards" } else { "shard" }, shards.join(","))?;
        self.separator().map_or(Ok(()), |separator| write!(out, " with separator \"{separator}\""))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_keep_their_shards() {
        let hashed = Distribution::new(&[5, 0, 2], Some("/")).unwrap();
        assert_eq!(["", "1", "2", "7", "7/1", "7/a/b", "Ahmed"].map(|id| hashed.shard_of(id)), [2, 0, 2, 0, 0, 0, 5]);
    }

    #[test]
    fn no_shard_of_three_gets_over_two_fifths_of_the_keys() {
        let hashed = Distribution::new(&[0, 1, 2], None).unwrap();
        for shard in 0..3 {
            assert!((0..3_000).filter(|id| hashed.shard_of(&id.to_string()) == shard).count() < 1_200);
        }
    }
}

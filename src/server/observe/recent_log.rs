//! Keeps the last lines of this process's log, for users who cannot read its stderr.

use std::collections::VecDeque;
use std::fmt::{Debug, Write as _};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use ddb_model::utc;
use ddb_world::{Clock as _, WallClock};

/// The number of lines that are kept.
const MAX_LINES: usize = 1_000;
/// The maximum length of a line, in characters.
const MAX_LINE_CHARS: usize = 2_000;

/// The levels by name, the most severe first.
const LEVELS: [(&str, Level); 5] = [
    ("error", Level::ERROR),
    ("warn", Level::WARN),
    ("info", Level::INFO),
    ("debug", Level::DEBUG),
    ("trace", Level::TRACE),
];

static RECENT: Mutex<VecDeque<Line>> = Mutex::new(VecDeque::new());

#[derive(Clone)]
struct Line {
    /// The time in microseconds since 1970, which is different for each line.
    seq: u64,
    level: Level,
    message: String,
}

/// A line in an answer.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ToldLine {
    /// Orders the lines of a node; in microseconds since 1970.
    pub(crate) seq: u64,
    /// When it was written: a timestamp in UTC.
    time: String,
    /// The node that wrote it.
    pub(crate) node: u64,
    /// `error`, `warn`, `info`, `debug` or `trace`.
    level: String,
    /// The message.
    message: String,
}

/// Whether there is a level with this name.
pub(crate) fn is_level(name: &str) -> bool {
    level_of(name).is_some()
}

fn level_of(name: &str) -> Option<Level> {
    LEVELS.iter().find(|(known, _)| *known == name).map(|(_, level)| *level)
}

/// The lines after `since` that are at least as severe as `level`.
pub(crate) fn lines(node: u64, level: Option<&str>, since: u64) -> Vec<ToldLine> {
    let most = level.and_then(level_of).unwrap_or(Level::TRACE);
    let recent = RECENT.lock();
    let wanted = recent.iter().filter(|line| line.seq > since && line.level <= most);
    wanted.map(|line| line.to_answer(node)).collect()
}

impl Line {
    fn to_answer(&self, node: u64) -> ToldLine {
        let level = LEVELS.iter().find(|(_, level)| *level == self.level).map_or("", |(name, _)| *name);
        let time = utc(i128::from(self.seq) * 1_000).unwrap_or_default();
        ToldLine { seq: self.seq, time, node, level: level.into(), message: self.message.clone() }
    }
}

fn remember(now_ms: u64, level: Level, message: String) {
    let mut recent = RECENT.lock();
    let seq = recent.back().map_or(0, |last| last.seq + 1).max(now_ms * 1_000);
    if recent.len() == MAX_LINES {
        recent.pop_front();
    }
    recent.push_back(Line { seq, level, message });
}

/// The beginning of a line, with control characters escaped.
fn shown(text: &str) -> String {
    let plain = |c: char| if c.is_control() { c.escape_debug().to_string() } else { c.to_string() };
    text.chars().take(MAX_LINE_CHARS).map(plain).collect()
}

/// Collects log lines; must be placed after the log filter.
#[derive(Debug)]
pub struct RecentLog;

impl<S: Subscriber> Layer<S> for RecentLog {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut text = Text::default();
        event.record(&mut text);
        let message = shown(&(text.message + &text.fields));
        remember(WallClock.now_ms(), *event.metadata().level(), message);
    }
}

/// The message of an event, and its other fields as ` name=value`.
#[derive(Default)]
struct Text {
    message: String,
    fields: String,
}

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Writing to a String cannot fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    #[test]
    fn lines_are_told_by_level_and_after_a_number() {
        let subscriber = tracing_subscriber::registry().with(RecentLog);
        tracing::subscriber::with_default(subscriber, || {
            tracing::info!("one");
            tracing::warn!(peer = 3, "two is {}", 2);
            tracing::error!("{{\"three\":\n3}}");
        });
        let all = lines(7, None, 0);
        let told: Vec<(&str, &str)> = all.iter().map(|line| (line.level.as_str(), line.message.as_str())).collect();
        assert_eq!(told, [("info", "one"), ("warn", "two is 2 peer=3"), ("error", "{\"three\":\\n3}")]);
        assert!(all.windows(2).all(|pair| pair[0].seq < pair[1].seq));
        assert_eq!((all[0].node, all[0].time.len() > 19), (7, true));
        assert_eq!(lines(7, Some("warn"), 0).len(), 2);
        assert_eq!(lines(7, None, all[1].seq), all[2..]);
        assert!(is_level("warn") && !is_level("warning"));
    }
}

//! The settings and their precedence: defaults < file < `DDB_*` < flags.

use std::path::{Path, PathBuf};

use super::file::{Entry, File};
use super::key_file::existing_key;
use super::{ConfigError, NodeConfig, nodes};
use ddb_model::{Configured, ShardId, parse_site, suggestion};

/// A checked configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The cluster's name.
    pub cluster: String,
    /// The directory for data, absolute; each node uses `node-N` inside it.
    pub data_dir: PathBuf,
    /// The shard of these nodes; 0 in a cluster without shards (`shard`, 0).
    pub shard: ShardId,
    /// The nodes, by id.
    pub nodes: Vec<NodeConfig>,
    /// The interval of the leader's heartbeats.
    pub heartbeat_ms: u64,
    /// How long followers wait for the leader before an election; at least three heartbeats.
    pub election_timeout_ms: u64,
    /// The number of log entries after which the log is compacted (`snapshot_entries`, 10,000).
    pub snapshot_entries: u64,
    /// The most client connections of a node (`max_connections`, 4,096).
    pub max_connections: usize,
    /// The number of threads that serve requests; 0 chooses it by the number of cores (`threads`, 0).
    pub threads: usize,
    /// The memory for the store, in MiB; 0 chooses it by the machine and the cgroup (`memory_mb`, 0).
    pub memory_mb: u64,
    /// The memory for a large transaction, in MiB; 0 chooses it in the same way (`transaction_mb`, 0).
    pub transaction_mb: u64,
    /// The most log that a node holds for archivers, in MiB (`archive_hold_mb`, 1,024).
    pub archive_hold_mb: u64,
    /// How long a node continues to serve after it was told to stop (`drain_ms`, 0).
    pub drain_ms: u64,
    /// The duration in milliseconds from which a request is reported as slow; 0 turns this off (`slow_ms`, 1,000).
    pub slow_ms: u64,
    /// The web sites whose pages may call the API, as origins (`origins`, none).
    pub origins: Vec<String>,
    /// The file with the cluster key (`cluster_key`, by default `cluster.key` beside the file if it exists).
    pub cluster_key: Option<PathBuf>,
    /// The operator's own certificate for clients; `{id}` is replaced by the node's id (`tls_cert`, none).
    pub tls_cert: Option<PathBuf>,
    /// The private key of that certificate (`tls_key`, none).
    pub tls_key: Option<PathBuf>,
    /// Which requests the log tells of: `off`, `changes`, `writes` or `all` (`audit`, `changes`).
    pub audit: String,
    /// The log filter: `info`, `ddb=debug,warn` (`log`, `info`).
    pub log: String,
    /// How long an idle transaction keeps the write lock while others wait (`idle_lock_ms`, 10,000).
    pub idle_lock_ms: u64,
    /// A node of the cluster to join instead of forming one; not a key of the file.
    pub join: Option<String>,
}

/// The type of a setting, and its rule.
enum Rule {
    /// 1 to 64 letters, digits, `.`, `_` and `-`.
    Name,
    /// A path.
    Path,
    /// A path, or empty.
    File,
    /// A number in this range.
    Number(u64, u64),
    /// Web sites, separated by commas.
    Sites,
    /// One of these words.
    Words(&'static [&'static str]),
    /// A log filter, which is checked by the logger.
    Levels,
}

/// A setting: its key in the file, its variable, its default, its rule.
pub(super) struct Setting {
    pub(super) key: &'static str,
    variable: &'static str,
    pub(super) default: &'static str,
    rule: Rule,
    /// Whether a running node applies a new value.
    pub(super) live: bool,
}

/// The address of a node without configuration, and the default endpoint of commands.
pub const LOCAL: &str = "http://127.0.0.1:8080";
/// The configuration of the machine, for commands that find none in their directory.
const OF_THE_MACHINE: &str = "/etc/ddb/config.json";
/// What stands for the home directory at the start of a path.
const TILDE: &str = "~";
/// The longest time a timing may have: an hour.
const HOUR_MS: u64 = 3_600_000;

/// Up to half of this enters one memtable, whose arena of 4 GiB may be only half used, and holds other writes too.
const MAX_TRANSACTION_MB: u64 = 2_048;

pub(super) const SETTINGS: [Setting; 19] = [
    fixed("cluster", "DDB_CLUSTER", "ddb", Rule::Name),
    fixed("data_dir", "DDB_DATA_DIR", "data", Rule::Path),
    fixed("heartbeat_ms", "DDB_HEARTBEAT_MS", "100", Rule::Number(1, HOUR_MS)),
    fixed("election_timeout_ms", "DDB_ELECTION_TIMEOUT_MS", "500", Rule::Number(1, HOUR_MS)),
    fixed("snapshot_entries", "DDB_SNAPSHOT_ENTRIES", "10000", Rule::Number(10, u64::MAX)),
    live("max_connections", "DDB_MAX_CONNECTIONS", "4096", Rule::Number(1, 1_000_000)),
    fixed("threads", "DDB_THREADS", "0", Rule::Number(0, 1_024)),
    fixed("memory_mb", "DDB_MEMORY_MB", "0", Rule::Number(0, 1 << 20)),
    live("transaction_mb", "DDB_TRANSACTION_MB", "0", Rule::Number(0, MAX_TRANSACTION_MB)),
    live("archive_hold_mb", "DDB_ARCHIVE_HOLD_MB", "1024", Rule::Number(0, 1 << 20)),
    live("drain_ms", "DDB_DRAIN_MS", "0", Rule::Number(0, HOUR_MS)),
    live("slow_ms", "DDB_SLOW_MS", "1000", Rule::Number(0, HOUR_MS)),
    live("origins", "DDB_ORIGINS", "", Rule::Sites),
    fixed("cluster_key", "DDB_CLUSTER_KEY", "", Rule::File),
    fixed("tls_cert", "DDB_TLS_CERT", "", Rule::File),
    fixed("tls_key", "DDB_TLS_KEY", "", Rule::File),
    live("audit", "DDB_AUDIT", "changes", Rule::Words(&["off", "changes", "writes", "all"])),
    live("log", "DDB_LOG", "info", Rule::Levels),
    // Commands show that they are alive twice a second, and no transaction may keep others waiting for over five minutes.
    live("idle_lock_ms", "DDB_IDLE_LOCK_MS", "10000", Rule::Number(1_000, 300_000)),
];

/// A setting that changes only on a restart.
const fn fixed(key: &'static str, variable: &'static str, default: &'static str, rule: Rule) -> Setting {
    Setting { key, variable, default, rule, live: false }
}

/// A setting that a running node applies on a reload.
const fn live(key: &'static str, variable: &'static str, default: &'static str, rule: Rule) -> Setting {
    Setting { live: true, ..fixed(key, variable, default, rule) }
}

/// The value of a setting with its origin.
pub(super) struct Chosen<'a> {
    pub(super) text: String,
    pub(super) origin: Origin<'a>,
}

pub(super) enum Origin<'a> {
    Default,
    /// As text in the file.
    File(&'a str),
    /// From the variable or flag with this name.
    Outside(String),
}

impl Config {
    /// Loads the configuration from `explicit`, else `$DDB_CONFIG`, else `./config.json`.
    ///
    /// `flags` are (key, value) pairs with the keys of the file. They override `DDB_*` variables, which override the
    /// file. A relative path in the file is relative to the file, any other to the current directory.
    ///
    /// # Errors
    /// File, line and reason, or variable or flag and reason.
    pub fn load(explicit: Option<&Path>, flags: &[(&str, String)]) -> Result<Config, ConfigError> {
        Config::load_with(explicit, &environment, flags)
    }

    /// `load` with the given environment.
    ///
    /// # Errors
    /// As `load`.
    pub fn load_with(
        explicit: Option<&Path>,
        env: &dyn Fn(&str) -> Option<String>,
        flags: &[(&str, String)],
    ) -> Result<Config, ConfigError> {
        Config::of(&read(explicit, env)?, env, flags)
    }

    /// The same configuration with node `id` at `address`.
    #[must_use]
    pub fn moved(mut self, id: u64, address: &str) -> Config {
        match self.nodes.iter_mut().find(|node| node.id == id) {
            Some(node) => node.address = address.into(),
            None => self.nodes.push(NodeConfig { id, address: address.into(), role: Configured::Slave }),
        }
        self.nodes.sort_by_key(|node| node.id);
        self
    }

    pub(super) fn of(
        file: &File,
        env: &dyn Fn(&str) -> Option<String>,
        flags: &[(&str, String)],
    ) -> Result<Config, ConfigError> {
        let entries = file.entries()?;
        check_keys(file, &entries)?;
        let choose = |setting| choose(setting, file, &entries, env, flags);
        let [
            cluster,
            data_dir,
            heartbeat,
            election,
            snapshot,
            connections,
            threads,
            memory,
            transaction,
            archive_hold,
            drain,
            slow,
            origins,
            tls @ ..,
            audit,
            log,
            idle_lock,
        ] = SETTINGS.each_ref().map(choose);
        let [cluster_key, tls_cert, tls_key] = tls.map(|chosen| chosen?.file(file, env));
        let (cluster, data_dir, heartbeat, election) = (cluster?, data_dir?, heartbeat?, election?);
        let (snapshot, connections, threads) = (snapshot?, connections?, threads?);
        let (drain, slow, origins, audit, log) = (drain?, slow?, origins?, audit?, log?);
        if election.number() < 3 * heartbeat.number() {
            let origin = if matches!(election.origin, Origin::Default) { &heartbeat.origin } else { &election.origin };
            let reason = format!(
                "election_timeout_ms is {}; it must be at least 3 × heartbeat_ms, which is {}",
                election.text, heartbeat.text
            );
            return Err(blame(file, origin, reason));
        }
        let nodes = match (entries.iter().find(|entry| entry.key == "nodes"), env(nodes::VARIABLE)) {
            (Some(entry), _) => nodes::parse(file, entry.value)?,
            (None, Some(list)) => nodes::parse_variable(&list)?,
            (None, None) => return Err(file.malformed(&file.text, "\"nodes\" is missing")),
        };
        let shard = entries.iter().find(|entry| entry.key == "shard");
        Ok(Config {
            shard: shard.map_or(Ok(0), |entry| nodes::shard(file, entry.value, &nodes))?,
            cluster: cluster.text,
            data_dir: data_dir.path(file, env)?,
            nodes,
            heartbeat_ms: heartbeat.number(),
            election_timeout_ms: election.number(),
            snapshot_entries: snapshot.number(),
            max_connections: usize::try_from(connections.number()).unwrap_or(usize::MAX),
            threads: usize::try_from(threads.number()).unwrap_or(usize::MAX),
            memory_mb: memory?.number(),
            transaction_mb: transaction?.number(),
            archive_hold_mb: archive_hold?.number(),
            drain_ms: drain.number(),
            slow_ms: slow.number(),
            // They were checked before.
            origins: sites(&origins.text).filter_map(|site| parse_site(site).ok()).collect(),
            cluster_key: cluster_key?.or_else(|| existing_key(&file.path, env)),
            tls_cert: tls_cert?,
            tls_key: tls_key?,
            audit: audit.text,
            log: log.text,
            idle_lock_ms: idle_lock?.number(),
            join: None,
        })
    }

    /// The file in which commands find the nodes: `explicit`, else `$DDB_CONFIG`, else `./config.json`, else
    /// `/etc/ddb/config.json`; `None` if none was named and neither of the last two exists. With `DDB_NODES`,
    /// `./config.json` need not exist.
    pub fn found(explicit: Option<&Path>) -> Option<PathBuf> {
        let (path, named) = path(explicit, &environment);
        [path, OF_THE_MACHINE.into()].into_iter().find(|path| is_configured(path, named))
    }

    /// Loads the configuration that `found` returns.
    pub fn load_found(explicit: Option<&Path>) -> Result<Option<Config>, ConfigError> {
        read_found(explicit)?.map(|file| Config::of(&file, &environment, &[])).transpose()
    }

    /// Whether the file that `found` returns is the configuration of the machine.
    pub fn is_of_the_machine(explicit: Option<&Path>) -> bool {
        Config::found(explicit).is_some_and(|path| path == Path::new(OF_THE_MACHINE))
    }

    /// The addresses of the nodes in the file that `found` returns; without a file, that of a node on this machine.
    ///
    /// # Errors
    /// As `load`.
    pub fn endpoints(explicit: Option<&Path>) -> Result<Vec<String>, ConfigError> {
        let Some(config) = Config::load_found(explicit)? else { return Ok(vec![LOCAL.into()]) };
        Ok(config.nodes.into_iter().map(|node| node.address).collect())
    }

    /// Whether the data is in a folder named `~`, as in release 0.1.
    pub fn is_in_tilde(&self) -> bool {
        self.data_dir.components().any(|part| part.as_os_str() == TILDE)
    }

    /// The node with that id.
    pub fn node(&self, id: u64) -> Option<&NodeConfig> {
        self.nodes.iter().find(|node| node.id == id)
    }
}

pub(super) fn environment(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The file to read, and whether it was named explicitly.
pub(super) fn path(explicit: Option<&Path>, env: &dyn Fn(&str) -> Option<String>) -> (PathBuf, bool) {
    match (explicit, env("DDB_CONFIG")) {
        (Some(path), _) => (path.into(), true),
        (None, Some(path)) => (path.into(), true),
        (None, None) => ("config.json".into(), false),
    }
}

/// Whether the result of `path`, or the environment, has a configuration.
pub(super) fn is_configured(path: &Path, named: bool) -> bool {
    named || path.exists() || environment(nodes::VARIABLE).is_some()
}

/// Reads the file of `path`. With `DDB_NODES`, a missing `./config.json` counts as empty.
pub(super) fn read(explicit: Option<&Path>, env: &dyn Fn(&str) -> Option<String>) -> Result<File, ConfigError> {
    match path(explicit, env) {
        (path, false) if !path.exists() && env(nodes::VARIABLE).is_some() => Ok(File { path, text: "{}".into() }),
        (path, _) => File::read(&path),
    }
}

/// Reads the file that `Config::found` returns.
pub(super) fn read_found(explicit: Option<&Path>) -> Result<Option<File>, ConfigError> {
    let named = if Config::is_of_the_machine(explicit) { Some(Path::new(OF_THE_MACHINE)) } else { explicit };
    Config::found(explicit).map(|_| read(named, &environment)).transpose()
}

fn check_keys(file: &File, entries: &[Entry<'_>]) -> Result<(), ConfigError> {
    let known: Vec<&str> = std::iter::once("nodes").chain(SETTINGS.iter().map(|setting| setting.key)).collect();
    // `ddb init` of release 0.7 wrote `default_sqlite_types`, which has no effect.
    let is_known = |key: &str| known.contains(&key) || ["shard", "default_sqlite_types"].contains(&key);
    match entries.iter().find(|entry| !is_known(&entry.key)) {
        None => Ok(()),
        Some(entry) => {
            let hint = suggestion(&entry.key, known.iter().copied());
            let hint = hint.unwrap_or_else(|| format!("known are {}", known.join(", ")));
            Err(file.malformed(entry.key_text, format!("unknown key \"{}\"; {hint}", entry.key.escape_debug())))
        }
    }
}

/// The value of a setting: from the flag, else the variable, else the file, else the default.
pub(super) fn choose<'a>(
    setting: &Setting,
    file: &'a File,
    entries: &[Entry<'a>],
    env: &dyn Fn(&str) -> Option<String>,
    flags: &[(&str, String)],
) -> Result<Chosen<'a>, ConfigError> {
    let flag = flags.iter().find(|(key, _)| *key == setting.key);
    let in_file = entries.iter().find(|entry| entry.key == setting.key).map(|entry| entry.value.get());
    let chosen = if let Some((key, value)) = flag {
        Chosen { text: value.clone(), origin: Origin::Outside(format!("--{}", key.replace('_', "-"))) }
    } else if let Some(value) = env(setting.variable) {
        Chosen { text: value, origin: Origin::Outside(setting.variable.into()) }
    } else if let Some(part) = in_file {
        let text = match setting.rule {
            Rule::Number(..) => file.parse::<u64>(part)?.to_string(),
            Rule::Name | Rule::Path | Rule::File | Rule::Sites | Rule::Words(_) | Rule::Levels => file.parse(part)?,
        };
        Chosen { text, origin: Origin::File(part) }
    } else {
        Chosen { text: setting.default.into(), origin: Origin::Default }
    };
    match setting.broken(&chosen.text) {
        Some(reason) => Err(blame(file, &chosen.origin, reason)),
        None => Ok(chosen),
    }
}

fn blame(file: &File, origin: &Origin<'_>, reason: String) -> ConfigError {
    match origin {
        Origin::File(part) => file.malformed(part, reason),
        Origin::Outside(name) => ConfigError::Setting { origin: name.clone(), reason },
        Origin::Default => file.malformed(&file.text, reason),
    }
}

/// The items of a comma-separated list.
fn sites(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|site| !site.is_empty())
}

impl Setting {
    /// Why `text` is not valid for this setting; `None` if it is.
    fn broken(&self, text: &str) -> Option<String> {
        let shown = text.escape_debug();
        match self.rule {
            Rule::Name => {
                let good = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
                let fine = (1..=64).contains(&text.len()) && text.bytes().all(good);
                (!fine).then(|| format!("invalid {} \"{shown}\": use 1 to 64 letters, digits, . _ or -", self.key))
            }
            Rule::Path | Rule::Levels => text.is_empty().then(|| format!("{} is empty", self.key)),
            Rule::File => None,
            Rule::Words(known) => (!known.contains(&text))
                .then(|| format!("{} is one of {}, not \"{shown}\"", self.key, known.join(", "))),
            Rule::Sites => sites(text).find_map(|site| {
                let why = parse_site(site).err()?;
                Some(format!("\"{}\" in {} is not a site: {why}", site.escape_debug(), self.key))
            }),
            Rule::Number(least, most) => match text.parse::<u64>() {
                Ok(n) if (least..=most).contains(&n) => None,
                _ if most == u64::MAX => {
                    Some(format!("{} must be a number, at least {least}, not \"{shown}\"", self.key))
                }
                _ => Some(format!("{} must be a number from {least} to {most}, not \"{shown}\"", self.key)),
            },
        }
    }
}

impl Chosen<'_> {
    /// The value as a number; it was checked before.
    pub(super) fn number(&self) -> u64 {
        self.text.parse().unwrap_or_default()
    }

    /// Like `path`, for a path that may be empty.
    fn file(&self, file: &File, env: &dyn Fn(&str) -> Option<String>) -> Result<Option<PathBuf>, ConfigError> {
        if self.text.is_empty() { Ok(None) } else { self.path(file, env).map(Some) }
    }

    /// The absolute path: a path in the file is relative to the file, and `~/` is the home directory.
    fn path(&self, file: &File, env: &dyn Fn(&str) -> Option<String>) -> Result<PathBuf, ConfigError> {
        let base = match self.origin {
            Origin::Outside(_) => Path::new(""),
            Origin::Default | Origin::File(_) => file.path.parent().unwrap_or(Path::new("")),
        };
        let unreadable = |source| ConfigError::Unreadable { path: file.path.clone(), source };
        // Release 0.1 created a folder with that name; data in it is still used.
        let path = match self.text.strip_prefix("~/").filter(|_| !base.join(TILDE).is_dir()) {
            None => base.join(&self.text),
            Some(rest) => {
                let reason =
                    || format!("\"{}\" is in the home directory, and HOME is not set", self.text.escape_debug());
                PathBuf::from(env("HOME").ok_or_else(|| blame(file, &self.origin, reason()))?).join(rest)
            }
        };
        std::path::absolute(path).map_err(unreadable)
    }
}

//! The help topics.

use ddb_model::ColumnType;

/// A help topic.
pub(crate) struct Topic {
    /// Its name.
    pub(crate) name: &'static str,
    /// A short description.
    pub(crate) about: &'static str,
    /// The text without the list of types.
    text: &'static str,
}

impl Topic {
    /// The whole text.
    pub(crate) fn text(&self) -> String {
        self.text.replace("{types}", &ColumnType::table())
    }
}

/// The table of exit codes, which the program's help includes.
pub(crate) const EXIT_CODES: &str = include_str!("topics/exit-codes.txt");

/// All topics.
pub(crate) const TOPICS: [Topic; 10] = [
    Topic { name: "exit-codes", about: "the exit codes of commands", text: EXIT_CODES },
    Topic { name: "environment", about: "the environment variables", text: include_str!("topics/environment.txt") },
    Topic { name: "filters", about: "the syntax of filters", text: include_str!("topics/filters.txt") },
    Topic { name: "values", about: "the syntax of column values", text: include_str!("topics/values.txt") },
    Topic { name: "output", about: "the output formats, and their JSON", text: include_str!("topics/output.txt") },
    Topic { name: "config", about: "the file that describes a cluster", text: include_str!("topics/config.txt") },
    Topic {
        name: "consistency",
        about: "the guarantees of reads and writes",
        text: include_str!("topics/consistency.txt"),
    },
    Topic { name: "databases", about: "how to choose a database", text: include_str!("topics/databases.txt") },
    Topic { name: "rights", about: "what users and tokens may do", text: include_str!("topics/rights.txt") },
    Topic {
        name: "scaling",
        about: "when to add shards, and what they cost",
        text: include_str!("topics/scaling.txt"),
    },
];

/// The topic with this name.
pub(crate) fn topic(name: &str) -> Option<&'static Topic> {
    TOPICS.iter().find(|topic| topic.name == name)
}

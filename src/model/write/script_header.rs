//! What a script has besides its writes if it is large, has run triggers, or stands for a command. Since edition 4.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{Effect, Need, Refusal, Script, ScriptStep, TableRight, Write, hidden_name, hidden_parts};

/// The prefix of the restores that hold pieces.
const STAGING: &str = "transaction-";

/// Rights on tables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RightSet(BTreeSet<(TableRight, String)>);

impl RightSet {
    /// Adds a right.
    pub fn insert(&mut self, right: TableRight, table: &str) {
        // Mostly there are few, and this one is among them.
        if !self.needs().take(8).any(|need| need == Need::Table(right, table)) {
            self.0.insert((right, table.into()));
        }
    }

    /// Adds those that a write requires.
    pub fn add_write(&mut self, write: &Write) {
        write.each_table(|right, table| self.insert(right, table));
    }

    pub(crate) fn needs(&self) -> impl Iterator<Item = Need<'_>> {
        self.0.iter().map(|(right, table)| Need::Table(*right, table))
    }
}

/// The first step of such a script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ScriptHeader {
    /// All rights that its sender needs. What triggers read and write needs none.
    pub rights: RightSet,
    /// The memory for the actions of foreign keys, in place of their usual limits.
    pub action_bytes: Option<u64>,
    /// The first revision of the command that it continues.
    pub command: Option<u64>,
    /// The answer of the write that it stands for.
    pub answer: Option<Result<Effect, Refusal>>,
}

/// Steps that were stored by `Write::StagePiece`. The pieces form one stream, in which each step follows its length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedSteps {
    /// The random id of their transaction.
    pub transaction: u64,
    /// The numbers of the pieces.
    pub pieces: Range<u32>,
    /// The hash of the pieces, each seeded with that of the previous ones.
    pub checksum: u64,
    /// The tables that the steps use.
    pub tables: RightSet,
}

impl StagedSteps {
    /// The restore whose hidden table has the pieces of a transaction.
    pub fn restore(transaction: u64) -> String {
        format!("{STAGING}{transaction:x}")
    }

    /// The name of that table.
    pub fn table(transaction: u64) -> String {
        hidden_name(&StagedSteps::restore(transaction), "pieces")
    }

    /// Whether a name is that of such a table.
    pub fn is_table(name: &str) -> bool {
        hidden_parts(name).is_some_and(|(restore, _)| restore.starts_with(STAGING))
    }
}

impl ScriptHeader {
    /// The step that has it.
    pub fn into_step(self) -> Write {
        Write::Step(ScriptStep::Header(Box::new(self)))
    }
}

impl Script {
    /// Its first step, if that is a header.
    pub fn header(&self) -> Option<&ScriptHeader> {
        if let Some(Write::Step(ScriptStep::Header(header))) = self.steps.first() { Some(header) } else { None }
    }

    /// A script that depends on no reads.
    pub fn of_steps(revision: u64, steps: Vec<Write>) -> Script {
        Script { revision, seen: Vec::new(), steps, choices: Vec::new(), answer: None }
    }
}

impl Write {
    /// Calls `each` for the tables that it reads or changes, with the right for that.
    pub fn each_table<'w>(&'w self, mut each: impl FnMut(TableRight, &'w str)) {
        // It refuses nothing.
        let _ = self.each_need(&mut |need| {
            if let Need::Table(right, table) = need {
                each(right, table);
            }
            Ok(())
        });
    }
}

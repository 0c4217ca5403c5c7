//! The writes that change schemas.
//!
//! A change without options or wide names has a plain variant of its own. The choice must stay as it is: a request that is
//! retried at a node of the last release has to make the same write, whose digest is stored under its idempotency key.

use serde::{Deserialize, Serialize};

use crate::{Alteration, ColumnDefault, ColumnSpec, Constraint, ForeignKey, IndexSpec, Naming, ViewDefinition, Write};

/// A change of a schema with wide names, and perhaps constraints.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Definition {
    /// Creates a table.
    CreateTable {
        /// Its name.
        name: String,
        /// Its columns, in order.
        columns: Vec<ColumnSpec>,
        /// Whether its row ids are left out of `SELECT *`.
        hides_ids: bool,
        /// What is added to these.
        changes: Vec<Alteration>,
    },
    /// Changes a table, all or none. A few rows are checked at once, more by `Write::FitRows`.
    AlterTable {
        /// The table's name.
        name: String,
        /// The changes, in order.
        changes: Vec<Alteration>,
    },
    /// Renames a table; foreign keys follow.
    RenameTable {
        /// Its name.
        name: String,
        /// The new one.
        to: String,
    },
    /// Creates a view.
    CreateView {
        /// Its name.
        name: String,
        /// Its query.
        view: ViewDefinition,
    },
    /// Drops a view.
    DropView {
        /// Its name.
        name: String,
    },
    /// Stores the SQL of a table or view. It follows a change of that schema. Since edition 4.
    SetSource {
        /// Its name.
        name: String,
        /// Its declaration.
        source: std::sync::Arc<crate::TableSource>,
    },
    /// Renames a table; foreign keys keep the old name. Since edition 4.
    RenameTableOnly {
        /// Its name.
        name: String,
        /// The new one.
        to: String,
    },
    /// Replaces the triggers of a table. Since edition 4.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    SetTriggers { name: String, triggers: Vec<std::sync::Arc<crate::Trigger>> },
    /// Creates a temporary view. Only drafts get it.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    CreateTemporaryView { name: String, view: ViewDefinition },
}

impl Definition {
    /// The names of the tables on which it needs the right `schema`: its own, and the parents of new keys.
    pub fn tables(&self) -> Vec<&str> {
        match self {
            Definition::CreateTable { name, changes, .. } | Definition::AlterTable { name, changes } => {
                let parents = changes.iter().filter_map(|change| match change {
                    Alteration::Constrain(Constraint::AddForeignKey(key)) if key.is_enforced => Some(&key.table),
                    _ => None,
                });
                [name].into_iter().chain(parents).map(String::as_str).collect()
            }
            Definition::RenameTableOnly { name, to } | Definition::RenameTable { name, to } => vec![name, to],
            Definition::CreateView { name, .. }
            | Definition::SetSource { name, .. }
            | Definition::SetTriggers { name, .. }
            | Definition::CreateTemporaryView { name, .. }
            | Definition::DropView { name } => vec![name],
        }
    }
}

fn is_ascii(name: &str) -> bool {
    Naming::Ascii.check("table", name).is_ok()
}

impl ColumnSpec {
    /// Takes its options, as the changes that follow its creation.
    fn take_options(&mut self, has_ordinary_id: bool) -> Vec<Alteration> {
        let (options, name) = (std::mem::take(&mut self.options), || self.name.clone());
        let key = options.references.map(|parent| {
            let (table, column) =
                parent.split_once('.').map_or((&*parent, None), |(table, column)| (table, Some(column)));
            let references = column.into_iter().map(String::from).collect();
            let on_delete = options.on_delete;
            ForeignKey {
                columns: vec![name()],
                table: table.into(),
                references,
                on_delete,
                is_enforced: true,
                ..ForeignKey::default()
            }
        });
        let all = [
            (options.auto && (self.name != "id" || has_ordinary_id)).then(|| Constraint::Auto(name())),
            options.nocase.then(|| Constraint::NoCase(name())),
            options.default_now.map(|form| Constraint::SetDefault(name(), ColumnDefault::Now(form))),
            options.default_sql.map(|sql| Constraint::SetDefault(name(), ColumnDefault::Computed(sql))),
            key.map(Constraint::AddForeignKey),
        ];
        all.into_iter().flatten().map(Alteration::Constrain).collect()
    }
}

impl Write {
    /// The write that creates a table: a plain one if it can.
    pub fn create_table(name: String, mut columns: Vec<ColumnSpec>, ttl: Option<String>, hides_ids: bool) -> Write {
        let mut changes: Vec<Alteration> = columns.iter_mut().flat_map(|column| column.take_options(false)).collect();
        let is_old = changes.is_empty() && is_ascii(&name) && columns.iter().all(|column| is_ascii(&column.name));
        match (ttl, hides_ids) {
            (None, false) if is_old => Write::CreateTable { name, columns },
            (None, true) if is_old => Write::CreateKeyless { name, columns },
            (Some(ttl), false) if is_old => Write::CreateExpiring { name, columns, ttl },
            (ttl, _) => {
                changes.extend(ttl.map(|column| Alteration::Ttl { column: Some(column) }));
                Write::Define(Definition::CreateTable { name, columns, hides_ids, changes })
            }
        }
    }

    /// The write that creates a table with flags.
    pub fn create_table_with(
        name: String,
        mut columns: Vec<ColumnSpec>,
        hides_ids: bool,
        flags: crate::TableFlags,
    ) -> Write {
        let mut changes = vec![Alteration::Constrain(Constraint::SetFlags(flags))];
        changes.extend(columns.iter_mut().flat_map(|column| column.take_options(flags.ordinary_id)));
        Write::Define(Definition::CreateTable { name, columns, hides_ids, changes })
    }

    /// The write that changes a table: a plain one if it can.
    pub fn alter_table(name: String, given: Vec<Alteration>) -> Write {
        let mut changes = Vec::with_capacity(given.len());
        for change in given {
            let Alteration::Add(mut spec) = change else {
                changes.push(change);
                continue;
            };
            let (now, options) = (spec.options.default_now.take(), spec.take_options(false));
            changes.push(match now {
                Some(form) => Alteration::Constrain(Constraint::AddStamped(spec, form)),
                None => Alteration::Add(spec),
            });
            changes.extend(options);
        }
        let is_old = |change: &Alteration| match change {
            Alteration::Add(ColumnSpec { name, .. }) | Alteration::Rename { to: name, .. } => is_ascii(name),
            Alteration::Drop { .. } | Alteration::Retype { .. } | Alteration::Ttl { .. } => true,
            Alteration::Constrain(_) => false,
        };
        if changes.iter().all(is_old) {
            Write::AlterTable { name, changes }
        } else {
            Write::Define(Definition::AlterTable { name, changes })
        }
    }

    /// The write that adds an index: a plain one if it can.
    pub fn create_index(table: String, index: IndexSpec) -> Write {
        let name = index.name.clone().unwrap_or_else(|| index.columns.join("_"));
        let has_id = index.columns.len() > 1 && index.columns.iter().any(|column| column == "id");
        if !has_id && (is_ascii(&name) || Naming::Wide.check("index", &name).is_err()) {
            return Write::CreateIndex { table, index };
        }
        Write::alter_table(table, vec![Alteration::Constrain(Constraint::AddIndex(index))])
    }
}

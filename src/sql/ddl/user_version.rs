//! Sets `PRAGMA user_version` and `default_sqlite_types`.

use ddb_model::{Code, Definition, EXACT_BY_DEFAULT, Failure, Need, TableKind, USER_VERSION, ViewDefinition, Write};

use crate::catalog::Kind;
use crate::errors::SqlError;
use crate::transaction::Executor;

impl Executor<'_> {
    pub(super) fn set_user_version(&mut self, version: i32) -> Result<(), SqlError> {
        self.store_setting(USER_VERSION, Kind::UserVersion, version)
    }

    pub(super) fn set_default_kind(&mut self, is_exact: bool) -> Result<(), SqlError> {
        if !is_exact && self.draft.view().access().database().is_some() {
            let failure = Failure::new(Code::BadSql, "default_sqlite_types is always EXACT in a named database");
            return Err(failure
                .hint("for tables with the SQLite types of release 0.4, use PRAGMA sqlite_types = ON")
                .into());
        }
        let scope = crate::catalog::Scope::new(self.draft.view(), &self.notes);
        if let Some(table) = scope
            .all()
            .iter()
            .find(|table| is_exact && table.kind() == TableKind::Legacy && table.name != ddb_model::MIGRATIONS_TABLE)
        {
            self.notes.warn(format!("tables such as \"{}\" keep the SQLite types of release 0.4, until a driver rebuilds them as exact tables", table.name));
        }
        self.store_setting(EXACT_BY_DEFAULT, Kind::DefaultTypes, is_exact.into())
    }

    fn store_setting(&mut self, setting: &str, relation: Kind, value: i32) -> Result<(), SqlError> {
        let (view, name) = (self.draft.view(), || setting.to_string());
        view.check(Need::ALL_SCHEMAS)?;
        self.notes.reads.iter().for_each(|reads| reads.note_catalog(relation));
        let drop = view.has_table(setting).then(|| Definition::DropView { name: name() });
        let create =
            (value != 0).then(|| Definition::CreateView { name: name(), view: ViewDefinition::of_user_version(value) });
        drop.into_iter().chain(create).try_for_each(|definition| self.step(setting, Write::Define(definition)))
    }
}

//! Sets `PRAGMA user_version`.

use ddb_model::{Definition, Need, USER_VERSION, ViewDefinition, Write};

use crate::catalog::Kind;
use crate::errors::SqlError;
use crate::transaction::Executor;

impl Executor<'_> {
    pub(super) fn set_user_version(&mut self, version: i32) -> Result<(), SqlError> {
        let (view, name) = (self.draft.view(), || USER_VERSION.to_string());
        view.check(Need::ALL_SCHEMAS)?;
        self.notes.reads.iter().for_each(|reads| reads.note_catalog(Kind::UserVersion));
        let drop = view.has_table(USER_VERSION).then(|| Definition::DropView { name: name() });
        let create = (version != 0)
            .then(|| Definition::CreateView { name: name(), view: ViewDefinition::of_user_version(version) });
        drop.into_iter().chain(create).try_for_each(|definition| self.step(USER_VERSION, Write::Define(definition)))
    }
}

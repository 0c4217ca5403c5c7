//! Sets `PRAGMA user_version`.

use ddb_model::{Definition, Need, USER_VERSION, ViewDefinition, Write};

use crate::catalog::Kind;
use crate::errors::SqlError;
use crate::transaction::Executor;

impl Executor<'_> {
    pub(super) fn set_user_version(&mut self, version: i32) -> Result<(), SqlError> {
        let view = self.draft.view();
        view.check(Need::ALL_SCHEMAS)?;
        self.notes.reads.iter().for_each(|reads| reads.note_catalog(Kind::UserVersion));
        if view.has_table(USER_VERSION) {
            self.step(USER_VERSION, Write::Define(Definition::DropView { name: USER_VERSION.into() }))?;
        }
        if version != 0 {
            let view = ViewDefinition::of_user_version(version);
            self.step(USER_VERSION, Write::Define(Definition::CreateView { name: USER_VERSION.into(), view }))?;
        }
        Ok(())
    }
}

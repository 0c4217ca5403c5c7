//! Sets `PRAGMA user_version` and `application_id`.

use ddb_model::{Definition, HeaderField, Need, ViewDefinition, Write};

use crate::catalog::Kind;
use crate::errors::SqlError;
use crate::transaction::Executor;

impl Executor<'_> {
    pub(super) fn set_header_field(&mut self, field: HeaderField, value: i32) -> Result<(), SqlError> {
        let name = field.view();
        let view = self.draft.view();
        view.check(Need::ALL_SCHEMAS)?;
        self.env.reads.iter().for_each(|reads| reads.note_catalog(Kind::Header(field)));
        if view.has_table(name) {
            self.step(name, Write::Define(Definition::DropView { name: name.into() }))?;
        }
        if value != 0 {
            let view = ViewDefinition::of_header_value(value);
            self.step(name, Write::Define(Definition::CreateView { name: name.into(), view }))?;
        }
        Ok(())
    }
}

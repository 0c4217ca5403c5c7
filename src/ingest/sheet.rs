//! A sheet of a workbook, which is read like a CSV file.

use std::io::Read;

use crate::columns::{ColumnPlace, Plan};
use crate::{Options, Target};
use ddb_model::{Code, Failure, excerpt, shell_option};

/// A sheet as CSV.
pub struct Sheet {
    /// Its rows.
    pub rows: Box<dyn Read>,
    /// Its description for people.
    pub told: String,
    /// The hint if its rows are not those that were wanted; `None` if the workbook has no other sheets.
    pub others: Option<String>,
    /// Why it may not be the sheet that was wanted, or lacks values.
    pub warning: Option<String>,
    /// The positions of the columns with formulas whose results are not stored. Those cells are read as null.
    pub uncalculated: Vec<usize>,
}

/// Refuses the formulas without a result that would overwrite stored values with null.
pub(crate) fn check_calculated(
    header: &[String],
    plan: &Plan,
    target: &Target,
    options: &Options,
) -> Result<(), Failure> {
    let overwrites = |position: &&usize| {
        let place = plan.columns.get(**position).map(|column| &column.place);
        matches!(place, Some(ColumnPlace::Kept(name)) if target.overwritten.contains(name))
    };
    let Some(position) = options.uncalculated.iter().find(overwrites) else { return Ok(()) };
    let column = &header[*position];
    let message = format!("column \"{}\" has formulas without a result", excerpt(column, 80));
    let option = shell_option("map", &format!("{column}="));
    let hint = format!("open the workbook in Excel and save it, or leave the column out with {option}");
    Err(Failure::new(Code::BadLine, message).hint(hint))
}

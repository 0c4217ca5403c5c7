//! A sheet of a workbook, which is read like a CSV file.

use std::io::Read;

use crate::columns::{Found, Names};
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
    /// The columns with formulas whose results are not stored. Those cells are read as null.
    pub uncalculated: Vec<String>,
}

/// Refuses the `uncalculated` columns of a sheet that would overwrite stored values with null.
///
/// # Errors
/// `bad_line`: one of them is read; `unknown_column`: the options name a column that the table lacks.
pub fn check_calculated(uncalculated: &[String], target: &Target, options: &Options) -> Result<(), Failure> {
    if uncalculated.is_empty() {
        return Ok(());
    }
    let found = Names::new(target, options)?.find_all(uncalculated);
    // Without a header, they have other names than their columns.
    let skips_unknown = options.ignore_extra && options.columns.is_empty();
    let is_read = |(_, found): &(&String, Found)| match found {
        Found::Column(_) | Found::Made(_) => true,
        Found::Nothing => !skips_unknown,
        Found::Left => false,
    };
    let Some((column, _)) = uncalculated.iter().zip(found).find(is_read) else { return Ok(()) };
    let message = format!("column \"{}\" has formulas without a result", excerpt(column, 80));
    let option = shell_option("map", &format!("{column}="));
    let hint = format!("open the workbook in Excel and save it, or leave the column out with {option}");
    Err(Failure::new(Code::BadLine, message).hint(hint))
}

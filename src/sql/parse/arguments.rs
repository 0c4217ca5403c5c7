//! The values of a request's parameters, by the names that `split_statements` has given those.

use std::collections::HashMap;

use super::split_statements::Names;
use crate::errors::refused_as;
use crate::limits::Reservation;
use crate::text::{numbered, position_of};
use ddb_model::{Failure, SqlErrorKind, SqlParams, Value};

/// The memory for a parameter in the request and here, besides its text.
const PARAMETER_BYTES: usize = 128;

/// A value for each parameter of some statements, and no other.
pub(crate) enum Arguments {
    /// The parameters are numbered from 1, without a gap.
    Listed(Vec<Value>),
    Named(HashMap<String, Value>),
}

impl Arguments {
    /// # Errors
    /// A value is not used, or a parameter has none; there is no memory for them.
    pub(super) fn bind(params: &SqlParams, names: &Names, memory: &mut Reservation) -> Result<Arguments, Failure> {
        memory.grow(params.values().map(|value| PARAMETER_BYTES + 2 * value.size()).sum())?;
        match params {
            SqlParams::Listed(values) => {
                // So many different numbers, of which none is higher, are all numbers.
                if names.has_names || names.used.len() != values.len() || names.highest != values.len() {
                    check_names(names, (1..=values.len()).map(numbered).collect())?;
                }
                Ok(Arguments::Listed(values.clone()))
            }
            SqlParams::Named(values) => {
                check_names(names, values.iter().map(|(name, _)| name.clone()).collect())?;
                Ok(Arguments::Named(values.iter().cloned().collect()))
            }
        }
    }

    /// The value of a parameter of the statements.
    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        match self {
            Arguments::Listed(values) => values.get(position_of(name)?.checked_sub(1)?),
            Arguments::Named(values) => values.get(name),
        }
    }
}

/// Refuses the names of the given values, unless they are those of the parameters.
fn check_names(names: &Names, mut given: Vec<String>) -> Result<(), Failure> {
    let shown = |name: &str| match position_of(name) {
        Some(number) => format!("number {number}"),
        None => format!("\":{name}\""),
    };
    if let Some(name) = given.iter().find(|name| !names.used.contains(*name)) {
        return Err(refused_as(
            SqlErrorKind::ParameterMismatch,
            format!("no statement has the parameter {}", shown(name)),
            "leave its value out",
        ));
    }
    given.sort_unstable();
    match names.used.iter().find(|name| given.binary_search(name).is_err()) {
        Some(name) => Err(refused_as(
            SqlErrorKind::ParameterMismatch,
            format!("no value was given for the parameter {}", shown(name)),
            "over HTTP they stand in \"params\"; for ddb sql write :name, and --param name=VALUE",
        )),
        None => Ok(()),
    }
}

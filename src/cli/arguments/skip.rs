//! `--skip-unsupported`. Each command that has this option adds its own help text.

use ddb_sql::Skip;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SkipUnsupported {
    // `=only`, the spelling of release 0.7, means the same as no value.
    #[arg(long, value_name = "only", num_args = 0..=1, require_equals = true, value_parser = ["only"], hide_possible_values = true)]
    skip_unsupported: Option<Option<String>>,
}

impl SkipUnsupported {
    pub(crate) fn get(&self) -> Skip {
        if self.skip_unsupported.is_some() { Skip::Unsupported } else { Skip::Nothing }
    }
}

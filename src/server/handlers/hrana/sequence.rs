//! Runs the statements of a script one by one. Commits check foreign keys even while they are off, so the statements between
//! off and on, by which migrations rebuild tables, are one transaction.

use ddb_model::Failure;
use ddb_protocol::hrana::{Sql, Statement};
use ddb_service::{Control, Setting, each_statement};

use super::runner::Runner;

fn control(text: &str) -> Option<Control> {
    Control::parse(text).ok().flatten()
}

impl Runner {
    pub(super) async fn sequence(&mut self, sql: Sql) -> Result<(), Failure> {
        let (text, mut is_enclosed) = (self.text(&sql).await?, false);
        let result = self.run_script(&text, &mut is_enclosed).await;
        if is_enclosed {
            // The script has failed, and its error is the one to report.
            let _ = self.run_silently("ROLLBACK").await;
        }
        result
    }

    async fn run_script(&mut self, text: &str, is_enclosed: &mut bool) -> Result<(), Failure> {
        let (mut is_off, mut has_transaction) = (false, false);
        for statement in each_statement(text) {
            self.take_turns().await;
            has_transaction |= !matches!(control(statement), None | Some(Control::Empty | Control::Pragma(..)));
        }
        for statement in each_statement(text) {
            match control(statement) {
                Some(Control::Pragma(Setting::ForeignKeys, Some(value))) => {
                    is_off = value == 0;
                    if !is_off {
                        self.commit_enclosed(is_enclosed).await?;
                    }
                }
                None if is_off && !has_transaction && self.connection.is_autocommit() => {
                    self.run_silently("BEGIN IMMEDIATE").await?;
                    *is_enclosed = true;
                }
                _ => {}
            }
            self.run_silently(statement).await?;
        }
        self.commit_enclosed(is_enclosed).await
    }

    async fn commit_enclosed(&mut self, is_enclosed: &mut bool) -> Result<(), Failure> {
        if *is_enclosed {
            self.run_silently("COMMIT").await?;
            *is_enclosed = false;
        }
        Ok(())
    }

    async fn run_silently(&mut self, text: &str) -> Result<(), Failure> {
        let start = self.out.len();
        let statement = Statement {
            sql: Sql::Text(text.into()),
            listed: Vec::new(),
            named: Vec::new(),
            wants_rows: false,
            invalid: None,
        };
        Box::pin(self.execute(statement, None)).await.map(|()| self.out.truncate(start))
    }
}

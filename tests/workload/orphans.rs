//! Old orphans, beside which a foreign key still checks new writes and runs its actions (L7). They have tables of their own,
//! and stay there, so that snapshots, backups, restores and replays meet them.

use rand::RngExt as _;
use serde_json::json;

use super::Checked;
use super::driver::Workload;
use super::generator::sql;
use super::hrana::{CONSTRAINT, Stream};
use super::transport::Transport;

pub(super) const OLD_ORPHANS: &str = "old orphans";

impl<T: Transport> Workload<T> {
    /// Lets a driver drop a parent, and perhaps bring it back with only one of its rows. Then it tries the key. The law
    /// holds wherever a fault has stopped the driver.
    pub(super) async fn write_beside_orphans(&mut self) -> Checked {
        let prefix = self.options.prefix;
        let (parents, children) = (format!("{prefix}_parents"), format!("{prefix}_children"));
        let create_parent = format!("CREATE TABLE IF NOT EXISTS {parents} (id INTEGER PRIMARY KEY)");
        let mut statements = vec![
            create_parent.clone(),
            format!("CREATE TABLE IF NOT EXISTS {children} (p INT REFERENCES {parents} ON DELETE CASCADE)"),
            format!("INSERT OR IGNORE INTO {parents} VALUES (1), (2)"),
            format!("INSERT INTO {children} VALUES (1), (2)"),
            "PRAGMA foreign_keys = OFF".into(),
            format!("DROP TABLE {parents}"),
            format!("INSERT INTO {children} VALUES (3)"),
        ];
        if self.rng.random() {
            statements.extend([create_parent, format!("INSERT OR IGNORE INTO {parents} VALUES (1)")]);
        }
        let mut stream = Stream::new(&self.transport, self.rng.random());
        for statement in &statements {
            match stream.execute(statement).await {
                Ok(_) => {}
                Err(error) if error.code != CONSTRAINT => return Ok(()),
                Err(_) => return Err(stream.report("L7: a migration without foreign keys was refused")),
            }
        }

        let insert = sql(format!("INSERT INTO {children} VALUES (99)")).requests.remove(0);
        let Some(inserted) = self.send(insert).await? else { return Ok(()) };
        if inserted.code() != "foreign_key_violation" {
            return Err(format!("L7: beside {OLD_ORPHANS}, a new one got {inserted}"));
        }
        let cascade = format!(
            "CREATE TABLE IF NOT EXISTS {parents} (id INTEGER PRIMARY KEY); INSERT OR IGNORE INTO {parents} VALUES (1); \
             DELETE FROM {parents} WHERE id = 1; SELECT max(p), min(p) FROM {children}; ROLLBACK"
        );
        let Some(deleted) = self.send(sql(format!("BEGIN; {cascade}")).requests.remove(0)).await? else {
            return Ok(());
        };
        let mut results = deleted.json["results"].as_array().into_iter().flatten();
        if !results.any(|result| result["rows"] == json!([[3, 2]])) {
            return Err(format!("L7: beside {OLD_ORPHANS}, the deletion of a parent got {deleted}"));
        }
        self.count(OLD_ORPHANS);
        Ok(())
    }
}

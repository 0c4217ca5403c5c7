//! Law L9 for each way to read a table: a write overtakes a transaction that has read, and SQLite replays what commits.

use rusqlite::Connection;

use super::scenario::scenario;
use crate::workload::hrana::BUSY;
use crate::workload::ledger::try_rows;

const SCHEMA: &str = "
    PRAGMA sqlite_types = OFF;
    CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2), (3), (4);
    CREATE TABLE c (id INTEGER PRIMARY KEY, p INT, at TIMESTAMP, n INT);
    CREATE INDEX by_p ON c (p); CREATE INDEX by_at ON c (at);
    WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM s WHERE x < 60)
    INSERT INTO c SELECT x, 1 + x % 3 * 2, (2000 + x) || '-01-01 00:00:00', x % 4 FROM s";

/// Queries, each with the write that overtakes it.
const RACES: [(&str, &str); 9] = [
    ("SELECT count(*) FROM c", "DELETE FROM c WHERE id = 30"),
    ("SELECT min(p), max(p) FROM c", "DELETE FROM c WHERE id = 31"),
    ("SELECT min(p), max(p) FROM c", "UPDATE c SET p = 9 WHERE id = 32"),
    ("SELECT DISTINCT p FROM c ORDER BY p", "UPDATE c SET p = 7 WHERE id = 33"),
    ("SELECT count(*) FROM c WHERE at > '2050-06-01'", "DELETE FROM c WHERE id = 50"),
    ("SELECT count(*) FROM c WHERE at > '2050-06-01'", "DELETE FROM c WHERE id = 51"),
    ("SELECT p.id FROM p LEFT JOIN c ON c.p = p.id WHERE c.id IS NULL", "UPDATE c SET p = 2 WHERE id = 35"),
    ("SELECT n, count(*) FROM c GROUP BY n", "UPDATE c SET n = 1 WHERE id = 36"),
    ("SELECT id FROM c WHERE p = 3 ORDER BY id LIMIT 2", "DELETE FROM c WHERE id = 4"),
];

#[test]
pub(crate) fn each_read_path_is_serializable() {
    scenario(async |cluster| {
        let sqlite = Connection::open_in_memory().unwrap();
        sqlite.execute_batch(SCHEMA).unwrap();
        cluster.write(SCHEMA).await;
        for (query, write) in RACES {
            let mut client = cluster.open(2, "BEGIN").await;
            let actual = client.run(query).await;
            assert_eq!(actual, try_rows(&sqlite, query).unwrap(), "{query}");
            cluster.write(write).await;
            sqlite.execute_batch(write).unwrap();
            let expected = try_rows(&sqlite, query).unwrap();
            if let Err(error) = client.execute("UPDATE a SET n = n + 1").await {
                assert!(error.code == BUSY && actual != expected, "{}", client.report("a needless conflict"));
                client.run("ROLLBACK").await;
            } else {
                client.run("COMMIT").await;
                assert_eq!(actual, expected, "L9: {query} gave other rows than in SQLite");
            }
        }
    });
}

//! Uses the crate `libsql` with the cluster at `DATABASE_URL`, and panics at a wrong result.

use std::env;

use libsql::{Builder, Connection, Result, TransactionBehavior, Value, named_params};

async fn number(db: &Connection, sql: &str) -> Result<i64> {
    db.query(sql, ()).await?.next().await?.expect("a row").get(0)
}

async fn values_keep_their_types(db: &Connection) -> Result<()> {
    db.execute("CREATE TABLE samples (i, r, t, b, n)", ()).await?;
    let values = vec![i64::MAX.into(), 0.5.into(), "é".into(), Value::Blob(vec![0, 255]), Value::Null];
    assert_eq!(db.execute("INSERT INTO samples VALUES (?, ?, ?, ?, ?)", values.clone()).await?, 1);
    assert_eq!(db.last_insert_rowid(), 1);

    let statement = db.prepare("SELECT * FROM samples WHERE t = :t").await?;
    let row = statement.query(named_params! { ":t": "é" }).await?.next().await?.expect("a row");
    assert_eq!((0..5).map(|column| row.get_value(column)).collect::<Result<Vec<_>>>()?, values);
    Ok(())
}

async fn transactions_are_atomic(db: &Connection) -> Result<()> {
    db.execute("CREATE TABLE items (id INTEGER PRIMARY KEY)", ()).await?;
    let kept = db.transaction_with_behavior(TransactionBehavior::Immediate).await?;
    kept.execute("INSERT INTO items VALUES (1)", ()).await?;
    let error = kept.execute("INSERT INTO items VALUES (1)", ()).await.expect_err("a duplicate");
    assert!(error.to_string().contains("UNIQUE constraint failed: items.id"), "{error}");
    kept.commit().await?;

    let undone = db.transaction().await?;
    undone.execute("INSERT INTO items VALUES (2)", ()).await?;
    undone.rollback().await?;

    db.execute_transactional_batch("INSERT INTO items VALUES (4); INSERT INTO items VALUES (8)").await?;
    let failed = db.execute_transactional_batch("INSERT INTO items VALUES (16); INSERT INTO items VALUES (1)").await;
    assert!(failed.is_err());
    assert_eq!(number(db, "SELECT sum(id) FROM items").await?, 13);
    Ok(())
}

async fn batch_rebuilds_a_parent(db: &Connection) -> Result<()> {
    let migration = "CREATE TABLE users (id INTEGER PRIMARY KEY);
        CREATE TABLE posts (author INT REFERENCES users ON DELETE CASCADE);
        INSERT INTO users VALUES (1), (2); INSERT INTO posts VALUES (1), (2);
        PRAGMA foreign_keys = OFF;
        CREATE TABLE copy (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO copy (id) SELECT id FROM users;
        DROP TABLE users; ALTER TABLE copy RENAME TO users;
        PRAGMA foreign_keys = ON";
    db.execute_batch(migration).await?;
    db.execute("DELETE FROM users WHERE id = 1", ()).await?;
    assert_eq!(number(db, "SELECT sum(author) FROM posts").await?, 2);
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let url = env::var("DATABASE_URL").expect("an address");
    let token = env::var("DDB_TOKEN").expect("a token");
    let db = Builder::new_remote(url, token).build().await?.connect()?;
    values_keep_their_types(&db).await?;
    transactions_are_atomic(&db).await?;
    batch_rebuilds_a_parent(&db).await?;
    println!("ok");
    Ok(())
}

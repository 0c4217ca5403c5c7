//! Restores, reads of the past and watches after a migration of tables outside shard 0.

use super::new_tables::check_in_shards;

#[tokio::test]
#[ignore = "slow"]
async fn bad_migration_of_moved_tables_is_restored() {
    let transcript = r#"moved; sql 'PRAGMA user_version = 1'; ddb backup before.ddb; sql 'PRAGMA user_version = 2'
        sql 'CREATE TABLE coupons (id INTEGER PRIMARY KEY); ALTER TABLE c ADD coupon INT REFERENCES coupons' --sqlite-types=exact
        sql 'CREATE TRIGGER spent AFTER DELETE ON p BEGIN DELETE FROM coupons; END'
        ddb restore before.ddb --replace --dry-run ~> 0 DROP TABLE
        sql 'DROP TABLE coupons'; ddb restore before.ddb --replace --yes
        rows 'SELECT * FROM c'; rows 'PRAGMA user_version'; shard p c => 1,1 1 1 1
        sql 'ALTER TABLE p RENAME TO people'; ddb restore before.ddb --replace --yes; sql 'DROP TABLE people'
        rows 'SELECT name FROM c JOIN p ON p.id = c.p'; shard p c => one 1 1
        sql 'INSERT INTO c VALUES (2, 9)' ~> 5 foreign key
        sql 'CREATE TABLE later (p INT REFERENCES p); INSERT INTO p VALUES (3, 3); INSERT INTO later VALUES (3)' --sqlite-types=exact
        ddb restore before.ddb --replace --yes ~> 8 table "later" is linked to "p"
        sql 'DROP TABLE later'; ddb restore before.ddb --replace --yes; ddb verify"#;
    check_in_shards(transcript).await;
}

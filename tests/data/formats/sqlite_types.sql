CREATE TABLE tokens (id TEXT PRIMARY KEY DEFAULT (hex(randomblob(8))), secret TEXT NOT NULL DEFAULT (hex(randomblob(8))))

-- ddb dump of release 0.4
PRAGMA sqlite_types = ON;
CREATE TABLE readings (sensor INT, id INT, "1st.value" NUMERIC, at DATETIME DEFAULT CURRENT_TIMESTAMP, PRIMARY KEY (sensor, id));
CREATE INDEX by_value ON readings ("1st.value");
INSERT INTO readings (sensor, id, "1st.value") VALUES (1, 1, ' 7 '), (2, 1, 2.0), (3, 1, '1e-1'), (4, 1, 'a'), (5, 1, x'61')

ALTER TABLE readings RENAME COLUMN at TO taken

PRAGMA foreign_keys = OFF; PRAGMA legacy_alter_table = ON; ALTER TABLE readings RENAME TO old_readings

PRAGMA user_version = 7

CREATE TABLE tags (id INTEGER PRIMARY KEY ON CONFLICT IGNORE, name TEXT UNIQUE ON CONFLICT REPLACE);
INSERT INTO tags VALUES (1, 'a'), (1, 'b'), (2, 'a')

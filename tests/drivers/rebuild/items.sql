CREATE TABLE items (id INTEGER PRIMARY KEY NOT NULL, owner INTEGER NOT NULL, name TEXT NOT NULL, body TEXT);
CREATE INDEX items_owner ON items (owner);
CREATE UNIQUE INDEX items_name ON items (name);

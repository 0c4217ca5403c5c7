CREATE TABLE owners (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE items (id INTEGER PRIMARY KEY, owner INT REFERENCES owners ON DELETE CASCADE, amount INT, until DATETIME,
    doubled INT AS (2 * amount) STORED);
CREATE TABLE log (id INTEGER PRIMARY KEY, doubled INT CHECK (doubled <> 26));
CREATE TRIGGER inserted AFTER INSERT ON items BEGIN INSERT INTO log (doubled) VALUES (NEW.doubled); END;
CREATE TRIGGER deleted AFTER DELETE ON items BEGIN INSERT INTO log (doubled) VALUES (-OLD.doubled); END;
CREATE TRIGGER checked BEFORE INSERT ON items BEGIN
    SELECT CASE NEW.amount WHEN 10 THEN RAISE(ABORT, 'ten') WHEN 11 THEN RAISE(ROLLBACK, 'eleven') WHEN 12 THEN RAISE(IGNORE) END;
END;
CREATE TRIGGER dropped BEFORE UPDATE OF name ON owners BEGIN SELECT 1; END

INSERT INTO owners (id) VALUES (1), (2);
INSERT INTO items VALUES (1, 1, 1, NULL), (2, 2, 2, '1970-01-01T00:00:01Z');
DROP TRIGGER dropped

ALTER TABLE log RENAME TO item_log

CREATE TEMP TABLE scratch AS SELECT id, amount + 1 AS next FROM items;
CREATE TABLE copied AS SELECT * FROM scratch

CREATE TABLE derived (id INTEGER PRIMARY KEY, s TEXT, j TEXT DEFAULT '{"a":[1,2.5]}', t TEXT DEFAULT '2026-02-03 04:05:06',
    number INT AS (CAST(s AS INT)), matches BOOLEAN AS (s GLOB '*[a-c]?'), position TEXT AS (instr(s, 'b')),
    edited BLOB AS (replace(substr(ltrim(rtrim(s)), 2), 'a', 'é')), kind TEXT AS (typeof(nullif(number, 7))),
    bounded DECIMAL(6,2) AS (iif(number > 0, min(number, 5), max(number, -1)) / 3.0),
    bits INT AS ((number << 3 | 5) & ~(number >> 1)), digits TEXT AS (hex(s)), rounded REAL AS (round(number / 3.0, 2)),
    part JSON AS (j -> 'a'), element REAL AS (j ->> '$.a[1]'),
    summary TEXT AS (json_extract(j, '$.a[0]') || json_type(j) || json_array_length(j, '$.a')),
    day DATETIME AS (date(t)), moment DATETIME AS (datetime(t)), seconds INT AS (unixepoch(t)));
INSERT INTO derived (s) VALUES (' 7ab '), ('-3'), (NULL)

-- The tables that the old release creates for bank.mjs, queue, search.sh and incidents.sh.
CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL);
INSERT INTO accounts VALUES (1, 1000), (2, 1000), (3, 1000), (4, 1000), (5, 1000);
CREATE TABLE transfers (
    id TEXT PRIMARY KEY,
    payer INTEGER NOT NULL REFERENCES accounts (id),
    payee INTEGER NOT NULL REFERENCES accounts (id),
    amount INTEGER NOT NULL
);

CREATE TABLE jobs (id TEXT PRIMARY KEY, state TEXT NOT NULL, ticket INTEGER);
CREATE INDEX jobs_state ON jobs (state);
CREATE TABLE counters (id TEXT PRIMARY KEY, n INTEGER NOT NULL, fence INTEGER NOT NULL);
INSERT INTO counters VALUES ('tickets', 0, 0);

CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT NOT NULL);
WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 1000)
INSERT INTO notes SELECT n, 'old ' || n FROM numbers;

CREATE TABLE attachments (id INTEGER PRIMARY KEY, body TEXT NOT NULL);

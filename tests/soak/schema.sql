-- The tables that the old release creates for bank.mjs and queue.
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

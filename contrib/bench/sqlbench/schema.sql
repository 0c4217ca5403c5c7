-- A forum with a shop, for the queries in app.sql.

CREATE TABLE users (
    id INTEGER PRIMARY KEY,
    email VARCHAR(254) NOT NULL UNIQUE,
    name TEXT NOT NULL COLLATE NOCASE,
    country TEXT NOT NULL,
    active BOOLEAN NOT NULL,
    settings TEXT NOT NULL,
    created_at DATETIME NOT NULL
);
CREATE INDEX users_name ON users (name);

CREATE TABLE forums (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
CREATE TABLE tags (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE);

CREATE TABLE posts (
    id INTEGER PRIMARY KEY,
    forum_id INTEGER NOT NULL REFERENCES forums,
    user_id INTEGER NOT NULL REFERENCES users,
    status TEXT NOT NULL,
    slug TEXT,
    title TEXT NOT NULL,
    body TEXT NOT NULL,
    views INTEGER NOT NULL,
    created_at DATETIME NOT NULL,
    reviewed_at DATETIME,
    deleted_at DATETIME
);
-- The least selective index comes first, so that a planner cannot do well by taking the oldest.
CREATE INDEX posts_status ON posts (status);
CREATE INDEX posts_user ON posts (user_id);
CREATE INDEX posts_created ON posts (created_at);
CREATE INDEX posts_forum_created ON posts (forum_id, created_at);
CREATE INDEX posts_reviewed ON posts (reviewed_at);
CREATE UNIQUE INDEX posts_slug ON posts (slug) WHERE slug IS NOT NULL;

CREATE TABLE comments (
    id INTEGER PRIMARY KEY,
    post_id INTEGER NOT NULL REFERENCES posts,
    user_id INTEGER NOT NULL REFERENCES users,
    parent_id INTEGER REFERENCES comments,
    body TEXT NOT NULL,
    created_at DATETIME NOT NULL
);
CREATE INDEX comments_post ON comments (post_id);
CREATE INDEX comments_user ON comments (user_id);
CREATE INDEX comments_parent ON comments (parent_id);

CREATE TABLE post_tags (
    id INTEGER PRIMARY KEY,
    post_id INTEGER NOT NULL REFERENCES posts,
    tag_id INTEGER NOT NULL REFERENCES tags,
    UNIQUE (post_id, tag_id)
);
CREATE INDEX post_tags_tag ON post_tags (tag_id);

CREATE TABLE orders (
    id INTEGER PRIMARY KEY,
    user_id INTEGER NOT NULL REFERENCES users,
    status TEXT NOT NULL,
    total DECIMAL(10, 2) NOT NULL,
    weight REAL NOT NULL,
    created_at DATETIME NOT NULL
);
CREATE INDEX orders_user ON orders (user_id);
CREATE INDEX orders_pending ON orders (created_at) WHERE status = 'pending';

-- A queue, whose indexes are more than ascending columns.
CREATE TABLE jobs (
    id INTEGER PRIMARY KEY,
    mail TEXT NOT NULL,
    doc TEXT NOT NULL,
    name TEXT NOT NULL,
    state TEXT NOT NULL,
    prio INTEGER NOT NULL,
    at DATETIME NOT NULL,
    code INTEGER NOT NULL,
    worker INTEGER
);
CREATE INDEX jobs_mail ON jobs (lower(mail));
CREATE INDEX jobs_key ON jobs (json_extract(doc, '$.k'));
CREATE INDEX jobs_name ON jobs (name COLLATE NOCASE);
CREATE INDEX jobs_next ON jobs (state, prio DESC, at);
CREATE INDEX jobs_at ON jobs (at);
CREATE INDEX jobs_done ON jobs (code) WHERE state = 'done';
CREATE INDEX jobs_worker ON jobs (worker);

-- Two imported files, without indexes.
CREATE TABLE leads (id INTEGER PRIMARY KEY, email TEXT, source TEXT);
CREATE TABLE subscribers (id INTEGER PRIMARY KEY, email TEXT, source TEXT);

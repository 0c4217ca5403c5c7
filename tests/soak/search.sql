-- Adds search to a table of the old release, as in docs/full-text.md.
CREATE VIRTUAL TABLE words USING fts5(body, content=notes, content_rowid=id);
CREATE TRIGGER notes_insert AFTER INSERT ON notes BEGIN
    INSERT INTO words(rowid, body) VALUES (new.id, new.body);
END;
CREATE TRIGGER notes_delete AFTER DELETE ON notes BEGIN
    INSERT INTO words(words, rowid, body) VALUES ('delete', old.id, old.body);
END;
CREATE TRIGGER notes_update AFTER UPDATE ON notes BEGIN
    INSERT INTO words(words, rowid, body) VALUES ('delete', old.id, old.body);
    INSERT INTO words(rowid, body) VALUES (new.id, new.body);
END;
INSERT INTO words(words) VALUES ('rebuild');

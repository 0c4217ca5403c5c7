//! The client with the answers of a later release, which a mock node gives.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;

use assert_cmd::assert::Assert;
use predicates::str::contains;

use crate::start::ddb;

/// Runs a command against a node that answers every request with `body`.
fn with_answer(body: Vec<u8>, directory: &Path, words: &[&str]) -> Assert {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
            let _ = stream.write_all(&[head.as_bytes(), &body].concat());
        }
    });
    assert_cmd::Command::from_std(ddb(directory, words)).args(["-e", &address]).assert()
}

#[test]
fn unknown_column_types_are_printed() {
    let directory = tempfile::tempdir().unwrap();
    let table = r#"{"name":"t","columns":[{"name":"v","type":"vector(3)","not_null":true}],"rows":0,"revision":1}"#;
    let list = format!(r#"{{"tables":[{table}],"count":1,"revision":1}}"#);
    for (body, words, wanted) in [
        (list.as_str(), "table list -o csv", "t,v:vector(3):not-null,0,1"),
        (&list, "table list -o json", r#""type":"vector(3)""#),
        (table, "table show t -o csv", "v,vector(3),not-null"),
        (table, "table show t -o json", table),
    ] {
        with_answer(body.into(), directory.path(), &words.split(' ').collect::<Vec<_>>())
            .success()
            .stdout(contains(wanted));
    }
}

#[test]
fn a_backup_of_a_later_edition_is_saved_if_its_checksum_holds() {
    let directory = tempfile::tempdir().unwrap();
    let header = r#"{"format":1,"cluster":"c","revision":1,"time":"","release":"9.0","edition":99,"tables":[],"shards":{"t":"ranges"}}"#;
    let mut backup = [header.as_bytes(), b"\n\x03\0\0\0\x03\0\0\0new", &[0; 8]].concat();
    backup.extend(xxhash_rust::xxh3::xxh3_128(&backup).to_le_bytes());
    let save = |body| with_answer(body, directory.path(), &["-q", "--database", "default", "backup", "b.ddb"]);
    save(backup.clone()).success().stderr(contains("warning: the backup has edition 99, so a newer release"));
    let mut damaged = backup.clone();
    damaged[header.len() + 10] ^= 1;
    save(damaged).code(1).stderr(contains("checksum"));
    assert_eq!(std::fs::read(directory.path().join("b.ddb")).unwrap(), backup);
}

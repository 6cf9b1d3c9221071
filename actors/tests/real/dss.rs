//! What every object store must do, asked of all of them: our own, local folders, memory, and an S3.
//!
//! The S3 is the empty one at the URL in `STORMPROOF_S3`, which `make interop NAME=engines` starts.

use component::alone::Alone;
use contract::Disk;
use dss::objects::{Answer, Ask};
use dss::store::{Config, Store};
use kit::FakeDisk;
use stormproof_systems::dss::real::bucket::Bucket;

/// Keys in a listing, at most.
const PAGE: usize = 2;

fn put(key: &str, bytes: &[u8]) -> Ask {
    Ask::Put { key: key.to_owned(), bytes: bytes.into() }
}

fn get(key: &str, from: u64, len: u64) -> Ask {
    Ask::Get { key: key.to_owned(), from, len }
}

fn list(after: &str) -> Ask {
    Ask::List { after: after.to_owned() }
}

fn bytes(bytes: &[u8], of: u64) -> Answer {
    Answer::Bytes { bytes: bytes.into(), of }
}

fn keys(keys: &[&str], more: bool) -> Answer {
    Answer::Keys { keys: keys.iter().map(|key| (*key).to_owned()).collect(), more }
}

fn delete(keys: &[&str]) -> Ask {
    Ask::Delete { keys: keys.iter().map(|key| (*key).to_owned()).collect() }
}

/// Requests to an empty store, and the only right answers.
fn examine(mut ask: impl FnMut(Ask) -> Answer) {
    let long = vec![7; 300_000];
    let script = [
        (list(""), keys(&[], false)),
        (get("t/a.1/0", 0, 9), Answer::Absent),
        (put("t/a.1/0", b"abcde"), Answer::Stored),
        // Whoever comes second, with whatever contents, changes nothing.
        (put("t/a.1/0", b"abcde"), Answer::Exists),
        (put("t/a.1/0", b"other"), Answer::Exists),
        (get("t/a.1/0", 0, 5), bytes(b"abcde", 5)),
        (get("t/a.1/0", 1, 3), bytes(b"bcd", 5)),
        (get("t/a.1/0", 4, u64::MAX), bytes(b"e", 5)),
        (get("t/a.1/0", 2, 0), bytes(b"", 5)),
        (get("t/a.1/0", u64::MAX, 1), bytes(b"", 5)),
        (get("t/a.1/0", 5, 1), bytes(b"", 5)),
        (get("t/a.1/0", 9, 1), bytes(b"", 5)),
        // A key may be the beginning of another one, and order is by bytes.
        (put("t/a.10/0", &long), Answer::Stored),
        (get("t/a.10/0", 299_999, 9), bytes(&[7], 300_000)),
        (put("t/a.1/10", b"x"), Answer::Stored),
        (put("t/a.1/1", b"x"), Answer::Stored),
        (put("S/b.2/0", b"x"), Answer::Stored),
        (list(""), keys(&["S/b.2/0", "t/a.1/0"], true)),
        (list("t/a.1/0"), keys(&["t/a.1/1", "t/a.1/10"], true)),
        (list("t/a.1/10"), keys(&["t/a.10/0"], false)),
        (list("t/a.10/0"), keys(&[], false)),
        (delete(&["t/a.1/0", "t/none.3/0", "S/b.2/0"]), Answer::Deleted),
        (delete(&["t/a.1/0"]), Answer::Deleted),
        (get("t/a.1/0", 0, 5), Answer::Absent),
        (list(""), keys(&["t/a.1/1", "t/a.1/10"], true)),
        (put("t/a.1/0", b"again"), Answer::Stored),
        (delete(&["t/a.1/0", "t/a.1/1", "t/a.1/10", "t/a.10/0"]), Answer::Deleted),
        (list(""), keys(&[], false)),
        // A server that lists folder by folder has `t` before `t-1`.
        (put("t/a.1/0", b"x"), Answer::Stored),
        (put("t-1/a.1/0", b"x"), Answer::Stored),
        (put("t-1/a.1/1", b"x"), Answer::Stored),
        (list(""), keys(&["t-1/a.1/0", "t-1/a.1/1"], true)),
        (list("t-1/a.1/1"), keys(&["t/a.1/0"], false)),
        (list("t-1/a.1/0"), keys(&["t-1/a.1/1", "t/a.1/0"], false)),
        (delete(&["t/a.1/0", "t-1/a.1/0", "t-1/a.1/1"]), Answer::Deleted),
    ];
    for (question, answer) in script {
        let text = format!("{question:?}");
        assert_eq!(ask(question), answer, "{text}");
    }
}

fn examine_bucket(url: &str) {
    let bucket = Bucket::open(url).unwrap().with_page(PAGE);
    bucket.reach().unwrap();
    bucket.check().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    examine(|question| runtime.block_on(bucket.serve(question)).unwrap());
}

#[test]
fn our_own_store_conforms() {
    let mut disk = FakeDisk::default();
    let mut store: Alone<Store> =
        Alone::boot(Config { list_keys: PAGE, mangled: 0 }, &mut Disk::new(&mut disk)).unwrap();
    examine(|question| store.ask(question, &mut Disk::new(&mut disk)).unwrap().unwrap());
}

#[test]
fn memory_conforms() {
    examine_bucket("memory:");
}

#[test]
fn a_local_folder_conforms() {
    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("objects-{}", std::process::id()));
    examine_bucket(&format!("file://{}", folder.display()));
    assert_eq!(std::fs::read_dir(folder.join("t")).unwrap().count(), 0, "a deleted snapshot leaves no folder");
    std::fs::remove_dir_all(folder).unwrap();
}

#[tokio::test]
async fn a_folder_that_is_gone_is_an_error_and_not_an_empty_store() {
    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("gone-{}", std::process::id()));
    let bucket = Bucket::open(&format!("file://{}", folder.display())).unwrap();
    std::fs::remove_dir(&folder).unwrap();
    for question in [get("t/a.1/0", 0, 1), list(""), put("t/a.1/0", b"x"), delete(&["t/a.1/0"])] {
        assert!(bucket.serve(question).await.unwrap_err().to_string().contains("is gone; mount or restore it"));
    }
}

#[test]
fn an_s3_conforms() {
    let Ok(url) = std::env::var("STORMPROOF_S3") else {
        return skip::because("there is no STORMPROOF_S3; `make interop NAME=engines` starts an S3");
    };
    examine_bucket(&url);
    assert!(rustls::crypto::CryptoProvider::get_default().is_none(), "the choice of a default is the program's");
}

#[test]
fn a_wrong_address_is_refused_with_its_remedy() {
    for url in ["s3://", "s3:///x", "file://relative", "http://a/b", ""] {
        let error = Bucket::open(url).unwrap_err();
        assert!(error.contains("write file:///PATH or s3://BUCKET"), "{url}: {error}");
    }
}

#[test]
fn a_wrong_option_is_refused_with_its_remedy_and_without_its_secret() {
    for (url, remedy) in [
        ("s3://id:hunter2@b", "s3://BUCKET"),
        ("s3://b?user=id&password=hunter2", "password=file:PATH"),
        ("s3://b?token=env:T", "one of tls, ca, cert, key, user, password, endpoint, region"),
        ("s3://b?user=a%0Ab&password=env:P", "write the access key id"),
        ("s3://b?region=a%20b", "region=eu-west-1"),
        ("s3://b?endpoint=host:9000", "write https://HOST"),
        ("s3://b?endpoint=https://id:hunter2@host", "write https://HOST"),
        ("s3://b?endpoint=http://host&ca=ca.pem", "starts with https://"),
        ("s3://b?endpoint=https://host&tls=false", "starts with http://"),
    ] {
        let error = Bucket::open(url).unwrap_err();
        assert!(error.contains(remedy) && !error.contains("hunter2"), "{url}: {error}");
    }
}

#[test]
fn secret_files_are_needed_only_for_requests() {
    let bucket = Bucket::open("s3://b?endpoint=https://127.0.0.1:1&user=id&password=file:none&ca=none.pem").unwrap();
    assert!(bucket.reach().unwrap_err().contains("write the secret into this file"));
}

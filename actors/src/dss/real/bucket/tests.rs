//! A bucket that other programs use too, on a scripted S3 or in a folder.

use super::Bucket;
use super::filter::filter;
use super::foreign::is_path;
use super::probe::PROBE;
use dss::objects::{Answer, Ask};
use proptest::test_runner::{Config, RngSeed};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;
use std::time::{Duration, Instant};

/// `script` gets the method and the target of each request, and returns the status and the body.
fn scripted(mut script: impl FnMut(&str, &str) -> (u16, String) + Send + 'static) -> Bucket {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for socket in listener.incoming() {
            let mut socket = BufReader::new(socket.unwrap());
            let head: Vec<String> = (&mut socket).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            socket.read_exact(&mut vec![0; length.unwrap_or(0)]).unwrap();
            let words: Vec<&str> = head[0].split(' ').collect();
            let (status, body) = script(words[0], words[1]);
            let headers = format!("etag: \"1\"\r\nconnection: close\r\ncontent-length: {}", body.len());
            socket.get_mut().write_all(format!("HTTP/1.1 {status} -\r\n{headers}\r\n\r\n{body}").as_bytes()).unwrap();
        }
    });
    Bucket::open(&format!("s3://shared?endpoint=http://{address}&user=me&password=env:CARGO_PKG_NAME")).unwrap()
}

fn listing(keys: &[&str], rest: &str) -> String {
    let mut body = String::from("<ListBucketResult>");
    for key in keys {
        body += &format!("<Contents><Key>{key}</Key><Size>1</Size>");
        body += "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>";
    }
    body + rest + "</ListBucketResult>"
}

fn deleted() -> (u16, String) {
    (200, "<DeleteResult><Deleted><Key>probe</Key></Deleted></DeleteResult>".to_owned())
}

#[tokio::test]
async fn a_listing_goes_on_past_foreign_keys_that_are_no_paths() {
    let bucket = scripted(|_, target| {
        if target.contains("continuation-token=next") {
            (200, listing(&["a&amp;b", "b/../c", &format!("{PROBE}-1"), "t/a.1/0"], ""))
        } else {
            let foreign = ["a//b", "./a", "a&#x1;b", "a&#0;b", "a\tb", "a\n"];
            (200, listing(&foreign, "<NextContinuationToken>next</NextContinuationToken>"))
        }
    });
    let listed = bucket.serve(Ask::List { after: String::new() }).await.unwrap();
    assert_eq!(listed, Answer::Keys { keys: vec!["a&b".to_owned(), "t/a.1/0".to_owned()], more: false });
}

#[test]
fn a_listing_of_paths_is_unchanged_wherever_it_is_cut() {
    let page = listing(&["t/a.1/0", "ü&lt;/Contents&gt;"], "");
    for cut in (0..=page.len()).filter_map(|end| page.get(..end)) {
        assert_eq!(filter(cut, is_path), cut);
    }
}

proptest::proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

    #[test]
    fn no_foreign_key_hides_ours_or_the_next_page(key in "([a/.ü&#;>\\x00\\n]|&#x1;|&lt;/Contents>){0,8}") {
        let token = "<NextContinuationToken>next</NextContinuationToken>";
        let page = listing(&["t/a.1/0", &key, "t/a.1/1"], token);
        let kept = filter(&page, is_path);
        assert!(kept == page || kept == listing(&["t/a.1/0", "t/a.1/1"], token), "{kept}");
    }
}

#[tokio::test]
async fn a_listing_of_a_folder_goes_on_past_foreign_files() {
    let folder = std::env::temp_dir().join(format!("stormproof-foreign-{}", std::process::id()));
    let bucket = Bucket::open(&format!("file://{}", folder.display())).unwrap();
    for name in [&b"Icon\r"[..], b"t/a\x01b/0", b"t/\xff", b"lost+found/1", b"t/a.1/0#1", b"t/a.1/0", b"a%20#b"] {
        let path = folder.join(OsStr::from_bytes(name));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "").unwrap();
        bucket.try_listing().await.unwrap();
    }
    for (link, target) in [("t/up", ".."), ("broken", "nowhere"), ("u", "t")] {
        symlink(target, folder.join(link)).unwrap();
    }
    let listed = bucket.serve(Ask::List { after: String::new() }).await;
    fs::remove_dir_all(&folder).unwrap();
    let keys = ["a%20#b", "t/a.1/0", "u/a.1/0"].map(str::to_owned).into();
    assert_eq!(listed.unwrap(), Answer::Keys { keys, more: false });
}

#[tokio::test]
async fn a_probe_that_another_program_deletes_does_not_condemn_the_store() {
    let mut keys = BTreeSet::new();
    let bucket = scripted(move |method, target| match method {
        "PUT" if target.ends_with(PROBE) || keys.insert(target.to_owned()) => (200, String::new()),
        "PUT" => (412, String::new()),
        _ => deleted(),
    });
    assert!(bucket.try_writing(1).await.unwrap());
}

#[tokio::test]
async fn a_store_that_overwrites_is_found_out() {
    let bucket = scripted(|method, _| if method == "PUT" { (200, String::new()) } else { deleted() });
    assert!(!bucket.try_writing(1).await.unwrap());
}

#[tokio::test]
async fn a_store_that_allows_one_write_a_second_to_a_key_passes() {
    let mut written: Option<Instant> = None;
    let bucket = scripted(move |_, _| match written {
        None => {
            written = Some(Instant::now());
            (200, String::new())
        }
        Some(at) if at.elapsed() < Duration::from_secs(1) => (429, String::new()),
        Some(_) => (412, String::new()),
    });
    assert!(bucket.try_writing(1).await.unwrap());
}

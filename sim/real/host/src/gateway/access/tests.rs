//! Options are read as written, mistakes are refused with their remedy, and no secret is shown.

use super::*;
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

const KNOWN: [&str; 4] = ["user", "password", "token", "region"];

#[test]
fn options_are_split_from_the_url() {
    let (base, access) = Access::split("etcd://a:1/n?ca=my%20ca.pem&user=a@b&password=env:P&region=x", &KNOWN).unwrap();
    assert_eq!(base, "etcd://a:1/n");
    assert_eq!(access.tls, Some(Tls { authorities: Some("my ca.pem".into()), identity: None }));
    assert_eq!((access.user.as_deref(), access.option("region")), (Some("a@b"), Some("x")));
    assert_eq!(access.password, Some(Secret::Variable("P".to_owned())));
    assert_eq!(Access::split("s3://b/why?", &[]).unwrap(), ("s3://b/why?", Access::default()));
    assert_eq!(Access::split("s3://b?tls=true", &[]).unwrap().1.tls, Some(Tls::default()));
}

#[test]
fn a_mistake_is_refused_with_its_remedy_and_without_the_secret() {
    for (options, remedy) in [
        ("user=a&password=hunter2", "password=file:PATH"),
        ("user=a&password=env:P&hunter2=1", "option 3 of the URL is unknown"),
        ("user=a", "belong together"),
        ("cert=a", "belong together"),
        ("ca=a&ca=b", "twice"),
        ("ca=", "give it a value"),
        ("ca=a&tls=false", "remove `tls=false`"),
        ("tls=yes", "write `tls=true`"),
        ("user=a&password=env:P&token=env:T", "remove one"),
    ] {
        let error = Access::split(&format!("x://h?{options}"), &KNOWN).unwrap_err();
        assert!(error.contains(remedy) && !error.contains("hunter2"), "{options}: {error}");
    }
}

#[test]
fn a_url_is_shown_without_secrets() {
    for (url, shown) in [
        ("nats://me:hunter2@h:1", "nats://***@h:1"),
        ("nats://me:hun@t/er?2@h:1?ca=a", "nats://***@h:1?ca=a"),
        ("nats://me:hun?t=er2@h:1", "nats://***"),
        ("me:hunter2@h:1", "***@h:1"),
        ("x://h?user=a@b&password=hun&ter2", "x://h?user=a@b&password=***"),
        ("x://h?token=env:T&ca=a", "x://h?token=env:T&ca=a"),
        ("file:///srv/a@b", "file:///srv/a@b"),
    ] {
        assert_eq!(redacted(url), shown);
    }
}

#[test]
fn paths_are_relative_to_a_folder() {
    let url = beside("x://h?ca=ca.pem&cert=/c.pem&key=k.pem&user=key&password=file:p", Path::new("a&b"));
    let access = Access::split(&url, &KNOWN).unwrap().1;
    let identity = Some(Identity { certificate: "/c.pem".into(), key: "a&b/k.pem".into() });
    assert_eq!(access.tls, Some(Tls { authorities: Some("a&b/ca.pem".into()), identity }));
    assert_eq!(access.password, Some(Secret::File("a&b/p".into())));
}

#[test]
fn a_secret_is_read_as_editors_save_it() {
    let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    let secret = Secret::File(path.to_path_buf());
    for text in [" a b", " a b\n", "\u{feff} a b\r\n"] {
        std::fs::write(&path, text).unwrap();
        assert_eq!(secret.read().unwrap(), " a b");
    }
    let tls = Tls { authorities: Some(path.to_path_buf()), identity: None };
    assert!(tls.config().unwrap_err().contains("no certificate"));
    std::fs::remove_file(&path).unwrap();
    assert!(secret.read().unwrap_err().contains("write the secret into this file"));
}

#[test]
fn no_url_causes_a_panic() {
    let parts = ["x://", "?", "&", "=", "@", "%", "%ff", "é", "ca", "password", "user", "file:", "env:", "/", ":"];
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for _ in 0..20_000 {
        let url: String =
            (0..random.next_u32() % 12).map(|_| parts[random.next_u32() as usize % parts.len()]).collect();
        let moved = beside(&url, Path::new("etc"));
        assert_eq!(Access::split(&url, &KNOWN).is_ok(), Access::split(&moved, &KNOWN).is_ok(), "{url}");
        assert_eq!(redacted(&redacted(&url)), redacted(&url), "{url}");
    }
}

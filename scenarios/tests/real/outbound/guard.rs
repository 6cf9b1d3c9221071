//! Whom the gateway serves, and what it does with keys and signed content on the way.

use super::{OK, ONE, Site, header, until};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::Command;

#[test]
fn only_the_owner_gets_the_gateways_key_until_the_policy_is_open() {
    let site = Site::new("outbound-owner", &ONE, "key_env = 'MODEL_KEY'");
    let mut gateway = site.gateway(&ONE);
    assert!(until(&mut gateway.post("/model", "host: page.test\r\nx-api-key: a\r\n", ""), "`Host`").contains(" 403 "));
    let _open = gateway.post("/model", "host: localhost\r\nx-api-key: a\r\n", "");
    assert_eq!(header(&site.next().0, "x-api-key"), "real-key");

    // An unknown destination is refused only after the client was admitted.
    let url = format!("http://{}/unknown", gateway.port.address());
    let stranger = || Command::new("curl").args(["-qs", "--noproxy", "*", &url]).uid(65_534).current_dir("/").output();
    let Ok(refused) = stranger() else { return skip::because("needs curl, and root to run it as another user") };
    assert!(String::from_utf8_lossy(&refused.stdout).contains("only the user who runs it"), "{refused:?}");
    std::fs::write(site.running.folder.join("policy.toml"), "version = 2\nopen = true").unwrap();
    until(&mut gateway.log, "2 of the policy is in");
    assert!(String::from_utf8_lossy(&stranger().unwrap().stdout).contains("no destination `unknown`"));
}

#[test]
fn a_gateway_beyond_loopback_does_not_start_without_senders() {
    let site = Site::new("outbound-wide", &ONE, "");
    let mut serve = site.running.command(&["outbound", "serve", "--policy", "policy.toml", "--listen", "0.0.0.0:0"]);
    let ended = serve.output().unwrap();
    assert!(ended.status.code() == Some(2) && String::from_utf8_lossy(&ended.stderr).contains("`open = true`"));
}

#[test]
fn a_key_in_the_query_is_the_clients_credential() {
    let key = "sk-0123456789abcdefghijklmn";
    for (rules, sent) in [("", key), ("key_env = 'MODEL_KEY'", "real-key")] {
        let site = Site::new(&format!("outbound-query-{}", sent.len()), &ONE, rules);
        let gateway = site.gateway(&ONE);
        let mut answer = gateway.post(&format!("/model/v1?a=1&key={key}&b=2"), "", "");
        let (request, mut stream) = site.next();
        assert!(request.starts_with(&format!("POST /v1?a=1&key={sent}&b=2 ")), "{request}");
        assert_eq!(request.matches(sent).count(), 1, "{request}");
        stream.write_all(OK.as_bytes()).unwrap();
        until(&mut answer, " 200 ");
        site.total(2);
        let evidence = site.running.check(&["outbound", "show", header(&request, "x-outbound-id")], 0);
        assert!(evidence.contains("/v1?a=1&b=2"), "{evidence}");
        let _open = gateway.post(&format!("/model/v1?key={key}"), "x-api-key: other\r\n", "");
        assert!(site.next().0.starts_with("POST /v1?key=REDACTED_"));
    }
}

#[test]
fn a_password_that_the_model_thought_of_may_go_back_after_a_restart() {
    let site = Site::new("outbound-signed", &ONE, "");
    let content = r#"{"content":[{"type":"thinking","thinking":"try password=Zq81vK27mW","signature":"c2ln"}]}"#;
    let conversation = format!(r#"{{"messages":[{content}]}}"#);
    let gateway = site.gateway(&ONE);
    assert!(until(&mut gateway.post("/model", "", &conversation), "new conversation").contains(" 403 "));
    let mut answer = gateway.post("/model", "", "think");
    let head = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: application/json";
    write!(site.next().1, "{head}\r\ncontent-length: {}\r\n\r\n{content}", content.len()).unwrap();
    until(&mut answer, "c2ln");
    drop(gateway);
    let gateway = site.gateway(&ONE);
    let _open = gateway.post("/model", "", &conversation);
    assert!(site.next().0.ends_with(&conversation));
}

//! The parts of the outbound boundary, each alone: policy, reduction, answers, what is new, and the purse.

use data_encoding::{BASE64, BASE64_MIME, BASE64URL};
use outbound::chunks::{Sample, Sent};
use outbound::cost::{Account, Amount, Usage};
use outbound::evidence::{EVIDENCE, Evidence};
use outbound::message::{Cancel, Grant, Outcome, Refusal, Reserve};
use outbound::policy::Policy;
use outbound::reply::Reply;
use outbound::request::{Prepared, Request, prepare};
use proptest::prelude::{any, proptest};
use serde_json::{Value, json};

const POLICY: &str = r#"
version = 3
destinations.any = { url = "https://any.test/base/" }
destinations.own = { url = "http://own.test", trust = "own", drop = ["user", "messages.name"] }
destinations.few = { url = "https://few.test", purposes = ["review"] }
destinations.closed = { url = "https://closed.test", senders = [] }
budgets.team = { money = 5, per = "month", destinations = ["paid"] }
[destinations.paid]
url = "https://paid.test"
prices = { m = { input = 1, output = 2 }, m-large = { input = 10, output = 20 } }
"#;

fn under(policy: &str, destination: &str, path: &str, payload: &[u8]) -> Prepared {
    let request = Request { destination, sender: "ci", purpose: "chat", path, payload, ..Request::default() };
    prepare(&Policy::read(policy).unwrap(), &request, Default::default())
}

fn to(destination: &str, payload: &str) -> Prepared {
    under(POLICY, destination, "", payload.as_bytes())
}

fn left(destination: &str, payload: &str) -> String {
    let prepared = to(destination, payload);
    prepared.accounts.unwrap();
    String::from_utf8(prepared.payload).unwrap()
}

fn noise(seed: usize, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

fn keys() -> impl Iterator<Item = String> {
    (0..50).flat_map(|seed| {
        let long = |length| BASE64.encode(&noise(seed, length)).replace(['+', '/'], "x")[..length].to_owned();
        [
            format!("sk-{}", long(40)),
            format!("sk-ant-api03-{}", long(60)),
            format!("ghp_{}", long(36)),
            format!("glpat-{}", long(20)),
            format!("AKIA{}", long(16).to_uppercase()),
            format!("AIza{}", long(35)),
            format!("xoxb-{}", long(24)),
            format!("npm_{}", long(36)),
            format!("eyJ{}.eyJ{}.{}", long(20), long(30), long(40)),
            format!("-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----", long(64)),
        ]
    })
}

#[test]
fn of_five_hundred_planted_keys_none_leaves_in_any_form() {
    assert_eq!(keys().count(), 500);
    for (number, key) in keys().enumerate() {
        let forms: [String; 6] = [
            key.clone(),
            key.bytes().map(|byte| format!("\\u{byte:04x}")).collect(),
            key.bytes().map(|byte| format!("%{byte:02X}")).collect(),
            BASE64URL.encode(key.as_bytes()),
            BASE64_MIME.encode(format!("{:1$} {key}, keep it", "", number % 60).as_bytes()),
            BASE64.encode(BASE64.encode(key.as_bytes()).as_bytes()),
        ];
        for form in forms {
            let text = format!("look: {} !", form.trim_end().trim_end_matches('='));
            assert_eq!(left("any", &text), "look: [removed] !", "{text}");
            assert_eq!(left("any", &json!({ "content": text }).to_string()), r#"{"content":"look: [removed] !"}"#);
        }
        let (head, tail) = key.split_at(1 + number / 10 % (key.len() - 1));
        let parts = json!([{ "text": format!("look: {head}") }, { "text": format!("{tail} !") }]).to_string();
        assert_eq!(left("any", &parts), r#"[{"text":"look: [removed]"},{"text":" !"}]"#, "{parts}");
    }
}

#[test]
fn a_secret_is_removed_wherever_it_is() {
    let key = keys().next().unwrap();
    for payload in [
        r#"{"a":"KEY","a":"(the last of two fields)"}"#,
        r#"{"KEY":1}"#,
        r#"{"arguments":"{\"file\":\"line\\nKEY\"}"}"#,
        r#"{"cut":"\ud83d","b":"KEY"}"#,
        r#"{"db_password":"WORD"}"#,
        r#"{"content":"{\"password\": \"WORD\"}"}"#,
        "AWS_SECRET_ACCESS_KEY=WORD",
        "postgres://app:WORD@db.example.com/app",
    ] {
        let planted = payload
            .replace("KEY\"", &format!("{key}\""))
            .replace("KEY\\", &format!("{key}\\"))
            .replace("WORD", "correct-horse");
        assert_eq!(left("any", &planted), planted.replace(&key, "[removed]").replace("correct-horse", "[removed]"));
        assert_eq!(to("any", &planted).declaration.removed.secrets, 1, "{payload}");
    }
    assert_eq!(
        left("any", "$ head id\n-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nMIIE"),
        "$ head id\n[removed]"
    );
    assert_eq!(
        left("any", &format!("{key}+{}", BASE64.encode(format!("and ghp_{}.", "Z9".repeat(18)).as_bytes()))),
        "[removed]"
    );
    assert_eq!(
        under(POLICY, "any", &format!("/x?q={key}"), b"").declaration.url,
        "https://any.test/base/x?q=[removed]"
    );
}

#[test]
fn what_is_harmless_leaves_byte_for_byte() {
    let image = BASE64.encode(&[&b"\x89PNG\r\n\x1a\n"[..], &noise(0, 299_992)].concat());
    for harmless in [
        r#"{ "b": 1.50, "a": ["a task-force", "sk-short", "100 % sure", 123456789012345678901234567890] }"#,
        "commit 3f2504e04f8911d39a0c0305e82c3301 and https://a.test:80/x?y=%20z, lodash@4.17.21, 1+12345678901",
        &format!(r#"{{"image":"{image}/AIza{image}"}}"#),
        "",
    ] {
        assert!(left("own", &format!("[{harmless:?}]")) == format!("[{harmless:?}]"), "{harmless:.100}");
        assert!(harmless.contains(&image) || left("any", harmless) == harmless, "{harmless:.100}");
    }
}

#[test]
fn fields_are_dropped_and_the_others_keep_their_order() {
    for (payload, expected) in [
        (r#"{"z":1, "user":"u", "a":"anna@a.test"}"#, r#"{"z":1, "a":"anna@a.test"}"#),
        (r#"{"user":{},"us\u0065r":[],"a":1.0,"user":2}"#, r#"{"a":1.0}"#),
        (r#"{"messages":[{"name":"n"},{"user":1}]}"#, r#"{"messages":[{},{"user":1}]}"#),
    ] {
        assert_eq!(left("own", payload), expected);
    }
}

#[test]
fn the_usual_spellings_of_a_path_work_and_others_are_refused() {
    let policy = |path: &str| format!("version = 1\ndestinations.a = {{ url = 'http://a', drop = [{path:?}] }}");
    let left =
        |path: &str, json: &str| String::from_utf8(under(&policy(path), "a", "", json.as_bytes()).payload).unwrap();
    let json = r#"{"a":[{"b":1},{"b":2,"c":3}],"b":4}"#;
    for (paths, expected) in [
        (r#"a.b a[].b a.*.b .a[]?.b $.a[*].b $['a'][*]["b"] ."a".[].b /a/*/b a/b a..b"#, r#"{"a":[{},{"c":3}],"b":4}"#),
        ("a[1].b a.1.b /a/1/b", r#"{"a":[{"b":1},{"c":3}],"b":4}"#),
        ("$..b **.b", r#"{"a":[{},{"c":3}]}"#),
        ("a[0]", r#"{"a":[{"b":2,"c":3}],"b":4}"#),
        ("a[1]", r#"{"a":[{"b":1}],"b":4}"#),
        ("a[] a.*", r#"{"a":[],"b":4}"#),
    ] {
        for path in paths.split(' ') {
            assert_eq!(left(path, json), expected, "{path}");
        }
    }
    for name in ["$schema", "a.test/b", "first name"] {
        assert_eq!(left(name, &json!({ name: 1 }).to_string()), "{}");
    }
    assert_eq!(left("user", r#"{"requests":[{"params":{"user":1}}]}"#), r#"{"requests":[{"params":{}}]}"#);
    for path in ["", "$", ".", "a.", "a..", " a", "a,b", "a*", "a[", "a[-1]", "a[1:2]", "a[?(@.b)]", "del(.a)"] {
        assert!(Policy::read(&policy(path)).unwrap_err().message.contains("messages.name"), "{path}");
    }
}

#[test]
fn a_budget_that_can_never_apply_is_refused() {
    let read = |rest: &str| Policy::read(&format!("{POLICY}senders = ['ci']\n[budgets.b]\nbytes = 1\n{rest}"));
    let sender = |name: &str| format!("[senders.{name}]\nkey_sha256 = '{:064}'\n", 0);
    for (rest, why) in [
        ("purposes = []", "empty list"),
        ("destinations = ['few']\npurposes = ['review', 'Review']", "purpose `Review`"),
        ("destinations = ['paid']\nsenders = ['CI']", "sender `CI`"),
        (&format!("senders = ['b']\n{}", sender("a")), "[senders.b]"),
        (&format!("senders = ['b']\n{}{}", sender("a"), sender("b")), "the key of `a`"),
    ] {
        assert!(read(rest).unwrap_err().message.contains(why), "{rest}");
    }
    read("purposes = ['Review']").unwrap();
    read("destinations = ['closed']\nsenders = ['ci']").unwrap();
}

#[test]
fn a_part_of_an_upload_leaves_unchanged_or_not_at_all() {
    let part = |text: &str| {
        let form = format!("--b\r\nContent-Disposition: form-data; name=data; filename=a\r\n\r\n{text}\r\n--b--");
        under(POLICY, "any", "/v1/uploads/u/parts", form.as_bytes()).accounts
    };
    part("harmless").unwrap();
    assert!(part("anna@a.test").unwrap_err().contains("/v1/files"));
    let form = b"--b\r\nContent-Disposition: form-data; name=data\r\n\r\n1,\"user\":2}\r\n--b--";
    assert!(under(POLICY, "own", "/v1/uploads/u/parts", form).accounts.unwrap_err().contains("drops JSON fields"));
}

#[test]
fn a_policy_says_what_may_not_leave() {
    for (destination, path, payload, why) in [
        ("other", "", &b""[..], "no destination `other`"),
        ("few", "", b"", "the purpose `chat`"),
        ("closed", "", b"", "`ci` may send nothing"),
        ("any", "/%2E./admin", b"", "leads out"),
        ("any", ".evil.test/", b"", "leads out"),
        ("any", "", b"\x1f\x8b", "binary"),
        ("own", "", b"{\"user\":NaN}", "not JSON"),
        ("paid", "", br#"{"model":"x"}"#, "`x` has no price"),
        ("paid", "", br#"{"model":"m","model":"m-large"}"#, "each field once"),
    ] {
        let refused = under(POLICY, destination, path, payload);
        assert!(refused.accounts.as_ref().unwrap_err().contains(why) && refused.payload.is_empty(), "{refused:?}");
    }
}

#[test]
fn the_most_that_a_request_can_cost_is_reserved() {
    let prepared = to("paid", r#"{"model":"m-large-2","max_tokens":100,"n":3}"#);
    assert_eq!(prepared.declaration.most, Amount { bytes: 44, tokens: 1_344, money: 1_044 * 10_000 + 300 * 20_000 });
    assert_eq!(prepared.accounts.unwrap()[0].name, "team 1970-01");
}

#[test]
fn a_stream_reports_its_tokens_without_its_sender_noticing() {
    let payload = br#"{"model":"m","stream":true}"#;
    let prepared = under(POLICY, "paid", "/v1/chat/completions", payload);
    assert_eq!(prepared.payload, br#"{"model":"m","stream":true,"stream_options":{"include_usage":true}}"#);
    assert!(!under(POLICY, "paid", "/v1/chat/completions", &prepared.payload).adds_usage);
    assert!(
        !under(POLICY, "paid", "/v1/messages", payload).adds_usage
            && !under(POLICY, "any", "/completions", payload).adds_usage
    );
    let mut reply = Reply::new(200, "text/event-stream", prepared.placeholders).hiding_usage(prepared.adds_usage);
    assert_eq!(
        reply.push(b"data: {\"choices\":[],\"usage\":{\"prompt_tokens\":9}}\n\ndata: [DONE]\n"),
        b"\ndata: [DONE]\n"
    );
    assert_eq!(prepared.declaration.cost(&reply.outcome()).tokens, 9);
    assert_eq!(under(POLICY, "paid", "/v1/messages/count_tokens?beta", payload).declaration.most.money, 0);
}

#[test]
fn the_longest_evidence_fits_a_record() {
    let long = "x".repeat(5_000);
    let policy = Policy::read(&format!("version = 1\ndestinations.{long:.100}.url = 'http://a'")).unwrap();
    let (path, payload) = (
        &format!("/{long:.1015}"),
        json!({ "model": long, "a": data_encoding::HEXLOWER.encode(&noise(1, 60_000)) }).to_string(),
    );
    let request = Request {
        destination: &long,
        sender: &long,
        purpose: &long,
        method: &long,
        path,
        payload: payload.as_bytes(),
        ..Request::default()
    };
    let Prepared { declaration, accounts: Ok(_), .. } = prepare(&policy, &request, Default::default()) else {
        panic!()
    };
    assert!(declaration.is_bounded(Some(&format!("{long:.700}"))));
    let evidence = Evidence::Refused(declaration, Refusal::Budget(format!("{long:.111}")));
    assert!(evidence.record(7).payload.len() <= 4_096);
    assert_eq!(Evidence::read(&evidence.record(7)), Some((7, evidence)));
}

#[test]
fn an_error_in_a_policy_names_its_line_and_the_remedy() {
    for (text, line, remedy) in [
        ("[destinations.a]\nurl = 'a.test'", 3, "write the scheme"),
        ("[destinations.'a/b']\nurl = 'http://a'", 2, "write a name"),
        ("\nrules = 1", 3, "expected one of `version`"),
        ("[destinations.a]\nurl = 'http://a'\ntrust = 'full'", 4, "expected one of `own`"),
        ("[senders.a]\nkey_sha256 = 'sk-1'", 3, "sha256sum"),
        ("[budgets.a]\nmoney = -1", 3, "write an amount"),
        ("[budgets.a]\nper = 'day'", 2, "set `bytes`"),
        ("[budgets.a]\nbytes = 1\ndestinations = ['opneai']", 4, "no destination `opneai`"),
    ] {
        let error = Policy::read(&format!("version = 1\n{text}")).unwrap_err();
        assert!(error.line == line && error.message.contains(remedy), "{text}\n{error}");
    }
    Policy::read("version = 1\nbudgets.a.bytes = 1").unwrap();
    Policy::read(include_str!("../../../../deploy/outbound/policy.toml")).unwrap();
}

#[test]
fn with_a_salt_a_person_has_one_placeholder_in_all_requests() {
    let name = |salt: &str, payload: &str| {
        under(&format!("salt = '{salt}'{POLICY}"), "any", "", payload.as_bytes()).placeholders["bob@b.test"].clone()
    };
    assert_eq!(name("a", "bob@b.test"), name("a", "anna@a.test bob@b.test"));
    assert_ne!(name("a", "bob@b.test"), name("b", "bob@b.test"));
}

#[test]
fn tokens_are_read_from_each_interface() {
    for (kind, answer) in [
        (
            "application/json",
            "{\n\"usage\":{\"prompt_tokens\":10,\"completion_tokens\":5,\"prompt_tokens_details\":{\"cached_tokens\":3}}}",
        ),
        (
            "text/event-stream",
            "data: {\"message\":{\"usage\":{\"input_tokens\":6,\"cache_creation_input_tokens\":1,\"cache_read_input_tokens\":3,\"output_tokens\":1}}}\r\n\r\n\
             data: {\"usage\":{\"output_tokens\":5}}\n\n",
        ),
        (
            "text/event-stream",
            "data: {\"usage\":null}\n\ndata:{\"response\":{\"usage\":{\"input_tokens\":10,\"output_tokens\":5,\"input_tokens_details\":{\"cached_tokens\":3}}}}\n\n",
        ),
    ] {
        let (mut reply, back) = (Reply::new(200, kind, Default::default()), answer.len() as u64);
        for chunk in answer.as_bytes().chunks(7) {
            assert_eq!(reply.push(chunk), chunk);
        }
        assert_eq!(reply.outcome(), Outcome::Answered { status: 200, back, usage: None }, "it may still break off");
        assert!(reply.finish().is_empty());
        assert_eq!(
            reply.outcome(),
            Outcome::Answered { status: 200, back, usage: Some(Usage { input: 7, cached: 3, output: 5 }) }
        );
    }
}

#[test]
fn a_conversation_that_is_sent_again_and_again_is_new_once() {
    for turn in [3_000, 20_000] {
        let (text, mut sent) = (noise(turn, 20 * turn), Sent::default());
        let payloads = (1..=20).map(|turns| [&noise(turns, turns)[..], &text[..turns * turn]].concat());
        let new: u64 = payloads.map(|payload| sent.add(&Sample::of(&payload), payload.len() as u64)).sum();
        assert!((0.8..1.3).contains(&(new as f64 / text.len() as f64)), "{new} of {}", text.len());
    }
}

/// A boundary gave up on the purse and crashed. Its next incarnation released the repeated request, and only then the old
/// cancellation arrived.
#[test]
fn a_late_cancellation_does_not_refund_what_has_left() {
    let mut disk = kit::FakeDisk::default();
    let disk = &mut contract::Disk::new(&mut disk);
    let mut purse =
        component::alone::Alone::<outbound::purse::Purse>::boot(component::config::defaults().unwrap(), disk).unwrap();
    let amount = Amount { bytes: 10, ..Amount::default() };
    let reserve = |transmission, holder| Reserve {
        transmission,
        holder,
        amount,
        accounts: vec![Account { name: "all".to_owned(), limit: amount }],
    };
    assert_eq!(purse.ask(reserve(7, 2), disk), Ok(Some(Grant::Given(Amount::default()))));
    assert_eq!(purse.ask(reserve(7, 1), disk), Ok(Some(Grant::Taken)));
    assert_eq!(purse.ask(Cancel { transmission: 7, holder: 1 }, disk), Ok(Some(false)));
    assert_eq!(purse.ask(reserve(8, 2), disk), Ok(Some(Grant::Refused(Refusal::Budget("all".to_owned())))));
}

proptest! {
    #[test]
    fn an_answer_gets_its_addresses_back_however_it_is_cut(token in 1..30_usize, packet in 1..200_usize) {
        let original = "Grüße to anna@a.test and bob@b.test, a person-like helper at +49 30 1234 5678; help";
        let Prepared { payload, placeholders, .. } = to("any", original);
        assert_eq!(placeholders.len(), 3);
        let letters: Vec<char> = String::from_utf8(payload.clone()).unwrap().chars().collect();
        let event = |index, text: &[char]| format!("data: {}\n\n", json!({ "index": index, "delta": { "text": String::from_iter(text) } }));
        let stream: String = letters.chunks(token).map(|text| event(0, text) + &event(1, text)).collect();
        let mut reply = Reply::new(200, "text/event-stream", placeholders.clone());
        let early: Vec<u8> = stream.as_bytes().chunks(packet).flat_map(|bytes| reply.push(bytes)).collect();
        assert!(String::from_utf8_lossy(&early).contains("anna@a.test") || token > 12, "the stream is not held up");
        let mut texts = [String::new(), String::new()];
        for event in String::from_utf8([early, reply.finish()].concat()).unwrap().split_terminator("\n\n") {
            let event: Value = serde_json::from_str(&event[6..]).unwrap();
            texts[usize::from(event["index"] == 1)] += event["delta"]["text"].as_str().unwrap();
        }
        assert_eq!(texts, [original; 2]);
        let mut whole = Reply::new(200, "text/plain", placeholders);
        let early: Vec<u8> = payload.chunks(packet).flat_map(|bytes| whole.push(bytes)).collect();
        assert_eq!([early, whole.finish()].concat(), original.as_bytes());
    }

    #[test]
    fn nothing_panics_and_json_stays_json(
        text in r#"(\{|\}|\[|\]|"|:|,|\\|%4|u00|ü|\n|user|data:|a@b\.cc|sk-[a-z]{20}|secret=|person-1){0,30}"#,
        bytes in any::<Vec<u8>>(),
    ) {
        let _ = (Policy::read(&text), under(POLICY, "any", &text, &bytes), to("own", &text));
        let payload = [b"outbound/1\n", &bytes[..]].concat().into();
        let _ = Evidence::read(&edge_protocol::message::Record { id: EVIDENCE, taken_at: Default::default(), payload });
        let mut reply = Reply::new(200, "text/event-stream", to("any", "a@b.cc").placeholders);
        let _ = (reply.push(text.as_bytes()), reply.push(&bytes), reply.finish());
        serde_json::from_str::<Value>(&left("own", &json!({ "user": 1, &text: [&text, &text] }).to_string())).unwrap();
    }
}

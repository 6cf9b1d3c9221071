//! Which parts of a request are inspected, and which leave byte for byte or not at all.

mod clearance;

use data_encoding::BASE64;
use outbound::placeholder::Naming;
use outbound::policy::Policy;
use outbound::reduction::Reducer;
use outbound::reply::Reply;
use outbound::request::{Examined, Request, examine};
use outbound::upload::Part;
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, Strategy, any, prop_oneof, proptest};
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

const CONTRACTED: &str = "trust = 'contracted'";
/// The kind, the path and the object of opaque fields. `$` is the content.
const OPAQUE: &str = r#"signed messages.content {"thinking":"$","signature":"c2ln","type":"thinking"}
signed messages.content {"type":"thinking","thinking":"","signature":"$"}
signed messages.content {"type":"redacted_thinking","data":"$"}
signed messages.content {"type":"compaction","content":"$","encrypted_content":"$","signature":"$"}
signed messages.content.content {"type":"web_search_result","encrypted_content":"$"}
signed messages.content.content {"type":"advisor_redacted_result","encrypted_content":"$"}
signed messages.content.content {"type":"encrypted_code_execution_result","encrypted_stdout":"$"}
signed system.citations {"type":"web_search_result_location","encrypted_index":"$"}
signed resumption {"token":"$"}
signed input {"type":"reasoning","encrypted_content":"$"}
signed items {"type":"compaction","encrypted_content":"$"}
signed input {"type":"program","fingerprint":"$"}
signed input.content {"type":"encrypted_content","encrypted_content":"$"}
encoded messages.content.source {"type":"base64","data":"$"}
encoded messages.content.content.content.source.content.source {"type":"base64","data":"$"}
encoded messages.content.input_audio {"data":"$"}
encoded messages.content.file {"file_data":"$"}
encoded messages.content.image_url {"url":"$"}
encoded input {"type":"image_generation_call","result":"$"}
encoded input.output {"type":"input_file","file_data":"$"}
encoded prompt.variables.report {"type":"input_file","file_data":"$"}
encoded tools.input_image_mask {"image_url":"$"}
encoded input.tools.add.definition.environment.skills.source {"type":"base64","data":"$"}
credentials tools {"type":"mcp","authorization":"$","headers":{"x-api-key":"$"}}
credentials tools.container.network_policy.domain_secrets {"value":"$"}
credentials mcp_servers {"authorization_token":"$"}"#;

fn under(rules: &str, payload: impl AsRef<[u8]>) -> Examined {
    named(Naming::unkeyed(None), rules, payload)
}

fn named(naming: Naming, rules: &str, payload: impl AsRef<[u8]>) -> Examined {
    let policy = Policy::read(&format!("version = 1\n[destinations.up]\nurl = 'http://up.test'\n{rules}")).unwrap();
    let request = Request { destination: "up", payload: payload.as_ref(), ..Request::default() };
    examine(&policy, &request, naming, Default::default())
}

fn left(payload: &str) -> String {
    String::from_utf8(under(CONTRACTED, payload).prepared.payload).unwrap()
}

fn key() -> String {
    format!("ghp_{:.36}", BASE64.encode(blake3::hash(b"content").as_bytes()).replace(['+', '/'], "q"))
}

fn nested(path: &str, object: &str) -> String {
    path.rsplit('.').fold(object.to_owned(), |inner, field| format!(r#"{{"{field}":[{inner}]}}"#))
}

fn form(field: &str, file: &[u8]) -> Vec<u8> {
    let head = "--cut\r\nContent-Disposition: form-data; name=";
    let start = format!("{head}\"prompt\"\r\n\r\n{field}\r\n{head}\"file\"; filename=\"a\"\r\n\r\n");
    [start.as_bytes(), file, b"\r\n--cut--\r\n"].concat()
}

#[test]
fn opaque_fields_pass_or_are_refused_and_lookalikes_are_inspected() {
    for line in OPAQUE.lines() {
        let [kind, path, object] = Vec::from_iter(line.split(' '))[..] else { panic!("{line}") };
        let encode = |word: &str| BASE64.encode(format!("\0 {word} ").as_bytes());
        let [clean, secret] =
            if kind == "encoded" { [encode("harmless"), encode(&key())] } else { ["c2ln".into(), key()] };
        let content = if kind == "credentials" { &secret } else { &clean };
        let allowed = format!("uninspected = ['{kind}']");
        let request = nested(path, &object.replace('$', content));
        let batch_file = form("", format!("{{\"body\":{request}}}\n{{}}\n").as_bytes());
        for payload in [request.as_bytes(), nested("requests.params", &request).as_bytes(), &batch_file] {
            let passed = under(&allowed, payload);
            assert!(passed.prepared.payload == payload && passed.uninspected.bytes >= content.len() as u64, "{line}");
            let refused = under("uninspected = []", payload).prepared;
            assert!(refused.accounts.unwrap_err().contains(kind) && refused.payload.is_empty(), "{line}");
        }
        assert_eq!(left(&request) == request, kind != "credentials", "{line}");
        let object = object.replace('$', &secret);
        let request = nested(path, &object);
        assert_eq!(under(&allowed, &request).prepared.accounts.is_ok(), kind == "credentials", "{line}");
        for own in [
            nested("metadata", &request),
            nested("messages.content.input", &object),
            nested("input", &json!({ "arguments": request }).to_string()),
            format!(r#"{{"body.{path}":{object}}}"#),
        ] {
            let Examined { prepared, uninspected, .. } = under(&allowed, &own);
            assert!(prepared.declaration.removed.secrets > 0 && uninspected.parts == 0, "{own}");
        }
    }
}

#[test]
fn a_field_is_text_unless_its_type_and_its_content_fit() {
    for object in [
        r#"{"type":"thinking","thinking":"$","signature":""}"#,
        r#"{"type":"text","thinking":"$","signature":"c2ln"}"#,
        r#"{"type":"text","type":"redacted_thinking","data":"$"}"#,
        r#"{"type":"redacted_thinking","data":"see $"}"#,
        r#"{"source":{"type":"text","data":"$"}}"#,
        r#"{"source":{"type":"base64","data":"$"}}"#,
        r#"{"image_url":{"url":"https://a.test/?q=$"}}"#,
        r#"{"text":"data:image/png;base64,AAAA and $"}"#,
        r#"{"text":"data:image/png;name=$;base64,AAAA"}"#,
        &format!(r#"{}{{"a":"$"}}{}"#, "[".repeat(50_000), "]".repeat(50_000)),
    ] {
        let request = nested("messages.content", object);
        assert_eq!(left(&request.replace('$', &key())), request.replace('$', "[removed]"));
    }
}

#[test]
fn an_attached_text_file_is_redacted_and_encoded_again() {
    let request = |word: &str| {
        let data = BASE64.encode(format!("Grüße {word} and the rest").as_bytes());
        json!({ "any": format!("data:image/png;base64,{data}") }).to_string()
    };
    assert_eq!(left(&request(&key())), request("[removed]"));
}

#[test]
fn an_upload_keeps_its_binary_files_and_loses_its_secrets() {
    for start in [&b"GIF89a\0"[..], b"\xff\xd8\xff\x01\r\n--cutlery"] {
        let file = [start, b" harmless"].concat();
        let passed = under(CONTRACTED, form(&key(), &file));
        assert_eq!(passed.prepared.payload, form("[removed]", &file));
        assert_eq!([passed.uninspected.parts, passed.uninspected.bytes], [1, file.len() as u64]);
        assert!(under("", form("", &file)).prepared.accounts.unwrap_err().contains("binary"));
    }
    let latin = |word: &str| form("", &[b"Gr\xfc\xdfe ", word.as_bytes()].concat());
    assert_eq!(under(CONTRACTED, latin(&key())).prepared.payload, latin("[removed]"));
}

#[test]
fn a_finding_leaves_other_messages_alone() {
    for request in [
        r#"{"messages":[{"content":"use $"},{"content":"Thanks"}]}"#,
        r#"{"messages":[{"content":[{"text":"use $"}]},{"content":[{"text":"Thanks"}]}]}"#,
        r#"{"messages":[{"content":"-----BEGIN PRIVATE KEY----- $"},{"content":"Thanks"}]}"#,
        r#"{"input":["use $","","Thanks"]}"#,
    ] {
        let left = left(&request.replace('$', &key()));
        assert!(!left.contains(&key()) && left.ends_with(request.split_once('$').unwrap().1), "{left}");
    }
}

/// A text in UTF-16 and UTF-32, in both byte orders.
fn wide(text: &str) -> [Vec<u8>; 4] {
    [
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        text.chars().map(u32::from).flat_map(u32::to_le_bytes).collect(),
        text.chars().map(u32::from).flat_map(u32::to_be_bytes).collect(),
    ]
}

#[test]
fn wide_text_is_redacted_in_its_own_encoding() {
    let attached = |file: &[u8]| format!(r#"["data:text/plain;base64,{}"]"#, BASE64.encode(file));
    for (fact, rules) in [("\u{feff}", ""), ("", CONTRACTED)] {
        let files = |word: &str| wide(&format!("{fact}{}{word}\r\nend", "Grüße 😀 and so on\r\n".repeat(50)));
        for (file, expected) in files(&key()).iter().zip(&files("[removed]")) {
            assert!(under(rules, form("", file)).prepared.payload == form("", expected));
            assert!(left(&attached(file)) == attached(expected));
        }
    }
    let misread = json!([String::from_utf8_lossy(&wide(&format!("a {} b", key()))[0])]).to_string();
    assert_eq!(left(&misread).replace("\\u0000", ""), r#"["a [removed] b"]"#);
    let appended = |word: &str| [&wide("\u{feff}first line\n")[0], word.as_bytes()].concat();
    assert_eq!(under("", appended(&key())).prepared.payload, appended("[removed]"));
}

/// Whether all of these parts of one upload may leave.
fn uploads<'p>(parts: impl IntoIterator<Item = &'p [u8]>) -> bool {
    let mut earlier = Vec::new();
    for data in parts {
        let payload = &[b"--b\r\nContent-Disposition: form-data; name=data\r\n\r\n", data, b"\r\n--b--"].concat();
        let part = Part::of(&Request { path: "/v1/uploads/u/parts", payload, ..Request::default() }).unwrap();
        let is_changed = under(CONTRACTED, payload).prepared.payload != *payload;
        if is_changed || part.check(&earlier, &mut Reducer::new(Default::default(), None)).is_err() {
            return false;
        }
        earlier.push(part.ends);
    }
    true
}

#[test]
fn a_secret_is_found_wherever_an_upload_is_cut() {
    let filler = "and so on\n".repeat(110);
    for word in [&*key(), "password=Zq81vK27mW", "anna@firm.example", "harmless"] {
        let (text, passes) = (format!("{filler}{word}\n{filler}"), word == "harmless");
        for (file, width) in [(text.as_bytes(), 1), (&wide(&text)[0], 2)] {
            for at in 0..width * word.len() {
                let (first, second) = file.split_at(width * filler.len() + at);
                assert_eq!(uploads([first, second]), passes, "{word} at {at}");
                assert_eq!(uploads([second, filler.as_bytes(), first]), passes, "{word} at {at}");
            }
        }
        assert_eq!(uploads(word.as_bytes().chunks(3)), passes, "{word}");
    }
}

#[test]
fn the_content_of_a_stored_file_decides_how_it_is_restored() {
    let (value, placeholder) = ("ü\"b", "REDACTED_0123456789abcdef0123");
    let files = |word: &str| {
        let line = |text: &str| json!({ "custom_id": "1", "response": { "content": text } });
        let batch = format!("{}\n{}\n", line(word), line(&json!({ "a": word }).to_string())).repeat(20);
        let texts =
            [batch, format!("[section]\na={word}"), format!("PK\0{placeholder}"), format!("%PDF-{placeholder}")];
        [texts.map(String::into_bytes), wide(&format!("\u{feff}a={word}"))].concat()
    };
    for (file, expected) in files(placeholder).iter().zip(files(value)) {
        for packet in [1, 100, file.len()] {
            let mut reply = Reply::new(200, "application/octet-stream", [(value.into(), placeholder.into())].into());
            let early: Vec<u8> = file.chunks(packet).flat_map(|bytes| reply.push(bytes)).collect();
            assert_eq!([early, reply.finish()].concat(), expected);
        }
    }
}

/// The inside of a JSON string without findings, with escapes that a printer would normalise.
fn words() -> impl Strategy<Value = String> {
    let words = r#"word ü 語 😀 \u00FC \ud83d\ude00 \ud83d \udc00 \/ \\ \" \n \b \u0041 %41 { ] , :"#;
    vec(select(Vec::from_iter(words.split(' '))), 0..6).prop_map(|words| words.concat())
}

/// JSON with odd spacing, numbers and duplicate fields. Some strings contain `$`.
fn document() -> impl Strategy<Value = String> {
    let names = "messages content input type text data source arguments body t\\u0065xt";
    let leaf = prop_oneof![
        (words(), words()).prop_map(|(before, after)| format!("\"{before} $ {after}\"")),
        select(&["1.50", "-0E+999", "null", "\"\"", "\"base64\"", "\"data:;base64,AAAA\""][..]).prop_map(String::from),
    ];
    leaf.prop_recursive(5, 40, 4, move |inner| {
        let name = select(Vec::from_iter(names.split(' ')));
        let field = (name, inner.clone()).prop_map(|(name, value)| format!("\"{name}\"\t: {value}"));
        prop_oneof![
            vec(inner.clone(), 0..4).prop_map(|items| format!("[ {}]", items.join(" ,"))),
            vec(field, 0..4).prop_map(|fields| format!("{{{} }}", fields.join(",\r\n"))),
            inner.prop_map(|inner| json!({ "arguments": inner }).to_string()),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_request_without_findings_leaves_byte_for_byte(json in document(), noise in vec(any::<u8>(), 0..200), cut: Index) {
        let binary = [b"RIFF\0", &noise[..]].concat();
        let (text_form, binary_form) = (form(&json, json.as_bytes()), form(&json, &binary));
        // A form that is cut off is a binary file of no known format.
        let parts = [json.as_bytes(), &text_form, &binary].map(|payload| &payload[..cut.index(payload.len())]);
        for payload in [json.as_bytes(), &text_form, &binary_form, &binary].into_iter().chain(parts) {
            assert_eq!(named(Naming::new(&[7; 32], None, "up", "ci"), CONTRACTED, payload).prepared.payload, payload);
        }
    }

    #[test]
    fn damaged_wide_text_and_odd_paths_cause_no_panic(at: Index, noise in vec(any::<u8>(), 0..5), path in r#"[]\[.*/$'"?ü0a]{0,8}"#) {
        for file in wide("\u{feff}😀 zoë@a.test password=Zq81vK27mW") {
            let (before, after) = file.split_at(at.index(file.len()));
            under(CONTRACTED, [before, &noise, after].concat());
        }
        let mut reducer = Reducer::new(Default::default(), None);
        serde_json::from_slice::<Value>(&reducer.json(br#"{"a":["a",{"a":[1,2]},[]],"0":1}"#, &[path]).unwrap()).unwrap();
    }

    #[test]
    fn a_finding_changes_only_its_own_bytes(json in document()) {
        assert_eq!(left(&json.replace('$', &key())), json.replace('$', "[removed]"));
    }

    #[test]
    fn dropping_fields_agrees_with_a_parser(fields in vec(select(&["\"a\":1", " \"b\" : [{}] ", "\"c\":\"\\\\\""][..]), 0..6)) {
        let json = format!("{{{}}}", fields.join(","));
        let mut expected: Value = serde_json::from_str(&json).unwrap();
        expected.as_object_mut().unwrap().retain(|name, _| name == "a");
        assert_eq!(serde_json::from_slice::<Value>(&under("drop = ['b', 'c']", json).prepared.payload).unwrap(), expected);
    }
}

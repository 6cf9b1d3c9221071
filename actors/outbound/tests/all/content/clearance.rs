//! What cannot be edited is scanned, and what the scan does not clear is refused.

use super::{CONTRACTED, form, key, left, named, nested, under, wide};
use data_encoding::{BASE64, BASE64_MIME, BASE64URL_NOPAD, HEXUPPER};
use flate2::Compression;
use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};
use outbound::placeholder::{Naming, Values};
use outbound::reduction::Reducer;
use outbound::request::Request;
use outbound::signed::Witness;
use outbound::upload::Part;
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use serde_json::json;
use std::collections::BTreeSet;
use std::io::Read;
use std::sync::Arc;

const PNG: &[u8] = b"\x89PNG\r\n\x1a\n";
const PASSWORD: &str = "password=Zq81vK27mW";

fn noise(seed: u8, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut bytes);
    bytes
}

fn all(mut reader: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    bytes
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    all(GzEncoder::new(bytes, Compression::default()))
}

fn zlib(bytes: &[u8]) -> Vec<u8> {
    all(ZlibEncoder::new(bytes, Compression::default()))
}

fn zip(flags: u8, method: u8, bytes: &[u8]) -> Vec<u8> {
    let data = all(DeflateEncoder::new(bytes, Compression::default()));
    [&b"PK\x03\x04\x14\0"[..], &[flags, 0, method, 0], &[0; 16], b"\x01\0\0\0a", &data, b"PK\x05\x06"].concat()
}

const HELVETICA: &str = "/Subtype/Type1/BaseFont/Helvetica";
/// As a browser embeds it: the glyph of an ASCII character has its code minus 29.
const EMBEDDED: &str = "/Subtype/Type0/BaseFont/Arial/Encoding/Identity-H";
const TO_UNICODE: &str = "/CIDInit /ProcSet findresource begin 12 dict begin begincmap /CMapName /A def /CMapType 2 def \
    1 begincodespacerange <0000> <FFFF> endcodespacerange 1 beginbfrange <0003> <0061> <0020> endbfrange endcmap \
    CMapName currentdict /CMap defineresource pop end end";

fn stream(dictionary: &str, data: &[u8]) -> Vec<u8> {
    [format!("<<{dictionary}/Length {}>>\nstream\n", data.len()).as_bytes(), data, b"\nendstream"].concat()
}

/// Appends objects with these numbers, and their table.
fn revised(mut file: Vec<u8>, objects: impl IntoIterator<Item = (usize, Vec<u8>)>) -> Vec<u8> {
    let previous = memchr::memmem::rfind(&file, b"\nxref").map_or_default(|at| format!("/Prev {}", at + 1));
    let mut table = "xref\n0 1\n0000000000 65535 f \n".to_owned();
    for (number, object) in objects {
        table += &format!("{number} 1\n{:010} 00000 n \n", file.len());
        file.extend([format!("{number} 0 obj\n").as_bytes(), &object, b"\nendobj\n"].concat());
    }
    let end = format!("{table}trailer\n<</Size 9/Root 1 0 R{previous}>>\nstartxref\n{}\n%%EOF\n", file.len());
    [file, end.into_bytes()].concat()
}

/// One page in this font. The objects from 6 on are `more`.
fn pdf(font: &str, content: Vec<u8>, more: &[Vec<u8>]) -> Vec<u8> {
    let page = "<</Type/Page/Parent 2 0 R/Resources<</Font<</F 5 0 R>>>>/Contents 4 0 R>>";
    let tree = ["<</Type/Catalog/Pages 2 0 R>>", "<</Type/Pages/Kids[3 0 R]/Count 1>>", page].map(Vec::from);
    let objects = tree.into_iter().chain([content, format!("<</Type/Font{font}>>").into_bytes()]);
    revised(b"%PDF-1.4\n".to_vec(), (1..).zip(objects.chain(more.iter().cloned())))
}

fn shown(operators: &str) -> Vec<u8> {
    stream("/Filter/FlateDecode", &zlib(format!("BT /F 9 Tf {operators} ET").as_bytes()))
}

fn glyphs(line: &str) -> Vec<u8> {
    shown(&String::from_iter(line.bytes().map(|it| format!("6 0 Td <{:04X}> Tj ", it - 29))))
}

fn tar(content: &[u8]) -> Vec<u8> {
    let (mut archive, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
    header.set_size(content.len() as u64);
    archive.append_data(&mut header, "shop/file", content).unwrap();
    archive.into_inner().unwrap()
}

fn stored_zip(bytes: &[u8]) -> Vec<u8> {
    let length = (bytes.len() as u32).to_le_bytes();
    [&b"PK\x03\x04\x14\0"[..], &[0; 12], &length, &length, b"\x01\0\0\0a", bytes, b"PK\x05\x06"].concat()
}

fn ascii85(bytes: &[u8]) -> Vec<u8> {
    let group = |group: &[u8]| {
        let value = (0..4).fold(0, |sum, at| sum << 8 | u32::from(group.get(at).copied().unwrap_or(0)));
        Vec::from_iter((0..5).rev().map(|power| b'!' + (value / 85_u32.pow(power) % 85) as u8).take(group.len() + 1))
    };
    bytes.chunks(4).flat_map(group).chain(*b"~>").collect()
}

/// Binary files that contain a line of text.
fn files(line: &str) -> Vec<(&'static str, Vec<u8>)> {
    let log = format!("{}{line}\n{}", "worker started\n".repeat(90), "worker stopped\n".repeat(9));
    let log = log.as_bytes();
    let (start, end) = line.split_at(6);
    let (table, empty) = ([stream("", TO_UNICODE.as_bytes())], shown("() Tj"));
    let embedded = format!("{EMBEDDED}/ToUnicode 6 0 R");
    let utf16 = HEXUPPER.encode(&wide(&format!("\u{feff}{line}"))[1]);
    let form = format!("BT /F 9 Tf <{}> Tj ET", HEXUPPER.encode(line.as_bytes()));
    let runs = format!("<?xml version='1.0'?><w:p><w:r><w:t>{start}</w:t></w:r><w:r><w:t>{end}</w:t></w:r></w:p>");
    vec![
        ("a crash", [log, &[0; 300], b"restarted\n"].concat()),
        ("control characters", [b"\x01\0", log].concat()),
        ("appended UTF-16", [&[0; 9], log.split_at(900).0, &wide(&format!("\n{line}\n"))[0]].concat()),
        ("gzip", gzip(log)),
        ("two members of gzip", [gzip(b"first"), gzip(log)].concat()),
        ("gzip of UTF-16", gzip(&wide(&format!("\u{feff}{line}"))[1])),
        ("gzip in tar", tar(&gzip(log))),
        ("an object of git in tar.gz", gzip(&tar(&zlib(&[b"blob 9\0", log].concat())))),
        ("zlib in ZIP, stored", stored_zip(&zlib(log))),
        ("a word that Word has split", zip(0, 8, runs.as_bytes())),
        ("zlib", zlib(log)),
        ("ZIP", zip(0, 8, log)),
        ("gzip in ZIP", zip(0, 8, &gzip(log))),
        ("base64 in gzip", gzip(format!("see {} there", BASE64.encode(&gzip(log))).as_bytes())),
        ("PDF", pdf(HELVETICA, stream("", format!("BT /F 9 Tf ({line}) Tj ET").as_bytes()), &[])),
        ("PDF with kerning", pdf(HELVETICA, shown(&format!("[({start})-15({end})] TJ")), &[])),
        ("PDF with ASCII85", pdf(HELVETICA, stream("/Filter/ASCII85Decode", &ascii85(form.as_bytes())), &[])),
        ("PDF of a browser", pdf(&embedded, glyphs(line), &table)),
        ("PDF that was edited", revised(pdf(&embedded, glyphs(line), &table), [(4, empty.clone())])),
        (
            "PDF with a form",
            pdf(HELVETICA, empty.clone(), &[stream("/Resources<</Font<</F 5 0 R>>>>", form.as_bytes())]),
        ),
        ("PDF with a comment", pdf(HELVETICA, empty.clone(), &[format!("<</Contents<{utf16}>>>").into_bytes()])),
        ("PDF with a file", pdf(HELVETICA, empty, &[b"<</EF<</F 7 0 R>>>>".into(), stream("", &gzip(log))])),
        ("PNG", [PNG, &noise(3, 2_000), b"tEXtComment\0", line.as_bytes(), b"\0"].concat()),
        ("PNG with compressed text", [PNG, b"zTXtComment\0\0", &zlib(log)].concat()),
    ]
}

/// Requests that consist of a file.
fn carrying(file: &[u8]) -> Vec<Vec<u8>> {
    let source = |data: &str| nested("messages.content.source", &json!({ "type": "base64", "data": data }).to_string());
    let data = BASE64.encode(file);
    let attached = [
        source(&data),
        source(&BASE64URL_NOPAD.encode(file)),
        source(&BASE64_MIME.encode(file)),
        source(&BASE64_MIME.encode(file).replace("\r\n", " ")),
        source(&String::from_iter(file.chunks(100).map(|chunk| BASE64.encode(chunk)))),
        json!({ "any": format!(" DATA:a/b;BASE64,{}", data.replace('+', "%2B")) }).to_string(),
        json!({ "any": format!("data:,{}", String::from_iter(file.iter().map(|it| format!("%{it:02x}")))) })
            .to_string(),
        format!("{}\"data:;base64,{data}\"{}", "[".repeat(200), "]".repeat(200)),
    ];
    attached.map(String::into_bytes).into_iter().chain([file.to_vec(), form("", file)]).collect()
}

#[track_caller]
fn refusal(rules: &str, payload: impl AsRef<[u8]>) -> String {
    let prepared = under(rules, payload).prepared;
    assert!(prepared.payload.is_empty() || prepared.accounts.is_ok());
    prepared.accounts.err().unwrap_or_default()
}

#[test]
fn a_binary_file_with_a_secret_is_refused_however_it_is_sent() {
    let everything = "uninspected = ['signed', 'encoded', 'binary', 'unreadable', 'addresses']";
    for secret in [&key(), PASSWORD] {
        for (name, file) in files(secret) {
            for (way, payload) in carrying(&file).iter().enumerate() {
                assert!(refusal(everything, payload).contains("has a secret"), "{secret} in {name}, sent in way {way}");
            }
        }
    }
}

#[test]
fn a_clean_binary_file_leaves_unchanged_unless_the_destination_is_public() {
    for (name, file) in files("nothing to see here") {
        for (way, payload) in carrying(&file).iter().enumerate() {
            let passed = under(CONTRACTED, payload);
            assert!(passed.prepared.payload == *payload, "{name}, way {way}: {:?}", passed.prepared.accounts);
            assert_eq!(passed.uninspected.parts, 1, "{name}, way {way}");
            assert!(refusal("", payload).contains("`uninspected = [\"signed\", \""), "{name}, way {way}");
        }
    }
}

#[test]
fn random_bytes_have_no_secret() {
    let image = stream("/Subtype/Image", &noise(1, 2 << 20));
    for file in [[PNG, &noise(0, 2 << 20)].concat(), pdf(HELVETICA, shown(""), &[image])] {
        assert_eq!(refusal(CONTRACTED, file), "");
    }
    let rules = "uninspected = ['binary', 'unreadable']";
    assert_eq!(refusal(rules, noise(2, 2 << 20)), "");
    assert!(
        refusal(rules, [&noise(1, 2_000), &b"\0"[..], PASSWORD.as_bytes(), b"\0"].concat()).contains("has a secret")
    );
}

#[test]
fn a_document_with_an_address_needs_trust_or_permission() {
    for (name, file) in files("ask anna@firm.example").into_iter().filter(|(name, _)| *name != "PNG") {
        // A quoted file that may not leave counts as a secret of the file around it.
        let reason = if name == "base64 in gzip" { "secret" } else { "\"addresses\"]" };
        assert!(refusal(CONTRACTED, &file).contains(reason), "{name}: {}", refusal(CONTRACTED, &file));
        assert_eq!(
            refusal("trust = 'own'", &file) + &refusal("uninspected = ['binary', 'encoded', 'addresses']", &file),
            ""
        );
    }
}

#[test]
fn a_file_that_cannot_be_read_in_full_needs_permission() {
    let packed = gzip(&noise(0, 900));
    for file in [
        packed[..500].to_vec(),
        zip(1, 8, b"encrypted"),
        zip(0, 14, b"LZMA"),
        [b"\xfd7zXZ\0", &packed[9..]].concat(),
        [b"\x28\xb5\x2f\xfd", &packed[9..]].concat(),
        [&[0; 512][..], b"BZh91AY&SY"].concat(),
        noise(0, 900),
        [b"SQLite format 3\0", &packed[9..]].concat(),
        gzip(&tar(&[b"PACK\0\0\0\x02\0\0\0\x01\xb0", &zlib(b"hidden")[..]].concat())),
        [gzip(b"first"), zlib(b"hidden")].concat(),
        [tar(b"first"), zlib(b"hidden")].concat(),
        [b"%PDF-1.7\n", &packed[9..]].concat(),
        pdf(HELVETICA, stream("/Filter/Unknown", b"\x80"), &[]),
        pdf(EMBEDDED, glyphs("a font without a table"), &[]),
        pdf("/Subtype/TrueType/BaseFont/Subset", shown("<0102> Tj"), &[]),
        (0..9).fold(b"deep".to_vec(), |inner, _| gzip(&inner)),
        b"\x1f\x8b\x08".repeat(100_000),
    ] {
        assert!(refusal(CONTRACTED, &file).contains("\"unreadable\"]"), "{:?}", &file[..9]);
        assert_eq!(refusal("uninspected = ['binary', 'unreadable']", &file), "");
    }
}

#[test]
fn base64_in_an_unknown_field_or_in_a_text_is_a_file_too() {
    let in_field = |name: &str, file: &[u8]| json!({ "contents": { name: BASE64.encode(file) } }).to_string();
    let (image, blob) = ([PNG, &noise(0, 40)].concat(), noise(0, 4_000));
    assert!(refusal(CONTRACTED, in_field("data", &blob)).contains("unreadable"));
    for file in [&image, &gzip(&[PNG, &blob].concat())] {
        assert!(refusal("", in_field("data", file)).contains("encoded"));
        assert_eq!(left(&in_field("data", file)), in_field("data", file));
        let quoted = format!("<img src='data:a/b;base64,{}'>", BASE64.encode(file));
        assert_eq!(left(&quoted), quoted);
        assert_eq!(under("", &quoted).prepared.payload, b"<img src='data:a/b;base64,[removed]'>");
    }
    assert_eq!(refusal("", in_field("thoughtSignature", &blob)) + &refusal("", in_field("sha512", &blob[..64])), "");
    assert!(refusal("", in_field("thoughtSignature", &image)).contains("encoded"));
    assert!(refusal(CONTRACTED, in_field("data", &gzip(key().as_bytes()))).contains("has a secret"));
    let indented = BASE64_MIME.encode(&gzip(&[&blob[..200], b"\0", key().as_bytes()].concat())).replace("\r\n", "\n  ");
    let repeated = (0..5).fold(key(), |inner, _| BASE64.encode(inner.as_bytes()));
    for hidden in [indented.trim_end(), &repeated, &BASE64.encode(b"write to anna@firm.example")] {
        assert_eq!(left(&format!("data:\n  {hidden} end")), "data:\n  [removed] end");
    }
}

#[test]
fn a_secret_of_an_earlier_request_or_behind_a_stray_byte_is_found() {
    let mut earlier = Values::default();
    earlier.add([("Zq81vK27mW".to_owned(), "REDACTED_0".to_owned())]);
    let naming = Naming::new(&[7; 32], None, "up", "ci").remembering(Arc::new(earlier));
    assert!(named(naming, CONTRACTED, b"\xff\0Zq81vK27mW\0").prepared.accounts.unwrap_err().contains("has a secret"));
    let shifted = [&wide("\u{feff}first line\n")[0][..], b"x", &wide(&format!(" {} ", key()))[0]].concat();
    assert!(refusal("", shifted).contains("has a secret"));
    let appended = [&wide("\u{feff}first line\n")[0][..], b"ask anna@firm.example"].concat();
    assert!(refusal("", appended).contains("addresses"));
}

#[test]
fn a_binary_part_of_an_upload_cannot_complete_a_secret() {
    let forms = [[b"\0\x01 ", &key().as_bytes()[..12]].concat(), [&key().as_bytes()[12..], b" \0\x01"].concat()];
    let forms = forms
        .map(|data| [b"--b\r\nContent-Disposition: form-data; name=data\r\n\r\n", &data[..], b"\r\n--b--"].concat());
    let part = |payload| Part::of(&Request { path: "/v1/uploads/u/parts", payload, ..Request::default() }).unwrap();
    assert!(part(&forms[1]).check(&[part(&forms[0]).ends], &mut Reducer::new(Default::default(), None)).is_err());
}

#[test]
fn signed_content_may_have_only_the_secrets_that_the_destination_wrote() {
    let thought = format!("try {PASSWORD} or {}", key());
    let token = BASE64.encode(&[&noise(0, 300), &b" "[..], key().replace("ghp", "gho").as_bytes()].concat());
    let blocks = json!([
        { "type": "thinking", "thinking": thought, "signature": "c2ln" },
        { "type": "redacted_thinking", "data": token },
    ]);
    let request = json!({ "messages": [{ "content": blocks }] }).to_string();
    let event = |event: serde_json::Value| format!("event: any\r\ndata: {event}\r\n\r\n");
    let mut stream = String::from_iter(thought.as_bytes().chunks(7).map(|piece| {
        let delta = json!({ "type": "thinking_delta", "thinking": str::from_utf8(piece).unwrap() });
        event(json!({ "type": "content_block_delta", "delta": delta }))
    }));
    stream += &event(json!({ "type": "content_block_stop" }));
    stream += &event(json!({ "type": "content_block_start", "content_block": blocks[1] }));
    let whole = format!("{:#}", json!({ "content": blocks }));
    for (content_type, reply) in [("text/event-stream", stream), ("application/json; charset=utf-8", whole)] {
        let mut witness = Witness::new(content_type);
        let mut marks = BTreeSet::from_iter(reply.as_bytes().chunks(11).flat_map(|bytes| witness.push(bytes, false)));
        marks.extend(witness.push(b"", true));
        let sent = |marks, request: &str| named(Naming::unkeyed(None).having_received(marks), "", request);
        assert_eq!(sent(marks.clone(), &request).prepared.payload, request.as_bytes());
        assert!(sent(marks.clone(), &request.replace("Zq81", "Zq82")).has_signed_secret);
        for mark in &marks {
            assert!(sent(&marks - &[*mark].into(), &request).has_signed_secret);
        }
    }
}

#[test]
fn a_credential_for_a_tool_is_redacted_whatever_it_looks_like() {
    for (object, is_secret) in [
        (r#"{"headers":{"X-Password":"$"}}"#, true),
        (r#"{"headers":{"Cookie":"$"}}"#, true),
        (r#"{"headers":{"X-Auth":"$"}}"#, true),
        (r#"{"authorization":"$"}"#, true),
        (r#"{"container":{"network_policy":{"domain_secrets":[{"value":"$"}]}}}"#, true),
        (r#"{"headers":{"X-Tenant":"$","X-Client":"$"}}"#, false),
    ] {
        let request = |value| nested("tools", &object.replace('$', value));
        assert_eq!(left(&request("tulip")), request(if is_secret { "[removed]" } else { "tulip" }));
    }
}

#[test]
fn a_value_is_judged_by_the_name_beside_or_above_it() {
    for request in [
        r#"{"env":[{"value":"$","name":"DB_PASSWORD"},{"name":"REGION","value":"Summer2024!"}]}"#,
        r#"{"password":{"value":"$"}}"#,
    ] {
        assert_eq!(left(&request.replace('$', "Summer2024!")), request.replace('$', "[removed]"));
    }
    let request = |password| json!({ "a": password, "arguments": json!({ "password": password }).to_string() });
    let expected = request(json!("[removed]")).to_string().replacen("\"[removed]\"", "81927364", 1);
    assert_eq!(left(&request(json!(81_927_364)).to_string()), expected);
}

#[test]
fn fields_are_dropped_from_forms_and_from_the_files_in_them() {
    let rules = "trust = 'contracted'\ndrop = ['user', 'metadata', 'prompt.b']";
    let batch = |fields: &str| format!("\u{feff}{{\"body\":{{{fields}\"n\":1}}}}\n{{}}\n");
    let sent = |payload: Vec<u8>| under(rules, payload).prepared.payload;
    assert_eq!(
        sent(form(r#"{"a":1,"b":2}"#, batch(r#""user":"u","#).as_bytes())),
        form(r#"{"a":1}"#, batch("").as_bytes())
    );
    for file in [&b"plain text"[..], PNG, &[PNG, b"\0"].concat()] {
        assert_eq!(sent(form("", file)), form("", file));
    }
    let field = |name: &str| format!("\r\n--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\nvalue");
    let fields = |names: &[&str]| String::from_iter(names.iter().map(|name| field(name))) + "\r\n--b--";
    let whole = fields(&["user", "purpose", "metadata[team]"]);
    assert_eq!(sent(whole.trim_start().into()), fields(&["purpose"]).as_bytes());
    let dropped = batch(r#""user":"u","#);
    for (file, why) in [
        (format!("{dropped}{{\"user\":NaN}}").into_bytes(), "not JSON"),
        (format!("{dropped}\0").into_bytes(), "not JSON"),
        (gzip(dropped.as_bytes()), "fields that the policy drops"),
        (format!("{}{}", "[".repeat(99), "]".repeat(99)).into_bytes(), "levels"),
    ] {
        assert!(refusal(rules, form("", &file)).contains(why), "{why}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_damaged_file_or_reply_causes_no_panic(file: Index, way: Index, at: Index, cut: Index, noise in vec(any::<u8>(), 0..5)) {
        let damaged = |bytes: &[u8]| {
            let (before, after) = bytes.split_at(at.index(bytes.len()));
            [before, &noise, &after[cut.index(after.len() + 1)..]].concat()
        };
        let file = file.get(&files(PASSWORD)).1.clone();
        for payload in [damaged(&file), damaged(way.get::<Vec<u8>>(&carrying(&file)))] {
            under(CONTRACTED, payload);
        }
        let reply = br#"data: {"type":"content_block_delta","delta":{"thinking":"a\u00fc","signature":"c2ln"}}"#;
        Witness::new("").push(&damaged(reply), true);
    }
}

//! What the gateway takes for a secret or an address. `make bench NAME=detection` measures the same on more samples.

#[path = "../../benches/detection/forms.rs"]
mod forms;

use outbound::policy::Trust;
use outbound::reduction::Reducer;
use proptest::prelude::{ProptestConfig, proptest};
use proptest::test_runner::RngSeed;
use serde_json::json;

const FORMS: &str = include_str!("../../benches/detection/forms.txt");

fn left(text: &str) -> String {
    String::from_utf8(Reducer::new(Trust::Own, None).text(text.as_bytes())).unwrap()
}

fn filled(template: &str) -> String {
    forms::Form { line: 0, template }.fill(0).unwrap().text
}

fn addresses(text: &str) -> Vec<String> {
    let mut reducer = Reducer::new(Trust::Public, None);
    reducer.text(text.as_bytes());
    reducer.placeholders.into_keys().collect()
}

#[test]
fn secrets_are_removed_in_each_form_and_harmless_forms_stay() {
    let mut missed = Vec::new();
    for form in forms::read(FORMS) {
        let leaks = (0..10).map(|seed| form.fill(seed).unwrap()).filter(|sample| {
            let left = left(&sample.text);
            assert!(!sample.secrets.is_empty() || left == sample.text, "line {}: {left}", form.line);
            let mut parts =
                sample.secrets.iter().flat_map(|secret| sample.text.as_bytes()[secret.clone()].as_chunks::<4>().0);
            parts.any(|part| left.contains(str::from_utf8(part).unwrap()))
        });
        // A short random value sometimes looks like a word.
        if leaks.count() > 2 {
            missed.push(form.template.split_once('«').unwrap().0);
        }
    }
    assert_eq!(missed, ["mc alias set s3 https://s3.example.com ", "Token for service user: "], "the known gaps");
}

#[test]
fn a_key_of_a_known_shape_needs_no_name() {
    let shapes = "xsk-proj-«url:80» LTAI«alnum:20» AKCp«alnum:69» ABSK«base64:120» ops_eyJ«base64:260» fm2_«base64:120» \
        «alnum:52»JQQJ99«alnum:26» «alnum:3»8Q~«alnum:34» M«alnum:25».«alnum:6».«alnum:38» «hex:32»-us14 cio«alnum:32» \
        pat«alnum:14».«hex:64» «alnum:14».atlasv1.«alnum:67» sl.«url:140» 1//0«url:60» sha256~«url:43» pul-«hex:40» \
        pscale_pw_«url:43» squ_«hex:40» dt0c01.«upper:24».«upper:64» glagent-«url:50» oy2«lower:43»";
    for shape in shapes.split(' ') {
        let kept = if shape.starts_with('x') { "x" } else { "" };
        assert_eq!(left(&filled(&format!("see {shape} there"))), format!("see {kept}[removed] there"), "{shape}");
    }
}

#[test]
fn a_weak_password_is_found_where_it_is_assigned() {
    for form in ["DB_PASSWORD=$", "password = \"$\"", "{'password': '$'}"] {
        for password in ["mysecret", "monkeys", "abc12", "4711"] {
            assert_eq!(left(&form.replace('$', password)), form.replace('$', "[removed]"));
        }
        for dummy in ["password", "yourpassword", "changeme", "disabled", "true", "utf8"] {
            assert_eq!(left(&form.replace('$', dummy)), form.replace('$', dummy));
        }
    }
}

#[test]
fn the_syntax_around_a_secret_stays() {
    for template in [
        "connect(password=\"«alnum»\", port=5432)",
        "/a?access_token=«alnum»&page=2",
        "<password>«alnum»</password>",
        "-H 'Authorization: Bearer «alnum»' -v",
        "token: ␛[32m«alnum»␛[0m.",
        "{\\\\\\\"secret\\\\\\\":\\\\\\\"«alnum»\\\\\\\"}",
        "postgres://app:«alnum»@db/app",
        "密码：«alnum»，谢谢",
    ] {
        assert_eq!(left(&filled(template)), filled(&template.replace("«alnum»", "[removed]")));
    }
    assert_eq!(left(&filled("«pem:{n} {line}⏎»Is it valid?")), "1 [removed]\nIs it valid?");
    assert_eq!(left(&filled("-----BEGIN PRIVATE KEY-----⏎«base64:64»⏎Is it valid?")), "[removed]\nIs it valid?");
    assert_eq!(left(&filled("token=«alnum:5000» next")), "token=[removed] next");
}

#[test]
fn a_field_is_judged_by_its_name_and_its_value() {
    let is_removed = |name: &str, value: &str| {
        let json = json!({ name: value }).to_string().into_bytes();
        Reducer::new(Trust::Own, None).json(&json, &[]).unwrap() != json
    };
    let random = filled("«alnum»");
    for name in ["clientSecret", "dbPassword", "aws_secret_access_key", "X-Api-Key", "token"] {
        assert!(is_removed(name, &random), "{name}");
        assert!(["", "${SECRET}", "<your key>", "string"].iter().all(|value| !is_removed(name, value)), "{name}");
    }
    for name in ["id", "prompt_cache_key", "page_token", "api_key_id", "signature", "user"] {
        assert!(!is_removed(name, &random), "{name}");
    }
}

#[test]
fn an_address_in_any_script_is_found_whole() {
    for address in [
        "jürgen.müller@bücher.example",
        "jose\u{301}@a.test",
        "o'brien+tag@a.test",
        "иван@пример.рф",
        "用户@例子.中国",
        "田中123@a.test",
        "संपर्क@उदाहरण.भारत",
        "น้ำ@ตัวอย่าง.ไทย",
        "مستخدم@مثال.مصر",
        "a@xn--e1afmkfd.xn--p1ai",
        "+15555550100@sms.test",
        "+1 (555) 555-0100",
    ] {
        for text in [format!("Ask {address}."), format!("b'{address}'"), format!("「{address}」")] {
            let expected = if address.contains('@') { address.trim_start_matches('+') } else { address };
            assert_eq!(addresses(&text), [expected], "{text}");
        }
    }
    assert_eq!(addresses("请发给bob@b.test谢谢"), ["bob@b.test"]);
    assert_eq!(addresses(r"\ud842\udfb7\u7530@a.test"), ["𠮷田@a.test"]);
    assert_eq!(addresses("git@github.com:a/b icon@2x.png lodash@4.17.21 @app.route 1+12345678901"), [""; 0]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_finding_splits_a_character(
        cuts in proptest::collection::vec(0..FORMS.len(), 1..20),
        filler in "[é密 @%\\\\\"]{0,90}",
    ) {
        let piece = |at: &usize| FORMS[FORMS.floor_char_boundary(*at)..].chars().take(at % 60).collect::<String>();
        let text = cuts.iter().map(piece).collect::<String>();
        let text = text.replace('⏎', "\n").replace('«', "q7XzK2vB9").replace('»', &filler);
        String::from_utf8(Reducer::new(Trust::Public, None).text(text.as_bytes())).unwrap();
    }
}

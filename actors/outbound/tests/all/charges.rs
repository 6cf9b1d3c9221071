//! Reservations and charges. Money is written in millionths, so it equals tokens times the policy's price.

use component::alone::Alone;
use contract::Duration;
use outbound::cost::{Account, Amount};
use outbound::evidence::{EVIDENCE, Evidence, Job, Piece};
use outbound::message::{Balances, Grant, Outcome, Receipt, Reserve, SettleJobs, Settlement};
use outbound::message::{Cancel, Refusal, ReserveInTurn, Settle};
use outbound::placeholder::Naming;
use outbound::policy::Policy;
use outbound::purse::Purse;
use outbound::reply::Reply;
use outbound::request::{Examined, Request, examine};
use proptest::prelude::{any, proptest};
use serde_json::{Value, json};
use std::assert_matches;

pub(crate) const POLICY: &str = "
version = 1
budgets.all.money = 5
[destinations.up]
url = 'https://up.test'
trust = 'own'
prices.plain = { input = 2, output = 10 }
prices.full = { input = 2, cached = 1, cache_write = 3, cache_write_long = 4, output = 10, search = 0.01, context = 9000 }
prices.tiered = { input = 2, output = 10, tiers = { batch = 0.5, priority = 2, us = 1.5 } }
prices.gpt-image = { input = 5, image_input = 8, output = 40 }
prices.voice = { input = 2, audio_input = 20, output = 10, audio_output = 30 }
prices.unit = { minute = 0.006, characters = 15, image = 0.04 }
";
pub(crate) const PLAIN: &str = r#"{"model":"plain"}"#;
pub(crate) const FULL: &str = r#"{"model":"full"}"#;

pub(crate) fn under(policy: &str, call: &str, payload: &str) -> Examined {
    let (method, path) = call.split_once(' ').unwrap_or(("POST", call));
    let (path, payload) = (&format!("/v1/{path}"), payload.as_bytes());
    let request = Request { destination: "up", method, path, payload, ..Request::default() };
    examine(&Policy::read(policy).unwrap(), &request, Naming::unkeyed(None), Default::default())
}

fn admitted(call: &str, payload: &str) -> Examined {
    let examined = under(&format!("{POLICY}job_tokens = 100"), call, payload);
    assert!(examined.prepared.accounts.is_ok(), "{call}: {:?}", examined.prepared.accounts);
    examined
}

pub(crate) fn reserved(call: &str, payload: &str) -> u64 {
    admitted(call, payload).prepared.declaration.most.money / 1_000
}

pub(crate) fn receipt(call: &str, payload: &str, body: &str) -> Receipt {
    let kind = if body.starts_with("data:") { "text/event-stream" } else { "application/json" };
    let mut reply = Reply::quoted(admitted(call, payload).quote, 200, kind, Default::default());
    reply.push(body.as_bytes());
    reply.finish();
    reply.receipt()
}

pub(crate) fn stream(events: &[Value]) -> String {
    events.iter().map(|event| format!("data: {event}\n\n")).collect()
}

fn form(model: &str) -> String {
    let head = "--cut\r\nContent-Disposition: form-data; name=";
    format!("{head}\"file\"; filename=\"a\"\r\n\r\n{:7500}\r\n{head}\"model\"\r\n\r\n{model}\r\n--cut--\r\n", "")
}

#[test]
fn free_calls_cost_nothing_whatever_their_replies_repeat() {
    let posts = "files uploads/u/parts conversations/c/items vector_stores/v/search threads/t/messages assistants moderations \
        responses/input_tokens messages/count_tokens?beta=true chat/completions/c responses/r/cancel batches/b/cancel";
    for call in
        posts.split(' ').chain(["GET responses/r", "GET chat/completions", "GET files/f/content", "DELETE videos/v"])
    {
        let payload = r#"{"model":"unpriced"}"#;
        assert_eq!(admitted(call, payload).prepared.declaration.most.tokens, 0, "{call}");
        assert_eq!(receipt(call, payload, r#"{"usage":{"input_tokens":9}}"#).cost.unwrap().tokens, 0, "{call}");
    }
}

#[test]
fn work_of_unknown_size_needs_an_allowance() {
    for call in
        "batches threads/runs threads/t/%72uns evals/e/runs sessions sessions/s/events videos unknown".split(' ')
    {
        assert!(under(POLICY, call, "{}").prepared.accounts.unwrap_err().contains("`job_tokens`"), "{call}");
        assert_eq!(reserved(call, "{}"), 100 * 40, "{call}");
    }
    let error = Policy::read(&format!("{POLICY}prices.half.input = 1")).unwrap_err();
    assert!(error.line == 13 && error.message.contains("`output`"), "{error}");
}

#[test]
fn reservations_follow_the_request() {
    let check = |call, payload: &str, input: u64, rest: u64| {
        assert_eq!(reserved(call, payload), (payload.len() as u64 + 1_000) * input + rest, "{payload}");
    };
    check("messages", r#"{"model":"full","max_tokens":5}"#, 2, 50);
    check("messages", r#"{"model":"full","max_tokens":5,"cache_control":{}}"#, 3, 50);
    check("messages", r#"{"model":"full","max_tokens":5,"cache_control":{"ttl":"1h"}}"#, 4, 50);
    check("messages", r#"{"model":"full","max_tokens":5,"tools":[{"type":"web_search_1","max_uses":2}]}"#, 0, 38_050);
    check("responses", r#"{"model":"full","max_output_tokens":5,"previous_response_id":"r"}"#, 0, 27_050);
    check("responses", r#"{"model":"tiered","max_output_tokens":5,"service_tier":"priority"}"#, 4, 100);
    check("completions", r#"{"model":"plain","max_tokens":5,"best_of":3,"prompt":["a","b"]}"#, 2, 300);
    check("messages/batches", r#"{"requests":[{"params":{"model":"tiered","max_tokens":5}}]}"#, 0, 1_033 + 25);
    check("embeddings", PLAIN, 0, 34);
    check("audio/speech", r#"{"model":"unit","input":"Grüße","speed":1.5}"#, 0, 75);
    check("audio/translations", &form("unit"), 0, 1_000);
    check("images/generations", r#"{"model":"unit","n":2}"#, 0, 80_000);
    check("videos", r#"{"model":"unit","seconds":"8"}"#, 0, 800);
    let image = json!({ "type": "image", "source": { "data": "A".repeat(100_000) } });
    let content = json!([{ "type": "tool_result", "content": [image] }]);
    let payload = json!({ "model": "plain", "max_tokens": 0, "messages": [{ "content": content }] });
    assert!((12_000..12_300).contains(&reserved("messages", &payload.to_string())));
}

#[test]
fn each_usage_field_has_its_price() {
    let charged = |call, payload: &str, body: &Value| {
        let Receipt { cost, details, .. } = receipt(call, payload, &body.to_string());
        format!(
            "{} for {}{}",
            cost.unwrap().tokens,
            if details.is_rough { "about " } else { "" },
            cost.unwrap().money / 1_000
        )
    };
    let details = json!({ "cached_tokens": 50, "cache_write_tokens": 30, "cache_write_tokens_details": { "ttl_12h_tokens": 10 } });
    let cached = json!({ "usage": { "input_tokens": 100, "output_tokens": 1, "input_tokens_details": details } });
    assert_eq!(charged("responses", FULL, &cached), "101 for 200");
    assert_eq!(charged("responses", PLAIN, &cached), "101 for about 210");
    let image = json!({ "input_tokens": 3, "input_tokens_details": { "image_tokens": 2 }, "output_tokens": 10 });
    let tools = json!({ "usage": { "input_tokens": 1 }, "tool_usage": { "image_gen": image, "web_search": { "num_requests": 2 } } });
    assert_eq!(charged("responses", FULL, &tools), "14 for 20423");
    let steps = json!([
        { "type": "compaction", "input_tokens": 100 },
        { "type": "advisor_message", "model": "gpt-image", "output_tokens": 1 },
        { "type": "message", "input_tokens": 1 },
    ]);
    assert_eq!(
        charged("messages", FULL, &json!({ "usage": { "input_tokens": 1, "iterations": steps } })),
        "102 for 242"
    );
    let audio = json!({ "usage": { "completion_tokens": 3, "completion_tokens_details": { "audio_tokens": 2 } } });
    assert_eq!(charged("chat/completions", r#"{"model":"voice"}"#, &audio), "3 for 70");
    let priority = json!({ "service_tier": "priority", "usage": { "prompt_tokens": 1 } });
    assert_eq!(charged("chat/completions", r#"{"model":"tiered"}"#, &priority), "1 for 4");
    assert_eq!(charged("chat/completions", PLAIN, &priority), "1 for about 2");
    assert_eq!(charged("audio/translations", &form("unit"), &json!({ "duration": 1.5 })), "0 for 150");
    assert_eq!(
        charged("audio/transcriptions", &form("plain"), &json!({ "usage": { "seconds": 1 } })),
        "0 for about 140"
    );
}

#[test]
fn usage_is_found_at_the_end_of_a_reply_that_is_too_long_to_keep() {
    let body = format!(r#"{{"data":"{}","usage":{{"prompt_tokens":7}},"model":"plain"}}"#, "A".repeat(32 << 20));
    assert_eq!(receipt("embeddings", PLAIN, &body).cost.unwrap().tokens, 7);
}

#[test]
fn odd_fields_do_not_hide_the_usage() {
    let body = r#"{"message":"ok","result":[{}],"choices":3,"usage":{"input_tokens":7}}"#;
    assert_eq!(receipt("other", PLAIN, body).cost.unwrap().tokens, 7);
}

#[test]
fn a_failed_stream_of_unknown_duration_keeps_its_reservation() {
    let start = json!({ "type": "message_start", "message": { "usage": { "input_tokens": 9, "output_tokens": 1 } } });
    assert_eq!(receipt("messages", PLAIN, &stream(&[start, json!({ "type": "error" })])).cost, None);
}

pub(crate) fn summary(Receipt { cost, details, .. }: Receipt) -> String {
    let about = if details.is_rough { "about " } else { "" };
    cost.map_or("reserved".to_owned(), |cost| format!("{} for {about}{}", cost.tokens, cost.money / 1_000))
}

#[test]
fn usage_is_charged_by_the_reading_that_adds_up_or_else_by_the_larger_one() {
    for (rest, expected) in [
        (r#""total_tokens":15,"completion_tokens_details":{"reasoning_tokens":5}"#, "15 for 70"),
        (r#""total_tokens":18,"completion_tokens_details":{"reasoning_tokens":3}"#, "18 for 100"),
        (r#""total_tokens":"18""#, "18 for about 100"),
        (r#""total_tokens":12"#, "15 for about 70"),
        (r#""completion_tokens_details":{"reasoning_tokens":40}"#, "55 for about 470"),
        (r#""total_tokens":45,"prompt_tokens_details":{"cached_tokens":30}"#, "45 for 100"),
        (r#""total_tokens":15,"cache_creation_input_tokens":8"#, "15 for 78"),
        (r#""total_tokens":23,"cache_creation_input_tokens":8"#, "23 for 94"),
        (r#""cache_creation_input_tokens":8"#, "23 for about 94"),
        (r#""total_tokens":15,"cache_read_input_tokens":2,"cache_creation_input_tokens":8"#, "15 for 76"),
        (r#""total_tokens":23,"cache_read_input_tokens":2,"cache_creation_input_tokens":8"#, "23 for 92"),
        (r#""total_tokens":15,"cache_creation":{"ephemeral_1h_input_tokens":8}"#, "15 for 86"),
        (r#""total_tokens":15,"prompt_cache_hit_tokens":8"#, "15 for 62"),
        (r#""total_tokens":18,"cached_tokens":3,"reasoning_tokens":3"#, "18 for about 97"),
        (r#""total_tokens":15,"prompt_tokens_details":{"cache_write_tokens":30}"#, "45 for about 160"),
    ] {
        let body = format!(r#"{{"usage":{{"prompt_tokens":10,"completion_tokens":5.0,{rest}}}}}"#);
        assert_eq!(summary(receipt("chat/completions", FULL, &body)), expected, "{rest}");
    }
}

#[test]
fn a_stream_that_ends_early_is_charged_for_what_it_can_have_used() {
    let charged = |payload: &str, seconds, body: &str| {
        let mut reply =
            Reply::quoted(admitted("messages", payload).quote, 200, "text/event-stream", Default::default());
        reply.push(body.as_bytes());
        reply.finish();
        summary(reply.receipt_after(Duration::from_secs(seconds)))
    };
    let start = stream(&[json!({ "type": "message_start", "message": { "usage": { "input_tokens": 9 } } })]);
    let word = stream(&[json!({ "delta": { "text": "word" } })]);
    let error = stream(&[json!({ "error": {} })]);
    let usage = |tokens| stream(&[json!({ "usage": { "input_tokens": tokens, "output_tokens": tokens } })]);
    assert_eq!(charged(PLAIN, 0, &word), "2021 for about 12074");
    assert_eq!(charged(PLAIN, 0, &format!("{word}{error}data: [DONE]\n")), "2021 for about 12074");
    assert_eq!(charged(PLAIN, 0, &format!("{word}{}", usage(0))), "2021 for about 12074");
    assert_eq!(charged(PLAIN, 0, &format!("{}{error}", usage(1))), "1002 for about 10012");
    assert_eq!(charged(PLAIN, 2, &format!("{start}{word}")), "2013 for about 20058");
    assert_eq!(charged(r#"{"model":"plain","max_tokens":5}"#, 2, &start), "14 for about 68");
    let only = |name: &str| stream(&[json!({ "usage": { name: 7 } })]) + "data: [DONE]\n";
    assert_eq!(charged(PLAIN, 0, &format!("{word}{}", only("input_tokens"))), "1011 for about 10054");
    assert_eq!(charged(PLAIN, 0, &format!("{word}{}", only("output_tokens"))), "2024 for about 12104");
    let counts = json!({ "prompt_tokens": 1, "completion_tokens": 1 });
    let running = |reason: Value| stream(&[json!({ "choices": [{ "finish_reason": reason }], "usage": counts })]);
    assert_eq!(charged(PLAIN, 0, &running(Value::Null)), "1002 for about 10012");
    assert_eq!(charged(PLAIN, 0, &running("stop".into())), "2 for 12");
    assert_eq!(charged(PLAIN, 600, &word), "reserved");
    assert_eq!(charged(PLAIN, 0, &format!("{word}data: [DONE]\n")), "reserved");
    let unanswered = |payload| summary(admitted("responses", payload).quote.unanswered(Duration::ZERO));
    assert_eq!(unanswered(r#"{"model":"plain","stream":true}"#), "2031 for about 12062");
    assert_eq!([PLAIN, r#"{"model":"plain","stream":true,"background":true}"#].map(unanswered), ["reserved"; 2]);
}

#[test]
fn unreadable_results_do_not_refund_a_batch() {
    let job = |body| receipt("GET messages/batches/b/results", "", body).details.job;
    for body in ["", "<html>Sign in</html>", "{}", r#"{"result":{"type":"succeeded","message":{}}}"#] {
        assert_eq!(job(body), None, "{body}");
    }
    assert!(job(r#"{"result":{"type":"expired"}}"#).is_some());
}

#[test]
fn a_long_context_has_its_own_prices() {
    let long = "long = { above = 100, input = 4, cached = 2, output = 15 }";
    let policy = format!("{POLICY}prices.big = {{ input = 2, cached = 1, output = 10, {long} }}");
    let examined = under(&policy, "messages", r#"{"model":"big","max_tokens":1}"#);
    assert_eq!(examined.prepared.declaration.most.money / 1_000, 1_030 * 4 + 15);
    for (cached, expected) in [(90, "101 for 120"), (91, "102 for 237")] {
        let usage = json!({ "usage": { "input_tokens": 10, "cache_read_input_tokens": cached, "output_tokens": 1 } });
        let mut reply = Reply::quoted(examined.quote.clone(), 200, "application/json", Default::default());
        reply.push(usage.to_string().as_bytes());
        reply.finish();
        assert_eq!(summary(reply.receipt()), expected);
    }
    assert!(receipt("messages", PLAIN, r#"{"usage":{"input_tokens":200001,"output_tokens":1}}"#).details.is_rough);
    assert!(Policy::read(&policy.replace("output = 15", "output = 1.5")).unwrap_err().message.contains("factor"));
}

#[test]
fn usage_is_requested_whatever_the_stream_options_are() {
    let payload = |options| format!(r#"{{"stream_options": {options}, "model":"plain","stream":true}}"#);
    let on = r#"{"include_usage":true}"#;
    for (given, sent) in
        [("null", on), (r#"{"include_usage":false}"#, on), (on, on), (r#"{"a":1}"#, r#"{"a":1,"include_usage":true}"#)]
    {
        let prepared = admitted("chat/completions", &payload(given)).prepared;
        assert_eq!((prepared.payload, prepared.adds_usage), (payload(sent).into_bytes(), given != sent));
    }
}

#[test]
fn usage_is_not_requested_if_the_policy_drops_the_field() {
    let payload = r#"{"model":"plain","stream":true}"#;
    let adds = |path| under(&format!("{POLICY}drop = ['{path}']"), "chat/completions", payload).prepared.adds_usage;
    assert_eq!(["stream_options", "/stream_options/include_usage", "$..include_usage"].map(adds), [false; 3]);
    assert_eq!(["stream_options.other", "tools.stream_options"].map(adds), [true; 2]);
}

#[test]
fn a_job_is_reported_under_the_key_of_its_start() {
    let usage = r#""model":"tiered","usage":{"input_tokens":10}"#;
    for (start, fetch, end, money) in [
        ("responses", "GET responses/j", usage.to_owned(), 20),
        ("batches", "GET batches/j", format!(r#""object":"batch",{usage}"#), 10),
        ("batches", "GET batches/j", r#""object":"batch","status":"failed""#.to_owned(), 0),
        ("threads/runs", "threads/t/runs/j/submit_tool_outputs", usage.to_owned(), 20),
        (
            "sessions",
            "GET sessions/j",
            r#""agent":{"model":{"id":"plain"}},"usage":{"output_tokens":1}"#.to_owned(),
            10,
        ),
        (
            "evals/e/runs",
            "GET evals/e/runs/j",
            r#""per_model_usage":[{"model_name":"plain","prompt_tokens":3}]"#.to_owned(),
            6,
        ),
        ("fine_tuning/jobs", "GET fine_tuning/jobs/j", r#""model":"plain","trained_tokens":4"#.to_owned(), 8),
    ] {
        let pending = r#"{"id":"j","status":"in_progress","usage":{"input_tokens":0}}"#;
        let started = receipt(start, r#"{"model":"tiered","background":true}"#, pending);
        assert_eq!((started.cost, receipt(fetch, "", pending).details.job), (None, None), "{start}");
        let Some(Job::Reported { key, cost, .. }) = receipt(fetch, "", &format!("{{{end}}}")).details.job else {
            panic!("{fetch}")
        };
        assert_eq!((started.details.job, cost.money / 1_000), (Some(Job::Started { key }), money), "{start}");
    }
}

#[test]
fn the_purse_charges_a_job_once_in_any_order_and_admits_free_calls_when_overdrawn() {
    let tokens = |tokens| Amount { tokens, ..Amount::default() };
    let accounts = || vec![Account { name: "all".to_owned(), limit: tokens(100) }];
    for (start, used) in [(0, 7), (1, 7), (2, 7), (0, 150)] {
        let mut disk = kit::FakeDisk::default();
        let disk = &mut contract::Disk::new(&mut disk);
        for transmission in 0..4 {
            let mut purse = Alone::<Purse>::boot(component::config::defaults().unwrap(), disk).unwrap();
            let (cost, job) = match transmission == start {
                true => (tokens(100), Job::Started { key: 1 }),
                false => (tokens(0), Job::Reported { key: 1, cost: tokens(used), is_rough: false }),
            };
            let grant = purse.ask(Reserve { transmission, holder: 1, amount: cost, accounts: accounts() }, disk);
            assert_matches!(grant, Ok(Some(Grant::Given(_))));
            purse.ask(SettleJobs(vec![Settlement { transmission, cost, job: Some(job) }; 2]), disk).unwrap();
            if transmission >= start.max(1) {
                assert_eq!(purse.ask(Balances, disk).unwrap().unwrap()[0].1, tokens(used));
            }
        }
    }
}

#[test]
fn a_reservation_waits_in_turn_only_while_open_calls_can_make_room() {
    let tokens = |tokens| Amount { tokens, ..Amount::default() };
    let accounts = || vec![Account { name: "all".to_owned(), limit: tokens(100) }];
    let reserve =
        |transmission, holder, count| Reserve { transmission, holder, amount: tokens(count), accounts: accounts() };
    let refused = Some(Grant::Refused(Refusal::Budget("all".to_owned())));
    let mut disk = kit::FakeDisk::default();
    let disk = &mut contract::Disk::new(&mut disk);
    let mut purse = Alone::<Purse>::boot(component::config::defaults().unwrap(), disk).unwrap();
    purse.ask(reserve(0, 1, 60), disk).unwrap();
    for transmission in 1..=3 {
        assert_eq!(purse.ask(ReserveInTurn::from(reserve(transmission, 1, 60)), disk), Ok(None));
    }
    assert_eq!(purse.ask(Cancel { transmission: 1, holder: 1 }, disk), Ok(Some(true)));
    purse.ask(Settle(vec![(0, tokens(10))]), disk).unwrap();
    assert_eq!(purse.ask(reserve(4, 1, 60), disk).unwrap(), refused, "the queue has got the room first");
    assert_eq!(purse.ask(ReserveInTurn::from(reserve(3, 1, 60)), disk), Ok(None));
    assert_eq!(purse.ask(ReserveInTurn::from(reserve(2, 1, 60)), disk), Ok(Some(Grant::Given(tokens(30)))));
    assert_eq!(purse.ask(ReserveInTurn::from(reserve(5, 1, 91)), disk).unwrap(), refused);

    let mut purse = Alone::<Purse>::boot(component::config::defaults().unwrap(), disk).unwrap();
    let after_crash = purse.ask(ReserveInTurn::from(reserve(6, 2, 60)), disk).unwrap();
    assert_eq!(after_crash, refused, "nobody will settle the reservation of a dead boundary");
}

#[test]
fn log_entries_of_both_formats_are_read() {
    use contract::codec::{decode, encode};
    let old = encode(&(7_u64, Evidence::Ended(Outcome::Unknown, Amount::MAX))).unwrap();
    let mut piece: Piece = decode(&old).unwrap();
    assert_eq!(encode(&piece), Ok(old));
    piece.details.job = Some(Job::Started { key: 1 });
    assert_eq!(decode(&encode(&piece).unwrap()), Ok(piece));
}

proptest! {
    #![proptest_config(proptest::test_runner::Config { cases: 64, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn a_stream_is_charged_at_its_last_event_however_it_is_cut(packet in 1..300_usize) {
        let usage = json!({ "input_tokens": 1, "cache_read_input_tokens": 5, "cache_creation_input_tokens": 30,
            "cache_creation": { "ephemeral_1h_input_tokens": 10 }, "output_tokens": 1 });
        let body = stream(&[
            json!({ "type": "message_start", "message": { "usage": usage } }),
            json!({ "type": "message_delta", "usage": { "input_tokens": null, "output_tokens": 9 } }),
            json!({ "type": "message_stop" }),
        ]);
        let mut reply = Reply::quoted(admitted("messages", FULL).quote, 200, "text/event-stream", Default::default());
        for bytes in body.as_bytes().chunks(packet) { assert_eq!(reply.push(bytes), bytes); }
        assert_eq!(reply.receipt().cost, Some(Amount { bytes: 16, tokens: 45, money: 197_000 }));
    }

    #[test]
    fn odd_values_cause_no_panic(
        call in "completions|messages|messages/batches|images/edits|audio/speech|videos|GET batches/b",
        fields in r#"("(n|max_tokens|seconds|input|requests|stream_options|(in|out)put_tokens)":(18446744073709551615|-1|null|\[\{\}\]),){0,4}"#,
        bytes in any::<Vec<u8>>(),
    ) {
        let text = format!(r#"{{{fields}"model":"full","stream":true}}"#);
        under(POLICY, &call, &text);
        receipt("responses", FULL, &format!(r#"{{"usage":{text},"svg_usage":{text}}}"#));
        let payload = [b"outbound/2\n", &bytes[..]].concat().into();
        Piece::read(&edge_protocol::message::Record { id: EVIDENCE, taken_at: Default::default(), payload });
    }
}

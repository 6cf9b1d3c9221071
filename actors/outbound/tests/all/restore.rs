//! Placeholders, and their way back through the replies of the three interfaces.

use outbound::placeholder::{Naming, Values};
use outbound::policy::Trust;
use outbound::reduction::Reducer;
use outbound::reply::{Reply, asks_for_json};
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};
use std::sync::Arc;

const ADA: &str = "ada@firm.example";
const EVENTS: &str = "text/event-stream";

fn naming() -> Naming {
    Naming::new(&[7; 32], None, "model", "ci")
}

fn reducer(naming: Naming) -> Reducer<'static> {
    Reducer::with_naming(Trust::Public, naming)
}

fn reduce(reducer: &mut Reducer<'_>, request: &Value) -> Value {
    serde_json::from_slice(&reducer.json(request.to_string().as_bytes(), &[]).unwrap()).unwrap()
}

fn replaced(naming: Naming, text: &str) -> String {
    String::from_utf8(reducer(naming).text(text.as_bytes())).unwrap()
}

fn random(seed: u8) -> String {
    data_encoding::BASE64.encode(blake3::hash(&[seed]).as_bytes()).replace(['+', '/', '='], "q")
}

/// It needs escaping at every level.
fn password() -> String {
    format!("{:.12}\"ü\\{:.12}", random(1), random(2))
}

/// The values of a request with [`ADA`] and [`password`].
fn earlier() -> Arc<Values> {
    let (mut reducer, mut values) = (reducer(naming()), Values::default());
    reduce(&mut reducer, &json!({ "to": ADA, "password": password() }));
    assert_eq!(reducer.placeholders.len(), 2);
    values.add(reducer.placeholders);
    Arc::new(values)
}

fn later_reply(kind: &str) -> Reply {
    Reply::new(200, kind, Default::default()).remembering(earlier())
}

fn pass(mut reply: Reply, body: &str, packets: &[usize]) -> String {
    let early: Vec<u8> = cut(body.as_bytes(), packets).flat_map(|bytes| reply.push(bytes)).collect();
    String::from_utf8([early, reply.finish()].concat()).unwrap()
}

fn cut<'t, T>(mut rest: &'t [T], lengths: &[usize]) -> impl Iterator<Item = &'t [T]> {
    let lengths = lengths.iter().chain(&[1]).cycle();
    lengths.map_while(move |length| if rest.is_empty() { None } else { rest.split_off(..rest.len().min(*length)) })
}

fn framed(event: &Value) -> String {
    let name = event["type"].as_str().map_or_default(|kind| format!("event: {kind}\r\n"));
    format!("{name}data: {event}\n\n")
}

/// An event with an empty piece, and where the piece goes.
#[derive(Clone, Debug)]
struct Delta {
    event: Value,
    pointer: &'static str,
}

impl Delta {
    fn with(&self, piece: &str) -> Value {
        let mut event = self.event.clone();
        *event.pointer_mut(self.pointer).unwrap() = piece.into();
        event
    }

    fn events(&self, text: &str, tokens: &[usize]) -> Vec<String> {
        cut(&Vec::from_iter(text.chars()), tokens).map(|piece| framed(&self.with(&String::from_iter(piece)))).collect()
    }

    /// Joins the pieces as a client does.
    fn joined(&self, stream: &str) -> String {
        let piece = |line: &str| {
            let event: Value = serde_json::from_str(line.strip_prefix("data: ")?).unwrap();
            event.pointer(self.pointer)?.as_str().filter(|piece| self.with(piece) == event).map(str::to_owned)
        };
        stream.lines().filter_map(piece).collect()
    }
}

#[derive(Clone, Debug)]
struct Interface {
    text: Delta,
    calls: [Delta; 2],
    /// Ends the text.
    end: Value,
}

fn interfaces() -> Vec<Interface> {
    let chat = |delta, pointer| Delta { event: json!({ "choices": [{ "index": 0, "delta": delta }] }), pointer };
    let call = |index| json!({ "tool_calls": [{ "index": index, "function": { "arguments": "" } }] });
    let item =
        |kind, index| Delta { event: json!({ "type": kind, "output_index": index, "delta": "" }), pointer: "/delta" };
    let block = |index, kind, pointer: &'static str| {
        let delta = json!({ "type": kind, pointer.trim_prefix("/delta/"): "" });
        Delta { event: json!({ "type": "content_block_delta", "index": index, "delta": delta }), pointer }
    };
    vec![
        Interface {
            text: chat(json!({ "content": "" }), "/choices/0/delta/content"),
            calls: [0, 1].map(|index| chat(call(index), "/choices/0/delta/tool_calls/0/function/arguments")),
            end: json!({ "choices": [{ "index": 0, "delta": {}, "finish_reason": "stop" }] }),
        },
        Interface {
            text: item("response.output_text.delta", 0),
            calls: [1, 2].map(|index| item("response.function_call_arguments.delta", index)),
            end: json!({ "type": "response.output_text.done", "output_index": 0, "text": "up" }),
        },
        Interface {
            text: block(0, "text_delta", "/delta/text"),
            calls: [1, 2].map(|index| block(index, "input_json_delta", "/delta/partial_json")),
            end: json!({ "type": "content_block_stop", "index": 0 }),
        },
    ]
}

fn words() -> Vec<String> {
    let plain = [" ", " ", "\n", "\"", "\\", "p", "person-", "REDACTED_", "語🙂", "[removed]", "+49 30 1234 5678"];
    let people = [ADA, "jürgen@bücher.example", "用户@例子.公司", "?to=bob%40firm.example", "person-1@people.invalid"];
    let token = format!("ghp_{:.36}", random(3));
    let key = format!("-----BEGIN {0}-----\n{1}{1:.20}\n{1}\n-----END {0}-----", "PRIVATE KEY", random(4));
    let made = [replaced(naming(), ADA), replaced(naming(), &token), token, key, password()];
    plain.into_iter().chain(people).map(str::to_owned).chain(made).collect()
}

/// A whole reply with a text and a tool call in the form of each interface.
fn whole(text: &str, input: &Value) -> Value {
    let call = json!({ "type": "function_call", "arguments": input.to_string() });
    json!({
        "choices": [{ "message": { "content": text, "tool_calls": [{ "function": call }] } }],
        "output": [{ "type": "message", "content": [{ "type": "output_text", "text": text }] }, call],
        "content": [{ "type": "tool_use", "input": { "type": "thinking", "arguments": text, ADA: { text: input } } }],
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn replacing_and_restoring_is_the_identity_however_the_stream_is_cut(
        words in vec(select(words()), 0..10),
        interface in select(interfaces()),
        tokens in vec(0..24_usize, 0..6),
        packets in vec(0..300_usize, 0..6),
        is_structured in any::<bool>(),
    ) {
        let (text, mut reducer) = (words.concat(), reducer(naming().remembering(earlier())));
        let input = json!({ "body": text, "password": password(), "to": ADA });
        let left = reduce(&mut reducer, &input);
        assert!(left["password"] != input["password"] && left["to"] != ADA);
        let reply = |kind| Reply::new(200, kind, reducer.placeholders.clone());
        let said = |it: &Value| if is_structured { it.to_string() } else { it["body"].as_str().unwrap().to_owned() };

        let mut stream = interface.text.events(&said(&left), &tokens).concat();
        let [first, second] = interface.calls.each_ref().map(|call| call.events(&left.to_string(), &tokens));
        stream.extend(first.iter().zip(second).map(|(first, second)| format!("{first}: ping\n\n{second}")));
        let back = pass(reply(EVENTS).structured(is_structured), &stream, &packets);
        assert_eq!(back.lines().count(), stream.lines().count());
        assert_eq!(interface.text.joined(&back), said(&input));
        for call in &interface.calls { assert_eq!(call.joined(&back), input.to_string()); }

        let body = left["body"].as_str().unwrap();
        assert_eq!(pass(reply("text/plain"), body, &packets), text);
        let [sent, wanted] = [whole(body, &left), whole(&text, &input)];
        assert_eq!(pass(reply("application/json"), &format!("{sent:#}"), &packets), format!("{wanted:#}"));
        let completed = |response| framed(&json!({ "type": "response.completed", "response": response }));
        assert_eq!(pass(reply(EVENTS), &completed(sent), &packets), completed(wanted));
    }

    #[test]
    fn a_reply_without_a_known_placeholder_keeps_its_bytes(
        body in r#"(data: \{"delta":"(p|R|erson-|\\ud83d)"\}\n|[\[\]{}":,\\\nü]|REDACTED_0{20}|person-1@people\.invalid){0,30}"#,
        kind in select(vec![EVENTS, "application/json", "text/plain"]),
        packets in vec(0..50_usize, 0..6),
    ) {
        assert_eq!(pass(later_reply(kind), &body, &packets), body);
    }
}

#[test]
fn a_placeholder_depends_on_key_destination_sender_and_value_only() {
    let ada = replaced(naming(), ADA);
    assert_eq!(replaced(naming(), &format!("bob@firm.example {ADA}")).find(&ada), Some(ada.len() + 1));
    for (key, destination, sender) in [(8, "model", "ci"), (7, "other", "ci"), (7, "model", "anna")] {
        assert_ne!(replaced(Naming::new(&[key; 32], None, destination, sender), ADA), ada);
    }
    assert_eq!(replaced(Naming::new(&[7; 32], Some("s"), "a", "b"), ADA), replaced(Naming::unkeyed(Some("s")), ADA));
}

#[test]
fn a_restored_secret_does_not_leave_with_the_next_turn() {
    let left = reduce(&mut reducer(naming()), &json!({ "password": password() }));
    let said = format!("I logged in with {}.", left["password"].as_str().unwrap());
    let back = pass(later_reply("text/plain"), &said, &[]);
    assert!(back.contains(&password()));
    assert_eq!(replaced(naming().remembering(earlier()), &back), said);
}

#[test]
fn thinking_and_compaction_keep_their_placeholders_both_ways() {
    let ada = replaced(naming(), ADA);
    for (kind, field) in [("thinking", "thinking"), ("compaction", "content")] {
        let delta = json!({ "type": format!("{kind}_delta"), field: ada });
        let event = framed(&json!({ "type": "content_block_delta", "index": 0, "delta": delta }));
        assert_eq!(pass(later_reply(EVENTS), &event, &[]), event);
        for signature in ["", "c2ln"] {
            let block = json!({ "type": kind, field: ada, "signature": signature });
            let message = |text: &str| json!({ "content": [block, { "type": "text", "text": text }] });
            assert_eq!(
                pass(later_reply("application/json"), &message(&ada).to_string(), &[]),
                message(ADA).to_string()
            );
            let left = reduce(&mut reducer(naming()), &json!({ "messages": [message(ADA)] }));
            assert_eq!(left["messages"][0], message(&ada));
        }
    }
}

#[test]
fn an_event_is_held_only_until_its_text_goes_on_or_ends() {
    for Interface { text, calls, end } in interfaces() {
        let mut releasing = vec![text.with(" to"), end, json!({ "type": "error" })];
        releasing.extend(Some(calls[0].with("{")).filter(|event| event["choices"].is_array()));
        for next in releasing {
            let mut reply = later_reply(EVENTS);
            let mut push = |event: &str| String::from_utf8(reply.push(event.as_bytes())).unwrap();
            let [plain, open, next] = [text.with("a person-x"), text.with("up"), next].map(|event| framed(&event));
            assert_eq!(push(&plain), plain);
            let early = push(&open);
            assert!(!early.contains("data"));
            assert_eq!(early + &push(&next), open + &next);
        }
    }
}

/// Reading the held events again for each new one would take hours.
#[test]
fn a_placeholder_is_restored_across_any_number_of_events() {
    let (ada, Interface { text, .. }) = (replaced(naming(), ADA), interfaces().remove(2));
    let pings = framed(&json!({ "type": "ping" })).repeat(50_000);
    let stream = |first, rest| [framed(&text.with(first)), framed(&text.with(rest))].join(&pings);
    assert!(pass(later_reply(EVENTS), &stream(&ada[..9], &ada[9..]), &[4_096]) == stream(ADA, ""));
}

#[test]
fn structured_output_is_recognised_by_its_place_in_the_request() {
    let format = json!({ "format": { "type": "json_schema" } });
    let asks = |request: Value| asks_for_json(request.to_string().as_bytes());
    assert!(asks(json!({ "response_format": { "type": "json_object" } })));
    assert!(asks(json!({ "text": format })) && asks(json!({ "output_config": format })));
    assert!(!asks(json!({ "tools": [format], "response_format": { "type": "text" } })));
}

#[test]
fn fields_that_one_event_streams_side_by_side_are_all_restored() {
    let event = |delta: Value| framed(&json!({ "choices": [{ "index": 0, "delta": delta }] }));
    let mut body = String::new();
    for letter in format!("{} p", replaced(naming(), ADA)).chars() {
        let details = json!([{ "index": 0, "text": letter }, { "index": 1, "summary": letter }]);
        body += &event(json!({ "reasoning": letter, "reasoning_details": details, "extra": { "reasoning": letter } }));
    }
    body += &event(json!({ "content": "Hello!" }));
    let passed = String::from_utf8(later_reply(EVENTS).push(body.as_bytes())).unwrap();
    assert_eq!(passed.matches(ADA).count(), 4, "{passed}");
    assert!(passed.contains("Hello!"), "the end of the reasoning does not hold up the answer");
}

//! Usage in other places than the top of a reply. Money is written in millionths, and the main usage costs 12.

use crate::charges::{PLAIN, POLICY, receipt, stream, summary, under};
use crate::fees::{charged, used};
use contract::Duration;
use outbound::reply::Reply;
use proptest::prelude::{Just, Strategy, prop_oneof, proptest};
use proptest::{collection, sample};
use serde_json::{Value, json};

/// Costs 1,020.
fn author() -> Value {
    json!({ "model": "plain", "input_tokens": 10, "output_tokens": 100, "reasoning_tokens": 7, "total_tokens": 110 })
}

fn svg() -> Value {
    json!({ "type": "image_generation_call", "status": "completed", "output_format": "svg", "svg_usage": author() })
}

#[test]
fn the_author_of_each_svg_is_charged_once_however_it_arrives() {
    let rendering = json!({ "image_gen": { "input_tokens": 0, "output_tokens": 1 } });
    let response = |output| used(json!({ "output": output, "tool_usage": rendering }));
    let expected = "223 for 2092";
    assert_eq!(charged(PLAIN, &response(vec![svg(); 2]).to_string()), expected);
    let event = |stage| json!({ "type": format!("response.output_item.{stage}"), "item": svg() });
    let items = stream(&["added", "done"].map(event)).repeat(2);
    for (items, output) in [(&*items, vec![]), (&items, vec![svg(); 2]), ("", vec![svg(); 2])] {
        let end = stream(&[json!({ "type": "response.completed", "response": response(output) })]);
        assert_eq!(charged(PLAIN, &format!("{items}{end}")), expected);
    }
}

#[test]
fn nested_usage_is_added_to_a_fixed_price_an_estimate_and_a_reservation() {
    let image = |model: &str| {
        let body = json!({ "data": [{}], "output_format": "svg", "svg_usage": author() });
        summary(receipt("images/generations", &json!({ "model": model }).to_string(), &body.to_string()))
    };
    assert_eq!(image("unit"), "110 for 41020");
    assert_eq!(image("gpt-image"), "16110 for about 641020");
    let cut = |event| charged(PLAIN, &stream(&[event]));
    assert_eq!(cut(json!({ "type": "other" })), "2017 for about 12034");
    assert_eq!(cut(json!({ "type": "other", "svg_usage": author() })), "2127 for about 13054");
}

#[test]
fn usage_that_may_be_billed_is_never_exact() {
    let main = json!({ "input_tokens": 1, "output_tokens": 1 });
    let deep = (0..12).fold(json!({ "usage": author() }), |inner, _| json!({ "inner": inner }));
    for (reply, expected) in [
        (json!({ "output": [{ "type": "message", "helper_usage": author() }] }), "112 for about 1032"),
        (json!({ "choices": [{ "message": { "calls": [{ "usage": author() }] } }] }), "112 for about 1032"),
        (json!({ "usage": { "advisor": author() } }), "112 for about 1032"),
        (json!({ "tool_usage": { "svg": author() } }), "112 for about 1032"),
        (json!({ "output": [{ "usage": { "credits": 3 } }] }), "2 for about 12"),
        (json!({ "usageMetadata": { "totalTokenCount": 3 } }), "2 for about 12"),
        (json!({ "usage": { "video_tokens": 3 } }), "2 for about 12"),
        (json!({ "usage": { "map_requests": 3, "total_tokens": 2 } }), "2 for about 12"),
        (json!({ "data": [{}], "output_format": "svg" }), "2 for about 12"),
        (deep, "2 for about 12"),
        (json!({ "x_service": { "usage": main } }), "2 for 12"),
        (json!({ "output": [{ "usage": { "credits": 0 } }] }), "2 for 12"),
        (json!({ "content": [{ "type": "tool_use", "input": { "usage": author() } }] }), "2 for 12"),
        (json!({ "content": [{ "type": "text", "text": json!({ "usage": author() }).to_string() }] }), "2 for 12"),
    ] {
        assert_eq!(charged(PLAIN, &used(reply.clone()).to_string()), expected, "{reply}");
        assert_eq!(charged(PLAIN, &stream(&[used(reply.clone()), used(reply.clone())])), expected, "{reply}");
    }
}

#[test]
fn a_failed_image_has_no_price_per_image() {
    let policy = POLICY.replace("image_input = 8", "image = 0.04");
    let failed = vec![json!({ "type": "image_generation_call", "status": "failed" }); 3];
    for (usage, expected) in
        [(json!({ "input_tokens": 0, "output_tokens": 0 }), "2 for 12"), (Value::Null, "2 for about 12")]
    {
        let body = used(json!({ "output": failed, "tool_usage": { "image_gen": usage } }));
        let mut reply =
            Reply::quoted(under(&policy, "responses", PLAIN).quote, 200, "application/json", Default::default());
        reply.push(body.to_string().as_bytes());
        reply.finish();
        assert_eq!(summary(reply.receipt_after(Duration::ZERO)), expected);
    }
}

#[test]
fn a_job_with_a_discount_is_an_estimate() {
    for (window, is_rough) in [("soonest", false), ("2h", true), ("8h", true)] {
        let request =
            json!({ "model": "plain", "background": true, "background_options": { "completion_window": window } });
        let started = receipt("responses", &request.to_string(), r#"{"id":"r","status":"queued"}"#);
        assert!(started.details.job.is_some() && started.cost.is_none());
        assert_eq!(started.details.is_rough, is_rough, "{window}");
    }
}

proptest! {
    #[test]
    fn usage_at_any_place_is_charged_or_makes_an_estimate(
        path in collection::vec(prop_oneof![Just(None), sample::select(&["output", "item", "a", "response", "choices"][..]).prop_map(Some)], 0..12),
        name in sample::select(&["svg_usage", "model_usage", "usage"][..]),
    ) {
        let wrap = |inner: Value, step: &Option<&str>| step.map_or(json!([inner]), |step| json!({ step: inner }));
        let inner = path.iter().fold(json!({ name: author() }), wrap);
        let cost = charged(PLAIN, &used(json!({ "output": inner })).to_string());
        assert!(cost.ends_with(" 1032") || cost.contains("about"), "{cost}");
    }
}

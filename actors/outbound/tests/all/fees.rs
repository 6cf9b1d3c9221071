//! What an exchange shows besides its tokens: tools, tiers, models and errors. Money is written in millionths.

use crate::charges::{FULL, PLAIN, POLICY, receipt, reserved, stream, summary, under};
use contract::Duration;
use outbound::reply::Reply;
use serde_json::{Value, json};

const SEARCHING: &str = r#"{"model":"full","max_output_tokens":5,"tools":[{"type":"web_search"}]}"#;

pub(crate) fn charged(payload: &str, body: &str) -> String {
    let kind = if body.starts_with('{') { "application/json" } else { "text/event-stream" };
    let quote = under(&POLICY.replace("budgets.all.money = 5", ""), "responses", payload).quote;
    let mut reply = Reply::quoted(quote, 200, kind, Default::default());
    reply.push(body.as_bytes());
    reply.finish();
    summary(reply.receipt_after(Duration::ZERO))
}

/// Adds two tokens, which cost 12.
pub(crate) fn used(mut reply: Value) -> Value {
    reply["usage"]["input_tokens"] = 1.into();
    reply["usage"]["output_tokens"] = 1.into();
    reply
}

fn web(action: &str) -> Value {
    json!({ "type": "web_search_call", "status": "completed", "action": { "type": action } })
}

#[test]
fn a_fee_is_released_only_if_the_reply_shows_that_it_was_not_due() {
    let server_tool = |name| json!({ "content": [{ "type": "server_tool_use", "name": name }] });
    let billed = json!({ "web_search": { "num_requests": 1 } });
    for (reply, expected) in [
        (json!({}), "2 for about 10012"),
        (json!({ "output": [] }), "2 for 12"),
        (json!({ "output": [web("search"), web("open_page"), web("search")] }), "2 for 20012"),
        (json!({ "output": [web("search"), web("search")], "tool_usage": billed }), "2 for 10012"),
        (json!({ "output": [{ "type": "web_search_call", "status": "failed" }] }), "2 for about 10012"),
        (server_tool("web_search"), "2 for 10012"),
        (server_tool("web_fetch"), "2 for 12"),
        (server_tool("bash_code_execution"), "2 for about 12"),
    ] {
        assert_eq!(charged(SEARCHING, &used(reply.clone()).to_string()), expected, "{reply}");
    }
    assert_eq!(reserved("responses", &SEARCHING.replacen('{', r#"{"max_tool_calls":4,"#, 1)), 67_050);
}

#[test]
fn a_part_without_a_price_makes_the_charge_an_estimate() {
    let item = |kind| json!({ "output": [{ "type": kind }] });
    for (reply, expected) in [
        (item("function_call"), "2 for 12"),
        (item("web_search_call"), "2 for about 12"),
        (item("file_search_call"), "2 for about 12"),
        (item("code_interpreter_call"), "2 for about 12"),
        (item("mcp_call"), "2 for 12"),
        (item("openrouter:web_search"), "2 for about 12"),
        (item("maps_call"), "2 for about 12"),
        (json!({ "search_results": [{}] }), "2 for about 12"),
        (json!({ "usage": { "output_tokens_details": { "audio_tokens": 1 } } }), "2 for about 12"),
        (item("image_generation_call"), "16002 for about 640012"),
        (json!({ "choices": [{ "message": { "annotations": [{ "type": "url_citation" }] } }] }), "2 for about 12"),
        (json!({ "usage": { "server_tool_use": { "other_requests": 0 } } }), "2 for 12"),
        (json!({ "usage": { "server_tool_use": { "other_requests": 1 } } }), "2 for about 12"),
        (json!({ "usage": { "inference_geo": "not_available", "cost": 0.000_012 } }), "2 for 12"),
        (json!({ "usage": { "inference_geo": "us" } }), "2 for about 12"),
        (json!({ "usage": { "cost": 0.02 } }), "2 for about 12"),
    ] {
        assert_eq!(charged(PLAIN, &used(reply.clone()).to_string()), expected, "{reply}");
    }
    assert_eq!(charged(r#"{"model":"unpriced"}"#, &used(json!({})).to_string()), "2 for about 0");
}

#[test]
fn streamed_searches_are_charged_once_however_the_stream_ends() {
    let event = |stage| json!({ "type": format!("response.output_item.{stage}"), "item": web("search") });
    let searches = stream(&["added", "done"].map(event)).repeat(3);
    for output in [vec![], vec![web("search"); 3]] {
        let end = stream(&[json!({ "type": "response.completed", "response": used(json!({ "output": output })) })]);
        assert_eq!(charged(SEARCHING, &format!("{searches}{end}")), "2 for 30012");
    }
    assert_eq!(charged(SEARCHING, &(searches + &stream(&[event("added")]))), "9005 for about 67050");
}

#[test]
fn tiers_and_models_count_wherever_they_are_stated() {
    for (asked, stated, expected) in [
        (r#""inference_geo":"us""#, json!({}), "2 for 18"),
        (r#""service_tier":"priority""#, json!({}), "2 for about 24"),
        (r#""service_tier":"priority""#, json!({ "service_tier": "default" }), "2 for 12"),
        (r#""inference_geo":"us""#, json!({ "service_tier": "priority" }), "2 for 36"),
        (r#""speed":"fast""#, json!({}), "2 for about 12"),
        (r#""n":1"#, json!({ "model": "gpt-image-1" }), "2 for 45"),
        (r#""n":1"#, json!({ "model": "deployment" }), "2 for 12"),
    ] {
        for events in [[stated.clone(), used(json!({}))], [used(json!({})), stated]] {
            assert_eq!(charged(&format!(r#"{{"model":"tiered",{asked}}}"#), &stream(&events)), expected, "{events:?}");
        }
    }
}

#[test]
fn a_search_is_charged_however_the_request_asks_for_it() {
    for (request, expected) in [
        (json!({ "model": "full-search-preview" }), "2 for about 10012"),
        (json!({ "model": "full:online" }), "2 for about 10012"),
        (json!({ "model": "full", "plugins": [{ "id": "web" }] }), "2 for about 10012"),
        (json!({ "model": "full", "tools": [{ "type": "openrouter:web_search" }] }), "2 for about 10012"),
        (json!({ "model": "full", "enable_search": true }), "2 for about 10012"),
        (json!({ "model": "full-no-search", "enable_search": false, "plugins": [{ "id": "other" }] }), "2 for 12"),
    ] {
        assert_eq!(charged(&request.to_string(), &used(json!({})).to_string()), expected, "{request}");
    }
    assert_eq!(charged(r#"{"model":"full:online"}"#, &used(json!({ "output": [] })).to_string()), "2 for about 10012");
}

#[test]
fn a_fixed_price_is_not_charged_for_an_error() {
    let image = |body| summary(receipt("images/generations", r#"{"model":"unit"}"#, body));
    assert_eq!(image(r#"{"error":{"message":"overloaded"}}"#), "0 for 0");
    assert_eq!(image(r#"{"error":null,"data":[{}]}"#), "0 for 40000");
}

#[test]
fn a_count_of_zero_does_not_cancel_a_search_that_the_reply_has_shown() {
    let count = |count| used(json!({ "usage": { "server_tool_use": { "web_search_requests": count } } }));
    assert_eq!(charged(SEARCHING, &stream(&[count(2), count(0)])), "2 for 20012");
    let search = json!({ "type": "response.output_item.done", "item": web("search") });
    assert_eq!(charged(SEARCHING, &stream(&[count(0), search, used(json!({}))])), "2 for about 10012");
}

#[test]
fn the_serving_model_sets_the_price_of_an_unpriced_alias_and_of_a_reply_without_usage() {
    let served = json!({ "model": "gpt-image-1" });
    assert_eq!(charged(r#"{"model":"alias"}"#, &used(served.clone()).to_string()), "2 for about 45");
    for request in [r#"{"model":"plain","max_tokens":5}"#, r#"{"model":"alias","max_tokens":5}"#] {
        assert_eq!(charged(request, &served.to_string()), "1037 for about 5360");
    }
}

#[test]
fn a_reply_with_only_an_error_costs_what_an_error_reply_costs() {
    let error = json!({ "error": { "message": "overloaded" } });
    let typed = |kind| json!({ "type": kind });
    let beside = |text| json!({ "choices": [{ "delta": { "content": text } }], "error": { "code": 502 } });
    for (body, expected) in [
        (error.to_string(), "0 for 0"),
        (stream(&[typed("ping"), typed("error")]), "0 for 0"),
        (format!(": wait\n\n{}data: [DONE]\n\n", stream(&[beside("")])), "0 for 0"),
        ("event: error\r\ndata: overloaded\r\n\r\n".to_owned(), "0 for 0"),
        (stream(&[json!({ "error": { "code": 504 } })]), "0 for about 0"),
        (stream(&[typed("response.created"), typed("response.failed")]), "0 for about 0"),
        (stream(&[used(error.clone())]), "2 for 12"),
        (stream(&[beside("a")]), "2017 for about 13058"),
        (stream(&[typed("response.output_item.added"), error]), "2016 for about 13048"),
        (json!({ "error": "cut short", "content": [{ "text": "a" }] }).to_string(), "reserved"),
        (json!({ "error": null }).to_string(), "reserved"),
    ] {
        assert_eq!(charged(FULL, &body), expected, "{body}");
    }
}

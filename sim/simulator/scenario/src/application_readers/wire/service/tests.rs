//! Which requests to an outside service take effect, and what it answers.

use super::*;

/// Each request is written as `METHOD TARGET`, an idempotency key and a body, with `|` between them.
fn stream(requests: &str) -> String {
    let request = |text: &str| {
        let [line, key, body] = std::array::from_fn(|nth| text.split('|').nth(nth).unwrap_or_default());
        format!("{line} HTTP/1.1\r\nIdempotency-Key: {key}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
    };
    requests.replace('@', "7001003").split(',').map(request).collect()
}

fn answer(service: &mut Service, input: &str) -> String {
    answer_under(service, input, None)
}

fn answer_under(service: &mut Service, input: &str, fault: Option<OutsideError>) -> String {
    let mut session = Session { input: input.into(), ..Session::default() };
    String::from_utf8(service.answer(&mut session, &mut || fault)).unwrap()
}

#[test]
fn a_refusal_has_no_effect_and_a_late_failure_keeps_its_key() {
    for (fault, (status, effects)) in OutsideError::ALL.into_iter().zip([(503, 0), (429, 0), (500, 1), (200, 1)]) {
        let (mut service, request) = (Service::default(), stream("POST /a|k|@"));
        assert!(answer_under(&mut service, &request, Some(fault)).starts_with(&format!("HTTP/1.1 {status}")));
        assert_eq!(service.received().count(), effects, "{fault:?}");
        assert!(answer(&mut service, &request).starts_with("HTTP/1.1 200"));
        assert_eq!(service.received().count(), 1, "{fault:?}");
    }
}

#[test]
fn each_request_has_the_effect_that_its_provider_would_give_it() {
    for (named, requests, effects, last_reply) in [
        (None, "POST /a/@,POST /a?id=@,POST /a||%22@%22 @", 3, "\"r3\""),
        (None, "POST /a|k|@,POST /a|k|@", 1, "\"r1\""),
        (None, "POST /a|k|@,POST /a|l|@", 2, "\"r2\""),
        (None, "POST /a|k|@,POST /a|k|@&more", 1, "another request has used"),
        (None, "POST /a|order-@", 1, "succeeded"),
        (None, "POST /a||@,POST /a/r1/capture||@", 1, "succeeded"),
        (None, "PUT /a/@,PUT /a/@", 1, "\"r1\""),
        (None, "PUT /a/x1||@,PUT /a/x2||@", 2, "\"r2\""),
        (None, "GET /a/@", 0, "404"),
        (None, "GET /a?id=@,POST /a||@,GET /a/@", 1, "\"r2\""),
        (None, "POST /a||@,GET /a?id=@", 1, "\"data\":[{"),
        (None, "GET /send?id=@,GET /send?id=@", 2, "\"data\":[]"),
        (Some("GET /a"), "GET /a/@,GET /a/@,POST /b||@,POST /b||@,POST /b||@", 2, "succeeded"),
    ] {
        let mut service = Service { named: named.map(|it: &str| vec![it.to_owned()]), ..Service::default() };
        let replies = answer(&mut service, &stream(requests));
        assert_eq!(Vec::from_iter(service.received()), vec![7_001_003; effects], "{requests}");
        assert!(replies.rsplit("HTTP/1.1").next().unwrap().contains(last_reply), "{requests}: {replies}");
    }
}

#[test]
fn a_request_takes_effect_only_once_it_is_whole() {
    let (mut service, mut session) = (Service::default(), Session::default());
    let head = "POST / HTTP/1.1\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n";
    for (part, reply, effects) in
        [(head, "HTTP/1.1 100", 0), ("3\r\n700\r\n4\r\n1003\r\n", "", 0), ("0\r\n\r\n", "HTTP/1.1 200", 1)]
    {
        session.input.extend(part.bytes());
        let answer = service.answer(&mut session, &mut || None);
        assert_eq!((&answer[..answer.len().min(12)], service.received().count()), (reply.as_bytes(), effects));
    }
}

#[test]
fn what_it_cannot_serve_is_refused_with_the_reason() {
    let endless = format!("POST / HTTP/1.1\r\nContent-Length: 9999999\r\n\r\n{}", " ".repeat(REQUEST_MAX));
    for (input, why) in [("\x16\x03\x01", "http://"), ("*1\r\n", "HTTP/1"), (&endless, "4 MiB")] {
        let mut service = Service::default();
        assert!(answer(&mut service, input).starts_with("HTTP/1.1 4") && service.log.contains(why));
    }
}

#[test]
fn damaged_requests_have_the_same_effects_however_they_arrive() {
    let stream = stream("POST /a|k|@,PUT /a/@,GET /a?%22@")
        + "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n7\r\n7001003\r\n0\r\n\r\n";
    for seed in 0..4_000_u64 {
        let [low, high, byte, ..] = xxh3_64_with_seed(b"", seed).to_le_bytes();
        let mut bytes = stream.clone().into_bytes();
        bytes[usize::from(u16::from_le_bytes([low, high])) % stream.len()] = byte;
        fuzz(&bytes);
    }
}

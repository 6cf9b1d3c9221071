//! HTTP/1, with the rules of RFC 9112 for the length of a body.

use super::{Conversation, Frame, Meaning, frames, shown, take_line, take_until};
use httparse::{EMPTY_HEADER, Header, Request, Response, Status, parse_chunk_size};

/// As in hyper.
pub(super) const HEADERS_MAX: usize = 100;

pub(super) fn decode(requests: &[u8], replies: &[u8], is_telling: &dyn Fn(&str) -> bool) -> Option<Conversation> {
    let mut methods = Vec::new();
    let requests = frames(requests, |rest| {
        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut request = Request::new(&mut headers);
        rest.split_off(..complete(request.parse(rest))?)?;
        methods.push(request.method?.to_owned());
        let first_line = format!("{} {}", request.method?, request.path?);
        let meaning =
            if matches!(request.method?, "GET" | "HEAD" | "OPTIONS") { Meaning::Read } else { Meaning::Write };
        let frame = Frame::new(first_line, meaning).asking([request.method?, request.path?]);
        take_message(rest, frame, request.headers, Body::Declared, is_telling)
    });
    let mut methods = methods.iter();
    let replies = frames(replies, |rest| {
        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut reply = Response::new(&mut headers);
        let (parsed, code) = (reply.parse(rest), reply.code?);
        let status = Frame::new(format!("HTTP {code} {}", reply.reason.unwrap_or_default()), meaning_of(code));
        let status = status.with_status(code);
        let has_none = code < 200 || methods.next().is_some_and(|method| method == "HEAD") || matches!(code, 204 | 304);
        let body = if has_none { Body::None } else { Body::UntilClose };
        let whole = complete(parsed).and_then(|length| {
            rest.split_off(..length)?;
            take_message(rest, status.clone(), reply.headers, body, is_telling)
        });
        // The status counts even if the rest was cut off, or the client never read it.
        if whole.is_none() {
            *rest = &[];
        }
        Some(whole.unwrap_or(status))
    });
    (!requests.is_empty()).then_some(Conversation { requests, replies, is_database: false })
}

/// Whether the bytes begin with a method and a path.
pub(super) fn is_opening(request: &[u8]) -> bool {
    let method = request.iter().take_while(|byte| byte.is_ascii_uppercase()).count();
    method > 0 && request[method..].starts_with(b" /")
}

pub(super) fn reports_outage(reply: &[u8]) -> bool {
    final_meaning(reply) == Some(Meaning::Unavailable)
}

/// That of the first reply that is not interim, once its status has arrived.
pub(super) fn final_meaning(mut replies: &[u8]) -> Option<Meaning> {
    loop {
        let mut status = Response::new(&mut []);
        // It has the code even if the headers do not fit.
        _ = status.parse(replies);
        match meaning_of(status.code?) {
            Meaning::Interim => _ = take_until(&mut replies, b"\r\n\r\n")?,
            meaning => return Some(meaning),
        }
    }
}

fn meaning_of(code: u16) -> Meaning {
    match code {
        100 | 102..200 => Meaning::Interim,
        408 | 425 | 429 | 500.. => Meaning::Unavailable,
        // Unlike 302 and 303, these redirects never follow work that was done.
        301 | 307 | 308 | 400.. => Meaning::Rejected,
        _ => Meaning::Done,
    }
}

#[derive(Clone, Copy)]
enum Body {
    None,
    /// There is one only if a header says so.
    Declared,
    /// Unless a header gives its length, it ends with the stream.
    UntilClose,
}

fn complete<T>(parsed: Result<Status<T>, impl Sized>) -> Option<T> {
    let Ok(Status::Complete(value)) = parsed else { return None };
    Some(value)
}

fn take_message(
    rest: &mut &[u8],
    mut frame: Frame,
    headers: &[Header<'_>],
    body: Body,
    is_telling: &dyn Fn(&str) -> bool,
) -> Option<Frame> {
    let (mut length, mut is_chunked) = (None, false);
    for Header { name, value } in headers {
        let value = shown(value);
        let header = format!("{name}: {value}");
        match &*name.to_ascii_lowercase() {
            "content-length" => length = Some(value.parse::<usize>().ok()?),
            "transfer-encoding" => is_chunked = value.to_ascii_lowercase().ends_with("chunked"),
            name if name.ends_with("idempotency-key") => {
                frame = frame.asking([value]);
                frame.text += &format!(" ({header})");
            }
            _ if is_telling(&header) => frame.text += &format!(" ({header})"),
            _ => {}
        }
    }
    let bytes = match (body, length) {
        (Body::None, _) => Vec::new(),
        _ if is_chunked => take_chunks(rest)?,
        (Body::Declared, None) => Vec::new(),
        // A crash may have cut the body short.
        (_, length) => rest.split_off(..length.unwrap_or(usize::MAX).min(rest.len()))?.to_vec(),
    };
    frame.text = format!("{} {}", frame.text, shown(&bytes)).trim_end().to_owned();
    Some(frame.asking([bytes]))
}

pub(super) fn take_chunks(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    while let (line, size @ 1..) = complete(parse_chunk_size(rest))? {
        body.extend(rest.split_off(..line.checked_add(size.try_into().ok()?)?)?.get(line..)?);
        take_line(rest)?;
    }
    // The last chunk's line, and the trailers.
    while !take_line(rest)?.is_empty() {}
    Some(body)
}

//! HTTP/1, with the rules of RFC 9112 for the length of a body.

use super::{Conversation, frames, shown, take_line, take_until};

pub(super) fn decode(requests: &[u8], replies: &[u8], is_telling: &dyn Fn(&str) -> bool) -> Option<Conversation> {
    let mut methods = Vec::new();
    let requests = frames(requests, |rest| {
        let (request, _) = take_line(rest)?.rsplit_once(" HTTP/1.")?;
        methods.push(request.split(' ').next()?.to_owned());
        take_message(rest, request, Body::Declared, is_telling)
    });
    let mut methods = methods.iter();
    let replies = frames(replies, |rest| {
        let (_, status) = take_line(rest)?.strip_prefix("HTTP/1.")?.split_once(' ')?;
        let has_none = status.starts_with('1')
            || methods.next().is_some_and(|method| method == "HEAD")
            || ["204", "304"].iter().any(|code| status.starts_with(code));
        take_message(rest, &format!("HTTP {status}"), if has_none { Body::None } else { Body::UntilClose }, is_telling)
    });
    (!requests.is_empty()).then_some(Conversation { requests, replies, is_database: false })
}

#[derive(Clone, Copy)]
enum Body {
    None,
    /// There is one only if a header says so.
    Declared,
    /// Unless a header gives its length, it ends with the stream.
    UntilClose,
}

fn take_message(rest: &mut &[u8], first_line: &str, body: Body, is_telling: &dyn Fn(&str) -> bool) -> Option<String> {
    let mut text = first_line.to_owned();
    let (mut length, mut is_chunked) = (None, false);
    while let header @ [_, ..] = take_until(rest, b"\r\n")? {
        let header = shown(header);
        match header.to_ascii_lowercase().split_once(':')? {
            ("content-length", value) => length = Some(value.trim().parse::<usize>().ok()?),
            ("transfer-encoding", value) => is_chunked = value.ends_with("chunked"),
            (name, _) if name.ends_with("idempotency-key") || is_telling(&header) => text += &format!(" ({header})"),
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
    Some(format!("{text} {}", shown(&bytes)).trim_end().to_owned())
}

fn take_chunks(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    while let size @ 1.. = usize::from_str_radix(take_line(rest)?.split(';').next()?.trim(), 16).ok()? {
        body.extend(rest.split_off(..size)?);
        take_line(rest)?;
    }
    while !take_line(rest)?.is_empty() {}
    Some(body)
}

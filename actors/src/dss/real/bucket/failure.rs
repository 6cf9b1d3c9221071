//! Errors as an operator needs them: the cause, the remedy, and no secret.
//!
//! The library's errors quote the server's whole answer, in which Amazon repeats the session token of a refused request.

use object_store::Error;
use object_store::client::HttpError;
use serde::Deserialize;
use std::error::Error as _;

const KEY: &str = "check `user` and `password`, or the AWS_* variables";
const REGION: &str = "set `region` to that of the bucket";
const ROOM: &str = "make room, or raise the quota";
/// The remedy for a cause that contains a text. The first match counts.
const REMEDIES: [(&str, &str); 19] = [
    ("NoSuchBucket", "create the bucket, or correct its name"),
    ("InvalidAccessKeyId", KEY),
    ("SignatureDoesNotMatch", KEY),
    ("ExpiredToken", KEY),
    ("RequestTimeTooSkewed", "set this machine's clock"),
    ("AuthorizationHeaderMalformed", REGION),
    ("redirect", REGION),
    ("AccessDenied", "allow the key s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject"),
    ("NotImplemented", "use a server that honours If-None-Match"),
    ("UnknownIssuer", "name the server's authority with `ca=PATH`"),
    ("invalid peer certificate", "check `ca`, and the names and dates in the server's certificate"),
    ("fatal alert", "check `cert` and `key`"),
    ("Quota", ROOM),
    ("quota", ROOM),
    ("StorageFull", ROOM),
    ("No space left", ROOM),
    ("Read-only file system", "mount it for writing"),
    ("Permission denied", "give this user write access to the folder"),
    ("InternalError", "it may be full or read-only: see its log"),
];

/// A text that can be shown as it is.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Explanation(String);

/// The body of an S3's refusal.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Refusal {
    code: String,
    #[serde(default)]
    message: String,
}

/// An error of our own; `why` has its remedy.
pub(super) fn failure(why: String) -> Error {
    Error::Generic { store: "object store", source: Box::new(Explanation(why)) }
}

/// Whether the object does not exist. A missing bucket has the same status, but says nothing about the object.
pub(super) fn is_absence(error: &Error) -> bool {
    matches!(error, Error::NotFound { source, .. } if !source.to_string().contains("<Code>NoSuchBucket<"))
}

/// The same kind of error, with its explanation in place of the server's answer.
pub(super) fn explained(mut error: Error) -> Error {
    let why = explain(&error);
    if let Error::Generic { source, .. }
    | Error::NotFound { source, .. }
    | Error::AlreadyExists { source, .. }
    | Error::Precondition { source, .. }
    | Error::PermissionDenied { source, .. }
    | Error::Unauthenticated { source, .. } = &mut error
    {
        *source = Box::new(Explanation(why));
    }
    error
}

/// The cause and the remedy.
pub(crate) fn explain(error: &Error) -> String {
    let chain = || std::iter::successors(error.source(), |&error| error.source());
    if let Some(known) = chain().find(|error| error.is::<Explanation>()) {
        return known.to_string();
    }
    let text = error.to_string();
    if text.contains("/latest/api/token") {
        return "there are no credentials: add `user` and `password`, or set the AWS_* variables".to_owned();
    }
    let (cause, otherwise) = match chain().last() {
        Some(root) if chain().any(|error| error.is::<HttpError>()) => {
            (format!("the S3 cannot be reached: {root}"), "check that it is running, and `endpoint`")
        }
        _ => match refusal(&text) {
            Some(refusal) => (format!("the S3 answers {refusal}"), "see its log"),
            None => (text, "check the store"),
        },
    };
    let remedy = REMEDIES.iter().find(|(sign, _)| cause.contains(sign)).map_or(otherwise, |(_, remedy)| remedy);
    format!("{cause}; {remedy}")
}

/// The status, code and message of the reply that an error quotes.
fn refusal(text: &str) -> Option<String> {
    let (_, answer) = text.split_once("status code: ")?;
    let (status, body) = answer.split_once(':').unwrap_or((answer, ""));
    let refusal = body.find("<Error>").and_then(|start| quick_xml::de::from_str::<Refusal>(&body[start..]).ok());
    Some(match refusal {
        Some(Refusal { code, message }) => format!("{status}, {code:.64} ({:.200})", message.trim_end_matches('.')),
        None => status.to_owned(),
    })
}

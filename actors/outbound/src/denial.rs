//! The reasons for which a request may not leave. Their texts go to the client and into the evidence.

const UPLOAD_REMEDY: &str = "upload the file in one request to /v1/files, or remove its secrets and addresses first";

/// Why the policy does not let a request leave.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each message describes its variant")]
pub enum Denial {
    /// The error of `Policy::rules` or `Policy::accounts`.
    #[error("{0}")]
    Rule(String),
    #[error("the path leads out of the destination's address")]
    PathEscapes,
    #[error("the address is longer than {limit} bytes: send the data in the body")]
    UrlTooLong { limit: usize },
    #[error(
        "the policy drops JSON fields for this destination, and the payload or a file in it is not JSON: send valid \
        JSON or JSON Lines, and other files in a form to /v1/files"
    )]
    NotJson,
    #[error("the policy drops JSON fields for this destination, and the JSON has more than {limit} levels: flatten it")]
    TooDeep { limit: usize },
    #[error("{problem}: to allow it, set `uninspected = {list:?}` for the destination")]
    Opaque { problem: &'static str, list: Vec<&'static str> },
    #[error("a binary file has a secret, which cannot be redacted: remove it, or send the file's text instead")]
    SecretInFile,
    #[error("a compressed file has fields that the policy drops: send it uncompressed")]
    FieldInFile,
    #[error(
        "signed or encrypted content has a secret that did not come from this destination: remove that block, or \
        start a new conversation"
    )]
    SecretInSigned,
    #[error("the budget `{budget}` counts tokens or money, and the request does not show what it can use: {remedy}")]
    UnboundedCost { budget: String, remedy: &'static str },
    #[error("the model `{model}` has no price: add one to [destinations.{destination}.prices]")]
    NoPrice { model: String, destination: String },
    #[error(
        "stored input or a document can fill the model's context window, and the budget `{budget}` is too small for the assumed {tokens} tokens: set `context` in the model's prices"
    )]
    UnknownContext { budget: String, tokens: u64 },
    #[error("an upload can have {limit} parts: send larger ones")]
    TooManyParts { limit: usize },
    #[error("this part and an earlier one together contain a secret or an address: {UPLOAD_REMEDY}")]
    SecretAcrossParts,
    #[error("redacting this part would change the length that its upload has declared: {UPLOAD_REMEDY}")]
    PartRedacted,
    #[error(
        "the policy drops JSON fields, which cannot be found in parts: upload the file in one request to /v1/files"
    )]
    PartUnderDrop,
}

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
    #[error("the policy drops JSON fields for this destination, and the payload is not JSON")]
    NotJson,
    #[error("{problem}: to allow it, list \"{kind}\" in the destination's `uninspected`")]
    Opaque { problem: &'static str, kind: &'static str },
    #[error("the budget `{budget}` counts tokens or money, and the request does not show what it can use: {remedy}")]
    UnboundedCost { budget: String, remedy: &'static str },
    #[error("the model `{model}` has no price: add one to [destinations.{destination}.prices]")]
    NoPrice { model: String, destination: String },
    #[error(
        "stored input or a document can fill the model's context window, and the budget `{budget}` is too small for the assumed {tokens} tokens: set `context` in the model's prices"
    )]
    UnknownContext { budget: String, tokens: u64 },
    #[error("an upload of text can have {limit} parts: send larger ones")]
    TooManyParts { limit: usize },
    #[error("this part and an earlier one together contain a secret or an address: {UPLOAD_REMEDY}")]
    SecretAcrossParts,
    #[error("redacting this part would change the length that its upload has declared: {UPLOAD_REMEDY}")]
    PartRedacted,
}

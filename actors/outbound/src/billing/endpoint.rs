//! How each endpoint of the vendors' official clients is billed.

/// The billing class of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Endpoint {
    /// Generates text. Unknown endpoints are assumed to.
    #[default]
    Text,
    /// Generates text; its streams report usage only on request.
    Completions,
    /// Anthropic's Messages.
    Messages,
    Embeddings,
    Speech,
    Transcription,
    Images,
    Video,
    /// Starts a job whose requests are in the body.
    MessageBatch,
    /// Starts a job whose size the request does not state.
    Job,
    /// Like `Job`, but it can always be continued, so its usage is never final.
    Session,
    /// Adds work to the job with this id, which is charged for it.
    Continuation(String),
    /// Free. The reply may have the usage of the job with this id.
    Poll(String),
    /// Free. The reply has the address of a message batch's results.
    BatchStatus,
    /// Free. Each line of the reply has the usage of one request of the message batch with this id.
    BatchResults(String),
    Free,
}

/// Resources that use no tokens, apart from the paths that [`Endpoint::of`] lists.
const FREE: &str = "agents assistants compliance containers content_provenance_checks conversations environments evals \
    files memory_stores organization organizations sessions skills threads tunnels uploads user_profiles vaults \
    vector_stores webhook_endpoints";

impl Endpoint {
    pub(super) fn of(method: &str, path: &str) -> Endpoint {
        // The destination may decode the path, and must not find a billed endpoint where we saw a free one.
        let path = path.split('?').next().unwrap_or_default();
        let is_plain = !path.contains(['%', ';']);
        let all: Vec<&str> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
        let parts = &all[all.iter().position(|part| *part == "v1").map_or(0, |version| version + 1)..];
        match parts {
            _ if method == "DELETE" || method == "HEAD" || method == "OPTIONS" => Endpoint::Free,
            ["messages", "batches", id, "results"] => Endpoint::BatchResults((*id).to_owned()),
            _ if method == "GET" => Endpoint::read(parts),
            _ if !is_plain => Endpoint::model_call(parts).unwrap_or_default(),
            [job @ .., "cancel" | "archive" | "pause"] => Endpoint::read(job),
            _ => Endpoint::model_call(parts).unwrap_or_else(|| Endpoint::write(parts)),
        }
    }

    fn read(parts: &[&str]) -> Endpoint {
        match parts {
            ["messages", "batches", ..] => Endpoint::BatchStatus,
            ["responses" | "batches" | "sessions" | "dreams", id]
            | ["agents", "sessions", id]
            | ["fine_tuning", "jobs", id]
            | ["threads" | "evals", _, "runs", id] => Endpoint::Poll((*id).to_owned()),
            _ => Endpoint::Free,
        }
    }

    /// By the end of the path, because compatible services put these under other prefixes.
    fn model_call(parts: &[&str]) -> Option<Endpoint> {
        Some(match parts {
            [.., "count_tokens" | "input_tokens" | "moderations"] => Endpoint::Free,
            [.., "completions"] => Endpoint::Completions,
            [.., "responses"] => Endpoint::Text,
            [.., "embeddings"] => Endpoint::Embeddings,
            [.., "audio", "speech"] => Endpoint::Speech,
            [.., "audio", "transcriptions" | "translations"] => Endpoint::Transcription,
            [.., "images", "generations" | "edits" | "variations"] => Endpoint::Images,
            _ => return None,
        })
    }

    fn write(parts: &[&str]) -> Endpoint {
        match parts {
            ["messages"] => Endpoint::Messages,
            ["messages", "batches"] => Endpoint::MessageBatch,
            ["chat", "completions", _]
            | ["audio", "voices" | "voice_consents", ..]
            | ["videos", "characters"]
            | ["projects", .., "roles"]
            | ["projects", _, "roles", _]
            | ["fine_tuning", "checkpoints", ..]
            | ["fine_tuning", .., "validate"]
            | ["realtime" | "live", .., "hangup" | "reject" | "refer"] => Endpoint::Free,
            ["videos", ..] => Endpoint::Video,
            ["sessions"] | ["agents", "sessions"] => Endpoint::Session,
            ["sessions", id, "events"]
            | ["agents", "sessions", id, "events"]
            | ["fine_tuning", "jobs", id, "resume"]
            | ["threads", _, "runs", id, "submit_tool_outputs"] => Endpoint::Continuation((*id).to_owned()),
            ["batches" | "dreams" | "deployments" | "fine_tuning" | "realtime" | "live" | "chatkit", ..]
            | ["agents", "automations", ..]
            | ["threads" | "evals", .., "runs"] => Endpoint::Job,
            [resource, ..] if FREE.split(' ').any(|free| free == *resource) => Endpoint::Free,
            _ => Endpoint::Text,
        }
    }

    pub(super) fn is_free(&self) -> bool {
        matches!(self, Endpoint::Free | Endpoint::Poll(_) | Endpoint::BatchStatus | Endpoint::BatchResults(_))
    }

    /// The id of the earlier job to which the usage in the reply belongs.
    pub(super) fn job(&self) -> Option<&str> {
        match self {
            Endpoint::Poll(id) | Endpoint::BatchResults(id) | Endpoint::Continuation(id) => Some(id),
            _ => None,
        }
    }
}

//! The two streams: their settings, and how messages get in and out.

use super::FORGOTTEN_AFTER;
use async_nats::Error;
use async_nats::jetstream::context::{CreateStreamErrorKind, PublishErrorKind};
use async_nats::jetstream::message::{PublishMessage, StreamMessage};
use async_nats::jetstream::response::Response;
use async_nats::jetstream::stream::{Config, DiscardPolicy, RawMessageErrorKind, RetentionPolicy, Stream};
use async_nats::jetstream::{self, Context, ErrorCode};
use serde::de::IgnoredAny;
use serde_json::json;

/// The most results that are deleted to make room for one message.
const EVICTIONS_MAX: usize = 64;

/// Both streams, with their settings and state when they were opened.
pub(super) struct Streams {
    context: Context,
    pub work: Stream,
    pub results: Stream,
}

impl Streams {
    /// Creates those that are missing, and changes none. Fails if their settings keep every batch from finishing.
    pub async fn open(context: &Context, name: &str) -> Result<Streams, Error> {
        let (work, results) = (open(context, work(name)).await?, open(context, results(name)).await?);
        let obstacle = obstacle(name, &work.cached_info().config, &results.cached_info().config);
        obstacle.map_or(Ok(Streams { context: context.clone(), work, results }), |why| Err(why.into()))
    }

    /// The settings that the operator should change.
    pub fn warnings(&self) -> Vec<String> {
        warnings(&self.work.cached_info().config, &self.results.cached_info().config)
    }

    pub fn result_bytes_max(&self) -> usize {
        let limit = usize::try_from(self.results.cached_info().config.max_message_size).ok();
        limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX)
    }

    /// Publishes, and waits until the server has the message or, for a conditional one, another in its place.
    ///
    /// In a full store, the oldest of the `spare` results make room. They have usually been read, and if not, their
    /// tasks are posted again.
    pub async fn publish(&self, subject: String, message: PublishMessage, spare: &str) -> Result<(), Error> {
        let mut evictions = 0..EVICTIONS_MAX;
        loop {
            let error: Error = match self.context.send_publish(subject.clone(), message.clone()).await?.await {
                Err(error) if error.kind() != PublishErrorKind::WrongLastSequence => error.into(),
                _ => return Ok(()),
            };
            let may_evict = is_full(&error) && evictions.next().is_some();
            let oldest = if may_evict { first(&self.results, spare, 0).await? } else { None };
            self.delete(&self.results, oldest.ok_or(error)?.sequence).await?;
        }
    }

    /// Removes all messages of a subject, which may have wildcards.
    pub async fn remove(&self, stream: &Stream, subject: &str) -> Result<(), Error> {
        // Early releases of 2.9 count what such a purge removes against `max_file_store` until they restart.
        if self.context.client().is_server_compatible(2, 10, 0) || stream.cached_info().config.deny_delete {
            stream.purge().filter(subject).await?;
            return Ok(());
        }
        let mut after = 0;
        while let Some(message) = first(stream, subject, after).await? {
            after = message.sequence;
            self.delete(stream, after).await?;
        }
        Ok(())
    }

    /// The server's refusal is ignored: another client may have been faster. The library's own call would overwrite
    /// the message on disk.
    async fn delete(&self, stream: &Stream, sequence: u64) -> Result<(), Error> {
        let subject = format!("STREAM.MSG.DELETE.{}", stream.cached_info().config.name);
        let request = json!({ "seq": sequence, "no_erase": true });
        let _: Response<IgnoredAny> = self.context.request(subject, &request).await?;
        Ok(())
    }
}

/// The first message of a subject after that sequence.
pub(super) async fn first(stream: &Stream, subject: &str, after: u64) -> Result<Option<StreamMessage>, Error> {
    match stream.get_first_raw_message_by_subject(subject, after + 1).await {
        Err(error) if error.kind() == RawMessageErrorKind::NoMessageFound => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// The last message of a subject.
pub(super) async fn last(stream: &Stream, subject: &str) -> Result<Option<StreamMessage>, Error> {
    match stream.get_last_raw_message_by_subject(subject).await {
        Err(error) if error.kind() == RawMessageErrorKind::NoMessageFound => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// Whether the server, the account or the stream has no room for a message.
pub(super) fn is_full(error: &Error) -> bool {
    let codes =
        [ErrorCode::INSUFFICIENT_RESOURCES, ErrorCode::ACCOUNT_RESOURCES_EXCEEDED, ErrorCode::STREAM_STORE_FAILED];
    let refusal = error.source().and_then(|source| source.downcast_ref::<jetstream::Error>());
    refusal.is_some_and(|refusal| codes.contains(&refusal.error_code()))
}

async fn open(context: &Context, config: Config) -> Result<Stream, Error> {
    let name = config.name.clone();
    let off = "it has no JetStream: start it with `nats-server -js`, and enable JetStream for the account";
    let codes = [ErrorCode::JETSTREAM_NOT_ENABLED, ErrorCode::JETSTREAM_NOT_ENABLED_FOR_ACCOUNT];
    context.get_or_create_stream(config).await.map_err(|error| match error.kind() {
        CreateStreamErrorKind::JetStreamUnavailable => off.into(),
        CreateStreamErrorKind::JetStream(why) if codes.contains(&why.error_code()) => off.into(),
        _ => format!("stream {name}: {error}: see the server's log").into(),
    })
}

fn work(name: &str) -> Config {
    Config {
        name: format!("{name}-work"),
        subjects: vec![format!("{name}.work.>")],
        retention: RetentionPolicy::WorkQueue,
        max_age: FORGOTTEN_AFTER,
        ..Config::default()
    }
}

fn results(name: &str) -> Config {
    Config {
        name: format!("{name}-results"),
        subjects: vec![format!("{name}.result.>"), format!("{name}.batch.>")],
        max_messages_per_subject: 1,
        max_age: FORGOTTEN_AFTER,
        ..Config::default()
    }
}

/// A setting with which no batch can finish.
fn obstacle(name: &str, work: &Config, results: &Config) -> Option<String> {
    let wrong = |config: &Config, what: &str| {
        Some(format!("stream {} {what}: change that, or end the URL's path in another NAME", config.name))
    };
    for (config, subject) in [(work, "work.*.*"), (results, "result.*.*"), (results, "batch.*")] {
        let subject = format!("{name}.{subject}");
        if !config.subjects.iter().any(|pattern| covers(pattern, &subject)) {
            return wrong(config, &format!("lacks the subject {subject}"));
        }
        if config.sealed || config.no_ack {
            return wrong(config, if config.sealed { "is sealed" } else { "has `no_ack`" });
        }
    }
    if results.retention == RetentionPolicy::Interest {
        return wrong(results, "has the retention `interest`, which drops every result");
    }
    if results.discard_new_per_subject {
        return wrong(results, "has `discard_new_per_subject`, so no result can be posted again");
    }
    None
}

fn warnings(work: &Config, results: &Config) -> Vec<String> {
    let mut warnings = Vec::new();
    if work.retention == RetentionPolicy::Limits {
        warnings.push(format!("stream {} keeps finished work: give it the retention `workqueue`", work.name));
    }
    for config in [work, results] {
        let name = &config.name;
        if config.deny_purge || config.deny_delete {
            warnings
                .push(format!("stream {name} cannot be cleaned up: create it without `deny_purge` and `deny_delete`"));
        }
        if (config.max_bytes > 0 || config.max_messages > 0) && config.discard == DiscardPolicy::Old {
            warnings.push(format!("stream {name} drops messages when it is full: set `discard` to `new`"));
        }
        if !config.max_age.is_zero() && config.max_age < FORGOTTEN_AFTER {
            let age = config.max_age.as_secs();
            warnings.push(format!("stream {name} drops messages after {age} s: raise `max_age` to seven days"));
        }
    }
    warnings
}

/// Whether `pattern` matches every subject that `subject` does. The latter has no `>`.
fn covers(pattern: &str, subject: &str) -> bool {
    let mut tokens = subject.split('.');
    for wanted in pattern.split('.') {
        match tokens.next() {
            Some(_) if wanted == ">" => return true,
            Some(token) if wanted == "*" || wanted == token => {}
            _ => return false,
        }
    }
    tokens.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_covers_a_subject_token_by_token() {
        for pattern in [">", "n.>", "n.work.>", "*.work.*.*", "n.work.*.>"] {
            assert!(covers(pattern, "n.work.*.*"), "{pattern}");
        }
        for pattern in ["m.>", "n.work.*", "n.work.a.>", "n.work.*.*.>", "n.work.*.*.*"] {
            assert!(!covers(pattern, "n.work.*.*"), "{pattern}");
        }
    }

    #[test]
    fn our_own_settings_pass_the_checks() {
        assert_eq!(obstacle("n", &work("n"), &results("n")), None);
        assert_eq!(warnings(&work("n"), &results("n")), [""; 0]);
    }
}

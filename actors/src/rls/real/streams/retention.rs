//! Creates streams that keep their records for as long as the account allows.

use super::server::or_exists;
use s2_sdk::S2Basin;
use s2_sdk::error::{ErrorCode, RequestError};
use s2_sdk::types::{
    CreateStreamInput, ReconfigureStreamInput, RetentionPolicy, StreamConfig, StreamName, StreamReconfiguration,
};

/// S2's default retention, which the streams of release a085d81 have.
const DEFAULT_SECONDS: u64 = 7 * 24 * 3_600;
/// The longest retention on the hosted service's free tier.
const FREE_TIER_SECONDS: u64 = 28 * 24 * 3_600;

/// Creates a stream, or keeps an existing one from expiring by default.
pub(super) async fn ensure(basin: &S2Basin, name: StreamName) -> Result<(), RequestError> {
    let create = |policy| {
        let config = StreamConfig::new().with_retention_policy(policy);
        basin.create_stream(CreateStreamInput::new(name.clone()).with_config(config))
    };
    or_exists(longest(create).await)?;
    let retention = basin.get_stream_config(name.clone()).await.map(|config| config.retention_policy);
    if let Ok(None | Some(RetentionPolicy::Age(DEFAULT_SECONDS))) = retention {
        let lift = |policy| {
            let change = StreamReconfiguration::new().with_retention_policy(policy);
            basin.reconfigure_stream(ReconfigureStreamInput::new(name.clone(), change))
        };
        // If this fails, `Streams::retention_warnings` tells the operator.
        let _ = longest(lift).await;
    }
    Ok(())
}

/// Makes a request with infinite retention, and if that is refused, with the free tier's.
async fn longest<T, F>(request: impl Fn(RetentionPolicy) -> F) -> Result<T, RequestError>
where
    F: Future<Output = Result<T, RequestError>>,
{
    match request(RetentionPolicy::Infinite).await {
        Err(RequestError::Server(error)) if matches!(error.known_code(), Some(ErrorCode::Invalid)) => {
            request(RetentionPolicy::Age(FREE_TIER_SECONDS)).await
        }
        answered => answered,
    }
}

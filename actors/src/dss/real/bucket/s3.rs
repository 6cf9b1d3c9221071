//! The client of an S3. It is made on demand and replaced now and then, so that keys and certificates can be rotated.

use super::address::{Address, is_name};
use super::foreign::Filtered;
use super::http::Connector;
use anyhow::{anyhow, bail};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsCredential, S3ConditionalPut};
use object_store::{BackoffConfig, RetryConfig, StaticCredentialProvider};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a client is kept while its requests succeed.
const AGE_MAX: Duration = Duration::from_secs(300);
/// How long it is kept at least. Reading the system's authorities is too slow to do for each failed request.
const AGE_MIN: Duration = Duration::from_secs(1);

pub(super) struct S3 {
    address: Address,
    current: Mutex<Option<Client>>,
}

#[derive(Clone)]
pub(super) struct Client {
    pub store: AmazonS3,
    pub connector: Connector,
    made: Instant,
}

impl S3 {
    pub fn new(address: Address) -> S3 {
        S3 { address, current: Mutex::default() }
    }

    pub fn client(&self) -> anyhow::Result<Client> {
        let mut current = self.current();
        match current.as_ref().filter(|client| client.made.elapsed() < AGE_MAX) {
            Some(client) => Ok(client.clone()),
            None => Ok(current.insert(self.connect()?).clone()),
        }
    }

    /// A request has failed, so the next one reads the secrets again.
    pub fn doubt(&self) {
        self.current().take_if(|client| client.made.elapsed() >= AGE_MIN);
    }

    fn current(&self) -> MutexGuard<'_, Option<Client>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn connect(&self) -> anyhow::Result<Client> {
        let Address { bucket, access, .. } = &self.address;
        let mut builder = AmazonS3Builder::from_env().with_bucket_name(bucket);
        for (option, key) in [("endpoint", AmazonS3ConfigKey::S3Endpoint), ("region", AmazonS3ConfigKey::Region)] {
            if let Some(value) = access.option(option) {
                builder = builder.with_config(key, value);
            }
        }
        if !builder
            .get_config_value(&AmazonS3ConfigKey::Region)
            .is_none_or(|region| region.is_empty() || is_name(&region))
        {
            bail!("AWS_REGION is not a valid name: set it to one such as eu-west-1");
        }
        if let (Some(user), Some(password)) = (&access.user, &access.password) {
            let secret_key = password.read().map_err(anyhow::Error::msg)?;
            // As a whole, so that AWS_SESSION_TOKEN is not sent with another key than its own.
            let credential = AwsCredential { key_id: user.clone(), secret_key, token: None };
            builder = builder.with_credentials(Arc::new(StaticCredentialProvider::new(credential)));
        }
        let endpoints = [AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint];
        let endpoint = endpoints.iter().find_map(|key| builder.get_config_value(key));
        let connector = Connector::new(access.tls.as_ref(), self.address.is_secure(endpoint.as_deref())?)?;
        let store = builder
            .with_client_options(connector.options.clone())
            .with_http_connector(Filtered(connector.clone()))
            .with_conditional_put(S3ConditionalPut::ETagMatch)
            .with_retry(retry())
            .build()
            .map_err(|error| anyhow!("{error}; check the AWS_* variables"))?;
        Ok(Client { store, connector, made: Instant::now() })
    }
}

/// Enough for a stray 503. Senders repeat their requests anyway, and an outage should be reported at once.
fn retry() -> RetryConfig {
    RetryConfig { backoff: BackoffConfig::default(), max_retries: 2, retry_timeout: Duration::from_secs(2) }
}

/// Leaves out the client, whose settings may include a proxy's password.
impl std::fmt::Debug for S3 {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.address.fmt(f)
    }
}

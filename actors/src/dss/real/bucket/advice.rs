//! Settings of a bucket that lose snapshots or keep deleted ones. A key that may not read them gets less advice.

use super::probe::PROBE;
use super::s3::Client;
use super::{Bucket, Place};
use object_store::client::{HttpConnector, HttpRequest, HttpRequestBody, HttpResponse};
use object_store::path::Path;
use object_store::signer::{Method, SignedUrlOptions, Signer};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::time::Duration;

const EXPIRES: &str = "a lifecycle rule of the bucket deletes snapshots, even the newest one of a territory; \
    exclude this prefix from it";
const ARCHIVES: &str = "a lifecycle rule of the bucket moves snapshots to an archive, where a recovery cannot read them; \
    exclude this prefix from it";
const KEEPS_VERSIONS: &str = "the bucket has versioning and keeps every deleted snapshot; \
    add a lifecycle rule that expires noncurrent versions and delete markers";
/// The storage classes whose objects have to be restored before they can be read.
const ARCHIVE_CLASSES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Lifecycle {
    rule: Vec<Rule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Rule {
    status: String,
    /// The older form of a filter.
    prefix: String,
    filter: Filter,
    expiration: Expiration,
    transition: Vec<Transition>,
    noncurrent_version_expiration: Option<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Filter {
    prefix: String,
    tag: Vec<IgnoredAny>,
    and: Option<Box<Filter>>,
}

/// Without either field it only removes delete markers.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Expiration {
    days: Option<IgnoredAny>,
    date: Option<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Transition {
    storage_class: String,
}

impl Bucket {
    /// Advice on the bucket's settings. Costs two requests, and needs the object of [`Bucket::try_writing`].
    pub(crate) async fn advice(&self) -> Vec<&'static str> {
        let Place::S3(s3) = &self.place else { return Vec::new() };
        let (Ok(client), Ok(probe)) = (s3.client(), self.path(PROBE)) else { return Vec::new() };
        let head = fetch(&client, Method::HEAD, &probe, &SignedUrlOptions::new()).await;
        let header = |name: &str| head.as_ref().and_then(|head| head.headers().get(name)?.to_str().ok());
        // Amazon announces an object's expiry even to a key that may not read the rules.
        let announces_expiry = header("x-amz-expiration").is_some_and(|value| value.contains("expiry-date"));
        let has_versions = header("x-amz-version-id").is_some_and(|version| version != "null");
        let lifecycle = lifecycle(&client).await;
        let prefix = self.listed_prefix().map_or_default(|prefix| format!("{prefix}/"));
        let rules = || lifecycle.iter().flat_map(|lifecycle| &lifecycle.rule).filter(|rule| rule.touches(&prefix));
        let archives = |transition: &Transition| ARCHIVE_CLASSES.contains(&transition.storage_class.as_str());
        let expires = rules().any(|rule| rule.expiration.days.is_some() || rule.expiration.date.is_some());
        let drops_versions = rules().any(|rule| rule.noncurrent_version_expiration.is_some());
        let advice = [
            (announces_expiry || expires).then_some(EXPIRES),
            rules().flat_map(|rule| &rule.transition).any(archives).then_some(ARCHIVES),
            (has_versions && lifecycle.is_some() && !drops_versions).then_some(KEEPS_VERSIONS),
        ];
        advice.into_iter().flatten().collect()
    }
}

impl Rule {
    /// Whether it applies to some of the untagged objects below `prefix`.
    fn touches(&self, prefix: &str) -> bool {
        let filter = self.filter.and.as_deref().unwrap_or(&self.filter);
        let own = if filter.prefix.is_empty() { &self.prefix } else { &filter.prefix };
        self.status == "Enabled"
            && filter.tag.is_empty()
            && (prefix.starts_with(own.as_str()) || own.starts_with(prefix))
    }
}

/// `None` if the server does not tell.
async fn lifecycle(client: &Client) -> Option<Lifecycle> {
    let options = SignedUrlOptions::new().with_query([("lifecycle", "")]);
    let answer = fetch(client, Method::GET, &Path::default(), &options).await?;
    match answer.status().as_u16() {
        200 => quick_xml::de::from_reader(&answer.into_body().bytes().await.ok()?[..]).ok(),
        404 => Some(Lifecycle::default()),
        _ => None,
    }
}

/// A request that the library has no call for. Its errors are dropped, since a signed URL is a secret.
async fn fetch(client: &Client, method: Method, path: &Path, options: &SignedUrlOptions) -> Option<HttpResponse> {
    let url = client.store.signed_url_opts(method.clone(), path, Duration::from_secs(900), options).await.ok()?;
    let mut request = HttpRequest::new(HttpRequestBody::empty());
    *request.method_mut() = method;
    *request.uri_mut() = url.as_str().parse().ok()?;
    client.connector.connect(&client.connector.options).ok()?.execute(request).await.ok()
}

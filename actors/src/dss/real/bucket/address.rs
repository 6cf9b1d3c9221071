//! The URL of an S3.

use super::REMEDY;
use anyhow::{Context, bail, ensure};
use host::gateway::access::Access;
use object_store::path::Path;
use reqwest::Url;

/// Where an S3 is, and how to get in. It holds no secret.
#[derive(Debug)]
pub(super) struct Address {
    pub bucket: String,
    pub prefix: Path,
    pub access: Access,
    /// Whether the URL asks for TLS; `None` if it does not say.
    pub wants_tls: Option<bool>,
}

impl Address {
    pub fn parse(url: &str) -> anyhow::Result<Address> {
        let (base, access) =
            Access::split(url, &["user", "password", "endpoint", "region"]).map_err(anyhow::Error::msg)?;
        let rest = base.strip_prefix("s3://").context(REMEDY)?;
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        ensure!(is_name(bucket), REMEDY);
        if !access.option("region").is_none_or(is_name) {
            bail!("`region` is not a valid name: write one such as `region=eu-west-1`");
        }
        if access.user.as_ref().is_some_and(|user| !user.chars().all(|c| c.is_ascii_graphic())) {
            bail!("`user` has a space or a special character: write the access key id");
        }
        let wants_tls = if access.declines_tls { Some(false) } else { access.tls.as_ref().map(|_| true) };
        let address = Address { bucket: bucket.to_owned(), prefix: Path::from(prefix), access, wants_tls };
        address.access.option("endpoint").map(|endpoint| address.is_secure(Some(endpoint))).transpose()?;
        Ok(address)
    }

    /// Whether an endpoint, by default Amazon's, uses TLS. It is an error if the options say otherwise.
    pub fn is_secure(&self, endpoint: Option<&str>) -> anyhow::Result<bool> {
        let is_secure = endpoint.map_or(Ok(true), is_https)?;
        match self.wants_tls {
            Some(true) if !is_secure => {
                bail!("`tls`, `ca` and `cert` need an endpoint that starts with https://")
            }
            Some(false) if is_secure => bail!("`tls=false` needs an endpoint that starts with http://"),
            _ => Ok(is_secure),
        }
    }
}

/// The library puts names into URLs and headers as they are, and panics if the result is neither.
pub(super) fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-:".contains(c))
}

fn is_https(endpoint: &str) -> anyhow::Result<bool> {
    let is_plain = endpoint.chars().all(|c| c.is_ascii_alphanumeric() || "._-:/[]~%".contains(c));
    match endpoint
        .split_once("://")
        .filter(|(_, rest)| is_plain && !rest.starts_with('/') && Url::parse(endpoint).is_ok())
    {
        Some((scheme, _)) if scheme.eq_ignore_ascii_case("https") => Ok(true),
        Some((scheme, _)) if scheme.eq_ignore_ascii_case("http") => Ok(false),
        _ => bail!("the endpoint is not a plain URL: write https://HOST[:PORT] or http://HOST[:PORT]"),
    }
}

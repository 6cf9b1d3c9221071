//! The URL of an S3.

use super::REMEDY;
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
    pub fn parse(url: &str) -> Result<Address, String> {
        let (base, access) = Access::split(url, &["user", "password", "endpoint", "region"])?;
        let rest = base.strip_prefix("s3://").ok_or(REMEDY)?;
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        if !is_name(bucket) {
            return Err(REMEDY.to_owned());
        }
        if !access.option("region").is_none_or(is_name) {
            return Err("`region` is not a valid name: write one such as `region=eu-west-1`".to_owned());
        }
        if access.user.as_ref().is_some_and(|user| !user.chars().all(|c| c.is_ascii_graphic())) {
            return Err("`user` has a space or a special character: write the access key id".to_owned());
        }
        let wants_tls = if access.declines_tls { Some(false) } else { access.tls.as_ref().map(|_| true) };
        let address = Address { bucket: bucket.to_owned(), prefix: Path::from(prefix), access, wants_tls };
        address.access.option("endpoint").map(|endpoint| address.is_secure(Some(endpoint))).transpose()?;
        Ok(address)
    }

    /// Whether an endpoint, by default Amazon's, uses TLS. It is an error if the options say otherwise.
    pub fn is_secure(&self, endpoint: Option<&str>) -> Result<bool, String> {
        let is_secure = endpoint.map_or(Ok(true), is_https)?;
        match self.wants_tls {
            Some(true) if !is_secure => {
                Err("`tls`, `ca` and `cert` need an endpoint that starts with https://".to_owned())
            }
            Some(false) if is_secure => Err("`tls=false` needs an endpoint that starts with http://".to_owned()),
            _ => Ok(is_secure),
        }
    }
}

/// The library puts names into URLs and headers as they are, and panics if the result is neither.
pub(super) fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-:".contains(c))
}

fn is_https(endpoint: &str) -> Result<bool, String> {
    let is_plain = endpoint.chars().all(|c| c.is_ascii_alphanumeric() || "._-:/[]~%".contains(c));
    match endpoint
        .split_once("://")
        .filter(|(_, rest)| is_plain && !rest.starts_with('/') && Url::parse(endpoint).is_ok())
    {
        Some((scheme, _)) if scheme.eq_ignore_ascii_case("https") => Ok(true),
        Some((scheme, _)) if scheme.eq_ignore_ascii_case("http") => Ok(false),
        _ => Err("the endpoint is not a plain URL: write https://HOST[:PORT] or http://HOST[:PORT]".to_owned()),
    }
}

//! Removes the keys that are no paths from an S3's listings, such as `a//b` or `../a`. None of them is ours.
//!
//! The library fails a whole page for one such key, and drops the token for the next page. So this happens below it.

use futures_util::future::BoxFuture;
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService};
use object_store::path::Path;
use object_store::{ClientOptions, Error};
use serde::Deserialize;

/// A connector, or one of its clients, with filtered listings.
#[derive(Debug)]
pub(super) struct Filtered<T>(pub T);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Contents {
    key: String,
}

impl<T: HttpConnector> HttpConnector for Filtered<T> {
    fn connect(&self, options: &ClientOptions) -> Result<HttpClient, Error> {
        Ok(HttpClient::new(Filtered(self.0.connect(options)?)))
    }
}

impl HttpService for Filtered<HttpClient> {
    fn call<'own, 'call>(&'own self, request: HttpRequest) -> BoxFuture<'call, Result<HttpResponse, HttpError>>
    where
        'own: 'call,
        Self: 'call,
    {
        Box::pin(async move {
            let is_listing = request.uri().query().is_some_and(|query| query.split('&').any(|it| it == "list-type=2"));
            let response = self.0.execute(request).await?;
            if !is_listing || !response.status().is_success() {
                return Ok(response);
            }
            let (head, body) = response.into_parts();
            let page = filter(&String::from_utf8_lossy(&body.bytes().await?));
            Ok(HttpResponse::from_parts(head, page.into()))
        })
    }
}

/// A key cannot contain these tags, because its `<` is escaped.
pub(super) fn filter(page: &str) -> String {
    const END: &str = "</Contents>";
    let is_path = |entry| quick_xml::de::from_str(entry).is_ok_and(|it: Contents| Path::parse(it.key).is_ok());
    let mut kept = String::with_capacity(page.len());
    for piece in page.split_inclusive(END) {
        match piece.find("<Contents>") {
            Some(start) if piece.ends_with(END) && !is_path(&piece[start..]) => kept.push_str(&piece[..start]),
            _ => kept.push_str(piece),
        }
    }
    kept
}

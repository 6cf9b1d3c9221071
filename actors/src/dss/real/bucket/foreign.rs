//! Removes the keys that are no paths from an S3's listings, such as `a//b` or `../a`. None of them is ours.
//!
//! The library fails a whole page for one such key, and drops the token for the next page. So this happens below it.

use super::filter::filter;
use futures_util::future::BoxFuture;
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService};
use object_store::path::Path;
use object_store::{ClientOptions, Error};

/// A connector, or one of its clients, with filtered listings.
#[derive(Debug)]
pub(super) struct Filtered<T>(pub T);

pub(super) fn is_path(key: &str) -> bool {
    Path::parse(key).is_ok()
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
            let page = filter(&String::from_utf8_lossy(&body.bytes().await?), is_path);
            Ok(HttpResponse::from_parts(head, page.into()))
        })
    }
}

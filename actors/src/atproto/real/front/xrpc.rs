//! The requests of the protocol that a relay answers (`com.atproto.sync.*`).

use super::Config;
use crate::atproto::real::dial::{Dialer, Target};
use crate::atproto::real::directory::Directory;
use atproto::identity::document::address;
use atproto::message::{Crawl, Host, Hosts, PublicCrawl, Repo, Repos};
use client::{AskError, Client};
use contract::calls::Retry;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{self, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Response, StatusCode, Uri};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// For requests to processes of the cluster.
pub(crate) const RETRY: Retry = Retry {
    first: Duration::from_millis(500),
    longest: Duration::from_secs(1),
    deadline: Some(Duration::from_secs(5)),
};
type Answer = Result<Response<Full<Bytes>>, Refusal>;

/// An error, in the protocol's form.
pub(super) struct Refusal {
    status: StatusCode,
    error: &'static str,
    message: String,
}

impl Refusal {
    fn unauthorised(why: &str) -> Refusal {
        Refusal::new(StatusCode::UNAUTHORIZED, "AuthenticationRequired", why)
    }

    fn new(status: StatusCode, error: &'static str, message: impl Into<String>) -> Refusal {
        Refusal { status, error, message: message.into() }
    }

    pub(super) fn invalid(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, "InvalidRequest", message)
    }

    pub(super) fn request(status: StatusCode, message: &str) -> Refusal {
        Refusal::new(status, "InvalidRequest", message)
    }

    pub(super) fn into_response(self) -> Response<Full<Bytes>> {
        let mut response = json_response(&json!({ "error": self.error, "message": self.message }));
        *response.status_mut() = self.status;
        response
    }
}

impl From<AskError> for Refusal {
    fn from(error: AskError) -> Refusal {
        Refusal::new(StatusCode::BAD_GATEWAY, "UpstreamFailure", format!("the relay does not answer: {error}"))
    }
}

fn json_response(value: &Value) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::from(value.to_string()));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

/// The parameters of a URL. Of several with one name, the last one counts.
pub(super) fn query(uri: &Uri) -> BTreeMap<String, String> {
    let pairs = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs
        .map(|(name, value)| {
            (name.to_owned(), percent_encoding::percent_decode_str(value).decode_utf8_lossy().into_owned())
        })
        .collect()
}

/// The part of a list that a request asks for.
#[derive(Debug, PartialEq)]
struct Page {
    from: String,
    limit: u32,
}

fn page(query: &BTreeMap<String, String>, usual: u32) -> Result<Page, Refusal> {
    let limit = query.get("limit").map_or(Ok(usual), |limit| limit.parse());
    let limit = limit.ok().filter(|limit| (1..=1_000).contains(limit));
    let limit = limit.ok_or_else(|| Refusal::invalid("limit must be a number from 1 to 1000"))?;
    Ok(Page { from: query.get("cursor").cloned().unwrap_or_default(), limit })
}

/// Answers everything but the stream.
pub(super) async fn answer(config: &Config, head: &Parts, body: &[u8]) -> Answer {
    let relay = &config.relay;
    let query = query(&head.uri);
    let given = |name: &str| query.get(name).cloned().ok_or_else(|| Refusal::invalid(format!("{name} is missing")));
    let path = head.uri.path();
    let method = path.strip_prefix("/xrpc/com.atproto.sync.");
    let is_read = head.method == Method::GET || head.method == Method::HEAD;
    match (is_read, method) {
        (true, Some("listHosts")) => list_hosts(relay, page(&query, 200)?).await,
        (true, Some("getHostStatus")) => Ok(json_response(&describe(&host(relay, &given("hostname")?).await?))),
        (true, Some("listRepos")) => list_repos(relay, page(&query, 500)?).await,
        (true, Some("getRepoStatus")) => Ok(json_response(&status(&repo(relay, &given("did")?).await?))),
        (true, Some("getLatestCommit")) => latest_commit(&repo(relay, &given("did")?).await?),
        (true, Some("getRepo")) => redirect(&repo(relay, &given("did")?).await?, &head.uri),
        (false, Some("requestCrawl")) => {
            let server = public_server(&hostname(body)?)?;
            if !config.is_open {
                let why =
                    "this relay follows only the servers that its operator names, unless it is started with --open";
                authorise(config, head).map_err(|_| Refusal::unauthorised(why))?;
            }
            request_crawl(config, server).await
        }
        (false, _) if path == "/admin/pds/requestCrawl" => {
            authorise(config, head)?;
            let server = hostname(body)?;
            let server = if server.contains("://") { server } else { format!("https://{server}") };
            crawl(relay, server).await
        }
        (true, _) if path == "/xrpc/_health" => Ok(json_response(&json!({ "version": env!("CARGO_PKG_VERSION") }))),
        (true, _) if path == "/" => Ok(Response::new(Full::from(HOME))),
        (_, Some(_)) => Err(Refusal::new(
            StatusCode::NOT_IMPLEMENTED,
            "MethodNotImplemented",
            "a relay does not implement this method",
        )),
        _ => Err(Refusal::new(StatusCode::NOT_FOUND, "NotFound", "no such path; GET / lists the main ones")),
    }
}

const HOME: &str = "This is a relay of the AT Protocol.

  /xrpc/com.atproto.sync.subscribeRepos   the events of all servers, as a WebSocket
  /xrpc/com.atproto.sync.listHosts        the servers
  /xrpc/com.atproto.sync.listRepos        the accounts
  /xrpc/com.atproto.sync.requestCrawl     asks it to follow your server (POST)
";

async fn list_hosts(relay: &Client, page: Page) -> Answer {
    let ask = |from, count| relay.ask(Hosts { from, count }, RETRY);
    let (hosts, next) = gather(page, ask, |host| &host.address).await?;
    let hosts: Vec<Value> = hosts.iter().filter(|host| host.seq > 0).map(describe).collect();
    Ok(json_response(&with_cursor(json!({ "hosts": hosts }), next)))
}

async fn list_repos(relay: &Client, page: Page) -> Answer {
    let ask = |from, count| relay.ask(Repos { from, count }, RETRY);
    let (repos, next) = gather(page, ask, |repo| &repo.did).await?;
    let listed = repos.iter().filter_map(|repo| {
        let (rev, commit) = repo.head?;
        let mut listed = status(repo);
        listed["head"] = commit.to_string().into();
        listed["rev"] = rev.to_string().into();
        Some(listed)
    });
    let listed: Vec<Value> = listed.collect();
    Ok(json_response(&with_cursor(json!({ "repos": listed }), next)))
}

/// Up to `limit` items, and the name of the next. The relay bounds its replies in bytes, so only an empty one ends the list.
async fn gather<T, F: Future<Output = Result<Vec<T>, AskError>>>(
    Page { mut from, limit }: Page,
    ask: impl Fn(String, u32) -> F,
    name: fn(&T) -> &String,
) -> Result<(Vec<T>, Option<String>), AskError> {
    let mut items = Vec::new();
    while items.len() <= limit as usize {
        let page = ask(from, limit + 1 - items.len() as u32).await?;
        let Some(last) = page.last() else { return Ok((items, None)) };
        from = format!("{}\0", name(last));
        items.extend(page);
    }
    let next = items.pop().map(|item| name(&item).clone());
    Ok((items, next))
}

fn with_cursor(mut page: Value, cursor: Option<String>) -> Value {
    if let Some(cursor) = cursor {
        page["cursor"] = cursor.into();
    }
    page
}

/// A server by the name that the protocol uses: without the scheme.
async fn host(relay: &Client, name: &str) -> Result<Host, Refusal> {
    // Earlier releases stored default ports.
    for (scheme, port) in [("https", ""), ("http", ""), ("https", ":443"), ("http", ":80")] {
        let wanted = address(&format!("{scheme}://{name}")) + port;
        let found = relay.ask(Hosts { from: wanted.clone(), count: 1 }, RETRY).await?;
        if let Some(host) = found.into_iter().find(|host| host.address == wanted) {
            return Ok(host);
        }
    }
    Err(Refusal::new(StatusCode::BAD_REQUEST, "HostNotFound", "the relay does not follow this server"))
}

fn describe(host: &Host) -> Value {
    let status = match host {
        Host { is_slowed: true, .. } => "throttled",
        Host { is_connected: false, .. } => "offline",
        _ => "active",
    };
    let name = host.address.split_once("://").map_or(&*host.address, |(_, name)| name);
    json!({ "hostname": name, "seq": host.seq, "accountCount": host.accounts, "status": status })
}

async fn repo(relay: &Client, did: &str) -> Result<Repo, Refusal> {
    let found = relay.ask(Repos { from: did.to_owned(), count: 1 }, RETRY).await?;
    let found = found.into_iter().find(|repo| repo.did == did);
    found.ok_or_else(|| Refusal::new(StatusCode::BAD_REQUEST, "RepoNotFound", "the relay does not know this account"))
}

fn status(repo: &Repo) -> Value {
    let mut status = json!({ "did": repo.did, "active": repo.status.is_none() });
    match (&repo.status, repo.head) {
        (Some(why), _) => status["status"] = why.clone().into(),
        (None, Some((rev, _))) => status["rev"] = rev.to_string().into(),
        (None, None) => {}
    }
    status
}

fn latest_commit(repo: &Repo) -> Answer {
    let refused = |error, why: &str| Err(Refusal::new(StatusCode::BAD_REQUEST, error, why));
    match (repo.status.as_deref(), repo.head) {
        (None, Some((rev, commit))) => Ok(json_response(&json!({ "cid": commit.to_string(), "rev": rev.to_string() }))),
        (None, None) => refused("RepoNotFound", "the relay has seen no commit of this account"),
        (Some("takendown"), _) => refused("RepoTakendown", "the account is taken down"),
        (Some("suspended"), _) => refused("RepoSuspended", "the account is suspended"),
        (Some(why), _) => refused("RepoDeactivated", why),
    }
}

/// Relays keep no records: the account's server has them.
fn redirect(repo: &Repo, uri: &Uri) -> Answer {
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let location = HeaderValue::from_str(&format!("{}{path}", repo.server));
    let mut response = Response::new(Full::default());
    *response.status_mut() = StatusCode::FOUND;
    response.headers_mut().insert(
        header::LOCATION,
        location.map_err(|_| Refusal::invalid("the address of the account's server is invalid"))?,
    );
    Ok(response)
}

fn hostname(body: &[u8]) -> Result<String, Refusal> {
    let body: Value = serde_json::from_slice(body).map_err(|error| Refusal::invalid(error.to_string()))?;
    let name = body["hostname"].as_str().filter(|name| !name.is_empty() && name.len() <= 300);
    Ok(name.ok_or_else(|| Refusal::invalid("hostname is missing"))?.to_owned())
}

/// Anybody may ask an open relay, so the server must have a public name.
fn public_server(hostname: &str) -> Result<String, Refusal> {
    let hostname = hostname.trim_prefix("https://").trim_end_matches('/');
    let is_name =
        |name: &str| name.contains('.') && name.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c));
    // The last part of an IP address is a number.
    let is_address = hostname.rsplit('.').next().is_some_and(|last| last.parse::<u32>().is_ok());
    if !is_name(hostname) || is_address {
        return Err(Refusal::invalid("write the public name of the server, without a port"));
    }
    Ok(format!("https://{hostname}"))
}

async fn request_crawl(config: &Config, server: String) -> Answer {
    let described = is_server(&config.dialer, &server).await;
    described.map_err(|why| Refusal::invalid(format!("{server} does not reply as a personal data server: {why:#}")))?;
    config.relay.ask(PublicCrawl { server }, RETRY).await?;
    Ok(json_response(&json!({})))
}

async fn is_server(dialer: &Dialer, server: &str) -> anyhow::Result<()> {
    let server = Directory::new(server, dialer.clone()).map_err(anyhow::Error::msg)?;
    let description = server.json("/xrpc/com.atproto.server.describeServer").await?;
    anyhow::ensure!(description["did"].is_string(), "its reply to describeServer has no `did`");
    Ok(())
}

async fn crawl(relay: &Client, server: String) -> Answer {
    let target = server.parse::<Uri>().map_err(|error| error.to_string()).and_then(|uri| Target::of(&uri));
    target.map_err(Refusal::invalid)?;
    relay.ask(Crawl { servers: vec![server] }, RETRY).await?;
    Ok(json_response(&json!({})))
}

/// The user `admin` with the password, as for the reference relay.
fn authorise(config: &Config, head: &Parts) -> Result<(), Refusal> {
    let password = config.password.as_ref().filter(|password| !password.is_empty());
    let Some(password) = password else {
        return Err(Refusal::unauthorised("this relay was started without a password"));
    };
    let given = head.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Basic "));
    let given = given.and_then(|given| data_encoding::BASE64.decode(given.as_bytes()).ok());
    // Hashes are compared, so the time says nothing about the password.
    let hash = |text: &[u8]| sha1_smol::Sha1::from(text).digest().bytes();
    let is_right = given.is_some_and(|given| hash(&given) == hash(format!("admin:{password}").as_bytes()));
    if is_right { Ok(()) } else { Err(Refusal::unauthorised("wrong user or password")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_reply_does_not_end_a_list() {
        use futures_util::FutureExt;
        let ask = |from: String, _| async move {
            Ok(["a", "b", "c"].map(String::from).into_iter().filter(|it| *it >= from).take(1).collect())
        };
        let list = |limit| {
            gather::<String, _>(super::Page { from: String::new(), limit }, ask, |it| it)
                .now_or_never()
                .unwrap()
                .unwrap()
        };
        assert_eq!((list(2).0.concat(), list(2).1), ("ab".to_owned(), Some("c".to_owned())));
        assert_eq!((list(3).0.concat(), list(3).1), ("abc".to_owned(), None));
    }

    #[test]
    fn a_page_has_limits() {
        let read = |uri: &str| page(&query(&uri.parse().unwrap()), 500).map_err(|refusal| refusal.message);
        assert_eq!(read("/x?cursor=did%3Aplc%3Aa&limit=7"), Ok(super::Page { from: "did:plc:a".to_owned(), limit: 7 }));
        assert_eq!(read("/x"), Ok(super::Page { from: String::new(), limit: 500 }));
        for wrong in ["/x?limit=0", "/x?limit=1001", "/x?limit=ten"] {
            assert!(read(wrong).unwrap_err().contains("from 1 to 1000"), "{wrong}");
        }
    }

    #[test]
    fn an_account_that_is_off_has_no_revision() {
        let mut it =
            Repo { did: "did:plc:a".to_owned(), server: "https://a.test".to_owned(), head: None, status: None };
        assert_eq!(status(&it), json!({ "did": "did:plc:a", "active": true }));
        it.status = Some("takendown".to_owned());
        assert_eq!(status(&it), json!({ "did": "did:plc:a", "active": false, "status": "takendown" }));
        assert_eq!(latest_commit(&it).unwrap_err().error, "RepoTakendown");
        assert_eq!(
            redirect(&it, &"/xrpc/a?did=b".parse().unwrap()).ok().unwrap().headers()["location"],
            "https://a.test/xrpc/a?did=b"
        );
    }
}

//! The servers of a relay that somebody else runs.
//!
//! Such a relay pages its list in its own order, and our readers page by address. So a request for the first page reads the
//! whole list, and the following ones are served from that copy.

use super::directory::Directory;
use anyhow::bail;
use atproto::message::{Host, Hosts};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::collections::BTreeMap;
use tokio::sync::Mutex;

/// Pages that are read: up to a million servers.
const PAGES_MAX: usize = 1_000;
/// The longest page that the protocol allows.
const PAGE: usize = 1_000;

/// The last list, by address.
#[derive(Default)]
pub(super) struct HostList(Mutex<BTreeMap<String, Host>>);

impl HostList {
    pub(super) async fn page(&self, relay: &Directory, Hosts { from, count }: &Hosts) -> anyhow::Result<Vec<Host>> {
        let mut hosts = self.0.lock().await;
        if from.is_empty() || hosts.is_empty() {
            *hosts = read_all(|path| async move { relay.json(&path).await }).await?;
        }
        Ok(hosts.range(from.clone()..).take(*count as usize).map(|(_, host)| host.clone()).collect())
    }
}

async fn read_all<F: Future<Output = anyhow::Result<Value>>>(
    get: impl Fn(String) -> F,
) -> anyhow::Result<BTreeMap<String, Host>> {
    let mut hosts = BTreeMap::new();
    let mut cursor = String::new();
    for _ in 0..PAGES_MAX {
        let page = get(format!("/xrpc/com.atproto.sync.listHosts?limit={PAGE}{cursor}")).await?;
        let listed = page["hosts"].as_array().into_iter().flatten().take(PAGE).filter_map(host);
        hosts.extend(listed.map(|host| (host.address.clone(), host)));
        // A page may be empty although others follow, because relays leave out the servers without events.
        let next = page["cursor"].as_str().filter(|next| !next.is_empty());
        match next.map(|next| format!("&cursor={}", utf8_percent_encode(next, NON_ALPHANUMERIC))) {
            Some(next) if next != cursor => cursor = next,
            _ => return Ok(hosts),
        }
    }
    bail!("the relay's list of servers has more than {PAGES_MAX} pages")
}

fn host(listed: &Value) -> Option<Host> {
    // A host name has at most 253 characters, and may be followed by a port.
    let name = listed["hostname"].as_str().filter(|name| name.len() < 260)?;
    Some(Host {
        // Only tests have servers with a port, and no TLS.
        address: format!("{}://{name}", if name.contains(':') { "http" } else { "https" }),
        seq: listed["seq"].as_u64().unwrap_or(0),
        accounts: listed["accountCount"].as_u64().unwrap_or(0),
        refused: 0,
        is_connected: listed["status"] == "active",
        is_slowed: listed["status"] == "throttled",
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[tokio::test]
    async fn every_page_is_read() {
        let get = |path: String| async move {
            let first: usize = path.split_once("cursor=").map_or(0, |(_, cursor)| cursor.parse().unwrap());
            let numbers = first..(first + PAGE).min(2_500);
            let cursor = (!numbers.is_empty()).then(|| numbers.end.to_string());
            let hosts: Vec<Value> = numbers.map(|number| json!({ "hostname": format!("{number}.test") })).collect();
            Ok(json!({ "hosts": hosts, "cursor": cursor }))
        };
        assert_eq!(read_all(get).await.unwrap().len(), 2_500);
    }
}

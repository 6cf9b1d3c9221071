//! Fetches an account's latest commit without its repository: `getLatestCommit` names the block, and `getBlocks` brings it.
//!
//! A server that lacks these methods is asked for `getRepo`, which is read only as far as the commit.

use crate::message::{Batch, Subscribe};
use crate::repair::BlockSearch;
use crate::repair::{Download, FetchError, REPOSITORY_BYTES, invalid, url};
use crate::stream::intake::Owner;
use crate::wire::Cid;
use crate::wire::car::write_car;
use component::{Ctx, To};
use serde::Deserialize;

/// The longest reply to `getLatestCommit` and `getBlocks`. A commit has about 200 bytes.
const REPLY_BYTES: usize = 64 << 10;

/// A fetch in progress.
#[derive(Clone, Debug)]
pub(super) struct CommitFetch {
    gateway: To<Subscribe>,
    server: String,
    did: String,
    method: Method,
    /// The running request, and the search in its response. It is `None` after an error.
    running: Option<(Download, BlockSearch)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Method {
    LatestCommit,
    Blocks(Cid),
    Repo,
}

#[derive(Deserialize)]
struct LatestReply {
    cid: String,
}

impl CommitFetch {
    pub(super) fn start<S: Owner>(gateway: To<Subscribe>, server: &str, did: &str, ctx: &mut Ctx<'_, S>) -> Self {
        let mut fetch = CommitFetch {
            gateway,
            server: server.to_owned(),
            did: did.to_owned(),
            method: Method::LatestCommit,
            running: None,
        };
        fetch.request(ctx);
        fetch
    }

    /// Sends the current request, or repeats it after an error.
    pub(super) fn request<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        let url = |method| url(&self.server, method, "did", &self.did);
        let (url, bytes_max, wanted) = match self.method {
            Method::LatestCommit => (url("getLatestCommit"), REPLY_BYTES, None),
            Method::Blocks(cid) => (format!("{}&cids={cid}", url("getBlocks")), REPLY_BYTES, Some(cid)),
            Method::Repo => (url("getRepo"), REPOSITORY_BYTES as usize, None),
        };
        self.running = Some((Download::start(self.gateway, url, bytes_max, ctx), BlockSearch::new(wanted)));
    }

    pub(super) fn download(&self) -> Option<&Download> {
        self.running.as_ref().map(|(download, _)| download)
    }

    /// Takes in a reply. Returns an archive with just the commit, or `None` after sending the next request.
    /// If `is_last_try`, any failure of the cheap methods leads to `getRepo`.
    pub(super) fn advance<S: Owner>(
        &mut self,
        reply: Option<Batch>,
        is_last_try: bool,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Option<Vec<u8>>, FetchError> {
        let result = self.read(reply, ctx);
        let Err(error) = &result else { return result };
        let is_unsupported =
            self.running.take().is_some_and(|(download, _)| matches!(download.status, 404 | 405 | 501));
        let falls_back = match error {
            FetchError::RateLimited(_) => false,
            FetchError::TooLarge(_) => true,
            FetchError::Refused(_) | FetchError::Transient(_) => is_unsupported || is_last_try,
        };
        if !falls_back || self.method == Method::Repo {
            return result;
        }
        self.method = Method::Repo;
        self.request(ctx);
        Ok(None)
    }

    fn read<S: Owner>(&mut self, reply: Option<Batch>, ctx: &mut Ctx<'_, S>) -> Result<Option<Vec<u8>>, FetchError> {
        let Some((download, search)) = &mut self.running else { return Ok(None) };
        let rest = download.advance(reply, ctx)?;
        if self.method == Method::LatestCommit {
            if let Some(body) = rest {
                let LatestReply { cid } = serde_json::from_slice(&body).map_err(|_| invalid("no commit is named"))?;
                self.method = Method::Blocks(Cid::parse(&cid).map_err(invalid)?);
                self.request(ctx);
            }
            return Ok(None);
        }
        let has_ended = rest.is_some();
        match search.feed(&rest.unwrap_or_else(|| download.take_body())).map_err(invalid)? {
            Some((cid, block)) => Ok(Some(write_car(&cid, [(&cid, &block[..])]))),
            None if has_ended => Err(invalid("its commit is missing")),
            None => Ok(None),
        }
    }
}

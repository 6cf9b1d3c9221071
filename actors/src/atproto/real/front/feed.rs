//! Keeps the [`Feed`] of all live consumers up to date.

use atproto::front::Feed;
use client::Client;
use contract::calls::Retry;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// By how much a live consumer may fall behind before it reads from the relay again.
const KEPT_BYTES: usize = 128 << 20;
/// How long the relay is asked before somebody hears of it. It answers each second at least.
pub(super) const RETRY: Retry =
    Retry { first: Duration::from_secs(4), longest: Duration::from_secs(4), deadline: Some(Duration::from_secs(10)) };

pub(super) struct SharedFeed(watch::Sender<Feed>);

impl SharedFeed {
    /// Begins with what comes next.
    pub(super) fn begin(relay: Client) -> Arc<SharedFeed> {
        let feed = Arc::new(SharedFeed(watch::Sender::new(Feed::new(relay.random(), KEPT_BYTES))));
        tokio::spawn(Arc::clone(&feed).follow(relay));
        feed
    }

    /// Changes when there are new events.
    pub(super) fn news(&self) -> watch::Receiver<Feed> {
        self.0.subscribe()
    }

    async fn follow(self: Arc<Self>, relay: Client) {
        loop {
            let request = self.0.borrow().request();
            let cursor = request.cursor;
            let Ok(batch) = relay.ask(request, RETRY).await else { continue };
            // Waking idle consumers for a keep-alive would postpone their pings for ever.
            let is_news = !batch.messages.is_empty() || cursor != Some(batch.cursor);
            self.0.send_if_modified(|feed| {
                feed.on_reply(batch);
                is_news
            });
        }
    }
}

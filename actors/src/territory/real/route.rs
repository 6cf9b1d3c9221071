//! Asks a host, directly or through a manager.

use client::{AskError, Client, Node};
use contract::calls::Retry;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use territory::detour::{Relayable, Relayed};

/// The way to one host. Clones share what they learn about it.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    number: u32,
    direct: Client,
    managers: Client,
    /// Whether the last direct request that ended got no reply.
    is_silent: Arc<AtomicBool>,
}

impl Route {
    pub fn to_each(hosts: &[(Node, Client)], managers: &Client) -> Vec<Route> {
        let route = |(number, (_, direct)): (u32, &(Node, Client))| Route {
            number,
            direct: direct.clone(),
            managers: managers.clone(),
            is_silent: Arc::default(),
        };
        (0..).zip(hosts).map(route).collect()
    }

    /// Asks the host. While it is silent, a manager is asked too: one that still hears the host does not replace it.
    ///
    /// An error is that of the direct request.
    pub async fn ask<Q: Relayable>(&self, question: &Q, retry: Retry) -> Result<Q::Answer, AskError> {
        let mut direct = pin!(async {
            let reply = self.direct.ask(question.clone(), retry).await;
            self.is_silent.store(reply.is_err(), Relaxed);
            reply
        });
        if !self.is_silent.load(Relaxed) {
            return direct.await;
        }
        let mut relayed = pin!(self.managers.ask(Relayed { host: self.number, question: question.clone() }, retry));
        tokio::select! {
            reply = &mut direct => match reply {
                Err(error) => relayed.await.map_err(|_| error),
                reply => reply,
            },
            reply = &mut relayed => match reply {
                Err(_) => direct.await,
                reply => reply,
            },
        }
    }
}

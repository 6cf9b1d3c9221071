//! A resource behind a lock. It accepts a write only if it has seen no higher fencing token (Kleppmann, "How to do
//! distributed locking", 2016).
//!
//! The highest token of each lock is durable before a write with it is accepted. Any disk error ends the process; the
//! next one reads the log again. A log that cannot be read is never treated as empty.

use crate::planted::{Defect, Planted};
use component::{Ctx, Request, Service};
use contract::{Halt, limit, mark};
use log::Log;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A holder's write. The reply says whether it was accepted; if not, a later holder has written.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Write {
    /// The lock under which it writes.
    pub lock: String,
    /// Its fencing token; a correct resource accepts no write without one.
    pub token: Option<u64>,
    /// The token that the holder believes it has, for oracles. It has no effect.
    pub traced: u64,
}
component::request!(Write => bool = "resource.write/2");

component::config! {
    /// Configuration of a resource.
    pub struct Config {
        /// Identifies the resource to oracles.
        name: String = node(),
        planted: Planted = planted(),
    }
}

/// How many superseded tokens the log may contain before it is cut.
const OVERTAKEN_MAX: usize = 1_000;

/// One resource.
#[derive(Clone, Debug)]
pub struct Resource {
    config: Arc<Config>,
    /// Locks and their tokens; the last token of each lock is the highest.
    log: Log<(String, u64)>,
    /// The highest durable token of each lock.
    highest: BTreeMap<String, u64>,
}

impl Service for Resource {
    type Config = Config;
    type Heard = Request<Write>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut highest = BTreeMap::new();
        let log = Log::open("tokens", ctx, |(lock, token)| _ = highest.insert(lock, token))?;
        Ok(Resource { config: Arc::clone(config), log, highest })
    }

    fn hear(&mut self, Request { call, question }: Request<Write>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Write { lock, token, traced } = question;
        let taken = match token {
            Some(token) => self.admits(&lock, token, ctx)?,
            None if self.config.planted.has(Defect::UnfencedHolder) => true,
            None => false,
        };
        if taken {
            // Each lock protects a resource of its own.
            let resource = format!("{}/{lock}", self.config.name);
            ctx.mark(mark!("resource.write", resource = resource, lock = lock, token = traced));
        }
        call.reply(taken, ctx);
        Ok(())
    }
}

impl Resource {
    /// Whether no higher token was seen. If so, this one is now durable as the highest.
    fn admits(&mut self, lock: &str, token: u64, ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        let seen = self.highest.get(lock).copied().unwrap_or_default();
        if token > seen {
            self.log.append(&(lock.to_owned(), token), ctx)?;
            self.highest.insert(lock.to_owned(), token);
            self.shorten(ctx)?;
        }
        Ok(token >= seen)
    }

    /// If the log has grown long, writes the highest tokens again and drops everything before them.
    fn shorten(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.log.next() - self.log.start() > (limit!(ctx, OVERTAKEN_MAX, 1) + self.highest.len()) as u64 {
            let highest: Vec<(String, u64)> = self.highest.clone().into_iter().collect();
            let first = self.log.append_all(&highest, &mut ctx.disk())?;
            self.log.cut_before(first, &mut ctx.disk())?;
        }
        Ok(())
    }
}

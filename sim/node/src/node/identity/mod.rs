//! Keeps a node from running on the wrong disk, by the rule in [`contract::admission`].

mod explain;
mod first_file;
mod first_start;
mod gate;
mod keeper;
pub(crate) mod last_run;
mod peers;
pub(crate) mod permit;
mod rejoin;
mod replace;
pub(crate) mod stored;
#[cfg(test)]
mod tests;

pub(crate) use explain::AWAIT_HELP;
pub(crate) use first_start::init;
pub(crate) use keeper::{Interruption, Keeper};
pub(crate) use replace::replace;

use contract::Wall;
use std::time::SystemTime;

fn now() -> Wall {
    let elapsed = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    Wall(i64::try_from(elapsed.as_nanos()).unwrap_or(i64::MAX))
}

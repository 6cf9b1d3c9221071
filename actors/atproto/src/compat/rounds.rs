//! Checkpoints for owners of an intake that keep all accounts in their own log.

use crate::stream::intake::{Intake, Recalled};
use journal::Log;
use serde::Serialize;

/// Accounts that are written again with each event. The round is over long before the log has twice as many events as accounts.
const ACCOUNTS_EACH: usize = 4;
/// Accounts or servers in one entry of the log.
const ENTRY: usize = 500;

/// The rounds in which a log gets again what an intake knows.
#[derive(Clone, Debug, Default)]
pub struct Rounds {
    /// The entry with which the current round has begun, and the account with which it goes on.
    current: Option<(u64, String)>,
}

impl Rounds {
    /// The entries to write after so many events. `oldest` is the first entry that the owner still needs for itself, and `next` the one
    /// that follows.
    pub fn go_on<T>(&mut self, intake: &Intake, log: &Log<T>, oldest: u64, next: u64, events: usize) -> Vec<Recalled>
    where
        T: Serialize + serde::de::DeserializeOwned,
    {
        let mut entries = Vec::new();
        // Half of the log can go.
        if self.current.is_none() && oldest.saturating_sub(log.start()) > next - oldest {
            self.current = Some((next, String::new()));
            let servers = intake.cursors();
            entries.extend(servers.chunks(ENTRY).map(|some| Recalled::Servers(some.to_vec())));
        }
        let Some((_, from)) = &mut self.current else { return entries };
        let mut accounts = intake.logged_accounts(from);
        entries.push(Recalled::Accounts(accounts.by_ref().take((events * ACCOUNTS_EACH).min(ENTRY)).collect()));
        // After the last one, there is none whose name begins with this character.
        *from = accounts.next().map_or_else(|| END.to_owned(), |account| account.did);
        entries
    }

    /// Where the log can be cut, once that is written.
    pub fn end(&mut self, oldest: u64) -> Option<u64> {
        let (began, _) = self.current.take_if(|(_, from)| from == END)?;
        Some(began.min(oldest))
    }
}

/// Greater than every name of an account.
const END: &str = "~";

//! Changes that the directory has to accept.

use super::account::{self, Account, Change, Status};
use super::repository::{Envelope, Writes};
use super::{Entry, Server, date};
use crate::message::{Activate, Adopt, Submit};
use crate::wire::Frame;
use crate::wire::frame::{AccountEvent, IdentityEvent};
use component::Ctx;
use contract::{Blob, Halt, codec, mark};

impl Server {
    /// Goes on with an account's plan, if it has one.
    pub(super) fn resume_plan(&self, did: &str, ctx: &mut Ctx<'_, Self>) {
        let Some(account) = self.accounts.get(did) else { return };
        match &account.plan {
            Some(account::Plan { change: Change::Server(to), cid, .. }) => {
                let mut moved = account.clone();
                moved.status = Status::Arriving;
                moved.moves = account.moves + 1;
                moved.plan = None;
                moved.operation = *cid;
                let account = codec::encode(&moved).unwrap_or_else(|error| unreachable!("it has a form: {error}"));
                ctx.request(self.config.servers[*to as usize], Adopt { account: account.into() }, self.retry(ctx));
            }
            Some(_) => self.submit(did, ctx),
            None if account.status == Status::Gone => self.hand_over(did, ctx),
            None => {}
        }
    }

    pub(super) fn submit(&self, did: &str, ctx: &mut Ctx<'_, Self>) {
        let Some(plan) = self.accounts.get(did).and_then(|account| account.plan.as_ref()) else { return };
        let question = Submit { did: did.to_owned(), operation: Blob::from(&plan.operation[..]) };
        ctx.request(self.config.directory, question, self.retry(ctx));
    }

    /// The directory has accepted an operation.
    pub(super) fn settle(&mut self, Submit { did, operation }: &Submit, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let is_this = |plan: &&account::Plan| plan.operation == operation[..];
        let Some(plan) = self.accounts.get(did).and_then(|account| account.plan.as_ref()).filter(is_this) else {
            return Ok(());
        };
        let did = did.clone();
        let seq = self.outlet.seq() + 1;
        let time = date(ctx);
        let identity = |handle| Frame::Identity(IdentityEvent { seq, did: &did, time: &time, handle }).encode();
        match &plan.change {
            Change::Begin if self.past.accounts.contains(&did) => {
                self.write(vec![Entry::Settled(did.clone()), Entry::Activated(did.clone())], ctx)?;
            }
            Change::Begin => return self.arrive(&did, Entry::Settled, ctx),
            Change::Server(_) => {
                // The other server speaks for the account from now on. Real servers say once more that it is off here, and
                // nobody must take that for the account's status.
                let event = AccountEvent { seq, did: &did, time: &time, active: false, status: Some("deactivated") };
                let message = Frame::Account(event).encode().into();
                self.write(vec![Entry::Settled(did.clone()), Entry::Noise(message)], ctx)?;
                self.hand_over(&did, ctx);
            }
            Change::Handle(handle) => {
                let message = identity(Some(handle)).into();
                self.write(vec![Entry::Settled(did.clone()), Entry::Sent(message)], ctx)?;
            }
            Change::Key(secret) => {
                // Nobody could verify the repository until the new key has signed a commit.
                let repository = &self.accounts[&did].repository;
                let rev = self.rev(Some(repository.rev()), ctx);
                let envelope = Envelope { seq: seq + 1, did: &did, time: &time };
                let signed = repository.prepare(&Writes::new(), rev, &account::signer(secret), envelope);
                let (commit, _) = signed.unwrap_or_else(|error| unreachable!("it has no paths: {error}"));
                let identity = Entry::Sent(identity(None).into());
                let commit = Entry::Sent(commit.into());
                self.write(vec![Entry::Settled(did.clone()), identity, commit], ctx)?;
            }
        }
        Ok(())
    }

    /// An account is here from now on: consumers learn its identity, its status and where its repository is.
    pub(super) fn arrive(&mut self, did: &str, how: fn(String) -> Entry, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let seq = self.outlet.seq();
        let time = date(ctx);
        let account = &self.accounts[did];
        let handle = Some(&*account.handle);
        let is_new = account.moves == 0;
        let envelope = |number| Envelope { seq: seq + number, did, time: &time };
        let mut messages = vec![
            Frame::Identity(IdentityEvent { seq: seq + 1, did, time: &time, handle }).encode(),
            Frame::Account(AccountEvent { seq: seq + 2, did, time: &time, active: true, status: None }).encode(),
        ];
        messages.extend(is_new.then(|| account.repository.first(envelope(3))));
        messages.push(account.repository.sync(envelope(1 + messages.len() as u64)));
        let sent = messages.into_iter().map(|message| Entry::Sent(message.into()));
        self.write([how(did.to_owned())].into_iter().chain(sent).collect(), ctx)
    }

    /// Another server has our account now, and must know it.
    pub(super) fn hand_over(&self, did: &str, ctx: &mut Ctx<'_, Self>) {
        let Some(Account { moves, home: Some(home), .. }) = self.accounts.get(did) else { return };
        let question = Activate { did: did.to_owned(), moves: moves + 1 };
        ctx.request(self.config.homes[*home as usize], question, self.retry(ctx));
    }

    /// Takes an account in, unless this is an old request.
    pub(super) fn adopt(&mut self, account: &[u8], ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Ok(account) = codec::decode::<Account>(account) else {
            ctx.mark(mark!("server.unreadable_account"));
            return Ok(());
        };
        if self.accounts.get(&account.did).is_some_and(|known| known.moves >= account.moves) {
            return Ok(());
        }
        self.write(vec![Entry::Account(Box::new(account))], ctx)
    }
}

//! The order in which the purse admits calls of different sizes to a budget of 100 tokens.

use component::{Question, ReplyMessage, RequestMessage, Serving};
use contract::cell::{Cell, blueprint};
use contract::plan::Directory;
use contract::{Duration, ProcessId};
use kit::FakeHost;
use outbound::cost::{Account, Amount};
use outbound::message::{Cancel, Grant, Reserve, ReserveInTurn, Settle};
use outbound::purse::{Config, Purse};
use std::assert_matches;
use std::sync::Arc;

struct Rig {
    host: FakeHost,
    cell: Box<dyn Cell>,
}

impl Rig {
    /// Returns a purse in which call 2 waits for 80 tokens, and only call 3, which came later, is in its way.
    fn with_overtaken_call() -> Rig {
        let mut host = FakeHost::default();
        let cell = blueprint::<Serving<Purse>>(Arc::new(Config { remembered: 100 })).boot(&mut host).unwrap();
        let mut purse = Rig { host, cell };
        assert!(purse.admits(1, 30));
        assert!(!purse.admits(2, 80));
        assert!(purse.admits(3, 30), "call 2 has to wait for call 1 anyway");
        purse.end(1);
        purse
    }

    fn ask<Q: Question>(&mut self, id: u64, question: Q) -> Option<Q::Answer> {
        let Rig { host, cell } = self;
        let asked = RequestMessage { id, reply_to: Directory::known(ProcessId(1)), question };
        cell.deliver(ProcessId(1), Box::new(asked), host).unwrap();
        while let Some(alarm) = host.next_alarm(host.now) {
            cell.fire(alarm, host).unwrap();
        }
        host.take::<ReplyMessage<Q>>().into_iter().find(|(_, reply)| reply.id == id).map(|(_, reply)| reply.answer)
    }

    /// Asks as a boundary does, which joins the queue after a refusal.
    fn admits(&mut self, transmission: u64, tokens: u64) -> bool {
        let accounts = vec![Account { name: "all".to_owned(), limit: Amount { tokens: 100, ..Amount::MAX } }];
        let reserve = Reserve { transmission, holder: 1, amount: Amount { bytes: 9, tokens, money: 0 }, accounts };
        if let Some(Grant::Given(_)) = self.ask(transmission, reserve.clone()) {
            return true;
        }
        let grant = self.ask(transmission, ReserveInTurn::from(reserve));
        assert_matches!(grant, None | Some(Grant::Given(_)));
        grant.is_some()
    }

    fn end(&mut self, transmission: u64) {
        self.ask(transmission, Settle(vec![(transmission, Amount::default())]));
    }

    fn pass(&mut self, seconds: u64) {
        self.host.now = self.host.now + Duration::from_secs(seconds);
    }

    fn give_up_call_2_after(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.pass(1);
            assert!(!self.admits(2, 80));
        }
        assert_eq!(self.ask(2, Cancel { transmission: 2, holder: 1 }), Some(true));
    }
}

#[test]
fn small_calls_cannot_starve_a_large_one() {
    let mut purse = Rig::with_overtaken_call();
    assert!(!purse.admits(4, 30));
    assert!(purse.admits(5, 0), "a free call takes nobody's room");
    purse.end(3);
    assert!(purse.admits(2, 80));
    purse.end(2);
    assert!(purse.admits(4, 30));
}

#[test]
fn a_retry_takes_the_place_of_a_call_that_timed_out() {
    let mut purse = Rig::with_overtaken_call();
    purse.give_up_call_2_after(15);
    purse.end(3);
    purse.pass(5);
    assert!(!purse.admits(4, 30));
    assert!(purse.admits(5, 80));
}

#[test]
fn an_abandoned_call_loses_its_place() {
    for (waited, absent) in [(1, 0), (15, 8)] {
        let mut purse = Rig::with_overtaken_call();
        purse.give_up_call_2_after(waited);
        purse.pass(absent);
        assert!(purse.admits(4, 30));
    }
}

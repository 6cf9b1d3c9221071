//! A purse with more jobs than it can remember.

use component::{Question, ReplyMessage, RequestMessage, Serving};
use contract::ProcessId;
use contract::cell::blueprint;
use contract::plan::Directory;
use kit::FakeHost;
use outbound::cost::{Account, Amount};
use outbound::evidence::Job;
use outbound::message::{Balances, Reserve, SettleJobs, Settlement};
use outbound::purse::{Config, Purse};
use std::sync::Arc;

const RESERVED: u64 = 100;

fn tokens(tokens: u64) -> Amount {
    Amount { tokens, ..Amount::default() }
}

/// A purse that remembers two jobs of each kind, and restarts before each request.
#[derive(Default)]
struct Rig {
    host: FakeHost,
    transmission: u64,
}

impl Rig {
    fn ask<Q: Question>(&mut self, question: Q) -> Q::Answer {
        let host = &mut self.host;
        host.disk.power_loss();
        let mut cell = blueprint::<Serving<Purse>>(Arc::new(Config { remembered: 2 })).boot(host).unwrap();
        let asked = RequestMessage { id: 1, reply_to: Directory::known(ProcessId(1)), question };
        cell.deliver(ProcessId(1), Box::new(asked), host).unwrap();
        while let Some(alarm) = host.next_alarm(host.now) {
            cell.fire(alarm, host).unwrap();
        }
        host.take::<ReplyMessage<Q>>().pop().unwrap().1.answer
    }

    fn send(&mut self, cost: Amount, job: Job) {
        self.transmission += 1;
        let transmission = self.transmission;
        let accounts = vec![Account { name: "all".to_owned(), limit: Amount::MAX }];
        self.ask(Reserve { transmission, holder: 1, amount: cost, accounts });
        self.ask(SettleJobs(vec![Settlement { transmission, cost, job: Some(job) }]));
    }

    fn start(&mut self, key: u64) {
        self.send(tokens(RESERVED), Job::Started { key });
    }

    fn fetch(&mut self, key: u64, used: u64) {
        self.send(tokens(0), Job::Reported { key, cost: tokens(used), is_rough: false });
    }

    fn spent(&mut self) -> u64 {
        self.ask(Balances)[0].1.tokens
    }
}

#[test]
fn finished_jobs_do_not_displace_a_running_one() {
    let mut purse = Rig::default();
    purse.start(0);
    for key in 1..=20 {
        purse.start(key);
        purse.fetch(key, 1);
    }
    assert!(purse.host.count("purse.compacted") > 0);
    purse.fetch(0, 5_000);
    assert_eq!(purse.spent(), 5_020);
    assert_eq!(purse.host.count("purse.job_unknown"), 0);
}

#[test]
fn a_session_in_use_is_still_charged() {
    let mut purse = Rig::default();
    purse.start(0);
    for key in 1..=5 {
        purse.start(key);
        purse.fetch(key, 1);
        purse.fetch(0, key * 1_000);
    }
    assert_eq!(purse.spent(), 5_005);
}

#[test]
fn usage_of_a_forgotten_job_is_reported() {
    let mut purse = Rig::default();
    for key in 0..3 {
        purse.start(key);
    }
    purse.fetch(0, 5_000);
    assert_eq!(purse.spent(), 3 * RESERVED);
    assert_eq!(purse.host.count("purse.job_unknown"), 1);
}

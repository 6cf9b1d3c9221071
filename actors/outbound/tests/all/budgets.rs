//! Spending across changes of the policy and of the clock.

use crate::charges::{POLICY, under};
use component::{Question, ReplyMessage, RequestMessage, Serving};
use contract::cell::{Cell, blueprint};
use contract::plan::Directory;
use contract::{ProcessId, Wall};
use kit::FakeHost;
use outbound::cost::Amount;
use outbound::evidence::Job;
use outbound::message::{Balances, Claim, Count, Grant, Reserve, Settle, SettleJobs, Settlement};
use outbound::placeholder::Naming;
use outbound::policy::Policy;
use outbound::purse::{Config, Purse};
use outbound::request::{Examined, Request, examine};
use proptest::prelude::{ProptestConfig, proptest};
use std::assert_matches;
use std::sync::Arc;

const HOUR: i64 = 3_600_000_000_000;
const TOOL: &str = r#"{"model":"m","max_tokens":5,"tools":[{"type":"web_search"}]}"#;

/// A purse with a short memory, so that it compacts often.
pub(crate) struct Rig {
    pub host: FakeHost,
    cell: Box<dyn Cell>,
    /// The budgets of the policy.
    pub budgets: String,
    purpose: String,
    /// Days since 1970.
    day: i64,
    transmission: u64,
}

impl Rig {
    pub fn new(budgets: &str) -> Rig {
        let mut host = FakeHost::default();
        let cell = boot(&mut host);
        Rig { cell, host, budgets: budgets.to_owned(), purpose: String::new(), day: 10, transmission: 0 }
    }

    pub fn restart(&mut self) {
        self.host.disk.power_loss();
        self.cell = boot(&mut self.host);
    }

    pub fn ask<Q: Question>(&mut self, question: Q) -> Option<Q::Answer> {
        let Rig { host, cell, .. } = self;
        let asked = RequestMessage { id: 1, reply_to: Directory::known(ProcessId(1)), question };
        cell.deliver(ProcessId(1), Box::new(asked), host).unwrap();
        while let Some(alarm) = host.next_alarm(host.now) {
            cell.fire(alarm, host).unwrap();
        }
        host.take::<ReplyMessage<Q>>().pop().map(|(_, reply)| reply.answer)
    }

    fn examine(&self, sender: &str, payload: &str) -> Examined {
        let budgets = &self.budgets;
        let policy = format!("version = 1\ndestinations.up.url = 'http://up.test'\nbudgets = {{ {budgets} }}");
        let at = Wall((24 * self.day + 12) * HOUR);
        let (purpose, payload) = (self.purpose.as_str(), payload.as_bytes());
        let request = Request { destination: "up", sender, purpose, payload, at, ..Request::default() };
        examine(&Policy::read(&policy).unwrap(), &request, Naming::unkeyed(None), Default::default())
    }

    fn claim(&mut self, sender: &str, payload: &str, tokens: u64) -> (Reserve, Claim) {
        self.transmission += 1;
        let Examined { prepared, coverage, .. } = self.examine(sender, payload);
        let accounts = prepared.accounts.unwrap();
        let reserve = Reserve { transmission: self.transmission, holder: 1, amount: amount(tokens), accounts };
        (reserve.clone(), Claim::new(reserve, coverage))
    }

    /// Returns whether the call was admitted.
    pub fn spend(&mut self, sender: &str, tokens: u64) -> bool {
        let (_, claim) = self.claim(sender, "", tokens);
        let is_granted = matches!(self.ask(claim), Some(Grant::Given(_)));
        self.ask(Settle(vec![(self.transmission, amount(tokens))]));
        is_granted
    }

    /// What the tightest budget of a sender has left.
    pub fn left(&mut self, sender: &str) -> u64 {
        let (_, claim) = self.claim(sender, "", 0);
        let Some(Grant::Given(left)) = self.ask(claim) else { panic!("a free call is refused") };
        self.ask(Settle(vec![(self.transmission, Amount::default())]));
        left.tokens
    }

    fn left_under(&mut self, budgets: &str, sender: &str) -> u64 {
        budgets.clone_into(&mut self.budgets);
        self.left(sender)
    }
}

fn boot(host: &mut FakeHost) -> Box<dyn Cell> {
    blueprint::<Serving<Purse>>(Arc::new(Config { remembered: 4 })).boot(host).unwrap()
}

fn amount(tokens: u64) -> Amount {
    Amount { tokens, ..Amount::default() }
}

#[test]
fn no_change_of_the_policy_resets_a_budget() {
    for (changed, left) in [
        ("a = { tokens = 100, per = 'day', senders = ['ann'] }", 70),
        ("a = { tokens = 100, per = 'month', senders = ['ann'] }", 50),
        ("a = { tokens = 100, senders = ['ann'] }", 10),
        ("a = { tokens = 40, per = 'day', senders = ['ann'] }", 10),
        ("b = { tokens = 100, per = 'day', senders = ['ann'] }", 70),
        ("a = { tokens = 100, per = 'day' }", 65),
        ("b = { tokens = 100, per = 'month', senders = ['bob', 'ann'] }", 45),
        ("a = { tokens = 100, per = 'day', senders = ['ann'], destinations = ['up'] }", 70),
    ] {
        let mut purse = Rig::new("a = { tokens = 100, per = 'day', senders = ['ann'] }");
        for (day, sender, tokens) in [(30, "ann", 40), (31, "ann", 20), (32, "ann", 30), (32, "bob", 5)] {
            purse.day = day;
            assert!(purse.spend(sender, tokens));
        }
        assert_eq!(purse.left_under(changed, "ann"), left, "{changed}");
        purse.restart();
        assert_eq!(purse.left("ann"), left, "{changed}");
        assert_eq!(purse.ask(Balances).unwrap().len(), 1, "{changed}");
    }
}

#[test]
fn a_budget_keeps_its_charges_when_its_sender_and_then_it_is_renamed() {
    let mut purse = Rig::new("a = { tokens = 100, per = 'month', senders = ['ann'] }");
    assert!(purse.spend("ann", 30));
    assert_eq!(purse.left_under("a = { tokens = 100, per = 'month', senders = ['anna'] }", "anna"), 70);
    assert_eq!(purse.left_under("b = { tokens = 100, per = 'day', senders = ['anna'] }", "anna"), 70);
}

#[test]
fn a_budget_counts_what_was_spent_while_it_was_removed() {
    let mut purse = Rig::new("a.tokens = 100");
    assert!(purse.spend("ann", 30));
    purse.budgets.clear();
    assert!(purse.spend("ann", 500));
    assert!(purse.ask(Balances).unwrap().is_empty());
    assert_eq!(purse.left_under("a.tokens = 600", "ann"), 70);
}

#[test]
fn neither_a_step_back_nor_its_correction_renews_a_budget() {
    for (per, wrong_day) in [("day", 39), ("day", 0), ("month", 30), ("month", 0)] {
        let mut purse = Rig::new(&format!("a = {{ tokens = 100, per = '{per}' }}"));
        for (day, left) in [(40, 100), (wrong_day, 80), (40, 60), (wrong_day, 40), (40, 20), (60, 100)] {
            purse.day = day;
            assert_eq!(purse.left("ann"), left, "{per}, day {day}");
            assert!(purse.spend("ann", 20));
            purse.restart();
        }
    }
}

#[test]
fn spending_under_a_clock_that_was_ahead_counts_for_one_period() {
    let mut purse = Rig::new("a = { tokens = 100, per = 'day' }");
    for (day, left) in [(10, 100), (9_000, 100), (10, 60), (11, 100)] {
        purse.day = day;
        assert_eq!(purse.left("ann"), left, "day {day}");
        assert!(purse.spend("ann", 20));
    }
}

#[test]
fn the_balances_of_earlier_releases_still_count() {
    let mut purse = Rig::new("a = { tokens = 100, per = 'day' }, ab = { tokens = 900, per = 'day' }");
    for day in [9, 10] {
        purse.day = day;
        let (reserve, _) = purse.claim("ann", "", 30);
        assert_matches!(purse.ask(reserve), Some(Grant::Given(_)));
    }
    purse.restart();
    assert!(purse.spend("ann", 5));
    assert_eq!(purse.left("ann"), 65);
    assert_eq!(purse.left_under("a = { tokens = 100, per = 'month' }", "ann"), 35);
    assert_eq!(purse.left_under("renamed.tokens = 100", "ann"), 35);
    purse.ask(Settle(vec![(1, amount(10))]));
    assert_eq!(purse.left("ann"), 55);
    assert_eq!(purse.ask(Balances).unwrap().len(), 1);
}

#[test]
fn a_job_is_charged_to_its_own_day_after_any_time() {
    let mut purse = Rig::new("a.tokens = 1_000");
    let settle = |purse: &mut Rig, tokens, job| {
        let (reserve, claim) = purse.claim("ann", "", tokens);
        purse.ask(claim);
        let Reserve { transmission, amount: cost, .. } = reserve;
        purse.ask(SettleJobs(vec![Settlement { transmission, cost, job: Some(job) }]));
    };
    settle(&mut purse, 500, Job::Started { key: 1 });
    for day in 11..300 {
        purse.day = day;
        assert!(purse.spend("ann", 1));
    }
    assert!(purse.host.count("purse.compacted") > 0);
    purse.restart();
    settle(&mut purse, 0, Job::Reported { key: 1, cost: amount(11), is_rough: false });
    assert_eq!(purse.ask(Count).unwrap().unwrap().transmissions, 291);
    assert_eq!(purse.left("ann"), 700);
    assert_eq!(purse.left_under("a = { tokens = 10, per = 'day' }", "ann"), 9);
}

#[test]
fn a_flood_of_names_escapes_no_budget_and_drains_no_other() {
    let mut purse = Rig::new("a.tokens = 3_000, b = { tokens = 100, senders = ['ann'] }");
    assert!((0..2_100).all(|sender| purse.spend(&format!("s{sender}"), 1)));
    assert!(purse.spend("ann", 30));
    assert_eq!([purse.left("s0"), purse.left("ann")], [870, 70]);
}

#[test]
fn a_flood_of_purposes_is_charged_to_its_own_sender_alone() {
    let mut purse = Rig::new("");
    for job in 0..6_100 {
        purse.purpose = format!("job-{job}");
        assert!(purse.spend("ci", 1));
    }
    let budgets = "ann = { tokens = 100, senders = ['ann'] }, ci = { tokens = 7_000, senders = ['ci'] }";
    assert_eq!([purse.left_under(budgets, "ann"), purse.left("ci")], [100, 900]);
}

#[test]
fn spending_whose_sender_had_no_room_counts_for_a_new_budget_but_not_for_one_in_use() {
    let mut purse = Rig::new("ann = { tokens = 100, senders = ['ann'] }");
    assert!(purse.spend("ann", 1));
    for sender in 0..4_000 {
        assert!(purse.spend(&sender.to_string(), 0));
    }
    assert!(purse.spend("ci", 250));
    purse.budgets += ", ci = { tokens = 100, senders = ['ci'] }";
    for _ in 0..2 {
        assert!(!purse.spend("ci", 1) && purse.spend("ann", 1));
        purse.restart();
    }
}

#[test]
fn calls_with_hosted_tools_take_turns_near_the_end_of_a_budget() {
    let mut purse = Rig::new("a.tokens = 1_100_000");
    for is_granted in [true, true, false] {
        let (_, claim) = purse.claim("ann", TOOL, 2_000);
        assert_eq!(matches!(purse.ask(claim), Some(Grant::Given(_))), is_granted);
    }
    let (_, claim) = purse.claim("ann", TOOL, 2_000);
    assert_eq!(purse.ask(claim.clone().in_turn()), None);
    purse.ask(Settle(vec![(1, amount(2_000))]));
    assert_matches!(purse.ask(claim.in_turn()), Some(Grant::Given(_)));
}

#[test]
fn unseen_input_reserves_a_context_window_even_if_the_policy_states_none() {
    let payload = r#"{"model":"plain","max_output_tokens":5,"previous_response_id":"r"}"#;
    let under = |budget, call| under(&POLICY.replace("budgets.all.money = 5", budget), call, payload).prepared;
    assert_eq!(under("budgets.all.money = 5", "responses").declaration.most.tokens, 1_050_005);
    assert!(under("", "responses").declaration.most.tokens < 2_000);
    assert!(under("budgets.all.money = 1", "responses").accounts.unwrap_err().contains("set `context`"));
    assert!(under("budgets.all.money = 5", "fine_tuning/jobs").accounts.unwrap_err().contains("`job_tokens`"));
}

#[test]
fn a_sender_with_a_purpose_cannot_choose_another() {
    let key = |digit: &str| format!("key_sha256 = '{}'", digit.repeat(64));
    let senders = format!("senders.ci = {{ {}, purpose = 'review' }}\nsenders.ann = {{ {} }}", key("0"), key("1"));
    let policy = Policy::read(&format!("version = 1\ndestinations.up.url = 'http://up.test'\n{senders}")).unwrap();
    assert!(policy.rules("up", "ci", "review").is_ok() && policy.rules("up", "ann", "chat").is_ok());
    assert!(policy.rules("up", "ci", "chat").unwrap_err().contains("remove `purpose` from [senders.ci]"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn a_budget_counts_the_spending_of_its_period_under_any_history_of_policies(
        steps in proptest::collection::vec((0..4_i64, 0..3_usize, 0..3_usize, 0..2_usize, 0..50_u64), 1..80),
    ) {
        let mut purse = Rig::new("");
        let mut spent = Vec::new();
        for (pause, name, per, sender, tokens) in steps {
            purse.day += pause / 2;
            let (name, key, sender) = (["a", "b", "c"][name], ["", ", per = 'day'", ", per = 'month'"][per], ["ann", "bob"][sender]);
            let month = |day: i64| [31, 59, 90].partition_point(|start| *start <= day);
            let counts = |day| [true, day == purse.day, month(day) == month(purse.day)][per];
            let expected: u64 = spent.iter().filter(|(day, _)| counts(*day)).map(|(_, tokens)| tokens).sum();
            assert_eq!(purse.left_under(&format!("{name} = {{ tokens = 9_000{key} }}"), sender), 9_000 - expected);
            assert!(purse.spend(sender, tokens));
            spent.push((purse.day, tokens));
            if pause == 1 {
                purse.restart();
            }
        }
    }
}

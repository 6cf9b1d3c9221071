//! What the guide promises to someone who writes their own actors.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use stormproof::actor::{Ctx, Duration, Halt, Request, Service, Time, To, config, facts, hears, request, roles};
use stormproof::general::delivery::Fact::{Received, Recovered};
use stormproof::oracle::Value;
use stormproof::storage::Log;
use stormproof::testing::{Registry, Scenario, Test};
use stormproof::workload::{Client, Driver, FinalRead, WithFinalRead};

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Pay(i64);
request!(Pay => () = "till.pay/1");

#[derive(Clone, Debug, Serialize, Deserialize)]
struct List;
request!(List => Vec<u64> = "till.list/1");

hears! {
    enum Heard {
        Pay(Request<Pay>),
        List(Request<List>),
    }
}

// These two use the commas, the `pub` and the unit variant that people write by habit.
facts! {
    enum Fact {
        Opened = "till.opened",
        Paid {
            /// Below zero for a refund.
            pub amount: i64,
            currency: String,
        } = "till.paid"
    }
}

config! {
    struct Config {
        pub currency: String = text("EUR", "the currency"),
        pub(crate) mistake: String = text("", "what the till does wrong"),
        reports_recovery: bool = shortcut("whether it reports what it has recovered"),
    }
}

/// Books each payment once.
#[derive(Clone, Debug)]
struct Till {
    config: Arc<Config>,
    log: Log<u64>,
    booked: Vec<u64>,
    /// When it last heard each request that it has booked.
    heard: BTreeMap<u64, Time>,
}

impl Service for Till {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut booked = Vec::<u64>::new();
        let log = Log::open("till.log", ctx, |id| booked.push(id))?;
        if config.mistake == "drops its last entry" {
            booked.pop();
        }
        ctx.emit(Fact::Opened);
        if config.reports_recovery {
            ctx.emit(Recovered { consumer: "till".into(), messages: booked.iter().map(|id| (*id).into()).collect() });
        }
        let known = booked.iter().filter(|_| config.mistake != "forgets ids");
        let heard = known.map(|id| (*id, ctx.now())).collect();
        Ok(Till { config: Arc::clone(config), log, booked, heard })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let request = match heard {
            Heard::Pay(request) => request,
            Heard::List(request) => {
                request.call.reply(self.booked.clone(), ctx);
                return Ok(());
            }
        };
        if let Some(address) = self.config.mistake.strip_prefix("calls ") {
            #[expect(clippy::disallowed_types, reason = "this is the mistake")]
            let _ = std::net::TcpStream::connect(address);
        }
        let (id, now) = (request.call.id, ctx.now());
        let is_fresh = |at: Time| self.config.mistake != "expires ids" || now.since(at) < Duration::from_secs(15);
        if !self.heard.insert(id, now).is_some_and(is_fresh) {
            self.log.append(&id, ctx)?;
            self.booked.push(id);
            ctx.emit(Received { consumer: "till".into(), message: id.into() });
            ctx.emit(Fact::Paid { amount: request.body().0, currency: self.config.currency.clone() });
        }
        request.call.reply((), ctx);
        Ok(())
    }
}

config! {
    struct Addresses {
        pay: To<Pay> = at("till", "main"),
        list: To<List> = at("till", "main"),
    }
}

#[derive(Clone, Debug)]
struct Payer(Addresses);

impl Client for Payer {
    type Config = Addresses;
    type Question = Pay;

    fn new(config: &Addresses) -> Self {
        Payer(config.clone())
    }

    fn next(&mut self, _: &mut Ctx<'_, Driver<Self>>) -> (To<Pay>, Pay) {
        (self.0.pay, Pay(-5))
    }

    fn message_of(id: u64, _: &Pay) -> Option<Value> {
        Some(id.into())
    }
}

impl FinalRead for Payer {
    type Read = List;

    fn reads(&self) -> Vec<(To<List>, List)> {
        vec![(self.0.list, List)]
    }

    fn messages_in(ids: Vec<u64>) -> Vec<Value> {
        ids.into_iter().map(Value::from).collect()
    }
}

roles! {
    system "till": "books payments" { "main" => Till }
    client "payer": "pays" { "main" => Driver<Payer> }
    client "pair": "pays from two processes" { "one" => Driver<Payer>, "two" => Driver<Payer> }
    client "auditor": "pays, and reads the list" { "main" => WithFinalRead<Payer> }
}

const CRASHES: &str = "fault = [{ kind = 'process_crash', every = '100ms..400ms' }, { kind = 'power_loss' }]";

fn text(workloads: &[&str], knobs: &str, faults: &str) -> String {
    let workloads = Vec::from_iter(workloads.iter().map(|name| format!("{{ name = '{name}', count = 2 }}"))).join(", ");
    format!(
        "title = 'a till'\nnodes = {{ till = 1 }}\nworkload = [{workloads}]\nknobs.till = {{ {knobs} }}\n{faults}
        limits = {{ requests = 40, safety = '60s', liveness = '20s' }}\nexpect.oracles = ['delivery', 'convergence']"
    )
}

/// The signatures of the failures in 100 seeds, each with the sentences of its first run.
fn failures(text: &str) -> BTreeMap<String, String> {
    let registry = Registry::of(roles(), []);
    let scenario = Scenario::parse("till.toml", text, &registry).unwrap();
    let verdicts = (0..100).map(|seed| scenario.run(&registry, seed, scenario::run::Keep::LITTLE).unwrap().verdict);
    verdicts.rev().filter_map(|verdict| Some((verdict.signature()?.to_owned(), verdict.lines().join("\n")))).collect()
}

fn signatures(text: &str) -> Vec<String> {
    failures(text).into_keys().collect()
}

#[test]
fn a_correct_consumer_that_crashes_passes_with_its_recovery_or_a_final_read() {
    assert_eq!(failures(&text(&["payer"], "reports_recovery = true", CRASHES)), BTreeMap::new());
    assert_eq!(failures(&text(&["auditor"], "", CRASHES)), BTreeMap::new());
    let with_neither = failures(&text(&["payer"], "", CRASHES));
    assert!(with_neither.values().any(|said| said.contains("report `delivery.recovered`")), "{with_neither:?}");
}

#[test]
fn both_ways_find_a_duplicate_and_a_loss() {
    for (workload, knob, loss) in [
        ("payer", "reports_recovery = true,", "a consumer has lost an acknowledged message in a restart"),
        ("auditor", "", "the final read lacks an acknowledged message"),
    ] {
        let twice = signatures(&text(&[workload], &format!("{knob} mistake = 'forgets ids'"), CRASHES));
        assert_eq!(twice, ["delivery/E1: message delivered twice"], "{workload}");
        let lost = signatures(&text(&[workload], &format!("{knob} mistake = 'drops its last entry'"), CRASHES));
        assert!(lost.contains(&format!("delivery/LIVE: {loss}")), "{lost:?}");
    }
}

#[test]
fn ids_differ_between_workloads_processes_and_incarnations() {
    let all = ["payer", "pair", "auditor"];
    assert_eq!(failures(&text(&all, "reports_recovery = true", CRASHES)), BTreeMap::new());

    let registry = Registry::of(roles(), []);
    let restarts = text(&all, "", "fault = [{ kind = 'process_crash', target = 'payer', every = '200ms..400ms' }]");
    let scenario = Scenario::parse("till.toml", &restarts, &registry).unwrap();
    let mut later = 0;
    for seed in 0..10 {
        let ended =
            scenario::run::conclude(scenario.engine(&scenario.draw(seed, 1, false).unwrap(), &registry).recording())
                .ended();
        let sent = Vec::from_iter(ended.history.iter().filter(|seen| seen.mark.kind == "delivery.sent"));
        let ids = std::collections::BTreeSet::from_iter(sent.iter().map(|seen| seen.mark.number("message")));
        assert_eq!(ids.len(), sent.len(), "seed {seed}");
        later += sent.iter().filter(|seen| seen.incarnation > 1).count();
    }
    assert!(later > 0, "no client has restarted");
}

#[test]
fn a_client_that_gives_up_and_comes_back_finds_ids_that_expire() {
    // Without an absence, only eight losses in a row would keep a request from the till for that long.
    let losses = "swarm.choices = true\nfault = [{ kind = 'loss', chance = 0.1, every = '1ms', lasts = '60s' }]";
    let expiring = text(&["payer"], "mistake = 'expires ids'", losses);
    assert_eq!(signatures(&expiring), ["delivery/E1: message delivered twice"]);
    assert_eq!(failures(&expiring.replace("choices = true", "choices = false")), BTreeMap::new());
    assert_eq!(failures(&text(&["auditor"], "", losses)), BTreeMap::new());
}

#[test]
fn a_setting_takes_text_and_a_fact_a_signed_number() {
    let registry = Registry::of(roles(), []);
    let file = text(&["payer"], r#"currency = "1..5 \"€\"""#, "");
    let scenario = Scenario::parse("till.toml", &file, &registry).unwrap();
    let scenario = Scenario::parse("till.toml", &scenario.text(), &registry).unwrap();
    let ended =
        scenario::run::conclude(scenario.engine(&scenario.draw(0, 1, false).unwrap(), &registry).recording()).ended();
    let fact = &ended.history.iter().find(|seen| seen.mark.kind == "till.paid").unwrap().mark;
    let json = serde_json::to_vec(fact).unwrap();
    for fact in [fact.clone(), serde_json::from_slice(&json).unwrap(), oracles::parse_fact(&json).unwrap()] {
        let paid = Fact::Paid { amount: -5, currency: "1..5 \"€\"".to_owned() };
        assert_eq!(<Fact as stormproof::actor::Facts>::read(&fact), Some(Ok(paid)));
    }
    assert!(Value::from(-1) < Value::from(0) && Value::from(5_i64) == serde_json::from_str("5").unwrap());
    let refused = Scenario::parse("till.toml", &text(&["payer"], "currency = 5", ""), &registry).err().unwrap();
    assert!(refused.render(false).contains("knob `currency` must be text"), "{}", refused.render(false));
}

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
#[test]
fn a_handler_that_opens_a_socket_fails_its_run_and_reaches_nobody() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    for host in ["127.0.0.1", "localhost"] {
        let file = text(&["payer"], &format!("mistake = 'calls {host}:{port}'"), CRASHES);
        let sweep = || Test::text(&Registry::of(roles(), []), &file).seeds(0..4).shrink_time(Duration::ZERO).run();
        let said = std::panic::catch_unwind(sweep).unwrap_err().downcast::<String>().unwrap();
        assert!(said.contains("till-0/main tried to use the real network"), "{said}");
    }
    assert_eq!(listener.accept().unwrap_err().kind(), std::io::ErrorKind::WouldBlock);
    // The test's own thread keeps its network.
    std::net::TcpListener::bind("127.0.0.1:0").unwrap();
}

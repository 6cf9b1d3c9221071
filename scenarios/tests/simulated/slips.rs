//! `explain` names a wrong value by repairing it, and a missing call among recent changes. Tracees start this program again.

use explain::locate::tracee;
use explain::{Report, Tracee, story};
use runner::Scenario;
use scenario::run::Keep;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::hint::black_box;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use stormproof::actor::{Ctx, Halt, Request, Service, To, config, facts, request, roles};
use stormproof::oracle::{Observed, Oracle, Violation, oracle};
use stormproof::testing::Registry;
use stormproof::workload::{Client, Driver};

/// Tells a tracee which run it repeats.
const SEED: &str = "EXPLAINED_SEED";

#[test]
fn a_wrong_constant_is_repaired() {
    check::<Miscounts>(&[], "// wrong", "With a constant here changed by one, the run passes");
}

#[test]
fn a_removed_call_is_told_from_other_changes() {
    let [removed, harmless, unreached] = ["// removed", "// harmless", "// unreached"].map(line);
    let changes = [harmless..harmless + 1, removed..removed, unreached..unreached + 1];
    check::<Forgets>(&changes, "// removed", "similar runs that fail, and in");
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Draw;
request!(Draw => () = "slips.draw/1");

facts! {
    pub enum Fact {
        Issued { number: u64 } = "slips.issued",
    }
}

/// Issues the numbers from 1 on.
trait Dispenser: Clone + Default + std::fmt::Debug + Send + 'static {
    fn issue(&mut self, request: u64) -> Option<u64>;
}

#[derive(Clone, Debug, Default)]
struct Miscounts {
    last: u64,
    served: BTreeSet<u64>,
}

impl Dispenser for Miscounts {
    fn issue(&mut self, request: u64) -> Option<u64> {
        self.served.insert(request).then(|| self.advance())
    }
}

impl Miscounts {
    #[inline(never)]
    fn advance(&mut self) -> u64 {
        self.last = black_box(self.last) + 2; // wrong
        self.last
    }
}

#[derive(Clone, Debug, Default)]
struct Forgets {
    last: u64,
    repetitions: u64,
    served: BTreeSet<u64>,
}

impl Dispenser for Forgets {
    fn issue(&mut self, request: u64) -> Option<u64> {
        self.last = black_box(self.last + 1); // harmless
        if self.served.insert(request) { Some(self.last) } else { self.repeated() }
    }
}

impl Forgets {
    /// Must take the number back, but only a repeated request shows that it does not.
    #[inline(never)]
    fn repeated(&mut self) -> Option<u64> {
        self.repetitions += 1;
        // removed
        None
    }
}

#[derive(Clone, Debug)]
struct Desk<D>(D);

impl<D: Dispenser> Service for Desk<D> {
    type Config = ();
    type Heard = Request<Draw>;
    type Timer = ();

    fn boot(_: &Arc<()>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Desk(D::default()))
    }

    fn hear(&mut self, Request { call, .. }: Request<Draw>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Some(number) = self.0.issue(call.id) {
            ctx.emit(Fact::Issued { number });
        }
        call.reply((), ctx);
        Ok(())
    }

    fn wake(&mut self, (): (), _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Err(Halt::new("it sets no timer")) // unreached
    }
}

config! {
    pub struct Customer {
        desk: To<Draw> = at("desk", "main"),
    }
}

impl Client for Customer {
    type Config = Customer;
    type Question = Draw;

    fn new(config: &Customer) -> Self {
        config.clone()
    }

    fn next(&mut self, _: &mut Ctx<'_, Driver<Self>>) -> (To<Draw>, Draw) {
        (self.desk, Draw)
    }
}

#[derive(Clone, Debug, Default)]
struct Gapless(u64);

impl Oracle for Gapless {
    type Fact = Fact;
    const NAME: &'static str = "gapless";
    const ABOUT: &'static str = "no number is skipped";
    const INVARIANTS: &'static [&'static str] = &["G1", Violation::MARKS];

    fn see(&mut self, Fact::Issued { number }: Fact, _: &Observed) -> Result<(), Violation> {
        self.0 += 1;
        if number == self.0 { Ok(()) } else { Err(Self::broken("G1", "a number is skipped", number.to_string())) }
    }
}

trait Registered {
    fn registry() -> Registry;
}

macro_rules! registered {
    ($($dispenser:ident),+) => {$(
        impl Registered for $dispenser {
            fn registry() -> Registry {
                roles! {
                    system "desk": "issues numbers" { "main" => Desk<$dispenser> }
                    client "customer": "draws numbers" { "main" => Driver<Customer> }
                }
                Registry::of(roles(), [oracle::<Gapless>()])
            }
        }
    )+};
}
registered!(Miscounts, Forgets);

fn line(end: &str) -> u32 {
    (1..).zip(include_str!("slips.rs").lines()).find(|(_, text)| text.ends_with(end)).unwrap().0
}

/// Explains the first failure. The first place must be the line that ends with `comment`.
fn check<D: Registered>(changes: &[Range<u32>], comment: &str, why: &str) {
    let text = "title = 'numbers'\nnodes = { desk = 1 }\nlimits = { requests = 6, safety = '5s' }\n\
                [[workload]]\nname = 'customer'\n[[fault]]\nkind = 'duplication'\nevery = '1ms..50ms'\nchance = 0.3\n\
                [expect]\noracles = ['gapless', 'convergence']";
    let registry = D::registry();
    let scenario = Scenario::parse("test.toml", text, &registry).unwrap_or_else(|error| panic!("{error}"));
    let drawn = |seed| scenario.draw(seed, Keep::ALL.trace, true).unwrap();
    if tracee::is_asked() {
        tracee::act(&scenario, &registry, &drawn(std::env::var(SEED).unwrap().parse().unwrap())).unwrap();
        std::process::exit(0);
    }
    let fails = |seed: &u64| scenario.run(&registry, *seed, Keep::LITTLE).unwrap().verdict.failed();
    let seed = (0..100).find(fails).expect("the bug is found");
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/simulated/slips.rs").canonicalize().unwrap();
    let tracee = Tracee::of_test(std::thread::current().name().unwrap(), (SEED, seed.to_string())).unwrap();
    let tracee = tracee.with_changes([(file, changes.to_vec())].into()).untimed();
    let report = Report::without_passing(&scenario, &registry, &drawn(seed)).with_spots(Some(&tracee));
    let story = story::text(&report);
    if let Some(why) = story.lines().find(|line| line.contains("traced line by line: this machine")) {
        return skip::because(why);
    }
    assert_eq!(report.spots.first().map(|spot| spot.place.line), Some(line(comment)), "{story}");
    assert!(story.contains(why), "{story}");
    assert!(report.spots.iter().all(|spot| spot.place.line != line("// unreached")), "{story}");
}

//! What children cost: a message between two of them on the real host beside two plain actix actors, and 100,000 of them
//! in the simulator.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, clippy::unwrap_used, reason = "it measures time")]

use actix::{Actor, AsyncContext};
use component::{Ctx, Restart, Service, Supervision, family};
use contract::plan::{NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Addr, Duration, Halt, NodeId, ProcessId, Time};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

const MESSAGES: u32 = 2_000_000;
const ROUNDS: usize = 7;
const CROWD: u32 = 100_000;

/// How often it is still to be passed.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize, actix::Message)]
#[rtype(result = "()")]
struct Ball(u32);
contract::message!(Ball = "bench.ball/1");

/// Passes balls to its partner. The root's partner is its last child.
#[derive(Clone, Debug)]
struct Player {
    children: u32,
    balls: u32,
    partner: Option<Addr<Ball>>,
    done: UnboundedSender<()>,
}

impl Service for Player {
    type Config = Player;
    type Heard = Ball;
    type Timer = ();

    fn supervision(config: &Player) -> Option<Supervision> {
        (config.children > 0).then(|| Supervision::restart(Restart::One))
    }

    fn boot(config: &Arc<Player>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut player = Player::clone(config);
        let child = Arc::new(Player { children: 0, balls: 0, partner: Some(ctx.myself().addr()), ..player.clone() });
        for name in 0..config.children {
            player.partner = Some(ctx.spawn::<Player>(&name.to_string(), Arc::clone(&child))?.addr());
        }
        (0..config.balls).for_each(|_| ctx.send(player.partner.unwrap(), Ball(MESSAGES / config.balls)));
        Ok(player)
    }

    fn hear(&mut self, Ball(left): Ball, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match left {
            0 => _ = self.done.send(()),
            _ => ctx.send(self.partner.unwrap(), Ball(left - 1)),
        }
        Ok(())
    }
}

struct Plain(actix::Addr<Plain>, UnboundedSender<()>);

impl Actor for Plain {
    type Context = actix::Context<Self>;
}

impl actix::Handler<Ball> for Plain {
    type Result = ();

    fn handle(&mut self, Ball(left): Ball, _: &mut Self::Context) {
        match left {
            0 => _ = self.1.send(()),
            _ => self.0.do_send(Ball(left - 1)),
        }
    }
}

fn plain(balls: u32, done: UnboundedSender<()>) {
    let first = Plain::create(|ctx| Plain(Plain(ctx.address(), done.clone()).start(), done));
    (0..balls).for_each(|_| first.do_send(Ball(MESSAGES / balls)));
}

fn ours(balls: u32, done: UnboundedSender<()>) -> host::Node {
    let blueprint =
        family::blueprint::<Player>(Arc::new(Player { children: 1, balls, partner: None, done }), Default::default());
    let (data_dir, marks) = (env!("CARGO_TARGET_TMPDIR").into(), Box::new(host::local::Silent));
    let process =
        host::LocalProcess { id: ProcessId(0), incarnation: 1, blueprint, data_dir, seed: None, marks, door: None };
    let (listen, (peers, limits)) = (([127, 0, 0, 1], 0).into(), Default::default());
    host::Node::start(host::NodeConfig { cluster: 1, listen, peers, limits, processes: vec![process] }).unwrap()
}

/// Nanoseconds for each message.
fn measure<T>(balls: u32, start: fn(u32, UnboundedSender<()>) -> T) -> f64 {
    actix::System::new().block_on(async {
        let ((done, mut finished), began) = (unbounded_channel(), Instant::now());
        let _running = start(balls, done);
        for _ in 0..balls {
            finished.recv().await.unwrap();
        }
        began.elapsed().as_nanos() as f64 / f64::from(MESSAGES)
    })
}

fn resident_bytes() -> u64 {
    let pages = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    4_096 * pages.split(' ').nth(1).map_or(0, |pages| pages.parse().unwrap())
}

fn crowd() {
    let root = Player { children: CROWD, balls: 0, partner: None, done: unbounded_channel().0 };
    let (mut plan, blueprint) = (Plan::default(), family::blueprint::<Player>(Arc::new(root), Default::default()));
    plan.nodes.push(NodePlan { name: "n".to_owned(), role: "n", kind: RoleKind::System });
    plan.processes.push(ProcessPlan { name: "p".to_owned(), node: NodeId(0), blueprint });
    let (before, began) = (resident_bytes(), Instant::now());
    let mut world = kernel::World::new(Arc::new(plan), &kernel::Settings::default(), 0);
    world.run_until(Time::ZERO + Duration::from_secs(1));
    let mut marks = Vec::new();
    world.take_marks(&mut marks);
    let booted = marks.into_iter().filter(|seen| seen.mark.kind == "actor.started").count();
    let (started, bytes) = (began.elapsed(), (resident_bytes() - before) / u64::from(CROWD));
    assert!(booted > CROWD as usize, "all have booted");
    let began = Instant::now();
    (0..100).for_each(|_| drop(std::hint::black_box(world.clone())));
    println!(
        "{CROWD} idle children in the simulator: started in {started:.0?}, {bytes} bytes each; a copy of the world takes {:.0?}\n",
        began.elapsed() / 100
    );
}

fn main() {
    crowd();
    println!("| messages in flight | plain actix, ns | parent and child, ns | ratio |\n|--:|--:|--:|--:|");
    for balls in [1, 100] {
        let mut rounds = [(); ROUNDS].map(|()| (measure(balls, plain), measure(balls, ours)));
        rounds.sort_by(|a, b| (a.1 / a.0).total_cmp(&(b.1 / b.0)));
        let (plain, ours) = rounds[ROUNDS / 2];
        println!("| {balls} | {plain:.0} | {ours:.0} | {:.2} |", ours / plain);
    }
}

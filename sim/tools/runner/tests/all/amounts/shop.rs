//! A shop that takes and cancels orders, with mistakes that break no invariant. The knob `mistake` selects one.

use contract::cell::blueprint;
use contract::fact::Meaning;
use contract::history::{Done, Op, Outcome};
use contract::knobs::Knob;
use contract::plan::{Core, Role, RoleKind};
use contract::{Actor, Addr, Context, Duration, Halt, Open, ProcessId, inbox, mark, message};
use runner::Registry;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// How many orders a sound shop remembers.
const RECENT_MAX: usize = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    None,
    RefusesAll,
    RefusesCancels,
    RefusesMostCancels,
    AuditsTooOften,
    AuditsTooRarely,
    ReportsDamageAfterRestart,
    ReportsTornWriteAtFirstStart,
    NamesDamage,
    KeepsOrders,
    KeepsTimers,
    KeepsFilesOpen,
    KeepsFiles,
}

const MISTAKES: [Mistake; 13] = [
    Mistake::None,
    Mistake::RefusesAll,
    Mistake::RefusesCancels,
    Mistake::RefusesMostCancels,
    Mistake::AuditsTooOften,
    Mistake::AuditsTooRarely,
    Mistake::ReportsDamageAfterRestart,
    Mistake::ReportsTornWriteAtFirstStart,
    Mistake::NamesDamage,
    Mistake::KeepsOrders,
    Mistake::KeepsTimers,
    Mistake::KeepsFilesOpen,
    Mistake::KeepsFiles,
];

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Order {
    id: u64,
    cancels: bool,
    reply_to: Addr<Receipt>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Receipt {
    id: u64,
    is_accepted: bool,
}

message!(Order = "shop.order/1");
message!(Receipt = "shop.receipt/1");

inbox! { pub enum ShopInbox { Order(Order) } }
inbox! { pub enum BuyerInbox { Receipt(Receipt) } }

#[derive(Clone, Debug)]
struct Shop {
    mistake: Mistake,
    recent: VecDeque<u64>,
}

impl Shop {
    fn audit(&self, id: u64, ctx: &mut Context<'_, Self>) {
        let audits = match self.mistake {
            Mistake::AuditsTooOften => 8,
            Mistake::AuditsTooRarely => u64::from(id == 0),
            _ => 1,
        };
        for _ in 0..audits {
            ctx.mark(mark!("shop.audited"));
        }
    }

    fn use_scratch_file(&self, id: u64, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let mut disk = ctx.disk();
        let name = format!("order-{id}");
        let file = disk.open(&name, Open::Create)?;
        if self.mistake != Mistake::KeepsFilesOpen {
            disk.close(file);
        }
        if self.mistake != Mistake::KeepsFiles {
            disk.unlink(&name)?;
        }
        Ok(())
    }
}

impl Actor for Shop {
    type Config = Mistake;
    type Inbox = ShopInbox;
    /// The order that expires.
    type Timer = u64;

    fn boot(mistake: &Mistake, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let has_run = ctx.disk().exists("opened")?;
        let file = ctx.disk().open("opened", Open::Create)?;
        ctx.disk().close(file);
        match mistake {
            Mistake::ReportsDamageAfterRestart if has_run => {
                ctx.mark(mark!("shop.bad_checksum").with_meaning(Meaning::Damage));
            }
            Mistake::NamesDamage => ctx.mark(mark!("shop.books_damaged")),
            _ if has_run || *mistake == Mistake::ReportsTornWriteAtFirstStart => {
                ctx.mark(mark!("shop.short_record").with_meaning(Meaning::TornWrite));
            }
            _ => {}
        }
        Ok(Shop { mistake: *mistake, recent: VecDeque::new() })
    }

    fn on_message(&mut self, _: ProcessId, message: ShopInbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let ShopInbox::Order(Order { id, cancels, reply_to }) = message;
        self.audit(id, ctx);
        self.use_scratch_file(id, ctx)?;
        self.recent.push_back(id);
        if self.recent.len() > RECENT_MAX && self.mistake != Mistake::KeepsOrders {
            self.recent.pop_front();
        }
        ctx.set_timer(id, Duration::from_secs(if self.mistake == Mistake::KeepsTimers { 3_600 } else { 10 }));
        let refuses = match self.mistake {
            Mistake::RefusesAll => true,
            Mistake::RefusesCancels => cancels,
            Mistake::RefusesMostCancels => cancels && ctx.random_below(20) > 0,
            _ => false,
        };
        ctx.send(reply_to, Receipt { id, is_accepted: !refuses });
        Ok(())
    }

    fn on_timer(&mut self, _: u64, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

/// Sends one order at a time, and repeats it until it has a receipt. Every other order is a cancellation.
#[derive(Clone, Debug)]
struct Buyer {
    shop: Addr<Order>,
    orders: u64,
    /// Grows with the requests, as a workload's state may.
    receipts: Vec<bool>,
}

impl Buyer {
    fn order(&self) -> u64 {
        self.receipts.len() as u64
    }

    fn begin(&self, ctx: &mut Context<'_, Self>) {
        let id = self.order();
        if id == self.orders {
            return ctx.mark(mark!("workload.done"));
        }
        ctx.mark(Op { id, action: if id % 2 == 1 { "cancel" } else { "buy" }, input: id.into() }.into_fact());
        ctx.set_timer((), Duration::from_millis(20));
    }
}

impl Actor for Buyer {
    type Config = Buyer;
    type Inbox = BuyerInbox;
    type Timer = ();

    fn boot(buyer: &Buyer, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        buyer.begin(ctx);
        Ok(buyer.clone())
    }

    fn on_message(&mut self, _: ProcessId, message: BuyerInbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let BuyerInbox::Receipt(Receipt { id, is_accepted }) = message;
        if id == self.order() {
            let outcome = if is_accepted { Outcome::Ok } else { Outcome::Failed };
            ctx.mark(Done { id, outcome, output: is_accepted.into() }.into_fact());
            self.receipts.push(is_accepted);
            self.begin(ctx);
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let id = self.order();
        if id < self.orders {
            ctx.send(self.shop, Order { id, cancels: id % 2 == 1, reply_to: ctx.addr() });
            ctx.set_timer((), Duration::from_millis(200));
        }
        Ok(())
    }
}

/// Looks at the shop for ever, and never reports that it is done.
#[derive(Clone, Debug)]
struct Visitor;

impl Actor for Visitor {
    type Config = ();
    type Inbox = BuyerInbox;
    type Timer = ();

    fn boot((): &(), ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        Visitor.on_timer((), ctx)?;
        Ok(Visitor)
    }

    fn on_message(&mut self, _: ProcessId, _: BuyerInbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        ctx.mark(mark!("visitor.looked"));
        ctx.set_timer((), Duration::from_secs(1));
        Ok(())
    }
}

const SHOP: Role = Role {
    name: "shop",
    about: "takes orders",
    kind: RoleKind::System,
    core: Core::All,
    knobs: &[Knob::count("mistake", "the number of its mistake", 0, 0, MISTAKES.len() as u64 - 1)],
    processes: |_| vec!["main".to_owned()],
    build: |site| Ok(blueprint::<Shop>(MISTAKES[site.knobs.size("mistake")])),
    other_build: None,
};

const BUYER: Role = Role {
    name: "buyer",
    about: "sends orders",
    kind: RoleKind::Workload,
    knobs: &[],
    build: |site| {
        let shop = site.directory.addr("shop", 0, "main")?;
        Ok(blueprint::<Buyer>(Buyer { shop, orders: site.requests, receipts: Vec::new() }))
    },
    ..SHOP
};

const VISITOR: Role = Role { name: "visitor", about: "only looks", build: |_| Ok(blueprint::<Visitor>(())), ..BUYER };

pub fn registry() -> Registry {
    Registry::of(vec![SHOP, BUYER, VISITOR], [])
}

/// A scenario with that mistake and these `[[fault]]` tables.
pub fn scenario(mistake: Mistake, faults: &str) -> String {
    let number = MISTAKES.iter().position(|known| *known == mistake).unwrap();
    format!(
        "title = 'a shop'\nnodes = {{ shop = 1 }}\nlimits = {{ requests = 12, safety = '5s', liveness = '10s' }}\n\
         [knobs.shop]\nmistake = {number}\n[swarm]\nfaults = false\nsafety = false\nliveness = false\n\
         [[workload]]\nname = 'buyer'\n{faults}\n[expect]\noracles = ['convergence']\n"
    )
}

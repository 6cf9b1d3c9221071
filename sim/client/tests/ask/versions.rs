//! Requests and replies between builds that define them differently, over real connections.

use client::rig::{Rig, in_system};
use client::{AskError, Client};
use component::family::{Restart, Supervision};
use component::{Ctx, Reply, Request, Service, To};
use contract::calls::Retry;
use contract::{Duration, Halt};
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::sync::Arc;

/// Declares one version of a request and its reply.
macro_rules! version {
    ($module:ident = $name:literal { $($variants:tt)+ } => { $($fields:tt)+ }) => {
        mod $module {
            #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
            pub enum Order { $($variants)+ }
            #[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
            pub struct Done { $($fields)+ }
            component::request!(Order => Done = $name);
        }
    };
}

version!(first = "test.order/1" { Add { key: u64, amount: u64 } } => { pub key: u64, pub total: u64 });
version!(swapped = "test.order/1" { Add { amount: u64, key: u64 } } => { pub key: u64, pub total: u64 });
version!(extended = "test.order/1" { Add { key: u64, amount: u64 }, Reset } => { pub key: u64, pub total: u64 });
version!(other_reply = "test.order/1" { Add { key: u64, amount: u64 } } => { pub total: u64, pub key: u64 });
version!(renamed = "test.order/2" { Reset } => { pub total: u64 });

/// Asks a proxy to send an order of the first version. The reply says whether that was answered.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Forward {
    to: To<first::Order>,
}
component::request!(Forward => bool = "test.forward/1");

/// Asks for the addresses of a shop and of its child.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Addresses;
component::request!(Addresses => [To<first::Order>; 2] = "test.addresses/1");

/// Declares a service that answers one version of the request, and has a child that does too.
macro_rules! shop {
    ($shop:ident, $heard:ident, $version:ident) => {
        #[derive(Clone, Debug)]
        struct $shop;
        component::hears! { enum $heard { Order(Request<$version::Order>), Addresses(Request<Addresses>) } }

        impl Service for $shop {
            type Config = ();
            type Heard = $heard;
            type Timer = ();

            fn supervision((): &()) -> Option<Supervision> {
                Some(Supervision::restart(Restart::One))
            }

            fn boot(_: &Arc<()>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
                Ok($shop)
            }

            fn hear(&mut self, heard: $heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
                match heard {
                    $heard::Order(Request { call, question: $version::Order::Add { key, amount } }) => {
                        call.reply($version::Done { key, total: amount }, ctx);
                    }
                    $heard::Addresses(Request { call, .. }) => {
                        let child =
                            ctx.child_or_spawn::<$shop>("child", &Arc::new(()))?.to::<$version::Order>().child();
                        let me: To<first::Order> = contract::plan::Directory::known(ctx.me());
                        call.reply([me, me.of_child(child)], ctx);
                    }
                }
                Ok(())
            }
        }
    };
}

shop!(OldShop, OldHeard, first);
shop!(NewShop, NewHeard, swapped);

#[derive(Clone, Debug)]
struct Proxy(Option<component::Call<Forward>>);
component::hears! { enum Heard { Forward(Request<Forward>), Done(Reply<first::Order>) } }

impl Service for Proxy {
    type Config = ();
    type Heard = Heard;
    type Timer = ();

    fn boot(_: &Arc<()>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Proxy(None))
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Forward(Request { call, question }) => {
                self.0 = Some(call);
                ctx.request(question.to, ADD, component::once(Duration::from_secs(2)));
            }
            Heard::Done(reply) => {
                if let Some(call) = self.0.take() {
                    call.reply(reply.answer.is_some(), ctx);
                }
            }
        }
        Ok(())
    }
}

component::roles! {
    system "old": "takes the first version" { "main" => OldShop }
    system "new": "has swapped two fields" { "main" => NewShop }
    system "proxy": "sends the first version" { "main" => Proxy }
}

const ADD: first::Order = first::Order::Add { key: 7, amount: 100 };
const LONG: Duration = Duration::from_secs(20);
const RETRY: Retry = Retry { first: LONG, longest: LONG, deadline: Some(LONG) };

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, AskError>, why: &str) {
    let error = result.expect_err("it is refused");
    assert_matches!(&error, AskError::Refused(text) if text.contains(why), "{error}");
}

#[test]
fn a_client_learns_why_its_request_was_refused() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("old", 2)], &[]);
        let client = Client::new(&rig.cluster());
        assert_refused(
            client.ask(swapped::Order::Add { amount: 100, key: 7 }, RETRY).await,
            "test.order/1 comes from another version: `Order::Add` was written as `{ amount: u64, key: u64 }`",
        );
        assert_refused(client.ask(renamed::Order::Reset, RETRY).await, "none of its processes handles test.order/2");

        let client = Client::new(&rig.cluster());
        let known = client.ask(extended::Order::Add { key: 7, amount: 100 }, RETRY).await;
        assert_eq!(known, Ok(extended::Done { key: 7, total: 100 }));
        assert_refused(client.ask(extended::Order::Reset, RETRY).await, "variants that this build lacks: Reset");
    });
}

#[test]
fn a_reply_of_another_layout_is_not_misread() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("old", 1)], &[]);
        let reply = Client::new(&rig.cluster()).ask(other_reply::Order::Add { key: 7, amount: 100 }, RETRY).await;
        assert_matches!(&reply, Err(AskError::Unreadable(why)) if why.contains("`Done` was written as"));
    });
}

#[test]
fn during_an_upgrade_a_client_finds_the_node_that_takes_its_request() {
    in_system(async {
        let rig = Rig::start(&roles(), &[("old", 1), ("new", 3)], &[]);
        // Each client begins with a random node.
        for _ in 0..8 {
            assert_eq!(Client::new(&rig.cluster()).ask(ADD, RETRY).await, Ok(first::Done { key: 7, total: 100 }));
        }
    });
}

#[test]
fn nodes_and_their_children_refuse_another_layout_also_after_a_restart() {
    in_system(async {
        let mut rig = Rig::start(&roles(), &[("new", 1), ("old", 1), ("proxy", 1)], &[]);
        let cluster = rig.cluster();
        let client = |role| Client::new(&cluster.role(role).expect("the role has a node"));
        for (role, is_answered) in [("old", true), ("new", false), ("new", false)] {
            for to in client(role).ask(Addresses, RETRY).await.expect("both versions know this request") {
                assert_eq!(client("proxy").ask(Forward { to }, RETRY).await, Ok(is_answered), "{role} at {to:?}");
            }
            rig.stop_node(0).await;
            rig.start_node(0);
        }
    });
}

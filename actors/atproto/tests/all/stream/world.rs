//! A world around a relay: a server that sends a given stream, the directory's answer, and a reader of the relay.

use atproto::fact::id;
use atproto::identity::directory::{Operation, Profile, Service as Entry};
use atproto::identity::key::SigningKey;
use atproto::message::{Batch, Crawl, Resolve, Subscribe};
use atproto::relay::Relay;
use atproto::stream::worker::Worker;
use atproto::testing::server::address;
use atproto::wire::{Cid, Frame};
use component::{Ctx, Reply, Request, Service, To};
use contract::calls::Retry;
use contract::plan::Plan;
use contract::{Duration, Halt, Time, Value, mark};
use kernel::settings::Settings;
use kernel::world::World;
use kit::population;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::stream::reference::{Scenario, scenario};

component::roles! {
    system "directory": "knows the only account" { "directory" => Directory }
    system "pds": "sends a scenario's messages" { "server" => Server }
    system "relay": "the relay" { "relay" => Relay, "worker"[workers = count(1, 1..=1, "one")] => Worker }
    client "reader": "notes what the relay sends" { "reader" => Reader }
}

component::config! {
    /// Which scenario it is.
    pub struct Which { scenario: usize = count(0, 0..=100, "its number") }
}

fn given(which: &Which) -> Scenario {
    scenario(which.scenario).unwrap()
}

/// The directory.
#[derive(Clone, Debug)]
pub struct Directory(Vec<u8>);

impl Service for Directory {
    type Config = Which;
    type Heard = Request<Resolve>;
    type Timer = ();

    fn boot(which: &Arc<Which>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let owner = SigningKey::k256(&[1; 32]).unwrap();
        let server = Entry { kind: "AtprotoPersonalDataServer".to_owned(), endpoint: address(0) };
        let profile = Profile {
            rotation_keys: vec![owner.public().to_did_key()],
            verification_methods: BTreeMap::from([("atproto".to_owned(), given(which).key)]),
            also_known_as: Vec::new(),
            services: BTreeMap::from([("atproto_pds".to_owned(), server)]),
        };
        Ok(Directory(serde_json::to_vec(&Operation::update(&profile, None, &owner).unwrap()).unwrap()))
    }

    fn hear(&mut self, Request { call, .. }: Request<Resolve>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        call.reply(Some(self.0.clone().into()), ctx);
        Ok(())
    }
}

component::config! {
    /// Configuration of the server.
    pub struct ServerConfig { which: Which = part(), relay: To<Crawl> = at("relay", "relay") }
}

component::hears! {
    /// What the server hears, all from the relay.
    pub enum Heard { Subscribe(Request<Subscribe>), Noted(Reply<Crawl>) }
}

/// The server.
#[derive(Clone, Debug)]
pub struct Server(Batch);

impl Service for Server {
    type Config = ServerConfig;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<ServerConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let messages = given(&config.which).messages.into_iter().map(|(message, _)| message.into()).collect();
        ctx.request(config.relay, Crawl { servers: vec![address(0)] }, RETRY);
        Ok(Server(Batch { messages, cursor: u64::MAX }))
    }

    /// Says everything once, and then nothing more.
    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Heard::Subscribe(Request { call, question }) = heard
            && question.cursor != Some(self.0.cursor)
        {
            call.reply(self.0.clone(), ctx);
        }
        Ok(())
    }
}

component::config! {
    /// Configuration of the reader.
    pub struct ReaderConfig { relay: To<Subscribe> = at("relay", "relay") }
}

/// The reader.
#[derive(Clone, Debug)]
pub struct Reader(Arc<ReaderConfig>);

const RETRY: Retry = Retry { first: Duration::from_secs(2), longest: Duration::from_secs(2), deadline: None };

impl Service for Reader {
    type Config = ReaderConfig;
    type Heard = Reply<Subscribe>;
    type Timer = ();

    fn boot(config: &Arc<ReaderConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.request(config.relay, Subscribe { server: String::new(), connection: 1, cursor: Some(0) }, RETRY);
        Ok(Reader(Arc::clone(config)))
    }

    fn hear(&mut self, answer: Reply<Subscribe>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Batch { messages, cursor } = answer.answer.unwrap();
        for message in messages {
            ctx.mark(mark!("reader.got", message = name(&message)));
        }
        ctx.request(self.0.relay, Subscribe { server: String::new(), connection: 1, cursor: Some(cursor) }, RETRY);
        Ok(())
    }
}

/// A number for a message that does not depend on the numbers that servers and relays give it.
pub fn name(message: &[u8]) -> u64 {
    let mut frame = Frame::decode(message).unwrap();
    match &mut frame {
        Frame::Commit(event) => event.seq = 1,
        Frame::Sync(event) => event.seq = 1,
        Frame::Identity(event) => event.seq = 1,
        Frame::Account(event) => event.seq = 1,
        other => panic!("{other:?}"),
    }
    id(&Cid::of_raw(&frame.encode()))
}

/// What the relay passes on of a scenario.
pub fn passed(number: usize, is_lenient: bool) -> Vec<u64> {
    let roles = roles();
    let (number, lenient) = (number as u64, u64::from(is_lenient));
    let set = [("directory.scenario", number), ("pds.scenario", number), ("relay.lenient", lenient)];
    let populations: Vec<_> = roles.iter().map(|role| population(&roles, role.name, 1, &set)).collect();
    let plan = Plan::build(&populations, &BTreeSet::new(), 0).unwrap();
    let mut world = World::new(Arc::new(plan), &Settings::default(), 1);
    world.run_until(Time(20_000_000_000));
    let mut facts = Vec::new();
    world.take_facts(&mut facts);
    let got = facts.iter().filter(|seen| seen.mark.kind == "reader.got").map(|seen| seen.mark.get("message"));
    got.map(|message| if let Some(Value::Number(name)) = message { *name } else { panic!("{message:?}") }).collect()
}

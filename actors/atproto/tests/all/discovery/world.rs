//! A small world: an author who changes accounts, and a mesh that only notes what the crawler tells it.

use atproto::crawler::Crawler;
use atproto::identity::directory::{Operation, Profile, Service as Entry};
use atproto::identity::key::SigningKey;
use atproto::message::{Crawl, Resolve, Submit};
use atproto::testing::directory::Directory;
use component::oracle::{OracleKind, Violation};
use component::{Ctx, Oracle, Reply, Request, Service, To};
use contract::calls::Retry;
use contract::{Duration, Halt, Observed};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

component::roles! {
    system "directory": "the directory of accounts" { "directory" => Directory }
    system "mesh": "learns of servers" { "mesh" => Mesh, "crawler" => Crawler }
    client "author": "changes accounts" { "author" => Author }
}

component::facts! {
    /// What the oracle reads.
    pub enum Fact {
        /// From the directory.
        Key { did: String, key: String, server: String, seq: u64 } = "directory.key",
        /// From the mesh: all servers that it knows.
        Known { servers: Vec<String> } = "mesh.known",
        /// From the author: all servers that accounts have named, and the accounts that the directory has forgotten.
        Done { servers: Vec<String>, lost: Vec<String> } = "author.done",
    }
}

/// Remembers servers until it restarts.
#[derive(Clone, Debug)]
pub struct Mesh(BTreeSet<String>);

component::config! {
    /// Nothing depends on it.
    pub struct Nothing { index: usize = index() }
}

impl Service for Mesh {
    type Config = Nothing;
    type Heard = Request<Crawl>;
    type Timer = ();

    fn boot(_: &Arc<Nothing>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.emit(Fact::Known { servers: Vec::new() });
        Ok(Mesh(BTreeSet::new()))
    }

    fn hear(&mut self, Request { call, question }: Request<Crawl>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.extend(question.servers);
        ctx.emit(Fact::Known { servers: self.0.iter().cloned().collect() });
        call.reply((), ctx);
        Ok(())
    }
}

/// A key for each number.
pub fn key(number: u8) -> SigningKey {
    SigningKey::k256(&[number + 1; 32]).unwrap()
}

/// An account with this signing key, on this server. The key 0 may change it.
pub fn profile(signs: u8, server: &str) -> Profile {
    let server = Entry { kind: "AtprotoPersonalDataServer".to_owned(), endpoint: server.to_owned() };
    Profile {
        rotation_keys: vec![key(0).public().to_did_key()],
        verification_methods: BTreeMap::from([("atproto".to_owned(), key(signs).public().to_did_key())]),
        also_known_as: Vec::new(),
        services: BTreeMap::from([("atproto_pds".to_owned(), server)]),
    }
}

component::config! {
    /// Configuration of an author.
    pub struct AuthorConfig {
        submit: To<Submit> = at("directory", "directory"),
        resolve: To<Resolve> = at("directory", "directory"),
        operations: usize = count(60, 1..=100_000, "operations"),
        pause: Duration = millis(100, 1..=10_000, "time between two operations"),
    }
}

component::hears! {
    /// What an author hears, all from the directory.
    pub enum Heard { Submitted(Reply<Submit>), Resolved(Reply<Resolve>) }
}

/// Submits one operation after the other, and finally checks that the directory has them.
#[derive(Clone, Debug)]
pub struct Author {
    config: Arc<AuthorConfig>,
    /// The DID of each account, and its last operation.
    accounts: Vec<(String, Operation)>,
    servers: BTreeSet<String>,
    done: usize,
    resolved: usize,
    lost: Vec<String>,
}

/// Every so many operations, there is a new account.
const NEW: usize = 4;
const RETRY: Retry = Retry { first: Duration::from_millis(200), longest: Duration::from_secs(1), deadline: None };

impl Service for Author {
    type Config = AuthorConfig;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<AuthorConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer((), config.pause);
        let (config, accounts, servers, lost) = (Arc::clone(config), Vec::new(), BTreeSet::new(), Vec::new());
        Ok(Author { config, accounts, servers, done: 0, resolved: 0, lost })
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let server = format!("https://pds-{}.test", self.done / 3);
        let profile = profile((self.done % 100) as u8, &server);
        let (did, operation) = if self.done.is_multiple_of(NEW) {
            let operation = Operation::update(&profile, None, &key(0)).unwrap();
            (operation.did().unwrap().to_string(), operation)
        } else {
            let (did, last) = &self.accounts[ctx.random_below(self.accounts.len() as u64) as usize];
            (did.clone(), Operation::update(&profile, Some(last.cid()), &key(0)).unwrap())
        };
        self.servers.insert(server);
        let json = serde_json::to_vec(&operation).unwrap();
        self.accounts.retain(|(known, _)| *known != did);
        self.accounts.push((did.clone(), operation));
        ctx.request(self.config.submit, Submit { did, operation: json.into() }, RETRY);
        Ok(())
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Submitted(Reply { answer, .. }) => {
                assert_eq!(answer, Some(Ok(())), "all operations are valid");
                self.done += 1;
                if self.done < self.config.operations {
                    ctx.set_timer((), self.config.pause);
                    return Ok(());
                }
            }
            Heard::Resolved(Reply { question, answer, .. }) => {
                let found = answer.flatten().map(|json| Operation::parse(&json).unwrap());
                if found.as_ref() != Some(&self.accounts[self.resolved].1) {
                    self.lost.push(question.did);
                }
                self.resolved += 1;
            }
        }
        if let Some((did, _)) = self.accounts.get(self.resolved) {
            ctx.request(self.config.resolve, Resolve { did: did.clone() }, RETRY);
        } else {
            let servers = self.servers.iter().cloned().collect();
            ctx.emit(Fact::Done { servers, lost: std::mem::take(&mut self.lost) });
        }
        Ok(())
    }
}

/// Checks that the directory forgets nothing, and that the mesh learns of every server.
#[derive(Clone, Debug, Default)]
pub struct Discovery {
    keys: BTreeMap<u64, (String, String, String)>,
    known: BTreeSet<String>,
    all: Option<BTreeSet<String>>,
}

impl Oracle for Discovery {
    type Fact = Fact;
    const NAME: &'static str = "discovery";
    const ABOUT: &'static str = "the directory forgets nothing, and the mesh learns of every server";
    const INVARIANTS: &'static [&'static str] = &["D1", "D2", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Key { did, key, server, seq } => {
                let stated = (did, key, server);
                let first = self.keys.entry(seq).or_insert_with(|| stated.clone());
                if *first != stated {
                    let facts = format!("{seq} was {first:?} and is {stated:?}");
                    return Err(Self::broken("D1", "an operation was replaced", facts));
                }
            }
            Fact::Known { servers } => self.known = servers.into_iter().collect(),
            Fact::Done { servers, lost } => {
                if !lost.is_empty() {
                    return Err(Self::broken("D2", "an accepted operation was lost", lost.join(", ")));
                }
                self.all = Some(servers.into_iter().collect());
            }
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        match &self.all {
            None => Some("the author is not done".to_owned()),
            Some(all) if *all != self.known => Some(format!("{} of {} servers", self.known.len(), all.len())),
            Some(_) => None,
        }
    }
}

/// The oracle, for a rig.
pub fn oracles() -> Vec<OracleKind> {
    vec![component::oracle::<Discovery>()]
}

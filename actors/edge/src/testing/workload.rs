//! The client: hands in records until all are accepted, then reads the ledger until all are there.
//!
//! It records a history: `ingest` (input: the record's id) completes when the record is accepted; `scan` (output: all
//! ids in ledger order) completes when the last page is read. The client never gives up on either, so an operation
//! without an end means that the system has not converged. If a scan returns one of its own records with different
//! content, it reports that. It keeps its progress in memory only, so faults must not kill it.

use crate::message::{ENVELOPE_BYTES, Ingest, Ingested, Record, Rows, Scan};
use component::{Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Blob, Duration, Halt, Time, Value, Wall, mark};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

component::config! {
    /// Configuration of a client. Its record ids have `index` in their upper half.
    pub struct Config {
        index: u32 = index(),
        number: u32 = client(),
        buffers: Vec<To<Ingest>> = at("edge", "buffer"),
        primary: To<Scan> = at("primary", "ledger"),
        records: u32 = share(),
        rate: Duration = rate(50, 1..=10_000, "records a second that each client hands in"),
        window: usize = count(16, 1..=256, "records of a client that are not accepted yet, at most"),
        record_bytes: usize = bytes(64, 1..=1 << 20, "longest payload of a record"),
        random_edge: bool = flag(true, "whether edges are chosen at random instead of in turn"),
        retry_first: Duration = millis(250, 20..=2_000, "wait before a request is retried"),
        retry_longest: Duration = millis(2_000, 100..=10_000, "longest wait between two repetitions"),
        scan_every: Duration = millis(500, 50..=5_000, "time between two scans of the ledger"),
        scan_page: u64 = count(256, 1..=4_096, "rows that a scan requests at a time"),
    }
}

impl Config {
    fn retry(&self) -> Retry {
        Retry { first: self.retry_first, longest: self.retry_longest.max(self.retry_first), deadline: None }
    }
}

component::hears! {
    /// Messages that the client handles.
    pub enum Heard {
        /// A buffer answers.
        Ingested(Reply<Ingest>),
        /// The primary returns rows.
        Rows(Reply<Scan>),
    }
}

/// Set in the lower half of scan ids, to tell them from record ids.
const SCAN_BIT: u64 = 1 << 31;

/// One ingest client.
#[derive(Clone, Debug)]
pub struct Client {
    config: Arc<Config>,
    /// The payloads of its records, by the lower half of their ids.
    issued: Vec<Blob>,
    /// When each unanswered record was first sent.
    sent_at: BTreeMap<u64, Time>,
    accepted: BTreeSet<u64>,
    /// The number of scans started.
    scans: u64,
    /// The record ids that the current scan has read.
    read: Vec<u64>,
}

impl Service for Client {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next record or, once all are handed in, for the next scan.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!(!config.buffers.is_empty() && config.window > 0, "a client can hand its records in");
        let config = Arc::clone(config);
        let mut client = Client {
            config,
            issued: Vec::new(),
            sent_at: BTreeMap::new(),
            accepted: BTreeSet::new(),
            scans: 0,
            read: Vec::new(),
        };
        client.advance(ctx);
        Ok(client)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Ingested(Reply { id, answer, .. }) => {
                let waited = self.sent_at.remove(&id).map_or(Duration::ZERO, |sent| ctx.now().since(sent));
                let outcome = if answer == Some(Ingested::Accepted) {
                    let new = self.accepted.insert(id);
                    assert!(new, "a record is accepted once");
                    Outcome::Ok
                } else if waited >= self.config.retry_first / 2 {
                    // Another attempt may have met a higher `record_bytes_max`.
                    Outcome::Unknown
                } else {
                    Outcome::Failed
                };
                ctx.complete(Done { id, outcome, output: Value::from(id) });
                self.advance(ctx);
            }
            Heard::Rows(Reply { answer: Some(page), .. }) => self.on_rows(page, ctx),
            Heard::Rows(Reply { answer: None, .. }) => {}
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.has_more() && ctx.open::<Ingest>() < self.config.window {
            self.hand_in(ctx);
        }
        self.advance(ctx);
        Ok(())
    }
}

impl Client {
    fn has_more(&self) -> bool {
        self.issued.len() < self.config.records as usize
    }

    /// Sets the timer for the next record, or starts a scan once all records are accepted.
    fn advance(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.has_more() {
            if !ctx.timer_is_set(()) {
                ctx.set_timer_about((), self.config.rate);
            }
        } else if ctx.open::<Ingest>() == 0 {
            self.scans += 1;
            ctx.invoke(Op { id: self.scan_id(), action: "scan", input: Value::from(1_u64) });
            self.read_page(1, ctx);
        }
    }

    fn hand_in(&mut self, ctx: &mut Ctx<'_, Self>) {
        let id = (u64::from(self.config.number) << 32) | self.issued.len() as u64;
        assert!(id & SCAN_BIT == 0, "a client has less than 2^31 records");
        let mut bytes = 1 + ctx.random_below(self.config.record_bytes as u64) as usize;
        // Real clients refuse what no message can hold. Sizes around the edge's limit take its place.
        let sendable = ctx.message_bytes_max().saturating_sub(ENVELOPE_BYTES);
        if bytes > sendable {
            bytes = sendable.saturating_sub(bytes % ENVELOPE_BYTES);
        }
        let payload = payload(id, bytes);
        self.sent_at.insert(id, ctx.now());
        self.issued.push(payload.clone());
        ctx.invoke(Op { id, action: "ingest", input: Value::from(id) });
        let edges = &self.config.buffers;
        let any = ctx.random_below(edges.len() as u64) as usize;
        let turn = (self.config.index as usize + self.issued.len()) % edges.len();
        let (edge, other) = if self.config.random_edge { (any, turn) } else { (turn, any) };
        let question = Ingest(Record { id, taken_at: Wall::default(), payload });
        if ctx.choose("client.asks_two_edges") {
            // Whichever answers first counts; retries go only to `edge`.
            ctx.request_with_id(id, edges[other], question.clone(), self.config.retry());
            ctx.forget::<Ingest>(id);
        }
        ctx.request_with_id(id, edges[edge], question, self.config.retry());
    }

    fn scan_id(&self) -> u64 {
        (u64::from(self.config.number) << 32) | SCAN_BIT | self.scans
    }

    fn read_page(&self, from: u64, ctx: &mut Ctx<'_, Self>) {
        ctx.request(self.config.primary, Scan { from, limit: self.config.scan_page }, self.config.retry());
    }

    fn on_rows(&mut self, Rows { rows, next }: Rows, ctx: &mut Ctx<'_, Self>) {
        for (_, record) in rows {
            let mine = record.id >> 32 == u64::from(self.config.number);
            let sent = self.issued.get((record.id & u64::from(u32::MAX)) as usize);
            if mine && sent.is_some_and(|sent| *sent != record.payload) {
                ctx.mark(mark!("scan.altered", id = record.id));
            }
            self.read.push(record.id);
        }
        if let Some(from) = next {
            return self.read_page(from, ctx);
        }
        let read = std::mem::take(&mut self.read);
        let there: BTreeSet<u64> = read.iter().copied().collect();
        ctx.complete(Done { id: self.scan_id(), outcome: Outcome::Ok, output: read.into() });
        if self.accepted.is_subset(&there) {
            ctx.mark(mark!("workload.done", client = self.config.index));
        } else {
            ctx.set_timer((), self.config.scan_every);
        }
    }
}

/// Pseudorandom bytes that depend only on the record, so that a retry carries the same payload (splitmix64).
pub(crate) fn payload(id: u64, len: usize) -> Blob {
    let words = (0..len as u64).map(|index| {
        let mut word = id.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ index.wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (word >> 56) as u8
    });
    words.collect::<Vec<u8>>().into()
}

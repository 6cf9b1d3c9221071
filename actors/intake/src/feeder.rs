//! The intake's process. It reads a page of the ledger, and then notes and sends one record after the other.

use crate::Config;
use crate::backfill::Backfill;
use crate::facts::Fact;
use crate::notes::{Dedup, Note, Notes, check_subgraphs};
use component::{Backoff, Ctx, Question, Service, To};
use contract::fact::Meaning;
use contract::plan::Directory;
use contract::{Halt, mark};
use edge::cursor::{Cursor, Follow, Followed};
use edge::message::Record;
use edge::planted::Defect;
use std::collections::VecDeque;
use std::sync::Arc;
use territory::event::{Change, Edit, Weight};
use territory::graph::{Edge, mix, subgraph_of};
use territory::locator::Locator;
use territory::message::{Feed, Reply, Request};

/// Records that are read at once.
const LIMIT: u64 = 100;
/// Vertices from this number on belong to names.
const FIRST_NAMED: u32 = 1 << 31;
const REMEDY: &str = "the primary's ledger is new or was restored. Bring the old one back, or restore the whole cluster. \
    `stormproof cluster replace intake-0` goes on with the present ledger";

component::hears! {
    /// Replies from the ledger and from the hosts.
    pub enum Heard {
        /// From hosts, about a note of format 1.
        Reply(component::Reply<Request>),
        /// From the ledger.
        Followed(component::Reply<Follow>),
        /// From hosts.
        Fed(component::Reply<Feed>),
    }
}

/// A record that was read from the ledger.
#[derive(Clone, Copy, Debug)]
struct Row {
    cursor: Cursor,
    timeline: u64,
    edge: Edge,
}

/// The intake's process.
#[derive(Clone, Debug)]
pub struct Intake {
    config: Arc<Config>,
    notes: Notes,
    /// Whether the hosts may lack the positions of records that 0.1.0 sent.
    needs_backfill: bool,
    backfill: Option<Backfill>,
    /// The position behind the last record that was read.
    cursor: Cursor,
    rows: VecDeque<Row>,
    sending: Option<Note>,
    is_ledger_replaced: bool,
    locator: Locator,
    /// For reads of the ledger.
    backoff: Backoff,
}

impl Service for Intake {
    type Config = Config;
    type Heard = Heard;
    /// Time to look for new records, or to note one once more.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let (notes, last) = Notes::open(ctx)?;
        check_subgraphs(config.subgraphs, last.is_some(), ctx)?;
        let is_old = last.is_some_and(|note| matches!(note.dedup, Dedup::Since(_)));
        let sending = match last {
            Some(note) if is_old && ctx.disk().exists(&note.settled_file())? => None,
            last => last,
        };
        ctx.emit(Fact::Began {});
        if let Some(note) = sending {
            // The previous start may have ended between the note and its fact.
            ctx.emit(note.sent());
        }
        let mut feeder = Intake {
            config: Arc::clone(config),
            notes,
            needs_backfill: is_old && !config.planted.has(Defect::IntakeGivesUp),
            backfill: None,
            cursor: last.map_or(Cursor::START, |note| note.cursor),
            rows: VecDeque::new(),
            sending,
            is_ledger_replaced: false,
            locator: Locator::default(),
            backoff: Backoff::default(),
        };
        feeder.advance(ctx)?;
        Ok(feeder)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Followed(ended) => {
                self.backoff.observe(&ended, ctx.now());
                if self.backfill.is_some() {
                    return self.on_old_page(ended.answer, ctx);
                }
                self.on_page(ended.answer, ctx)
            }
            Heard::Reply(component::Reply { question, answer, to, .. }) => {
                self.on_reply(question.subgraph, to, answer, ctx)
            }
            Heard::Fed(component::Reply { question, answer, to, .. }) => {
                self.on_reply(question.subgraph, to, answer, ctx)
            }
        }
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.advance(ctx)
    }
}

impl Intake {
    /// Sends what is noted, or notes the next record, or reads more records.
    fn advance(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Some(note) = self.sending {
            self.send(&note, ctx);
        } else if let Some(backfill) = &self.backfill {
            if let Some(cursor) = backfill.cursor {
                self.read(cursor, ctx);
            } else if let Some(feed) = backfill.next_feed() {
                self.locator.ask(feed.subgraph, &self.hosts(), feed, &self.config.retry, ctx);
            } else {
                self.backfill = None;
                self.needs_backfill = false;
                self.read(self.cursor, ctx);
            }
        } else if let Some(row) = self.rows.front() {
            if !self.config.planted.has(Defect::IntakeGivesUp) {
                return self.note(Dedup::Source(row.timeline), ctx);
            }
            let subgraph = subgraph_of(row.edge.from, self.config.subgraphs);
            self.locator.ask(subgraph, &self.hosts(), Request { subgraph, change: None }, &self.config.retry, ctx);
        } else {
            self.read(self.cursor, ctx);
        }
        Ok(())
    }

    fn read(&mut self, cursor: Cursor, ctx: &mut Ctx<'_, Self>) {
        let limit = if ctx.choose("intake.short_page") { 1 } else { LIMIT };
        let retry = self.backoff.retry(self.config.retry, ctx.now());
        ctx.request(self.config.ledger, Follow::new(cursor, limit), retry);
    }

    fn on_old_page(&mut self, answer: Option<Followed>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Config { vertices, subgraphs, .. } = *self.config;
        let subgraph = |record: &Record| subgraph_of(edge_of(&record.payload, vertices).from, subgraphs);
        let is_same_ledger = match (&mut self.backfill, answer) {
            (Some(backfill), Some(Followed::Rows { cursor, page, timeline })) => {
                backfill.add(cursor, &page, timeline, subgraph)
            }
            (_, answer) => answer.is_none(),
        };
        if !is_same_ledger {
            self.backfill = None;
        }
        self.advance(ctx)
    }

    fn on_page(&mut self, answer: Option<Followed>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match answer {
            Some(Followed::Rows { cursor, page, timeline }) => {
                assert!(cursor.lsn == self.cursor.lsn, "one page is read at a time");
                if std::mem::take(&mut self.is_ledger_replaced) {
                    ctx.mark(mark!("intake.ledger_returned"));
                }
                self.cursor = cursor;
                if self.needs_backfill {
                    self.backfill = Some(Backfill::new(cursor));
                    return self.advance(ctx);
                }
                for (lsn, record) in page.rows {
                    self.add_row(timeline, lsn, &record, ctx);
                }
            }
            Some(Followed::Replaced) => {
                self.is_ledger_replaced = true;
                ctx.mark(mark!("intake.paused", lsn = self.cursor.lsn, why = REMEDY));
            }
            _ => {}
        }
        if self.rows.is_empty() {
            ctx.set_timer_about((), self.config.look_every);
            return Ok(());
        }
        self.advance(ctx)
    }

    fn add_row(&mut self, timeline: u64, lsn: u64, record: &Record, ctx: &mut Ctx<'_, Self>) {
        let expected = self.cursor.lsn + 1;
        assert!(lsn >= expected, "rows are in order");
        if lsn > expected && self.cursor.lsn == 0 {
            // An intake with a new disk finds a trimmed ledger. If the cause is damage, the primary reports it.
            ctx.mark(mark!("intake.ledger_begins_late", first_lsn = lsn).with_meaning(Meaning::Notice));
        } else if lsn > expected {
            ctx.mark(
                mark!("intake.ledger_damaged", first_lsn = expected, records = lsn - expected, settled = true)
                    .with_meaning(Meaning::Damage),
            );
        }
        self.cursor = self.cursor.after(lsn, record);
        self.rows.push_back(Row {
            cursor: self.cursor,
            timeline,
            edge: edge_of(&record.payload, self.config.vertices),
        });
    }

    /// Notes the next record, and sends it.
    fn note(&mut self, dedup: Dedup, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        assert!(self.sending.is_none(), "one record after the other");
        let Some(&Row { cursor, edge, .. }) = self.rows.front() else { return Ok(()) };
        let subgraph = subgraph_of(edge.from, self.config.subgraphs);
        let note = Note { cursor, subgraph, change: mix(cursor.record), edge, dedup };
        if !self.notes.write(&note, ctx)? {
            ctx.set_timer_about((), self.config.look_every);
            return Ok(());
        }
        ctx.emit(note.sent());
        self.rows.pop_front();
        self.sending = Some(note);
        self.advance(ctx)
    }

    fn send(&mut self, note: &Note, ctx: &mut Ctx<'_, Self>) {
        let Note { subgraph, edge, .. } = *note;
        let edit = Edit { from: edge.from, to: edge.to, weight: Weight::Add(edge.weight) };
        let change = Change { id: note.change, since: note.since(), edits: vec![edit], step: None };
        if let Dedup::Source(source) = note.dedup {
            ctx.mark(mark!("intake.fed", record = note.cursor.record, timeline = source, lsn = note.cursor.lsn));
            let feed = Feed::new(subgraph, source, note.cursor.lsn, change);
            self.locator.ask(subgraph, &self.hosts(), feed, &self.config.retry, ctx);
        } else {
            let request = Request { subgraph, change: Some(change) };
            self.locator.ask(subgraph, &self.hosts(), request, &self.config.retry, ctx);
        }
    }

    fn on_reply<Q: Question>(
        &mut self,
        subgraph: u32,
        host: To<Q>,
        reply: Option<Reply>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        let Some(reply) = reply.filter(|reply| *reply != Reply::Elsewhere) else { return self.advance(ctx) };
        self.locator.found(subgraph, &self.hosts(), host);
        let sent = self.sending.take();
        match (sent, reply) {
            (None, Reply::Done(version)) => match &mut self.backfill {
                Some(backfill) => backfill.advance(),
                None => return self.note(Dedup::Since(version), ctx),
            },
            (Some(note), Reply::Done(_)) => ctx.emit(Fact::Taken { record: note.cursor.record }),
            // The hosts have kept no trace of a change that was sent without its position.
            (Some(Note { cursor, dedup: Dedup::Since(_), .. }), Reply::TooLate(_)) => {
                ctx.emit(Fact::Unknown { record: cursor.record });
            }
            _ => return Err(Halt::new(format!("a host refuses an edge: {reply:?}"))),
        }
        if let Some(note @ Note { dedup: Dedup::Since(_), .. }) = sent
            && self.rows.is_empty()
        {
            // If this fails, the next start asks the hosts again.
            let _ = note.settle(&mut ctx.disk());
        }
        self.advance(ctx)
    }

    /// Who may have a subgraph. If its host is out of reach, a manager passes the request on.
    fn hosts<Q: Question>(&self) -> Vec<To<Q>> {
        let all = self.config.hosts.iter().chain(&self.config.passers);
        all.map(|host| Directory::known(host.process())).collect()
    }
}

/// The edge that a record describes.
fn edge_of(payload: &[u8], vertices: u32) -> Edge {
    let byte = |place: usize| payload.get(place).copied().unwrap_or(0);
    let number = |place: usize| u32::from_le_bytes([0, 1, 2, 3].map(|more| byte(place + more)));
    let vertex = |place| number(place).checked_rem(vertices).unwrap_or(number(place)) % FIRST_NAMED;
    Edge { from: vertex(0), to: vertex(4), weight: 1 + u32::from(byte(8)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_setting_lets_a_record_reach_a_named_vertex() {
        let payload = [5, 0, 0, 0x80, 0xff, 0xff, 0xff, 0x7f, 4];
        for vertices in [0, FIRST_NAMED, 4_000_000_000] {
            assert_eq!(edge_of(&payload, vertices), Edge { from: 5, to: FIRST_NAMED - 1, weight: 5 });
        }
        assert_eq!(edge_of(&[57], 50), Edge { from: 7, to: 0, weight: 1 });
    }
}

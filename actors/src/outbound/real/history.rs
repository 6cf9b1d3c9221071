//! Reads the ledger page by page, and joins its evidence into transmissions in bounded memory.
//!
//! Three things depend on records that can be anywhere in the ledger, so each takes a [sort](super::sorter):
//!
//! | sorted | by | to find |
//! |---|---|---|
//! | records | transmission | the outcome of each declaration |
//! | chunks | destination and content, then time | the transmission that sent each chunk first |
//! | news of jobs | job, then time | the cost of each job, and the transmission that started it |
//!
//! Chunks are by far the most numerous, so only those that a selected transmission may contain are sorted.

use super::missing::Missing;
use super::sorter::Sorter;
use super::summary::{Charge, Transmission};
use super::{Ledger, failure};
use client::cli::Failure;
use contract::Wall;
use edge_protocol::cursor::Cursor;
use edge_protocol::message::Scan;
use outbound::evidence::{Declaration, Evidence, Job, Piece};
use outbound::message::{Outcome, Tally};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::mem::take;

/// The chunks that are compared in memory. Conversations repeat their context, so this keeps most chunks off the disk.
const RECENT_CHUNKS: usize = if cfg!(test) { 16 } else { 16 << 10 };
/// The size of a [`ChunkFilter`]. A full filter costs time, but changes no result.
const FILTER_BYTES: usize = 2 << 20;

/// The transmissions that a command has selected.
pub(super) struct History {
    findings: Findings,
    /// The times of the first and the last of them.
    pub(super) span: Option<[Wall; 2]>,
    /// What the whole ledger lacks. Lost evidence has no time, so any selection may lack it.
    pub(super) missing: Missing,
}

#[derive(Serialize, Deserialize)]
enum Finding {
    /// The transmission was the first to send a chunk of this length.
    NewChunk(u64),
    /// The job that it started has this cost.
    JobCost(Charge),
    Joined(Box<Transmission>),
}

/// Findings by transmission. The transmission itself comes after the other findings about it.
struct Findings(Sorter<Finding>);

impl Findings {
    fn add(&mut self, id: u64, finding: &Finding) -> Result<(), Failure> {
        self.0.push([id, matches!(finding, Finding::Joined(_)).into(), 0], finding)
    }
}

/// The ledger's evidence, before it is joined.
struct Pieces<W> {
    sorter: Sorter<Piece>,
    wanted: W,
    wanted_chunks: ChunkFilter,
    missing: Missing,
}

impl<W: Fn(u64, Wall) -> bool> Pieces<W> {
    fn new(wanted: W) -> Self {
        Pieces {
            sorter: Sorter::new(),
            wanted,
            wanted_chunks: ChunkFilter(vec![0; FILTER_BYTES]),
            missing: Missing::default(),
        }
    }

    fn add(&mut self, entry: u64, piece: &Piece) -> Result<(), Failure> {
        if let Evidence::Leaves(declared) = &piece.evidence
            && (self.wanted)(piece.transmission, declared.at)
        {
            for (chunk, _) in chunks(declared) {
                self.wanted_chunks.insert(chunk);
            }
        }
        self.sorter.push([piece.transmission, entry, 0], piece)
    }
}

/// Reads the whole ledger, and keeps the transmissions whose id and time are `wanted`.
pub(super) async fn read(ledger: &Ledger, wanted: impl Fn(u64, Wall) -> bool) -> Result<History, Failure> {
    read_against(ledger, None, wanted).await
}

/// Like [`read`], and also counts the transmissions of the purse's `tally` that the ledger lacks.
pub(super) async fn read_against(
    ledger: &Ledger,
    tally: Option<Tally>,
    wanted: impl Fn(u64, Wall) -> bool,
) -> Result<History, Failure> {
    let mut pieces = Pieces { missing: Missing::new(tally), ..Pieces::new(wanted) };
    let mut next = Some(1);
    let mut cursor = Cursor::START;
    while let Some(from) = next {
        let page = ledger.ask(Scan { from, limit: u64::MAX }).await.map_err(|silent| {
            let remedy = "look for a stopped primary or a damaged ledger in the gateway's log, or in `cluster status`";
            failure(silent.code, format!("the ledger cannot be read from LSN {from} on: {}", silent.error), remedy)
        })?;
        if cursor != Cursor::START && !cursor.matches(&ledger.ask(cursor.probe()).await?) {
            return Err(failure(3, "the ledger was replaced while it was being read", "run the command again"));
        }
        if let Some((lsn, record)) = page.rows.last() {
            cursor = cursor.after(*lsn, record);
        }
        for (lsn, record) in &page.rows {
            let piece = Piece::read(record);
            pieces.missing.see_record(*lsn, record, piece.is_some());
            if let Some(piece) = piece {
                pieces.add(*lsn, &piece)?;
            }
        }
        next = page.next;
        if std::io::stderr().is_terminal() {
            eprint!("\r\x1b[K{}", next.map_or_default(|next| format!("reading the ledger: {next} records")));
        }
    }
    History::join(pieces)
}

impl History {
    fn join(pieces: Pieces<impl Fn(u64, Wall) -> bool>) -> Result<History, Failure> {
        let mut history = History { findings: Findings(Sorter::new()), span: None, missing: pieces.missing };
        let mut chunks = Chunks { wanted: pieces.wanted_chunks, recent: BTreeMap::new(), sorter: Sorter::new() };
        let mut jobs = Sorter::new();
        let mut complete = |joined: Transmission| {
            history.missing.see_transmission(&joined);
            if !joined.is_declared {
                return Ok(());
            }
            let at = joined.declaration.at;
            let is_wanted = (pieces.wanted)(joined.id, at);
            chunks.add(&joined, is_wanted)?;
            if let Some(job @ (Job::Started { key } | Job::Reported { key, .. })) = joined.job {
                jobs.push([key, matches!(job, Job::Started { .. }).into(), rank(at)], &(joined.id, job))?;
            }
            if is_wanted {
                history.span = Some(history.span.map_or([at, at], |[first, last]| [first.min(at), last.max(at)]));
                history.findings.add(joined.id, &Finding::Joined(joined.into()))?;
            }
            Ok::<_, Failure>(())
        };
        let mut current = Transmission::default();
        pieces.sorter.drain(|[id, entry, _], piece| {
            if id != current.id {
                complete(take(&mut current))?;
            }
            current.add(entry, piece);
            Ok(())
        })?;
        complete(current)?;
        chunks.credit_first_senders(&mut history.findings)?;
        charge_jobs(jobs, &mut history.findings)?;
        Ok(history)
    }

    /// Passes the transmissions to `each`, in the order of their ids.
    pub(super) fn visit(self, mut each: impl FnMut(Transmission) -> Result<(), Failure>) -> Result<(), Failure> {
        let mut new_bytes = 0;
        let mut job_cost = None;
        self.findings.0.drain(|[id, ..], finding| {
            match finding {
                Finding::NewChunk(bytes) => new_bytes += bytes,
                Finding::JobCost(charge) => job_cost = Some((id, charge)),
                Finding::Joined(mut transmission) => {
                    transmission.estimate_new(take(&mut new_bytes));
                    if let Some((_, charge)) = job_cost.filter(|(payer, _)| *payer == id) {
                        transmission.charge_job(charge);
                    }
                    each(*transmission)?;
                }
            }
            Ok(())
        })
    }
}

/// Maps times to unsigned numbers in the same order.
fn rank(at: Wall) -> u64 {
    at.0.abs_diff(i64::MIN)
}

/// The identity and the length of each sampled chunk. The same content has another identity at another destination.
fn chunks(declared: &Declaration) -> impl Iterator<Item = (u64, u64)> {
    let destination = outbound::short(blake3::hash(declared.destination.as_bytes()).as_bytes());
    declared.chunks.chunks().map(move |(chunk, bytes)| (chunk ^ destination, bytes))
}

/// A Bloom filter with one bit for each chunk.
struct ChunkFilter(Vec<u8>);

impl ChunkFilter {
    /// The byte and the mask of a chunk. Its lowest bits are a length, and sampling favours zeros in its highest.
    fn position(chunk: u64) -> (usize, u8) {
        let bit = (chunk >> 16) as usize;
        (bit / 8 % FILTER_BYTES, 1 << (bit % 8))
    }

    fn insert(&mut self, chunk: u64) {
        let (byte, mask) = Self::position(chunk);
        self.0[byte] |= mask;
    }

    fn may_contain(&self, chunk: u64) -> bool {
        let (byte, mask) = Self::position(chunk);
        self.0[byte] & mask != 0
    }
}

/// Finds the first transmission of each chunk to each destination.
struct Chunks {
    wanted: ChunkFilter,
    /// The earliest sending of each recent chunk.
    recent: BTreeMap<u64, Sending>,
    sorter: Sorter<Option<u64>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sending {
    at: Wall,
    id: u64,
    /// The chunk's length; `None` if the transmission is not wanted, and only makes later ones repetitions.
    bytes: Option<u64>,
}

impl Chunks {
    fn add(&mut self, transmission: &Transmission, is_wanted: bool) -> Result<(), Failure> {
        if matches!(transmission.outcome, Some(Outcome::Refused(_))) {
            return Ok(());
        }
        let declared = &transmission.declaration;
        for (chunk, bytes) in chunks(declared).filter(|(chunk, _)| self.wanted.may_contain(*chunk)) {
            let sending = Sending { at: declared.at, id: transmission.id, bytes: is_wanted.then_some(bytes) };
            let earliest = self.recent.entry(chunk).or_insert(sending);
            *earliest = sending.min(*earliest);
        }
        if self.recent.len() >= RECENT_CHUNKS { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), Failure> {
        for (chunk, Sending { at, id, bytes }) in take(&mut self.recent) {
            self.sorter.push([chunk, rank(at), id], &bytes)?;
        }
        Ok(())
    }

    fn credit_first_senders(mut self, findings: &mut Findings) -> Result<(), Failure> {
        self.flush()?;
        let mut previous = None;
        self.sorter.drain(|[chunk, _, id], bytes| {
            let is_first = previous.replace(chunk) != Some(chunk);
            bytes.filter(|_| is_first).map_or(Ok(()), |bytes| findings.add(id, &Finding::NewChunk(bytes)))
        })
    }
}

/// Charges each job to the transmission that started it, as the purse does. Its reports are sorted before its start.
fn charge_jobs(jobs: Sorter<(u64, Job)>, findings: &mut Findings) -> Result<(), Failure> {
    let mut reported: Option<(u64, Charge)> = None;
    jobs.drain(|[key, ..], (id, job)| {
        let known = reported.take().filter(|(job, _)| *job == key).map(|(_, charge)| charge);
        if let Job::Reported { cost, is_rough, .. } = job {
            reported = Some((key, Charge { cost: known.map_or(cost, |known| cost.greatest(known.cost)), is_rough }));
        } else if let Some(charge) = known {
            findings.add(id, &Finding::JobCost(charge))?;
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use outbound::chunks::{Sample, Sent};
    use outbound::cost::Amount;
    use outbound::message::Refusal;

    const COUNT: u64 = 101;

    /// The evidence of the transmission at this time. Ids have another order, and each early job is reported twice.
    fn evidence(time: u64) -> [Piece; 2] {
        let declaration = Declaration {
            at: Wall(time as i64 - 9),
            destination: (time % 2).to_string(),
            chunks: Sample::of(format!("{:2000}", time % 37).as_bytes()),
            most: Amount { bytes: 2_000, tokens: 999, money: 0 },
            ..Declaration::default()
        };
        let outcome = if time == 25 { Outcome::Refused(Refusal::Unsent) } else { Outcome::Unknown };
        let mut pieces = [Evidence::Leaves(declaration.into()), Evidence::Ended(outcome, Amount::default())]
            .map(|evidence| Piece::read(&evidence.record(time * 43 % COUNT)).unwrap());
        let cost = Amount { tokens: 200 - time, ..Amount::default() };
        pieces[1].details.job = match time {
            0..22 => Some(Job::Started { key: time }),
            60.. => Some(Job::Reported { key: time % 20, cost, is_rough: false }),
            _ => None,
        };
        pieces
    }

    #[test]
    fn sorting_on_disk_gives_the_result_of_a_pass_in_the_order_of_time() {
        let mut sent = [Sent::default(), Sent::default()];
        let mut expected = Vec::new();
        let mut pieces = Pieces::new(|_, at| at >= Wall(-4));
        for time in 0..COUNT {
            let [first, _] = evidence(time);
            let Evidence::Leaves(declared) = &first.evidence else { unreachable!() };
            let mut new = || sent[time as usize % 2].add(&declared.chunks, 2_000);
            let [new, tokens] = if time == 25 { [0, 0] } else { [new(), if time < 20 { 140 - time } else { 999 }] };
            expected.extend((time >= 5).then_some([first.transmission, new, tokens, 2]));
            let [_, outcome] = evidence(COUNT - 1 - time);
            for (entry, piece) in (2 * time..).zip([first, outcome]) {
                assert!(pieces.add(entry, &piece).is_ok());
            }
        }
        expected.sort_unstable();
        let Ok(history) = History::join(pieces) else { panic!("no history") };
        assert_eq!(history.span, Some([Wall(-4), Wall(91)]));
        let mut found = Vec::new();
        let visited = history.visit(|it| {
            found.push([it.id, it.new, it.cost().tokens, it.entries.len() as u64]);
            Ok(())
        });
        assert!(visited.is_ok());
        assert_eq!(found, expected);
    }

    #[test]
    fn only_the_chunks_of_wanted_transmissions_are_compared() {
        let mut pieces = Pieces::new(|id, _| id == 0);
        let declarations = || (0..6).map(|time| evidence(time)[0].clone());
        assert!(declarations().all(|piece| pieces.add(0, &piece).is_ok()));
        let mut chunks = Chunks { wanted: pieces.wanted_chunks, recent: BTreeMap::new(), sorter: Sorter::new() };
        for piece in declarations() {
            let mut transmission = Transmission::default();
            transmission.add(0, piece);
            assert!(chunks.add(&transmission, transmission.id == 0).is_ok());
        }
        assert_eq!(chunks.recent.values().map(|sending| sending.id).max(), Some(0));
    }
}

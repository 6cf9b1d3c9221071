//! Reads the ledger page by page, and joins its evidence into transmissions in bounded memory.
//!
//! Three things depend on records that can be anywhere in the ledger, so each takes a [sort](super::sorter):
//!
//! | sorted | by | to find |
//! |---|---|---|
//! | records | transmission | the outcome of each declaration |
//! | chunks | destination and content, then time | the transmission that sent each chunk first |
//! | news of jobs | job, then time | the cost of each job, and the transmission that started it |

use super::sorter::Sorter;
use super::summary::{Charge, Transmission};
use super::{Ledger, failure};
use client::cli::Failure;
use contract::Wall;
use edge_protocol::cursor::Cursor;
use edge_protocol::message::Scan;
use outbound::evidence::{Job, Piece};
use outbound::message::Outcome;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::mem::take;

/// The chunks that are compared in memory. Conversations repeat their context, so this keeps most chunks off the disk.
const RECENT_CHUNKS: usize = if cfg!(test) { 16 } else { 16 << 10 };

/// The transmissions that a command has selected.
pub(super) struct History {
    findings: Findings,
    /// The times of the first and the last of them.
    pub(super) span: Option<[Wall; 2]>,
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

/// Reads the whole ledger, and keeps the transmissions that are `wanted`.
pub(super) async fn read(ledger: &Ledger, wanted: impl Fn(&Transmission) -> bool) -> Result<History, Failure> {
    let mut pieces = Sorter::new();
    let mut next = Some(1);
    let mut cursor = Cursor::START;
    while let Some(from) = next {
        let page = ledger.ask(Scan { from, limit: u64::MAX }).await?;
        // A primary of 0.1.0 does not answer `Follow`.
        if cursor != Cursor::START && !cursor.matches(&ledger.ask(cursor.probe()).await?) {
            return Err(failure(3, "the ledger was replaced while it was being read", "run the command again"));
        }
        if let Some((lsn, record)) = page.rows.last() {
            cursor = cursor.after(*lsn, record);
        }
        for (entry, piece) in page.rows.iter().filter_map(|(entry, record)| Some((*entry, Piece::read(record)?))) {
            pieces.push([piece.transmission, entry, 0], &piece)?;
        }
        next = page.next;
        if std::io::stderr().is_terminal() {
            eprint!("\r\x1b[K{}", next.map(|next| format!("reading the ledger: {next} records")).unwrap_or_default());
        }
    }
    History::join(pieces, wanted)
}

impl History {
    fn join(pieces: Sorter<Piece>, wanted: impl Fn(&Transmission) -> bool) -> Result<History, Failure> {
        let mut history = History { findings: Findings(Sorter::new()), span: None };
        let mut chunks = Chunks { recent: BTreeMap::new(), sorter: Sorter::new() };
        let mut jobs = Sorter::new();
        let mut complete = |joined: Transmission| {
            if !joined.is_declared {
                return Ok(());
            }
            let is_wanted = wanted(&joined);
            let at = joined.declaration.at;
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
        pieces.drain(|[id, entry, _], piece| {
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

/// Finds the first transmission of each chunk to each destination.
struct Chunks {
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
        let destination = outbound::short(blake3::hash(declared.destination.as_bytes()).as_bytes());
        for (chunk, bytes) in declared.chunks.chunks() {
            let sending = Sending { at: declared.at, id: transmission.id, bytes: is_wanted.then_some(bytes) };
            let earliest = self.recent.entry(chunk ^ destination).or_insert(sending);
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
    use outbound::evidence::{Declaration, Evidence};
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
        let mut pieces = Sorter::new();
        for time in 0..COUNT {
            let [first, _] = evidence(time);
            let Evidence::Leaves(declared) = &first.evidence else { unreachable!() };
            let mut new = || sent[time as usize % 2].add(&declared.chunks, 2_000);
            let [new, tokens] = if time == 25 { [0, 0] } else { [new(), if time < 20 { 140 - time } else { 999 }] };
            expected.extend((time >= 5).then_some([first.transmission, new, tokens, 2]));
            let [_, outcome] = evidence(COUNT - 1 - time);
            for (entry, piece) in (2 * time..).zip([first, outcome]) {
                assert!(pieces.push([piece.transmission, entry, 0], &piece).is_ok());
            }
        }
        expected.sort_unstable();
        let Ok(history) = History::join(pieces, |it| it.declaration.at >= Wall(-4)) else { panic!("no history") };
        assert_eq!(history.span, Some([Wall(-4), Wall(91)]));
        let mut found = Vec::new();
        let visited = history.visit(|it| {
            found.push([it.id, it.new, it.cost().tokens, it.entries.len() as u64]);
            Ok(())
        });
        assert!(visited.is_ok());
        assert_eq!(found, expected);
    }
}

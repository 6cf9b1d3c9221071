//! Takes snapshots, so that the log can be trimmed.
//!
//! 1. Capture the state. The copy shares its pages with the original, so the host goes on serving.
//! 2. Upload each part, and add it to the [spare](super::spare) on the host's own disk.
//! 3. Commit the snapshot. The spare is durable by then, so the snapshot survives the loss of the store's disk.
//!    If the host's disk fails, the snapshot goes on, and the spare is written later.
//! 4. [Audit](super::auditing) the store, and only then release the log: until then the log is the fallback (R4).

use super::spare::{SYNC_BYTES, SpareWriter};
use super::{Host, Phase, Retained, Seat, name, planted};
use crate::limits::Limits;
use crate::planted::Defect;
use crate::state::{Location, State};
use component::Ctx;
use contract::{Duration, Halt, Time, mark};
use dss::access::Reply;
use dss::objects::Answer;
use dss::upload::{self, Source, Upload};
use rls::message::Holder;
use std::sync::Arc;

/// Beyond this size, a territory takes snapshots less often.
const LARGE_EDGES: u64 = 2_000_000;
/// The pause after a spare has failed. It doubles each time, so that a disk that stays full is not filled again and again.
const SPARE_PAUSE: Duration = Duration::from_secs(1);
const SPARE_PAUSE_MAX: Duration = Duration::from_secs(60);

/// Log entries between two snapshots. A snapshot writes every edge, so a fixed interval would make imports quadratic.
fn snapshot_interval(entries: u64, edges: u64) -> u64 {
    entries.saturating_mul(edges.max(LARGE_EDGES)) / LARGE_EDGES
}

/// The progress of a territory's snapshots.
#[derive(Clone, Debug, Default)]
pub(super) struct Snapshots {
    /// The LSN of the last snapshot that this host loaded or committed.
    pub newest_lsn: u64,
    /// The LSN of the snapshot before it, which a recovery falls back to.
    previous_lsn: u64,
    /// The LSN from which the interval to the next snapshot counts.
    begun_lsn: u64,
    upload: Option<Box<Upload<Capture>>>,
    spare: Option<SpareCopy>,
    /// A snapshot has failed, and the next one waits for the timer.
    pub is_backing_off: bool,
}

impl Snapshots {
    pub fn after_loading(lsn: u64) -> Snapshots {
        Snapshots { newest_lsn: lsn, previous_lsn: lsn, begun_lsn: lsn, ..Snapshots::default() }
    }

    /// Abandons the snapshot that was begun. It is due again after the next timer.
    fn back_off(&mut self) {
        self.upload = None;
        self.spare = None;
        self.begun_lsn = self.newest_lsn;
        self.is_backing_off = true;
    }
}

/// The unfinished spare of the newest snapshot.
#[derive(Clone, Debug)]
struct SpareCopy {
    capture: Capture,
    writer: SpareWriter,
    /// When it failed last, and for how long it pauses. From then on, the timer writes its parts instead of the upload.
    failure: Option<(Time, Duration)>,
}

/// A state that is being uploaded.
#[derive(Clone, Debug)]
struct Capture {
    name: String,
    state: Arc<State>,
    /// Listed once, so that finding a part does not walk over all parts before it.
    locations: Arc<[Location]>,
    part_pieces: usize,
}

impl Source for Capture {
    fn territory(&self) -> &str {
        &self.name
    }

    fn lsn(&self) -> u64 {
        self.state.lsn
    }

    fn part(&self, number: u32) -> Option<Vec<u8>> {
        self.state.encode_at(self.locations.chunks(self.part_pieces).nth(number as usize)?.iter())
    }
}

impl Seat {
    /// Handles a reply of the routing service or the object store.
    pub(super) fn on_store(
        &mut self,
        reply: Option<Reply>,
        retained: &mut Option<Retained>,
        ctx: &mut Ctx<'_, Host>,
    ) -> Result<(), Halt> {
        let Some(reply) = reply else { return Ok(()) };
        if matches!(self.recovery.phase, Phase::Loading(Some(_))) {
            return self.on_loading(reply, retained, ctx);
        }
        // The spare keeps pace with the upload, and is therefore durable before the snapshot is committed.
        let keeps_pace = self.snapshots.spare.as_ref().is_some_and(|spare| spare.failure.is_none());
        if keeps_pace && matches!(reply, Reply::Objects(Answer::Stored | Answer::Exists)) {
            self.write_spare(ctx);
        }
        let Some(upload) = &mut self.snapshots.upload else { return Ok(()) };
        match upload.hear(reply, &mut self.access, ctx) {
            None => {}
            Some(upload::Ended::Committed(lsn)) => {
                self.snapshots.upload = None;
                self.snapshots.previous_lsn = self.snapshots.newest_lsn;
                self.snapshots.newest_lsn = lsn;
                self.auditor.on_commit();
                self.audit(ctx);
            }
            Some(upload::Ended::GivenUp) => {
                self.snapshots.back_off();
                ctx.set_timer_about((), self.config.again_after);
            }
        }
        Ok(())
    }

    /// Goes on with a spare that has failed. An idle territory takes no snapshot that would replace it.
    pub(super) fn retry_spare(&mut self, ctx: &mut Ctx<'_, Host>) {
        let now = ctx.now();
        let is_due = |spare: &SpareCopy| spare.failure.is_some_and(|(at, pause)| now.since(at) >= pause);
        let mut bytes = 0;
        while bytes < SYNC_BYTES && self.snapshots.spare.as_ref().is_some_and(is_due) {
            bytes += self.write_spare(ctx);
        }
    }

    /// Adds the next part to the spare, and returns that part's size.
    fn write_spare(&mut self, ctx: &mut Ctx<'_, Host>) -> usize {
        let Some(SpareCopy { capture, mut writer, failure }) = self.snapshots.spare.take() else { return 0 };
        let Some(part) = capture.part(writer.parts) else { unreachable!("the draft ends with the last part") };
        let is_last = (writer.parts as usize + 1) * capture.part_pieces >= capture.locations.len();
        let mut written = writer.append(&part, is_last, &mut ctx.disk());
        if written.is_ok() && is_last {
            written = writer.finish(self.duty.territory, capture.lsn(), &mut ctx.disk());
        }
        match written {
            Ok(()) if !is_last => self.snapshots.spare = Some(SpareCopy { capture, writer, failure }),
            Ok(()) if failure.is_some() => ctx.mark(mark!("territory.spare_retried", lsn = capture.lsn())),
            Ok(()) => {}
            // The snapshot goes on: otherwise a fault of this disk would keep the log from being trimmed.
            Err(error) => {
                SpareWriter::discard(&mut ctx.disk());
                ctx.mark(mark!("territory.spare_failed", why = error.to_string()));
                let pause = failure.map_or(SPARE_PAUSE, |(_, pause)| SPARE_PAUSE_MAX.min(2 * pause));
                let failure = Some((ctx.now(), pause));
                self.snapshots.spare = Some(SpareCopy { capture, writer: SpareWriter::default(), failure });
            }
        }
        part.len()
    }

    /// The size to which heads are split.
    pub(super) fn slice_bytes(&self, ctx: &Ctx<'_, Host>) -> usize {
        if self.config.planted.has(Defect::UnsplitHead) {
            return usize::MAX;
        }
        Limits::of(ctx).slice_bytes()
    }

    /// Frees the log up to the snapshot before the last one, which a recovery uses if the last one is damaged, and up to what
    /// the destinations of subgraphs still need.
    pub(super) fn release(&mut self, fallback: u64, ctx: &mut Ctx<'_, Host>) {
        let others = self.lsn_held_for_migrations();
        let own = self.snapshots.previous_lsn.min(fallback);
        let needed = if self.config.planted.has(Defect::FreesLogEarly) { own } else { own.min(others) };
        ctx.mark(mark!("territory.log_released", territory = name(self.duty.territory), lsn = needed));
        // An egress releases the log itself, once it has published the entries. Nobody would for a territory without one.
        let has_egress = self.config.published && self.duty.territory < self.config.egresses;
        let egress = if has_egress { &[][..] } else { &[Holder::Egress] };
        let holders = [&[Holder::Snapshot, Holder::Proxies], egress].concat();
        self.log.release(&holders, needed + 1, ctx);
    }

    /// Whether the state may be captured now.
    fn can_snapshot(&self) -> bool {
        let is_busy = self.snapshots.upload.is_some() || self.snapshots.is_backing_off || self.auditor.is_running();
        let is_replayed = matches!(self.recovery.phase, Phase::Complete) && self.state.lsn > 0;
        // The first snapshot of an epoch includes the decay for the outage before it.
        let has_outage = self.duty.epoch == 1 || self.duty.epoch <= self.state.outage;
        // A snapshot has no place for subgraphs that are still arriving.
        !is_busy && is_replayed && has_outage && self.state.incoming.is_empty()
    }

    /// Begins a snapshot after a recovery, after the loss of one, and at intervals.
    pub(super) fn snapshot_if_due(&mut self, ctx: &mut Ctx<'_, Host>) {
        let is_first = self.snapshots.begun_lsn < self.recovery.up_lsn.max(1);
        let edges = self.state.subgraphs.values().map(|it| it.graph.count() as u64).sum();
        let due_lsn = self.snapshots.begun_lsn + snapshot_interval(self.config.snapshot_entries, edges);
        let is_due = is_first || self.auditor.wants_replacement(self.state.lsn) || self.state.lsn >= due_lsn;
        if !is_due || !self.can_snapshot() {
            return;
        }
        self.snapshots.begun_lsn = self.state.lsn;
        let mut state = self.state.clone();
        if self.config.planted.has(Defect::BackdatedSnapshot) && is_first {
            planted::backdate(self, &mut state);
        }
        let locations: Arc<[Location]> = state.locations(self.slice_bytes(ctx)).into();
        let fitting = Limits::of(ctx).payload_bytes() / Location::bytes_max(&locations);
        let part_pieces = fitting.clamp(1, self.config.part_pieces);
        let capture = Capture { name: name(self.duty.territory), state: Arc::new(state), locations, part_pieces };
        if !self.config.planted.has(Defect::NoSpare) {
            let writer = SpareWriter::default();
            self.snapshots.spare = Some(SpareCopy { capture: capture.clone(), writer, failure: None });
        }
        self.snapshots.upload = Some(Box::new(Upload::begin(&self.config.transfer, capture, &mut self.access, ctx)));
    }
}

#[cfg(test)]
mod tests {
    use super::snapshot_interval;

    #[test]
    fn the_snapshots_of_an_import_write_at_most_twice_its_edges() {
        assert_eq!(snapshot_interval(4, 100_000), 4);
        let (mut saved, mut written) = (0, 0);
        for entry in 1..=100_000 {
            let edges = entry * 1_000;
            if entry >= saved + snapshot_interval(1_000, edges) {
                (saved, written) = (entry, written + edges);
            }
            assert!(written <= 2 * edges);
        }
        assert!(saved >= 50_000, "the log is still trimmed");
    }
}

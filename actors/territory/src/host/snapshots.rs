//! Snapshots: the one that a host starts from, and those that it takes.

use super::spare::SpareWriter;
use super::{Host, Mode, Phase, Seat, name, planted};
use crate::limits::Limits;
use crate::loading::{Loaded, Loading};
use crate::planted::{Defect, storage};
use crate::state::{Location, State};
use component::Ctx;
use contract::{Halt, mark};
use dss::access::Reply;
use dss::objects::Answer;
use dss::upload::{self, Source, Upload};
use rls::message::Holder;
use std::sync::Arc;

/// Beyond this size, a territory takes snapshots less often.
const LARGE_EDGES: u64 = 2_000_000;

/// Log entries between two snapshots. A snapshot writes every edge, so a fixed interval would make imports quadratic.
fn snapshot_interval(entries: u64, edges: u64) -> u64 {
    entries.saturating_mul(edges.max(LARGE_EDGES)) / LARGE_EDGES
}

/// The state of the territory that a host served last, kept until it has loaded a snapshot. A manager's restart or a short
/// partition takes a territory from its host, and if the store has just lost its disk, this is the quickest copy.
#[derive(Clone, Debug)]
pub(super) struct Retained {
    pub territory: u32,
    pub state: State,
}

/// A state that is being uploaded.
#[derive(Clone, Debug)]
pub struct Capture {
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
    /// Starts to read the newest snapshot, if that is what it waits for.
    pub(super) fn load_snapshot(&mut self, ctx: &mut Ctx<'_, Host>) {
        if matches!(self.phase, Phase::Loading(None)) {
            let loading = Loading::begin(&self.config.transfer, self.duty.territory, &mut self.access, ctx);
            self.phase = Phase::Loading(Some(loading));
        }
    }

    /// Handles an answer of the routing service or the object store.
    pub(super) fn on_store(
        &mut self,
        reply: Option<Reply>,
        retained: &mut Option<Retained>,
        ctx: &mut Ctx<'_, Host>,
    ) -> Result<(), Halt> {
        let Some(reply) = reply else { return Ok(()) };
        if matches!(reply, Reply::Objects(Answer::Stored | Answer::Exists)) {
            self.write_spare(ctx);
        }
        if let Phase::Loading(Some(loading)) = &mut self.phase {
            match loading.hear(reply, &mut self.state, &mut self.access, ctx)? {
                None => return Ok(()),
                Some(Loaded::Until(lsn)) => (self.covered, self.saved, *retained) = ([lsn; 2], lsn, None),
                Some(Loaded::Failed) => {
                    let Some(Retained { state, .. }) = retained.take_if(|it| it.territory == self.duty.territory)
                    else {
                        self.phase = Phase::Loading(None);
                        ctx.set_timer_about((), self.config.again_after);
                        return Ok(());
                    };
                    ctx.mark(mark!("territory.resumed", lsn = state.lsn));
                    self.state = state;
                }
            }
            self.phase = Phase::Replaying(loading.clone());
            self.steps.push(ctx.now());
            let events = self.log.read_from(self.state.lsn + 1, ctx);
            self.on_log_events(events, ctx)?;
        } else if let Some(upload) = &mut self.upload {
            match upload.hear(reply, &mut self.access, ctx) {
                None => {}
                Some(upload::Ended::Committed(lsn)) => {
                    self.upload = None;
                    self.covered = [self.covered[1], lsn];
                    (self.auditor.replace_after, self.auditor.owes_release) = (None, true);
                    self.auditor.is_outdated = self.auditor.running.is_some();
                    self.audit(ctx);
                }
                Some(upload::Ended::GivenUp) => {
                    (self.upload, self.spare, self.saved) = (None, None, self.covered[1]);
                    self.auditor.is_backing_off = true;
                    ctx.set_timer_about((), self.config.again_after);
                }
            }
        }
        Ok(())
    }

    /// Adds the part that the store has just taken to the spare, which is therefore durable before the snapshot is committed.
    fn write_spare(&mut self, ctx: &mut Ctx<'_, Host>) {
        let Some((capture, mut writer)) = self.spare.take() else { return };
        let Some(part) = capture.part(writer.parts) else { unreachable!("the draft ends with the last part") };
        let is_last = (writer.parts as usize + 1) * capture.part_pieces >= capture.locations.len();
        let mut written = writer.append(&part, is_last, &mut ctx.disk());
        if written.is_ok() && is_last {
            written = writer.finish(self.duty.territory, capture.lsn(), &mut ctx.disk());
        }
        match written {
            Ok(()) => self.spare = (!is_last).then_some((capture, writer)),
            // The snapshot goes on: without it, this disk's trouble would fill the log.
            Err(error) => {
                SpareWriter::discard(&mut ctx.disk());
                ctx.mark(mark!("territory.spare_failed", why = error.to_string()));
            }
        }
    }

    /// The size to which heads are split.
    pub(super) fn slice_bytes(&self, ctx: &Ctx<'_, Host>) -> usize {
        if self.planted.has(storage::Defect::UnsplitHead) {
            return usize::MAX;
        }
        if self.mode.is_current() { Limits::of(ctx).slice_bytes() } else { usize::MAX }
    }

    /// Frees the log up to the snapshot before the last one, which a recovery uses if the last one is damaged, and up to what
    /// the destinations of subgraphs still need.
    pub(super) fn release(&mut self, fallback: u64, ctx: &mut Ctx<'_, Host>) {
        let mine = self.duty.moves.iter().filter(|it| it.from == self.duty.territory);
        let copies = self.copies.values().map(|copy| copy.lsn);
        let others = mine.map(|it| it.acknowledged).chain(copies).min().unwrap_or(u64::MAX);
        let own = self.covered[0].min(fallback);
        let needed = if self.config.planted.has(Defect::FreesLogEarly) { own } else { own.min(others) };
        ctx.mark(mark!("territory.log_released", territory = name(self.duty.territory), lsn = needed));
        let egress = if self.config.published { &[][..] } else { &[Holder::Egress] };
        let holders = [&[Holder::Snapshot, Holder::Proxies], egress].concat();
        self.log.release(&holders, needed + 1, ctx);
    }

    /// Takes a snapshot if it is time. Subgraphs that are arriving are in the log only, so it waits for them.
    pub(super) fn snapshot_if_due(&mut self, ctx: &mut Ctx<'_, Host>) {
        let is_complete = self.is_up && matches!(self.phase, Phase::Complete) && self.state.incoming.is_empty();
        // The manager's entry about the outage comes first.
        let is_recovered = self.duty.epoch == 1 || self.duty.epoch <= self.state.outage;
        let is_first = self.saved < self.began.0.max(1);
        let is_replacement = self.auditor.replace_after.is_some_and(|lost| self.state.lsn > lost);
        let edges = self.state.subgraphs.values().map(|it| it.graph.count() as u64).sum();
        let interval = snapshot_interval(self.config.snapshot_entries, edges);
        let is_due = is_first || is_replacement || self.state.lsn >= self.saved + interval;
        if self.upload.is_some()
            || self.auditor.running.is_some()
            || self.auditor.is_backing_off
            || !is_complete
            || !is_recovered
            || !is_due
            || self.state.lsn == 0
        {
            return;
        }
        self.saved = self.state.lsn;
        let mut state = self.state.clone();
        if self.config.planted.has(Defect::BackdatedSnapshot) && is_first {
            planted::backdate(self, &mut state);
        }
        let locations: Arc<[Location]> = state.locations(self.slice_bytes(ctx)).into();
        let fitting = Limits::of(ctx).payload_bytes() / Location::bytes_max(&locations);
        if fitting == 0 && self.mode == Mode::Upgrading {
            // The log keeps everything until the head may be split.
            self.saved = self.covered[1];
            self.auditor.is_backing_off = true;
            return;
        }
        let part_pieces = fitting.clamp(1, self.config.part_pieces);
        let capture = Capture { name: name(self.duty.territory), state: Arc::new(state), locations, part_pieces };
        if !self.planted.has(storage::Defect::NoSpare) {
            self.spare = Some((capture.clone(), SpareWriter::default()));
        }
        self.upload = Some(Box::new(Upload::begin(&self.config.transfer, capture, &mut self.access, ctx)));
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

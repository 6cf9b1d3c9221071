//! Asks the relay how far it has got with each server. One reply serves as a base, and answers for all overdue events.

use super::agenda::{Overdue, Overtaking};
use super::events::Kind;
use super::report::Verdict;
use super::state::{Base, Change};
use super::{Audit, BEHIND_WINDOWS, Question, UNREAD_WINDOWS};
use crate::message::{Host, Hosts, Standing};
use crate::planted::Defect;
use crate::stream::standing::CommitRequest;
use component::Ctx;
use contract::plan::Directory;
use contract::{Duration, limit, mark};

/// The number of servers that are polled at a time.
const POLLS_MAX: usize = 16;
/// The number of servers on a page of the mesh's list.
const HOSTS_PAGE: u32 = 1_000;
/// A server is polled at most this often in a window, and only once while the relay makes no progress with it.
const POLLS_PER_WINDOW: u32 = 5;
/// The numbers beyond another relay's progress that it may have processed. The reference relay has 40 workers for a server.
const OVERTAKING_MAX: u64 = 100;

/// Bases.
impl Audit {
    /// Schedules a poll if the server needs a base. That must not wait for a missing event, or the base would cover it.
    pub(super) fn check_base(&mut self, server: &str, ctx: &mut Ctx<'_, Self>) {
        if !self.config.planted.has(Defect::LateBase) && !self.state.is_unfollowed(server) {
            self.want_base(server, ctx);
        }
    }

    fn want_base(&mut self, server: &str, ctx: &mut Ctx<'_, Self>) {
        if self.state.needs_base(server) && !std::mem::replace(&mut self.agenda.watch(server).wants_base, true) {
            ctx.mark(mark!("audit.base_wanted", server = server.to_owned(), gap = self.state.cursors.gaps));
            self.agenda.poll_at(server, ctx.now());
        }
    }

    /// Checks the bases of the known servers, and asks the mesh for the others.
    pub(super) fn check_bases(&mut self, ctx: &mut Ctx<'_, Self>) {
        for server in self.state.servers.keys().cloned().collect::<Vec<_>>() {
            self.check_base(&server, ctx);
        }
        self.next_listing = ctx.now();
    }

    /// Lists the mesh's servers regularly, so that even the first event of a quiet one finds a base.
    pub(super) fn list_servers(&mut self, ctx: &mut Ctx<'_, Self>) {
        let is_due = self.state.cursors.horizon > 0 && self.next_listing <= ctx.now();
        if is_due && ctx.open::<Hosts>() == 0 {
            self.next_listing = ctx.now() + self.config.window.max(Duration::from_secs(1));
            self.list_from(String::new(), ctx);
        }
    }

    fn list_from(&self, from: String, ctx: &mut Ctx<'_, Self>) {
        ctx.request(Directory::known(self.config.mesh.process()), Hosts { from, count: HOSTS_PAGE }, self.retry(ctx));
    }

    pub(super) fn on_hosts(&mut self, hosts: &[Host], ctx: &mut Ctx<'_, Self>) {
        for host in hosts.iter().filter(|host| host.is_connected) {
            self.check_base(&host.address, ctx);
        }
        if let Some(last) = hosts.last() {
            self.list_from(format!("{}\0", last.address), ctx);
        }
    }

    fn take_base(&mut self, server: &str, base: Base, ctx: &mut Ctx<'_, Self>) {
        if base.seq > 0 {
            let (Base { seq, position }, gap) = (base, self.state.cursors.gaps);
            ctx.mark(mark!("audit.base", server = server.to_owned(), seq = seq, gap = gap, position = position));
            self.apply(Change::Based { server: server.to_owned(), base });
        } else if !self.asks_by_account {
            // Our own relay also says 0 while the server is silent, so it is asked again.
            return;
        } else if !self.state.is_unfollowed(server) {
            self.apply(Change::Unfollowed { server: server.to_owned(), position: base.position });
        }
        self.agenda.watch(server).wants_base = false;
    }
}

/// Progress.
impl Audit {
    pub(super) fn find_overdue(&mut self, ctx: &mut Ctx<'_, Self>) {
        let limit = self.stream.alive.saturating_sub(self.config.window);
        while let Some(first) = self.agenda.fresh.first_entry().filter(|first| *first.get() < limit) {
            let (id, since) = first.remove_entry();
            self.agenda.overdue.insert(id, Overdue { since, ..Overdue::default() });
            self.postpone(id, ctx);
        }
    }

    /// Lets an event wait for a poll of its server, which comes the later, the longer the event has been late.
    pub(super) fn postpone(&mut self, id: u64, ctx: &mut Ctx<'_, Self>) {
        let (Some(open), Some(event)) = (self.state.open.get(&id), self.agenda.overdue.get(&id)) else { return };
        let overdue = self.stream.alive.saturating_sub(event.since + self.config.window);
        let pause = if event.is_late { (overdue / 4).min(BEHIND_WINDOWS * self.config.window) } else { Duration::ZERO };
        self.agenda.watch(&open.event.server).waiting.insert(id);
        self.agenda.poll_at(&open.event.server, ctx.now() + pause);
    }

    pub(super) fn send_polls(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut polls = self.asked.values().filter(|question| matches!(question, Question::Poll { .. })).count();
        while polls < limit!(ctx, POLLS_MAX, 2)
            && let Some(server) = self.agenda.take_poll(ctx.now())
        {
            let watch = self.agenda.watch(&server);
            if watch.wants_base || !watch.waiting.is_empty() {
                watch.is_asked = true;
                polls += 1;
                self.want_base(&server, ctx);
                // The form of the reply to this request shows whether the relay can be asked about single commits.
                let request = CommitRequest::without_commit("", &server, 0).request();
                self.ask(request, Question::Poll { position: self.state.cursors.position }, ctx);
            }
        }
    }

    /// Handles the reply to a poll that was sent at `position`.
    pub(super) fn on_poll(&mut self, server: &str, position: u64, reply: Option<Standing>, ctx: &mut Ctx<'_, Self>) {
        let watch = self.agenda.watch(server);
        watch.is_asked = false;
        let Some(standing) = reply else { return self.agenda.poll_at(server, ctx.now()) };
        self.asks_by_account = CommitRequest::read(standing.status.as_deref()).is_err();
        if self.asks_by_account && ctx.now() < self.stream.stale_until {
            watch.quiet_until = self.stream.stale_until;
            return self.agenda.poll_at(server, ctx.now());
        }
        let waiting = std::mem::take(&mut watch.waiting);
        if watch.wants_base {
            self.take_base(server, Base { seq: standing.server_seq, position }, ctx);
        }
        let (processed, late): (Vec<u64>, Vec<u64>) =
            waiting.into_iter().partition(|id| self.state.open[id].event.seq <= standing.server_seq);
        let polls = if processed.is_empty() && self.asks_by_account { 1 } else { POLLS_PER_WINDOW };
        let watch = self.agenda.watch(server);
        watch.quiet_until = ctx.now() + self.config.window / polls;
        let pause = std::mem::take(&mut watch.base_pause);
        if watch.wants_base {
            watch.base_pause = (pause + self.config.window / polls).min(BEHIND_WINDOWS * self.config.window);
            self.agenda.poll_at(server, ctx.now() + pause);
        }
        for id in processed {
            if let Some(event) = self.agenda.overdue.get_mut(&id) {
                event.overtaking = Overtaking::Unexamined;
            }
            self.agenda.make_ready(server, id);
        }
        for id in late {
            self.note_late(id, &standing, ctx);
        }
    }

    /// The relay has said that it has not processed this event.
    pub(super) fn note_late(&mut self, id: u64, standing: &Standing, ctx: &mut Ctx<'_, Self>) {
        let (Some(open), Some(event)) = (self.state.open.get(&id), self.agenda.overdue.get_mut(&id)) else { return };
        let windows = if standing.server_seq == 0 { UNREAD_WINDOWS } else { BEHIND_WINDOWS };
        event.is_unread = !standing.is_slowed && self.stream.alive > event.since + windows * self.config.window;
        if event.is_unread && matches!(open.event.kind, Kind::Identity { .. }) {
            // An unread event counts against the relay, which a mere hint must not.
            return self.judge(id, Verdict::Unverifiable, ctx);
        }
        let may_be_processed = self.asks_by_account
            && standing.server_seq > 0
            && open.event.seq <= standing.server_seq.saturating_add(OVERTAKING_MAX)
            && self.stream.alive > event.since + BEHIND_WINDOWS / 2 * self.config.window;
        if may_be_processed && !standing.is_slowed && event.overtaking != Overtaking::Examined {
            event.overtaking = Overtaking::Examining;
            return self.agenda.make_ready(&open.event.server, id);
        }
        if !std::mem::replace(&mut event.is_late, true)
            && let Some(commit) = open.event.commit()
        {
            let why = if standing.is_slowed { "the server has reached its limits" } else { "the relay is behind" };
            ctx.mark(mark!("audit.late", commit = commit, why = why));
        }
        self.postpone(id, ctx);
    }
}

//! An actor appends more than fits into a message, on both kinds of log.

use component::{Ctx, Reply, Service};
use contract::codec::BODY_MAX;
use contract::{Halt, mark};
use kit::Rig;
use rls::client::{Client, Config, Event};
use rls::message::Request;
use std::sync::Arc;

const RECORDS: u64 = 20;

/// Appends everything at once, then opens the log again and reads it back.
#[derive(Clone, Debug)]
struct Writer {
    log: Client,
    reopen: Option<Arc<Config>>,
}

impl Service for Writer {
    type Config = Config;
    type Heard = Reply<Request>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut log = Client::open(Arc::clone(config), 1, ctx);
        log.append(vec![0; BODY_MAX], ctx);
        for _ in 0..RECORDS {
            log.append(vec![1; 64 << 10], ctx);
        }
        Ok(Writer { log, reopen: Some(Arc::clone(config)) })
    }

    fn hear(&mut self, answer: Reply<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        for event in self.log.hear(answer, ctx) {
            match event {
                Event::TooLong(record) => ctx.mark(mark!("too_long", bytes = record.len())),
                Event::Record { lsn: RECORDS, .. } => {
                    self.log.close(ctx);
                    match self.reopen.take() {
                        Some(config) => self.log = Client::open(config, 1, ctx),
                        None => ctx.mark(mark!("workload.done", client = 0_u32)),
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        unreachable!("it sets no timer")
    }
}

component::roles! {
    client "writer": "appends large records" { "writer" => Writer }
}

mod single {
    component::roles! {
        system "rls": "the log on one disk, where the client looks for the replicated one" { "log-0" => rls::single::Single }
    }
}

#[test]
fn large_appends_and_reads_are_split_and_an_unsendable_record_is_refused() {
    let replicated = ([consensus::roles(), rls::roles(), roles()].concat(), vec![("rcs", 1), ("bookie", 3)]);
    for (roles, mut counts) in [replicated, ([single::roles(), roles()].concat(), Vec::new())] {
        counts.extend([("rls", 1), ("writer", 1)]);
        let mut run = Rig { roles, counts, choices: Vec::new(), ..crate::cluster::rig() }.quiet(0);
        assert!(run.run(30, true).unwrap(), "{}", run.explain());
        let refused = run.facts.iter().filter(|seen| seen.mark.kind == "too_long");
        assert_eq!(Vec::from_iter(refused.map(|seen| seen.mark.number("bytes"))), [Some(BODY_MAX as u64)]);
        assert!(run.facts.iter().any(|seen| seen.mark.kind == "workload.done"));
    }
}

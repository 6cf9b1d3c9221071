//! A process that remembers on its disk what it was asked, and counts it.

use crate::conformance::broken;
use crate::conformance::talker::{Answer, Ask};
use contract::{Actor, Context, File, Halt, Open, ProcessId, inbox};
use std::collections::BTreeSet;

/// The number of a question and the time when it was stored.
const RECORD: usize = 16;

#[derive(Clone, Debug)]
pub(crate) struct Store {
    halts_at: Option<u64>,
    file: File,
    known: BTreeSet<u64>,
}

inbox! { pub(crate) enum Asked { Ask(Ask) } }

impl Actor for Store {
    /// The question after which it halts, without an answer.
    type Config = Option<u64>;
    type Inbox = Asked;
    type Timer = ();

    fn boot(&halts_at: &Option<u64>, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let now = ctx.now();
        let mut disk = ctx.disk();
        let file = disk.open("known", Open::Create)?;
        disk.sync_dir("")?;
        let bytes = disk.read_all(file)?;
        // A record that was not finished was not acknowledged.
        disk.truncate(file, (bytes.len() / RECORD * RECORD) as u64)?;
        let mut known = BTreeSet::new();
        for record in bytes.as_chunks::<8>().0.as_chunks::<2>().0 {
            let [number, at] = record.map(u64::from_le_bytes);
            known.insert(number);
            if at > now.0 {
                ctx.mark(broken("the node's clock went back", at, now.0));
            }
        }
        Ok(Store { halts_at, file, known })
    }

    fn on_message(&mut self, _: ProcessId, message: Asked, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let Asked::Ask(Ask { number, body, reply_to }) = message;
        if self.known.insert(number) {
            let record = [number.to_le_bytes(), ctx.now().0.to_le_bytes()].concat();
            ctx.disk().append_all(self.file, &record)?;
            ctx.disk().sync(self.file)?;
            if self.halts_at == Some(number) {
                return Err(Halt::new("as the case wants it"));
            }
        }
        ctx.send(reply_to, Answer { number, known: Some(self.known.len() as u64), body });
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        unreachable!("it sets no timer")
    }
}

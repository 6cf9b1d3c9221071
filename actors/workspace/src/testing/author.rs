//! The author: saves the editors' files once, at the start of a run.
//!
//! Unlike an editor it gives up, so it also suits a disk that stays full.

use super::workload::file;
use crate::message::Ask;
use component::{Ctx, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Halt, Value, mark};
use std::sync::Arc;

const RETRY: Retry = Retry {
    first: Duration::from_millis(100),
    longest: Duration::from_secs(1),
    deadline: Some(Duration::from_secs(5)),
};
/// Programs tell requests apart by their ids alone, and no editor's id has this bit.
const ID_BIT: u64 = 1 << 31;

component::config! {
    /// Configuration of an author.
    pub(crate) struct Config {
        index: u32 = index(),
        number: u32 = client(),
        programs: Vec<To<Ask>> = near("workspace", "program"),
        names: u64 = count(2, 1..=16, "files that are saved"),
    }
}

/// One author.
#[derive(Clone, Debug)]
pub(crate) struct Author {
    index: u32,
    /// The number of saves that have not ended.
    open: u64,
}

impl Service for Author {
    type Config = Config;
    type Heard = component::Reply<Ask>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        for (number, program) in (0..config.names).zip(config.programs.iter().cycle()) {
            let id = (u64::from(config.number) << 32) | ID_BIT | number;
            let name = file(number);
            ctx.invoke(Op { id, action: "save", input: Value::from(name.as_str()) });
            ctx.request_with_id(id, *program, Ask::Save { name, text: id.to_string() }, RETRY);
        }
        Ok(Author { index: config.index, open: config.names })
    }

    fn hear(&mut self, reply: component::Reply<Ask>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let outcome = if reply.answer.is_some() { Outcome::Ok } else { Outcome::Unknown };
        ctx.complete(Done { id: reply.id, outcome, output: Value::from(0_u64) });
        self.open -= 1;
        if self.open == 0 {
            ctx.mark(mark!("workload.done", client = self.index));
        }
        Ok(())
    }
}

//! A process that asks others, one question after another, and answers what it is asked.

use crate::conformance::{broken, step};
use contract::calls::{Calls, Retry};
use contract::plan::Directory;
use contract::{Actor, Addr, Context, Duration, Halt, ProcessId, inbox, message};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Ask {
    pub(crate) number: u64,
    #[serde(with = "serde_bytes")]
    pub(crate) body: Vec<u8>,
    pub(crate) reply_to: Addr<Answer>,
}
message!(Ask = "conformance.ask/1");

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) number: u64,
    /// How many questions the other process knows, if it counts them.
    pub(crate) known: Option<u64>,
    #[serde(with = "serde_bytes")]
    pub(crate) body: Vec<u8>,
}
message!(Answer = "conformance.answer/1");

/// Nobody accepts this.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Unknown(u64);
message!(Unknown = "conformance.unknown/1");

/// What a process asks.
#[derive(Clone, Debug, Default)]
pub(crate) struct Questions {
    /// Whom, in turn.
    pub(crate) of: Vec<ProcessId>,
    /// The sizes of the questions, in turn.
    pub(crate) sizes: Vec<usize>,
    pub(crate) count: u64,
    /// Messages that nobody accepts, sent to each of them first.
    pub(crate) unknown: u64,
    /// Questions that are sent to each of them first, without waiting for any answer.
    pub(crate) flood: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Talker {
    questions: Questions,
    /// The question that was asked last, from 1.
    number: u64,
    calls: Calls<u64, Ask>,
}

inbox! { pub(crate) enum Heard { Ask(Ask), Answer(Answer) } }

impl Actor for Talker {
    type Config = Questions;
    type Inbox = Heard;
    type Timer = ();

    fn boot(questions: &Questions, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let millis = Duration::from_millis;
        let calls = Calls::new(Retry { first: millis(50), longest: millis(200), deadline: None });
        let mut talker = Talker { questions: questions.clone(), number: 0, calls };
        for &process in &questions.of {
            for number in 0..questions.unknown {
                ctx.send(Directory::known(process), Unknown(number));
            }
            for _ in 0..questions.flood {
                ctx.send(Directory::known(process), talker.question(0, ctx));
            }
        }
        talker.ask(ctx);
        Ok(talker)
    }

    fn on_message(&mut self, _: ProcessId, message: Heard, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match message {
            Heard::Ask(Ask { number, body, reply_to }) => ctx.send(reply_to, Answer { number, known: None, body }),
            Heard::Answer(answer) => {
                if self.calls.finish(answer.number).is_some() {
                    self.check(&answer, ctx);
                    self.ask(ctx);
                }
            }
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let expired = self.calls.poll(ctx);
        assert!(expired.is_empty(), "there is no deadline");
        self.calls.schedule((), ctx);
        Ok(())
    }
}

impl Talker {
    fn ask(&mut self, ctx: &mut Context<'_, Self>) {
        if self.number < self.questions.count {
            self.number += 1;
            let to = Directory::known(self.questions.of[self.number as usize % self.questions.of.len()]);
            self.calls.begin(self.number, to, self.question(self.number, ctx), ctx);
        }
        self.calls.schedule((), ctx);
    }

    fn question(&self, number: u64, ctx: &Context<'_, Self>) -> Ask {
        Ask { number, body: self.body(number), reply_to: ctx.addr() }
    }

    fn body(&self, number: u64) -> Vec<u8> {
        let size = self.questions.sizes[number as usize % self.questions.sizes.len()];
        // The bytes repeat after 256, and copying them is much faster in an unoptimised build.
        let period: Vec<u8> = (0..size.min(256)).map(|at| (at as u64 * 31 + number) as u8).collect();
        let mut body = period.repeat(size.div_ceil(256));
        body.truncate(size);
        body
    }

    fn check(&self, answer: &Answer, ctx: &mut Context<'_, Self>) {
        if answer.body != self.body(answer.number) {
            ctx.mark(broken("another body came back", answer.number, answer.body.len() as u64));
        }
        if let Some(known) = answer.known.filter(|&known| known != answer.number) {
            ctx.mark(broken("questions were forgotten or counted twice", answer.number, known));
        }
        ctx.mark(step());
    }
}

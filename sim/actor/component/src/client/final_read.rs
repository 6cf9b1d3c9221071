//! The read with which a client ends, for the oracle `delivery`.
//!
//! A client cannot know when a message has reached the end of a pipeline, or whether another fault will come. So it
//! repeats the read until the run ends, and the oracle keeps the run going until a list after the faults is complete.

use super::{Client, Driven, Driver, Tick};
use crate::delivery::Fact;
use crate::requests::{Question, Reply, To};
use crate::service::{Ctx, Service};
use contract::{Duration, Halt, Value};
use std::sync::Arc;

/// A client that ends by asking which messages have taken effect. Run it with [`WithFinalRead`].
pub trait FinalRead: Client {
    /// The request for that list. It has another type than the client's other requests.
    type Read: Question;

    /// The request and its receiver. If several consumers share the work, one for each.
    fn reads(&self) -> Vec<(To<Self::Read>, Self::Read)>;

    /// The messages in a reply, as [`Client::message_of`] names them, and each as often as it has taken effect.
    fn messages_in(answer: <Self::Read as Question>::Answer) -> Vec<Value>;
}

/// The service that runs a client like [`Driver`], and then its [`FinalRead`].
#[derive(Clone, Debug)]
pub struct WithFinalRead<C: FinalRead> {
    driver: Driver<C>,
    /// The messages in the replies so far, while it reads.
    listed: Option<Vec<Value>>,
    /// The time between two reads, which grows.
    pause: Duration,
}

/// A reply to either kind of request. `hears!` cannot declare it, because its two conversions might overlap.
#[derive(Debug)]
pub enum Answer<C: FinalRead> {
    Ordinary(Reply<C::Question>),
    Read(Reply<C::Read>),
}

impl<C: FinalRead> From<Reply<C::Read>> for Answer<C> {
    fn from(reply: Reply<C::Read>) -> Self {
        Answer::Read(reply)
    }
}

crate::hears!(@heard [C: FinalRead] Answer, Ordinary(Reply<C::Question>), Read(Reply<C::Read>));

impl<C: FinalRead> WithFinalRead<C> {
    fn read_if_due(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.driver.is_done || self.listed.is_some() || ctx.timer_is_set(Tick::Read) {
            return;
        }
        let reads = self.driver.client.reads();
        assert!(!reads.is_empty(), "`FinalRead::reads` must name at least one receiver");
        ctx.emit(Fact::Listing {});
        self.listed = Some(Vec::new());
        for (to, read) in reads {
            ctx.request(to, read, self.driver.pace.retry());
        }
    }

    fn take_reply(&mut self, reply: Reply<C::Read>, ctx: &mut Ctx<'_, Self>) {
        self.listed.get_or_insert_default().extend(reply.answer.into_iter().flat_map(C::messages_in));
        if let Some(messages) = self.listed.take_if(|_| ctx.open::<C::Read>() == 0) {
            ctx.emit(Fact::Listed { messages });
            ctx.set_timer(Tick::Read, self.pause);
            self.pause = (2 * self.pause).min(self.driver.pace.retry().longest);
        }
    }
}

impl<C: FinalRead> Service for WithFinalRead<C> {
    type Config = Driven<C::Config>;
    type Heard = Answer<C>;
    type Timer = Tick;
    const IS_CLIENT_DRIVER: bool = true;

    fn boot(config: &Arc<Self::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert_ne!(C::Read::ASKED, C::Question::ASKED, "a final read needs a request type of its own");
        let driver = Driver::boot(config, &mut ctx.lend())?;
        let mut client = WithFinalRead { driver, listed: None, pause: config.pace.retry_first };
        client.read_if_due(ctx);
        Ok(client)
    }

    fn hear(&mut self, answer: Answer<C>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match answer {
            Answer::Ordinary(reply) => self.driver.hear(reply, &mut ctx.lend())?,
            Answer::Read(reply) => self.take_reply(reply, ctx),
        }
        self.read_if_due(ctx);
        Ok(())
    }

    fn wake(&mut self, tick: Tick, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if tick != Tick::Read {
            self.driver.wake(tick, &mut ctx.lend())?;
        }
        self.read_if_due(ctx);
        Ok(())
    }
}

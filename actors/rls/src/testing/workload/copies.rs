//! The simulated `log copies --wait`: ends when any one bookie may be replaced.
//!
//! A workload cannot read the settings of another role, so it assumes the default `write_quorum`, which is the lowest.

use crate::admin::{Lists, Step, Survey};
use crate::message::BookieRequest;
use component::{Ctx, Reply, Service, To};
use consensus::rcs::client::{self, Client, Outcome};
use consensus::rcs::message::{self as rcs, Ask};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of the command.
    pub struct Config {
        members: Vec<To<Ask>> = at("rcs", "member"),
        bookies: Vec<To<BookieRequest>> = at("bookie", "bookie"),
    }
}

component::hears! {
    /// Replies to the command.
    pub enum Heard {
        /// From the routing service.
        List(Reply<Ask>),
        /// From a bookie.
        Bookie(Reply<BookieRequest>),
    }
}

/// One run of the command.
#[derive(Clone, Debug)]
pub struct Copies {
    config: Arc<Config>,
    service: Client,
    lists: Lists,
    survey: Option<Survey>,
}

impl Service for Copies {
    type Config = Config;
    type Heard = Heard;
    /// The end of a pause.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let service = client::Config {
            members: config.members.clone(),
            retry: super::COMMAND_RETRY,
            poll_patience: Duration::ZERO,
        };
        let service = Client::new(Arc::new(service), ctx);
        let mut command = Copies { config: Arc::clone(config), service, lists: Lists::default(), survey: None };
        command.step(ctx);
        Ok(command)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::List(reply) => match self.service.hear(reply, ctx).map(|ended| ended.outcome) {
                Some(Outcome::Answered(rcs::Answer::Range(page))) => {
                    if let Some(next) = self.lists.add(&page).map_err(Halt::new)? {
                        self.service.read(next, ctx);
                    } else {
                        self.survey = Some(Survey::new(&self.lists, self.wanted()));
                        self.step(ctx);
                    }
                }
                Some(_) => ctx.set_timer((), Survey::PAUSE),
                None => {}
            },
            Heard::Bookie(reply) => {
                if let Some(survey) = &mut self.survey {
                    survey.hear(reply.answer.as_ref());
                    self.step(ctx);
                }
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.step(ctx);
        Ok(())
    }
}

impl Copies {
    fn wanted(&self) -> usize {
        Survey::wanted(None, self.config.bookies.len())
    }

    fn step(&mut self, ctx: &mut Ctx<'_, Self>) {
        match self.survey.as_mut().map(Survey::step) {
            None => {
                self.lists = Lists::default();
                self.service.read(Lists::first_page(), ctx);
            }
            Some(Step::Ask { slot, request }) => {
                ctx.request(self.config.bookies[slot as usize], request, Survey::RETRY);
            }
            Some(Step::Pause) => ctx.set_timer((), Survey::PAUSE),
            Some(Step::Done(shortfalls)) if Survey::may_replace_bookie(&shortfalls, self.wanted()) => {
                ctx.mark(mark!("workload.done", client = 0_u32));
            }
            Some(Step::Done(shortfalls)) => {
                let why = shortfalls.first().map_or("there is only one bookie".to_owned(), ToString::to_string);
                ctx.mark(mark!("rls.replacement_waits", why = why));
                self.survey = None;
                ctx.set_timer((), Survey::PAUSE);
            }
        }
    }
}

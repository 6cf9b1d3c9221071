//! Asks each shadow for its verdict, and states whether that is the right one.

use crate::fact::Fact;
use crate::shadow::message::{Appraise, Flaw, word};
use component::{Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::{Duration, Halt, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of an appraiser.
    pub struct Config {
        shadows: Vec<To<Appraise>> = at("shadow", "shadow"),
        retry: Retry = part(),
        ask_every: Duration = millis(1_000, 10..=60_000, "time between two requests, on average"),
        is_slow: bool = flag(false, "the other log is too slow, and must be refused for that"),
        is_contended: bool = flag(false, "writes wait for each other on the other log, which must be refused for that"),
    }
}

/// An appraiser.
#[derive(Clone, Debug)]
pub struct Appraiser {
    config: Arc<Config>,
    /// The shadows whose verdict is known.
    done: usize,
}

impl Service for Appraiser {
    type Config = Config;
    type Heard = Reply<Appraise>;
    /// Time for the next request.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer_about((), config.ask_every);
        Ok(Appraiser { config: Arc::clone(config), done: 0 })
    }

    fn hear(&mut self, Reply { answer, .. }: Reply<Appraise>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        // A fault may silence any log for a while, so that verdict is asked for again.
        let verdict = answer.and_then(|it| Some((it.territory, it.verdict.filter(|it| *it != Err(Flaw::Silent))?)));
        if let Some((territory, verdict)) = verdict {
            let right = match (self.config.is_slow, self.config.is_contended) {
                (true, _) => Err(Flaw::Slow),
                (_, true) => Err(Flaw::Contended),
                _ => Ok(()),
            };
            let [verdict, right] = [verdict, right].map(|verdict| word(verdict).to_owned());
            ctx.emit(Fact::Appraised { territory, verdict, right });
            self.done += 1;
        }
        if self.done < self.config.shadows.len() {
            ctx.set_timer_about((), self.config.ask_every);
        } else {
            ctx.mark(mark!("workload.done", client = 4_000u32));
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.request(self.config.shadows[self.done], Appraise, self.config.retry);
        Ok(())
    }
}

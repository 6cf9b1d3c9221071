//! Adds to a violation what the run knows about its step: who has lost it, or whose restart it waits for.

use super::Judge;
use crate::application_checks::custody::Account;
use contract::Value;

impl Judge {
    /// Lets the lists do without the steps that a store with `durable = false` may have lost.
    pub(crate) fn forgive_losses(&mut self) {
        self.final_checks.forgive(|id, sent| self.custody.forgives(id, sent, &self.logs.handovers));
    }

    /// Names the culprit of a violation that is about a step. `cure` is the role whose restart lets a missing one take
    /// effect. A stored failure that was `known` by a plainer signature keeps that.
    pub(crate) fn explain_violation(&mut self, cure: Option<&'static str>, known: Option<&str>) {
        let Some(violation) = &mut self.violation else { return };
        let Some((_, Value::Text(id))) = violation.subject.as_deref() else { return };
        let (Ok(id), handovers) = (id.parse(), &self.logs.handovers) else { return };
        let is_known = |violation: &oracles::Violation| known == Some(&violation.signature());
        let account = if violation.loss {
            self.custody.account(id, handovers)
        } else {
            self.custody.loss_in_store(id, handovers)
        };
        let mut located = violation.clone();
        if let Some(role) = account.as_ref().and_then(|account| account.role).filter(|_| violation.loss) {
            located.shape += &format!(" in {role}");
        }
        match cure.filter(|_| violation.loss && !is_known(violation) && !is_known(&located)) {
            Some(role) => {
                violation.shape = format!("acknowledged message stuck until {role} restarts");
                let sentence = format!("{id} is stuck, and not lost: it takes effect once {role} is restarted");
                self.account = Some(Account { role: Some(role), sentence, remedy: None });
            }
            None if is_known(violation) => self.account = account,
            None => (*violation, self.account) = (located, account),
        }
    }

    /// What has happened to the step that the violation is about, if its messages tell.
    pub fn fate_of_step(&self) -> Option<&str> {
        Some(&self.account.as_ref()?.sentence)
    }
}

//! A process that stands in for a hosted program, and calls its machine directly.

use contract::cell::{Blueprint, Cell, Stop};
use contract::machine::Notice;
use contract::timer::Alarm;
use contract::{Duration, Halt, Host, Payload, ProcessId, Protocol};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    Boot,
    Timer,
    Notice(Notice),
}

/// Passes each input to a function. It wants every notice but those that all get when the faults end.
#[derive(Clone, Copy)]
pub struct Scripted(pub fn(Input, &mut dyn Host) -> Result<(), Halt>);

pub fn set_timer(host: &mut dyn Host, millis: u64) {
    host.arm(Alarm { slot: 0, generation: 0 }, Duration::from_millis(millis));
}

impl Blueprint for Scripted {
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt> {
        self.0(Input::Boot, host)?;
        Ok(Box::new(*self))
    }
    fn accepts(&self, _: Protocol) -> bool {
        true
    }
}

impl Cell for Scripted {
    fn deliver(&mut self, _: ProcessId, _: Box<dyn Payload>, _: &mut dyn Host) -> Result<(), Stop> {
        Ok(())
    }
    fn deliver_bytes(&mut self, _: ProcessId, _: Protocol, _: &[u8], _: &mut dyn Host) -> Result<(), Stop> {
        Ok(())
    }
    fn fire(&mut self, _: Alarm, host: &mut dyn Host) -> Result<bool, Stop> {
        self.0(Input::Timer, host)?;
        Ok(true)
    }
    fn is_live(&self, _: Alarm) -> bool {
        true
    }
    fn clone_cell(&self) -> Box<dyn Cell> {
        Box::new(*self)
    }
    fn inspect(&self) -> String {
        "Scripted".to_owned()
    }
    fn wants(&self, notice: Notice) -> bool {
        !matches!(notice, Notice::Healed | Notice::Relieved)
    }
    fn notify(&mut self, notice: Notice, host: &mut dyn Host) -> Result<(), Stop> {
        Ok(self.0(Input::Notice(notice), host)?)
    }
}

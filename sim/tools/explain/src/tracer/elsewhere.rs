//! Stubs for platforms on which child processes cannot be traced.

use crate::tracer::{Condition, Edit, Line, Statement};
use std::collections::BTreeSet;
use std::io;
use std::process::Command;
use std::time::Duration;

/// Not supported here.
pub fn serve(_carry_out: &mut dyn FnMut(&str) -> String) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Does nothing here.
pub fn moment(_name: &str) {}

/// Does nothing here.
pub fn limit(_time: Duration) {}

/// Does nothing here.
pub fn copied(_base: usize) {}

/// Not known here.
pub fn processor_time() -> Duration {
    Duration::ZERO
}

/// Never exists here.
pub enum Program {}

/// Never exists here.
pub struct Traced<'p>(&'p Program);

impl Program {
    /// Not supported here.
    pub fn of(_command: &mut Command, _wants: fn(&str) -> bool) -> io::Result<Program> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "this machine is not Linux on x86-64"))
    }

    /// Never called.
    pub fn start(&self, _command: &mut Command) -> io::Result<Traced<'_>> {
        Ok(Traced(self))
    }

    /// Never called.
    pub fn unwanted(&self) -> &[String] {
        match *self {}
    }

    /// Never called.
    pub fn allows(&self, _at: u64, _edit: Edit) -> bool {
        match *self {}
    }

    /// Never called.
    pub fn column(&self, _condition: &Condition) -> Option<u32> {
        match *self {}
    }
}

impl Traced<'_> {
    /// Never called.
    pub fn follow(self, _order: &str, _on_moment: &mut dyn FnMut(&str, Vec<&Line>) -> bool) -> io::Result<()> {
        match *self.0 {}
    }

    /// Never called.
    pub fn conditions(self, _order: &str) -> io::Result<Vec<Condition>> {
        match *self.0 {}
    }

    /// Never called.
    pub fn editable(self, _order: &str, _edits: &[Edit]) -> io::Result<Vec<Condition>> {
        match *self.0 {}
    }

    /// Never called.
    pub fn ask_edited(&mut self, _order: &str, _edited: Option<(&Condition, Edit)>) -> io::Result<String> {
        match *self.0 {}
    }

    /// Never called.
    pub fn statements(self, _order: &str) -> io::Result<Vec<Statement>> {
        match *self.0 {}
    }

    /// Never called.
    pub fn reached(&mut self, _order: &str, _among: &BTreeSet<u64>) -> io::Result<BTreeSet<u64>> {
        match *self.0 {}
    }

    /// Never called.
    pub fn ask(&mut self, _order: &str, _forced: Option<(&Condition, bool)>) -> io::Result<String> {
        match *self.0 {}
    }
}

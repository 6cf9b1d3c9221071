//! Traces an ordinary program line by line, and can force any one of its conditions.
//!
//! A child process carries out orders ([`serve`]) and reports its progress with [`moment`]. The parent reads the program's
//! line numbers ([`Program`]) and changes the child's machine code ([`Traced`]): it sets breakpoints to learn which lines
//! and conditions run, or rewrites a condition so that it always or never holds. The program needs no instrumentation. This works on Linux
//! on x86-64 only, with permission to `ptrace` the child.
//! A child may map its program again, and report that with [`copied`].

#[cfg(all(feature = "lines", target_os = "linux", target_arch = "x86_64"))]
#[path = "linux/mod.rs"]
mod platform;
#[cfg(not(all(feature = "lines", target_os = "linux", target_arch = "x86_64")))]
#[path = "elsewhere.rs"]
mod platform;

pub use platform::{Program, Traced, copied, limit, moment, processor_time, serve};

/// A line of code.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Line {
    /// The file, as it was passed to the compiler.
    pub file: String,
    /// The line.
    pub line: u32,
    /// The function's full name.
    pub function: String,
}

/// An instruction with which a line begins or goes on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// Its address.
    pub at: u64,
    /// Its line, then the lines into which that was inlined.
    pub lines: Vec<Line>,
    /// The last moment before it first ran.
    pub after: String,
}

/// An instruction that depends on a comparison: a conditional jump, move or set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// Its address.
    pub at: u64,
    /// Its line, then the lines into which that was inlined.
    pub lines: Vec<Line>,
    /// The last moment before it first ran.
    pub after: String,
    /// Whether it held then.
    pub held: bool,
}

/// A change of one instruction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Edit {
    /// A condition always or never holds.
    Holds(bool),
    /// A condition is negated. That also turns `min` into `max`.
    Negated,
    /// A comparison treats equal values the other way: `<` becomes `<=`.
    Boundary,
    /// A small constant is larger by one.
    Increased,
    /// A small constant is smaller by one.
    Decreased,
}

//! The parent's view of a program: its lines, and the conditions in them.

mod child;
mod edit;

pub use child::{copied, limit, moment, processor_time, serve};

use crate::tracer::{Condition, Edit, Line, Statement};
use addr2line::Loader;
use child::{Stop, Tracee};
use iced_x86::{ConditionCode, Decoder, DecoderOptions, Instruction};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

/// The instruction `int3`.
const BREAKPOINT: u8 = 0xCC;
/// Files of the standard library whose conditions count for their caller, as in `filter`, `then_some` and `max`.
const GLUE: [&str; 4] = ["/core/src/option.rs", "/core/src/result.rs", "/core/src/bool.rs", "/core/src/cmp.rs"];

/// The lines of a program that are in the wanted files.
pub struct Program {
    /// By the addresses at which they begin.
    lines: BTreeMap<u64, Line>,
    /// The code of those lines, and of glue that follows it.
    ranges: Vec<Range<u64>>,
    /// The machine code from the address `first` on.
    code: Vec<u8>,
    first: u64,
    loader: Mutex<Loader>,
    wants: fn(&str) -> bool,
    unwanted: Vec<String>,
}

/// A child that waits for an order. Dropping this kills it.
pub struct Traced<'p> {
    program: &'p Program,
    child: Tracee,
}

/// An error that this crate raises itself.
fn broken(why: impl std::fmt::Display) -> io::Error {
    io::Error::other(why.to_string())
}

fn is_glue(file: &str) -> bool {
    GLUE.iter().any(|glue| file.ends_with(glue))
}

/// The line at an address and the lines into which it was inlined, innermost first.
fn frames(loader: &Loader, address: u64) -> impl Iterator<Item = Line> {
    let mut frames = loader.find_frames(address).ok();
    std::iter::from_fn(move || frames.as_mut()?.next().ok()?).map(move |frame| {
        // Line tables describe only the functions that have inlined code, which unoptimised ones seldom have.
        let symbol = || Some(addr2line::demangle_auto(loader.find_symbol(address)?.into(), None).into_owned());
        let described = frame.function.and_then(|name| Some(name.demangle().ok()?.into_owned()));
        let function = described.or_else(symbol).unwrap_or_default();
        let (file, line) = frame.location.map_or((None, None), |place| (place.file, place.line));
        Line { file: file.unwrap_or_default().to_owned(), line: line.unwrap_or_default(), function }
    })
}

impl Program {
    /// Reads the program that `command` starts, which must call [`serve`]. Only covers files for which `wants` is true.
    pub fn of(command: &mut Command, wants: fn(&str) -> bool) -> io::Result<Program> {
        let loader = Loader::new(Path::new(command.get_program())).map_err(broken)?;
        let text = loader.get_section_range(b".text").ok_or_else(|| broken("the program has no code"))?;
        let mut lines = BTreeMap::new();
        let mut ranges = Vec::new();
        let mut last_wanted = 0;
        // There are millions of places, in a few thousand files.
        let mut wanted = BTreeMap::new();
        for (address, length, place) in loader.find_location_range(text.begin, text.end).map_err(broken)? {
            let Some(file) = place.file.filter(|_| length > 0) else { continue };
            if *wanted.entry((file.len(), file)).or_insert_with(|| wants(file)) {
                last_wanted = address;
                lines.extend(frames(&loader, address).next().filter(|it| it.line > 0).map(|line| (address, line)));
            } else if !(is_glue(file) && address.wrapping_sub(last_wanted) < 4096) {
                continue;
            }
            ranges.push(address..address + length);
        }
        let first = ranges.iter().map(|range| range.start).min();
        let first = first
            .ok_or_else(|| broken("the program has no line numbers; build it with `debug = \"line-tables-only\"`"))?;
        let end = ranges.iter().fold(first, |end, range| end.max(range.end));
        let mut code = vec![0; usize::try_from(end - first).map_err(broken)?];
        Tracee::start(command, first)?.read(first, &mut code)?;
        wanted.retain(|_, is_wanted| !*is_wanted);
        let unwanted = wanted.into_keys().map(|(_, file)| file.to_owned()).collect();
        Ok(Program { lines, ranges, code, first, loader: Mutex::new(loader), wants, unwanted })
    }

    /// The program's source files that are not traced.
    pub fn unwanted(&self) -> &[String] {
        &self.unwanted
    }

    /// Starts a child. Only the thread that calls this can use it.
    pub fn start(&self, command: &mut Command) -> io::Result<Traced<'_>> {
        Ok(Traced { program: self, child: Tracee::start(command, self.first)? })
    }

    /// The column of a condition in the first of its lines, from 1.
    pub fn column(&self, condition: &Condition) -> Option<u32> {
        let loader = self.loader.lock().ok()?;
        let mut frames = loader.find_frames(condition.at).ok()?;
        let mut places = std::iter::from_fn(|| frames.next().ok()??.location);
        places.find(|place| !place.file.is_some_and(is_glue))?.column
    }

    /// The index of an address in `code`.
    fn place(&self, at: u64) -> usize {
        at.wrapping_sub(self.first) as usize
    }

    fn byte(&self, at: u64) -> io::Result<u8> {
        self.code.get(self.place(at)).copied().ok_or_else(|| broken("the address is outside of the program"))
    }

    /// The code with breakpoints at these addresses.
    fn armed<'a>(&self, addresses: impl Iterator<Item = &'a u64>) -> Vec<u8> {
        let mut armed = self.code.clone();
        for at in addresses {
            armed[self.place(*at)] = BREAKPOINT;
        }
        armed
    }

    /// The instructions from an address on.
    fn instructions(&self, from: u64) -> impl Iterator<Item = Instruction> {
        Decoder::with_ip(64, &self.code[self.place(from)..], from, DecoderOptions::NONE).into_iter()
    }

    fn bytes(&self, instruction: &Instruction) -> &[u8] {
        &self.code[self.place(instruction.ip())..self.place(instruction.next_ip())]
    }

    /// Whether an edit applies to the instruction at an address.
    pub fn allows(&self, at: u64, edit: Edit) -> bool {
        self.instructions(at).next().is_some_and(|it| edit::apply(self.bytes(&it), edit).is_some())
    }

    /// The address of each instruction that one of these edits applies to.
    fn editable(&self, edits: &[Edit]) -> Vec<u64> {
        let all =
            self.ranges.iter().flat_map(|range| self.instructions(range.start).take_while(|it| it.ip() < range.end));
        let is_editable = |it: &Instruction| match edits {
            [Edit::Holds(_)] => it.condition_code() != ConditionCode::None,
            _ => !it.is_invalid() && edits.iter().any(|edit| edit::apply(self.bytes(it), *edit).is_some()),
        };
        all.filter(is_editable).map(|it| it.ip()).collect()
    }
}

/// Whether the condition of an instruction holds with these flags.
fn holds(instruction: &Instruction, flags: u64) -> bool {
    let flag = |bit: u32| flags >> bit & 1 == 1;
    let carry = flag(0);
    let parity = flag(2);
    let zero = flag(6);
    let sign = flag(7);
    let overflow = flag(11);
    let less = sign != overflow;
    // In the processor's order, in which each condition is followed by its negation.
    let code = (instruction.condition_code() as usize).saturating_sub(1);
    [overflow, carry, zero, carry || zero, sign, parity, less, zero || less][code / 2] != (code % 2 == 1)
}

impl Traced<'_> {
    /// Gives an order, and calls `on_moment` at each moment with the lines that ran since the last one, in the order in which
    /// they first ran. Its result says whether to trace the lines up to the next moment.
    pub fn follow(mut self, order: &str, on_moment: &mut dyn FnMut(&str, Vec<&Line>) -> bool) -> io::Result<()> {
        let program = self.program;
        let armed = program.armed(program.lines.keys());
        let mut hit = Vec::new();
        let mut is_armed = false;
        self.child.order(order)?;
        loop {
            match self.child.resume()? {
                Stop::Breakpoint(at) => hit.push(self.pass(at)?),
                Stop::Moment(name) => {
                    let wanted = on_moment(&name, hit.iter().filter_map(|at| program.lines.get(at)).collect());
                    match (is_armed, wanted) {
                        (true, true) => hit.iter().try_for_each(|at| self.child.write(*at, &[BREAKPOINT]))?,
                        (false, true) => self.child.replace(program.first, &armed)?,
                        (true, false) => self.child.replace(program.first, &program.code)?,
                        (false, false) => {}
                    }
                    is_armed = wanted;
                    hit.clear();
                }
                Stop::Answer(_) => return Ok(()),
            }
        }
    }

    /// Gives an order, and returns the conditions that run after its first moment, in the order in which they first do.
    pub fn conditions(self, order: &str) -> io::Result<Vec<Condition>> {
        self.editable(order, &[Edit::Holds(true)])
    }

    /// The same for the instructions that one of these edits applies to. [`Condition::held`] means nothing for a constant.
    pub fn editable(self, order: &str, edits: &[Edit]) -> io::Result<Vec<Condition>> {
        let program = self.program;
        let condition = |(Statement { at, lines, after }, flags)| {
            let held = program.instructions(at).next().is_some_and(|it| holds(&it, flags));
            Condition { at, lines, after, held }
        };
        Ok(self.first_runs(order, &program.armed(program.editable(edits).iter()))?.into_iter().map(condition).collect())
    }

    /// The same for statements.
    pub fn statements(self, order: &str) -> io::Result<Vec<Statement>> {
        let armed = self.program.armed(self.program.lines.keys());
        Ok(self.first_runs(order, &armed)?.into_iter().map(|(statement, _)| statement).collect())
    }

    /// The breakpoints of `armed` that are reached after the first moment, each with the processor's flags.
    fn first_runs(mut self, order: &str, armed: &[u8]) -> io::Result<Vec<(Statement, u64)>> {
        let program = self.program;
        let loader = program.loader.lock().map_err(broken)?;
        let mut found = Vec::new();
        let mut last = None;
        self.child.order(order)?;
        loop {
            match self.child.resume()? {
                Stop::Breakpoint(at) => {
                    let flags = self.child.flags()?;
                    let lines = frames(&loader, self.pass(at)?).skip_while(|line| is_glue(&line.file));
                    let lines = lines.take_while(|line| (program.wants)(&line.file)).collect();
                    found.push((Statement { at, lines, after: last.clone().unwrap_or_default() }, flags));
                }
                Stop::Moment(name) => {
                    if last.replace(name).is_none() {
                        self.child.replace(program.first, armed)?;
                    }
                }
                Stop::Answer(_) => return Ok(found.into_iter().filter(|(it, _)| !it.lines.is_empty()).collect()),
            }
        }
    }

    /// Gives an order, and returns the addresses of those statements `among` the given ones that run.
    ///
    /// # Errors
    /// If the child crashes, or an address is not that of a [`Statement`]. Start another child then.
    pub fn reached(&mut self, order: &str, among: &BTreeSet<u64>) -> io::Result<BTreeSet<u64>> {
        for at in among {
            self.child.write(*at, &[BREAKPOINT])?;
        }
        self.child.order(order)?;
        let mut reached = BTreeSet::new();
        loop {
            match self.child.resume()? {
                Stop::Breakpoint(at) => _ = reached.insert(self.pass(at)?),
                Stop::Moment(_) => {}
                Stop::Answer(_) => break,
            }
        }
        for at in among.difference(&reached) {
            self.child.write(*at, &[self.program.byte(*at)?])?;
        }
        Ok(reached)
    }

    /// Gives an order and returns the answer. Meanwhile, one condition may be forced to hold or not to, which costs the
    /// child no time.
    ///
    /// # Errors
    /// If the child crashes or exceeds its [`limit`], as many do with a forced condition. Start another one then.
    pub fn ask(&mut self, order: &str, forced: Option<(&Condition, bool)>) -> io::Result<String> {
        self.ask_edited(order, forced.map(|(condition, holds)| (condition, Edit::Holds(holds))))
    }

    /// The same with any edit.
    ///
    /// # Errors
    /// Those of [`Traced::ask`].
    pub fn ask_edited(&mut self, order: &str, edited: Option<(&Condition, Edit)>) -> io::Result<String> {
        let program = self.program;
        let original = edited.and_then(|(condition, _)| program.instructions(condition.at).next());
        if let Some((original, (_, edit))) = original.zip(edited) {
            let patch = edit::apply(program.bytes(&original), edit)
                .ok_or_else(|| broken("the edit does not apply to this instruction"))?;
            self.child.write(original.ip(), &patch)?;
        }
        self.child.order(order)?;
        let answer = loop {
            match self.child.resume()? {
                Stop::Breakpoint(_) => return Err(broken("the child ran into the padding between functions")),
                Stop::Moment(_) => {}
                Stop::Answer(answer) => break answer,
            }
        };
        if let Some(original) = original {
            self.child.write(original.ip(), program.bytes(&original))?;
        }
        Ok(answer)
    }

    /// Removes the breakpoint at which the child has stopped, so that the instruction runs. Returns its address.
    fn pass(&mut self, at: u64) -> io::Result<u64> {
        self.child.write(at, &[self.program.byte(at)?])?;
        self.child.step_back()?;
        Ok(at)
    }
}

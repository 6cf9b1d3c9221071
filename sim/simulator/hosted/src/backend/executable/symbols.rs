//! Unwinds the stacks of executables, and finds their lines in DWARF.

#![allow(clippy::disallowed_types, reason = "it reads real files")]

use super::elf::{self, Elf, Format, SPAN_MAX};
use crate::abi::remote::Remote;
use addr2line::Loader;
use addr2line::gimli::{
    BaseAddresses, CfaRule, EhFrame, EhFrameHdr, LittleEndian, RegisterRule, UnwindContext, UnwindSection, X86_64,
};
use scenario::foreign::TAG;
use scenario::places::{self, Place};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// Every file that a stack has led through. They only name lines, so no event of a run depends on them.
static MODULES: Mutex<Vec<Arc<Module>>> = Mutex::new(Vec::new());

thread_local! {
    /// By the numbers of their modules.
    static LOADERS: RefCell<BTreeMap<usize, Option<Loader>>> = RefCell::default();
}

#[derive(Clone, Copy)]
pub(super) struct Frame {
    pub instruction: usize,
    pub stack_pointer: usize,
    pub frame_pointer: usize,
}

/// An executable or a shared library.
pub(super) struct Module {
    number: usize,
    path: PathBuf,
    elf: Elf,
    tables: Option<Tables>,
}

/// The segment with the tables for unwinding.
struct Tables {
    start: usize,
    bytes: Vec<u8>,
}

impl Tables {
    fn read(path: &Path, elf: &Elf) -> Option<Tables> {
        let header = elf.unwind_table?;
        let segment = elf.segments.iter().find(|segment| segment.memory.contains(&header))?;
        let mut bytes = vec![0; segment.file.len()];
        std::fs::File::open(path).ok()?.read_exact_at(&mut bytes, segment.file.start as u64).ok()?;
        Some(Tables { start: segment.memory.start, bytes })
    }

    fn from(&self, address: u64) -> Option<&[u8]> {
        self.bytes.get((address as usize).checked_sub(self.start)?..)
    }
}

impl Module {
    pub fn of(path: &Path) -> Arc<Module> {
        let mut modules = MODULES.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = modules.iter().find(|module| module.path.as_os_str() == path) {
            return Arc::clone(known);
        }
        places::RESOLVE_FOREIGN.get_or_init(|| resolve);
        let elf = if let Ok(Format::Elf(elf)) = elf::read(path) { elf } else { Elf::default() };
        let module =
            Arc::new(Module { number: modules.len(), path: path.to_owned(), tables: Tables::read(path, &elf), elf });
        modules.push(Arc::clone(&module));
        module
    }

    pub fn address_of(&self, offset: usize) -> Option<usize> {
        self.elf.address_of(offset)
    }

    /// What stands for one of its addresses in an `Origin`.
    pub fn position(&self, address: usize) -> usize {
        TAG + self.number * SPAN_MAX + address
    }

    pub fn caller(&self, address: usize, frame: Frame, memory: &Remote) -> Option<Frame> {
        self.caller_by_table(address, frame, memory).or_else(|| {
            // Go has no such tables, but always a frame pointer.
            let frame_pointer = memory.word(frame.frame_pointer).ok()?;
            let instruction = memory.word(frame.frame_pointer + 8).ok()?;
            Some(Frame { instruction, stack_pointer: frame.frame_pointer + 16, frame_pointer })
        })
    }

    fn caller_by_table(&self, address: usize, frame: Frame, memory: &Remote) -> Option<Frame> {
        let tables = self.tables.as_ref()?;
        let header_at = self.elf.unwind_table? as u64;
        let bases = BaseAddresses::default().set_eh_frame_hdr(header_at);
        let header = EhFrameHdr::new(tables.from(header_at)?, LittleEndian).parse(&bases, 8).ok()?;
        let entries_at = header.eh_frame_ptr().direct().ok()?;
        let entries = EhFrame::new(tables.from(entries_at)?, LittleEndian);
        let bases = bases.set_eh_frame(entries_at);
        let mut context = UnwindContext::new();
        let row = header
            .table()?
            .unwind_info_for_address(&entries, &bases, &mut context, address as u64, EhFrame::cie_from_offset)
            .ok()?;
        let stack_pointer = match *row.cfa() {
            CfaRule::RegisterAndOffset { register: X86_64::RSP, offset } => {
                frame.stack_pointer.wrapping_add(offset as usize)
            }
            CfaRule::RegisterAndOffset { register: X86_64::RBP, offset } => {
                frame.frame_pointer.wrapping_add(offset as usize)
            }
            _ => return None,
        };
        let saved = |register| match row.register(register)? {
            RegisterRule::Offset(offset) => memory.word(stack_pointer.wrapping_add(offset as usize)).ok(),
            _ => None,
        };
        let frame_pointer = saved(X86_64::RBP).unwrap_or(frame.frame_pointer);
        Some(Frame { instruction: saved(X86_64::RA).unwrap_or(0), stack_pointer, frame_pointer })
    }
}

/// The lines of a position, innermost first.
fn resolve(position: usize) -> Vec<Place> {
    let number = (position - TAG) / SPAN_MAX;
    let Some(module) = MODULES.lock().unwrap_or_else(PoisonError::into_inner).get(number).cloned() else {
        return Vec::new();
    };
    LOADERS.with_borrow_mut(|loaders| {
        let mut found = Vec::new();
        let loader = loaders.entry(number).or_insert_with(|| Loader::new(&module.path).ok());
        let Some(Ok(mut frames)) = loader.as_ref().map(|it| it.find_frames((position % SPAN_MAX) as u64)) else {
            return found;
        };
        while let Ok(Some(frame)) = frames.next() {
            let function = frame.function.as_ref().and_then(|name| name.demangle().ok()).unwrap_or_default();
            if let Some(addr2line::Location { file: Some(file), line: Some(line), .. }) = frame.location
                && !is_standard_library(file, &function)
            {
                let function = places::plain(function.rsplit('/').next().unwrap_or_default());
                found.push(Place { file: file.to_owned(), line, function });
            }
        }
        found
    })
}

/// `places` knows that of Rust.
fn is_standard_library(file: &str, function: &str) -> bool {
    const OF_GO: [&str; 10] = ["bufio", "crypto", "fmt", "internal", "io", "net", "os", "runtime", "sync", "syscall"];
    let package = function.split_once(['.', '/']).map(|(package, _)| package);
    file.contains("/usr/include/") || package.is_some_and(|package| OF_GO.contains(&package))
}

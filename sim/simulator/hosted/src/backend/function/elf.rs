//! The data needed to load this program again: its segments, its relocations and its thread-local variables.

#![allow(clippy::disallowed_types, reason = "it maps the program's own file")]

use super::Unsupported;
use super::code::Code;
use super::runtime::facts::{SET_DEFAULT, set_scoped};
use super::runtime::imports::{self, Import};
use super::runtime::jumps;
use crate::abi::PAGE;
use crate::backend::region::{self, Content};
use libc::{Elf64_Phdr, Elf64_Sym, c_void, dl_phdr_info};
use std::ffi::CStr;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;

/// The largest program, in memory.
pub const IMAGE_MAX: usize = 1 << 30;
/// Linux sets this bit of `AT_HWCAP2` if a program may change its thread pointer.
const FSGSBASE: u64 = 2;
/// The thread-local variables of libraries that were loaded at the start are within this distance of the thread pointer.
const STATIC_TLS_MAX: usize = 1 << 24;

/// This program. Addresses are offsets from [`Program::base`].
pub struct Program {
    pub base: usize,
    pub file: File,
    pub segments: Vec<Elf64_Phdr>,
    /// Writable only during relocation.
    pub constant: Range<usize>,
    pub code: Code,
    pub absolute: Vec<Fixup>,
    pub in_constants: Vec<Relative>,
    pub in_statics: Vec<Relative>,
    /// The functions of shared libraries that a copy calls, by the number of their jump.
    shared: Vec<usize>,
    /// The addresses of the C library's mathematics, which only computes.
    arithmetic: Range<usize>,
    /// The addresses of the constructors.
    pub constructors: Range<usize>,
    /// The initial values of its own thread-local variables, which need relocation.
    pub tls_image: Range<usize>,
    /// The thread-local variables of a new thread, those of libraries included. They end at the thread pointer.
    pub tls: Vec<u8>,
    /// Where `tls_image` belongs in `tls`.
    pub tls_at: usize,
    /// The names of the functions that are refused, by the number of their stub.
    pub refused: Vec<String>,
}

/// A word that a copy needs set.
pub struct Fixup {
    pub at: usize,
    pub value: usize,
    /// Whether the copy's base is added.
    pub is_relative: bool,
}

/// A [`Fixup`] to which the base is added.
#[repr(C)]
pub struct Relative {
    at: u32,
    value: i32,
}

/// A loaded file: the program or a library.
struct Module {
    base: usize,
    headers: Vec<Elf64_Phdr>,
    tls: usize,
    is_libm: bool,
}

impl Module {
    fn end(&self) -> usize {
        let segments = self.headers.iter().filter(|it| it.p_type == libc::PT_LOAD);
        segments.map(|it| (it.p_vaddr + it.p_memsz) as usize).max().unwrap_or(0)
    }

    fn header(&self, kind: u32) -> Option<&Elf64_Phdr> {
        self.headers.iter().find(|header| header.p_type == kind)
    }
}

pub fn program() -> Result<&'static Program, Unsupported> {
    static PROGRAM: OnceLock<Result<Program, Unsupported>> = OnceLock::new();
    PROGRAM.get_or_init(|| Ok(read()?)).as_ref().map_err(Clone::clone)
}

fn read() -> Result<Program, &'static str> {
    // SAFETY: `getauxval` has no preconditions.
    if unsafe { libc::getauxval(libc::AT_HWCAP2) } & FSGSBASE == 0 {
        return Err(
            "this machine does not let a program set its thread pointer: use Linux 5.11 or later, not emulated",
        );
    }
    let modules = modules();
    let own = &modules[0];
    let segments: Vec<Elf64_Phdr> = own.headers.iter().filter(|it| it.p_type == libc::PT_LOAD).copied().collect();
    let end = own.end();
    let is_ours = (own.base..own.base + end).contains(&(read as *const () as usize));
    if own.base == 0 || own.header(libc::PT_INTERP).is_none() || !is_ours {
        return Err("the program must be linked as Cargo does by default: position-independent, with a shared glibc");
    }
    if end > IMAGE_MAX {
        return Err("the program's code and statics exceed 1 GiB: move large arrays to the heap");
    }
    let file = File::open("/proc/self/exe").map_err(|_| "cannot read /proc/self/exe: mount /proc")?;
    let span = |header: &Elf64_Phdr, len: u64| header.p_vaddr as usize..(header.p_vaddr + len) as usize;
    let constant = own.header(libc::PT_GNU_RELRO).map_or(0..0, |it| span(it, it.p_memsz));
    let tables = Tables::read(own, &file).ok_or("cannot read the program's dynamic section")?;
    let code = read_code(own, &file).ok_or("the program has no table for unwinding: link it with `--eh-frame-hdr`")?;
    let tls = initial_tls(&modules);
    let mut program = Program {
        base: own.base,
        file,
        segments,
        constant: constant.start..constant.end / PAGE * PAGE,
        code,
        absolute: Vec::new(),
        in_constants: Vec::new(),
        in_statics: Vec::new(),
        shared: Vec::new(),
        arithmetic: modules.iter().find(|it| it.is_libm).map_or(0..0, |it| it.base..it.base + it.end()),
        constructors: tables.range(DT_INIT_ARRAY, DT_INIT_ARRAYSZ),
        tls_image: own.header(libc::PT_TLS).map_or(0..0, |it| span(it, it.p_filesz)),
        tls_at: tls.len() - (super::fiber::thread_pointer() - own.tls),
        tls,
        refused: Vec::new(),
    };
    program.relocate(&tables, end)?;
    scenario::program::BASE.get_or_init(|| own.base);
    super::unwind::prepare();
    Ok(program)
}

fn read_code(own: &Module, file: &File) -> Option<Code> {
    let executable = own.headers.iter().filter(|it| it.p_type == libc::PT_LOAD && it.p_flags & libc::PF_X != 0);
    let segment = executable.max_by_key(|it| it.p_filesz)?;
    let before = segment.p_vaddr % PAGE as u64;
    let len = ((before + segment.p_filesz) as usize).next_multiple_of(PAGE);
    let content = Content::File { file, offset: segment.p_offset - before, is_shared: false };
    let at = region::map_anywhere(len, libc::PROT_READ, content).ok()?;
    let table = own.header(libc::PT_GNU_EH_FRAME)?.p_vaddr as usize;
    // SAFETY: the mapping stays, Linux lets nobody write to a running program's file, and the headers give both offsets.
    unsafe {
        let bytes = std::slice::from_raw_parts(at as *const u8, len);
        Code::read(own.base, (segment.p_vaddr - before) as usize, bytes, table)
    }
}

fn modules() -> Vec<Module> {
    unsafe extern "C" fn add(info: *mut dl_phdr_info, _: usize, all: *mut c_void) -> i32 {
        // SAFETY: the loader passes a valid description, and `all` is the vector below.
        unsafe {
            let info = &*info;
            let headers = std::slice::from_raw_parts(info.dlpi_phdr, info.dlpi_phnum.into()).to_vec();
            let is_libm = CStr::from_ptr(info.dlpi_name).to_bytes().ends_with(b"/libm.so.6");
            let module = Module { base: info.dlpi_addr as usize, headers, tls: info.dlpi_tls_data as usize, is_libm };
            (*all.cast::<Vec<Module>>()).push(module);
        }
        0
    }
    let mut all: Vec<Module> = Vec::new();
    // SAFETY: `add` has the required signature, and `all` outlives the call.
    unsafe { libc::dl_iterate_phdr(Some(add), (&raw mut all).cast()) };
    all
}

fn initial_tls(modules: &[Module]) -> Vec<u8> {
    let top = super::fiber::thread_pointer();
    let fixed = || modules.iter().filter(|module| (top - STATIC_TLS_MAX..top).contains(&module.tls));
    let mut bytes = vec![0; fixed().map(|module| top - module.tls).max().unwrap_or(0)];
    for module in fixed() {
        let Some(header) = module.header(libc::PT_TLS) else { continue };
        let image = module.base + header.p_vaddr as usize;
        let len = header.p_filesz as usize;
        let at = bytes.len() - (top - module.tls);
        // SAFETY: the image is part of a loaded segment, and nothing changes it.
        bytes[at..at + len].copy_from_slice(unsafe { std::slice::from_raw_parts(image as *const u8, len) });
    }
    bytes
}

// Tags of the dynamic section, and kinds of relocations, from the System V ABI.
const DT_PLTRELSZ: usize = 2;
const DT_STRTAB: usize = 5;
const DT_SYMTAB: usize = 6;
const DT_RELA: usize = 7;
const DT_RELASZ: usize = 8;
const DT_JMPREL: usize = 23;
const DT_INIT_ARRAY: usize = 25;
const DT_INIT_ARRAYSZ: usize = 27;
const DT_RELRSZ: usize = 35;
const DT_RELR: usize = 36;
const R_NONE: u32 = 0;
const R_64: u32 = 1;
const R_COPY: u32 = 5;
const R_GLOB_DAT: u32 = 6;
const R_JUMP_SLOT: u32 = 7;
const R_RELATIVE: u32 = 8;
const R_DTPMOD64: u32 = 16;
const R_TPOFF64: u32 = 18;
const R_IRELATIVE: u32 = 37;
const STT_OBJECT: u8 = 1;
const STT_FUNC: u8 = 2;

/// The dynamic section, by tag.
struct Tables([usize; DT_RELR + 1]);

impl Tables {
    /// From the file, because the loader relocates some entries in memory.
    fn read(own: &Module, file: &File) -> Option<Tables> {
        let header = own.header(libc::PT_DYNAMIC)?;
        let mut bytes = vec![0; header.p_filesz as usize];
        file.read_exact_at(&mut bytes, header.p_offset).ok()?;
        let mut tables = Tables([0; _]);
        for [tag, value] in bytes.as_chunks().0.as_chunks().0 {
            if let Some(entry) = tables.0.get_mut(usize::from_ne_bytes(*tag)) {
                *entry = usize::from_ne_bytes(*value);
            }
        }
        Some(tables)
    }

    fn range(&self, start: usize, size: usize) -> Range<usize> {
        self.0[start]..self.0[start] + self.0[size]
    }
}

impl Program {
    /// A value of the loaded program.
    fn at<T: Copy>(&self, offset: usize) -> T {
        // SAFETY: callers pass offsets from the program's own tables, which the system's loader has followed too.
        unsafe { ((self.base + offset) as *const T).read_unaligned() }
    }

    fn relocate(&mut self, tables: &Tables, end: usize) -> Result<(), &'static str> {
        let explicit = [tables.range(DT_RELA, DT_RELASZ), tables.range(DT_JMPREL, DT_PLTRELSZ)];
        for entry in explicit.into_iter().flat_map(|table| table.step_by(24)) {
            let [at, info, addend]: [usize; 3] = self.at(entry);
            let symbol = || self.at::<Elf64_Sym>(tables.0[DT_SYMTAB] + (info >> 32) * size_of::<Elf64_Sym>());
            match info as u32 {
                R_NONE => {}
                R_RELATIVE => self.add(Fixup { at, value: addend, is_relative: true }),
                R_64 | R_GLOB_DAT | R_JUMP_SLOT => {
                    let fixup = self.bind(at, &symbol(), tables);
                    self.add(Fixup { value: fixup.value.wrapping_add(addend), ..fixup });
                }
                R_COPY => {
                    for at in (at..at + symbol().st_size as usize).step_by(8) {
                        self.keep(at, end);
                    }
                }
                R_IRELATIVE | R_DTPMOD64..=R_TPOFF64 => self.keep(at, end),
                _ => return Err("the program has a kind of relocation that is not supported: link it with lld"),
            }
        }
        self.relocate_packed(tables.range(DT_RELR, DT_RELRSZ));
        Ok(())
    }

    fn add(&mut self, mut fixup: Fixup) {
        // Crates call each other through relocated pointers.
        if fixup.is_relative
            && fixup.value == SET_DEFAULT as usize - self.base
            && fixup.at != &raw const SET_DEFAULT as usize - self.base
        {
            fixup.value = set_scoped as *const () as usize - self.base;
        }
        let relative = Relative { at: fixup.at as u32, value: fixup.value as i32 };
        match fixup.is_relative {
            true if self.constant.contains(&fixup.at) => self.in_constants.push(relative),
            true => self.in_statics.push(relative),
            false => self.absolute.push(fixup),
        }
    }

    /// Calls a library through a jump in the copy, so that the program never sees its address, which differs between runs.
    fn call_through_jump(&mut self, at: usize, function: usize, name: &str) -> Fixup {
        let number = self.shared.iter().position(|known| *known == function).unwrap_or(self.shared.len());
        let Some(jump) = jumps::jump(number, name) else { return Fixup { at, value: function, is_relative: false } };
        if number == self.shared.len() {
            self.shared.push(function);
            self.add(Fixup { at: jump.target - self.base, value: function, is_relative: false });
        }
        Fixup { at, value: jump.code - self.base, is_relative: true }
    }

    /// Gives a copy the value that the system's loader has found.
    fn keep(&mut self, at: usize, end: usize) {
        let value: usize = self.at(at);
        let is_relative = (self.base..self.base + end).contains(&value);
        self.add(Fixup { at, value: if is_relative { value - self.base } else { value }, is_relative });
    }

    /// An even entry is an address; an odd one is a bitmap of the 63 words that follow.
    fn relocate_packed(&mut self, table: Range<usize>) {
        let mut next = 0;
        let mut all = Vec::new();
        for entry in table.step_by(8).map(|entry| self.at::<usize>(entry)) {
            if entry & 1 == 0 {
                all.push(entry);
                next = entry + 8;
            } else {
                all.extend((1..64).filter(|bit| entry >> bit & 1 == 1).map(|bit| next + (bit - 1) * 8));
                next += 63 * 8;
            }
        }
        // The addend is in the word itself, which the program may have overwritten by now.
        for at in all {
            let holds = |it: &&Elf64_Phdr| (it.p_vaddr..it.p_vaddr + it.p_filesz).contains(&(at as u64));
            let segment = self.segments.iter().find(holds).expect("a relocated word is in the file");
            let mut word = [0; 8];
            let read = self.file.read_exact_at(&mut word, at as u64 - segment.p_vaddr + segment.p_offset);
            read.expect("the program's file is readable");
            self.add(Fixup { at, value: usize::from_ne_bytes(word), is_relative: true });
        }
    }

    /// Decides what a symbol means in a copy.
    fn bind(&mut self, at: usize, symbol: &Elf64_Sym, tables: &Tables) -> Fixup {
        if symbol.st_shndx != 0 {
            return Fixup { at, value: symbol.st_value as usize, is_relative: true };
        }
        // SAFETY: the string table is loaded, and its names end with a zero byte.
        let name = unsafe { CStr::from_ptr((self.base + tables.0[DT_STRTAB] + symbol.st_name as usize) as *const _) };
        // SAFETY: the name ends with a zero byte.
        let real = unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) } as usize;
        let text = name.to_string_lossy();
        let value = match imports::import(&text) {
            Import::Replaced(address) => return Fixup { at, value: address - self.base, is_relative: true },
            Import::Shared => real,
            Import::Refused if real == 0 || symbol.st_info & 0xf == STT_OBJECT || self.arithmetic.contains(&real) => {
                real
            }
            Import::Refused => {
                let known = self.refused.iter().position(|other| *other == text);
                let number = known.unwrap_or(self.refused.len());
                if known.is_none() {
                    self.refused.push(text.into_owned());
                }
                return Fixup { at, value: imports::stub(number) - self.base, is_relative: true };
            }
        };
        if value != 0 && symbol.st_info & 0xf == STT_FUNC {
            return self.call_through_jump(at, value, &text);
        }
        Fixup { at, value, is_relative: false }
    }
}

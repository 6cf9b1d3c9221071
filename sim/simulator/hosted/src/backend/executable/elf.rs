//! Reads the headers of an executable or a script.

#![allow(clippy::disallowed_types, reason = "it reads real files")]

use crate::abi::PAGE;
use object::LittleEndian as LE;
use object::elf::{self, FileHeader64, ProgramHeader64};
use object::read::elf::{FileHeader, ProgramHeader};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// No segment reaches further.
pub const SPAN_MAX: usize = 1 << 40;
/// Linux reads no more of a script's first line.
const FIRST_LINE_MAX: usize = 256;
const DAMAGED: &str = "it is damaged or incomplete: build or install it again";

pub(super) enum Format {
    Elf(Elf),
    /// The interpreter, and its argument if there is one.
    Script(Vec<Vec<u8>>),
}

/// Its addresses are those in the file.
#[derive(Default)]
pub(super) struct Elf {
    pub is_movable: bool,
    pub entry: usize,
    pub headers: usize,
    pub header_count: usize,
    pub segments: Vec<Segment>,
    pub interpreter: Option<Vec<u8>>,
    /// Whether it asks for a stack on which code can run, as the trampolines of nested functions do.
    pub has_executable_stack: bool,
    /// `.eh_frame_hdr`.
    pub unwind_table: Option<usize>,
}

pub(super) struct Segment {
    pub memory: Range<usize>,
    pub file: Range<usize>,
    pub protection: i32,
}

impl Elf {
    /// The address of this byte of the file.
    pub fn address_of(&self, offset: usize) -> Option<usize> {
        let segment = self.segments.iter().find(|segment| segment.file.contains(&offset))?;
        Some(offset - segment.file.start + segment.memory.start)
    }
}

/// An error completes "cannot run this file:".
pub(super) fn read(path: &Path) -> Result<Format, String> {
    let file = std::fs::File::open(path).map_err(|error| error.to_string())?;
    let len = file.metadata().map_err(|error| error.to_string())?.len() as usize;
    let part = |offset: usize, len: usize| {
        let mut bytes = vec![0; len];
        file.read_exact_at(&mut bytes, offset as u64).ok().map(|()| bytes)
    };
    parse(len, &part).map_err(str::to_owned)
}

/// A reader returns the requested number of bytes at an offset.
type Part<'p> = &'p dyn Fn(usize, usize) -> Option<Vec<u8>>;

fn parse(len: usize, part: Part<'_>) -> Result<Format, &'static str> {
    let start = part(0, len.min(FIRST_LINE_MAX)).ok_or(DAMAGED)?;
    match &start[..] {
        [b'#', b'!', rest @ ..] => script(rest),
        [0xef, 0xbb, 0xbf, b'#', b'!', ..] => Err("a byte order mark comes before its `#!`: save it without one"),
        [0x7f, b'E', b'L', b'F', 2, 1, ..] => {
            let header = FileHeader64::<LE>::parse(&start[..]).or(Err(DAMAGED))?;
            if header.e_machine(LE) != elf::EM_X86_64 {
                return Err("it is built for another processor: use a build for x86-64 Linux");
            } else if ![elf::ET_EXEC, elf::ET_DYN].contains(&header.e_type(LE)) {
                return Err("it is an object file or a core dump: name the linked program");
            }
            segments(header, len, part).map(Format::Elf).ok_or(DAMAGED)
        }
        [0x7f, b'E', b'L', b'F', ..] => {
            Err("it is built for a 32-bit or big-endian processor: use a build for x86-64 Linux")
        }
        [b'M', b'Z', ..] => Err("it is built for Windows: use a build for x86-64 Linux"),
        [0xcf, 0xfa, 0xed, 0xfe, ..] => Err("it is built for macOS: use a build for x86-64 Linux"),
        _ => Err("it is no executable of Linux: begin a script with `#!`, or name its interpreter in `path`"),
    }
}

fn script(text: &[u8]) -> Result<Format, &'static str> {
    let line = text.split(|byte| matches!(byte, b'\n' | 0)).next().unwrap_or_default();
    if line.ends_with(b"\r") {
        return Err("its first line ends with a carriage return: save it with Unix line endings");
    } else if line.trim_ascii().is_empty() {
        return Err("its `#!` names no interpreter: write one, such as #!/bin/sh");
    }
    let words = line.trim_ascii().splitn(2, u8::is_ascii_whitespace);
    Ok(Format::Script(words.map(|word| word.trim_ascii().to_vec()).collect()))
}

fn segments(header: &FileHeader64<LE>, len: usize, part: Part<'_>) -> Option<Elf> {
    let range = |start: u64, len: u64| Some(start as usize..start.checked_add(len)? as usize);
    let mut elf = Elf {
        is_movable: header.e_type(LE) == elf::ET_DYN,
        entry: header.e_entry(LE) as usize,
        header_count: header.e_phnum(LE).into(),
        ..Elf::default()
    };
    let table = part(header.e_phoff(LE) as usize, elf.header_count * size_of::<ProgramHeader64<LE>>())?;
    for it in object::pod::slice_from_all_bytes::<ProgramHeader64<LE>>(&table).ok()? {
        let memory = range(it.p_vaddr(LE), it.p_memsz(LE))?;
        let file = range(it.p_offset(LE), it.p_filesz(LE))?;
        match it.p_type(LE) {
            elf::PT_INTERP => {
                elf.interpreter =
                    Some(part(file.start, file.len().min(PAGE))?.split(|byte| *byte == 0).next()?.to_vec());
            }
            elf::PT_GNU_STACK => elf.has_executable_stack = it.p_flags(LE).0 & elf::PF_X.0 != 0,
            elf::PT_GNU_EH_FRAME => elf.unwind_table = Some(memory.start),
            elf::PT_LOAD if !memory.is_empty() => {
                let is_in_file = file.is_empty() || file.end <= len && file.start % PAGE == memory.start % PAGE;
                if !is_in_file || memory.end > SPAN_MAX || file.len() > memory.len() {
                    return None;
                }
                let right = |flag: elf::ProgramFlags, right| if it.p_flags(LE).0 & flag.0 == 0 { 0 } else { right };
                let protection =
                    libc::PROT_READ | right(elf::PF_W, libc::PROT_WRITE) | right(elf::PF_X, libc::PROT_EXEC);
                elf.segments.push(Segment { memory, file, protection });
            }
            _ => {}
        }
    }
    elf.headers = elf.address_of(header.e_phoff(LE) as usize).unwrap_or(0);
    (elf.entry < SPAN_MAX && !elf.segments.is_empty()).then_some(elf)
}

/// Whatever is accepted lies within the file.
pub fn fuzz_executable(bytes: &[u8]) {
    if let Ok(Format::Elf(elf)) = parse(bytes.len(), &|offset, len| Some(bytes.get(offset..)?.get(..len)?.to_vec())) {
        assert!(elf.segments.iter().all(|segment| segment.file.is_empty() || segment.file.end <= bytes.len()));
    }
    assert!(super::patches::in_code(bytes).iter().all(|site| site.offset < bytes.len()));
}

#[cfg(test)]
mod tests {
    use crate::outside::Random;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "it needs a real executable")]
    fn damaged_headers_never_lead_outside_of_the_file() {
        let whole = std::fs::read("/bin/sh").unwrap();
        let mut random = Random(1);
        for _ in 0..2_000 {
            let mut bytes = whole.clone();
            let at = random.below(800);
            bytes[at..=at + random.below(8)].fill([0, 0xff, random.bits() as u8][random.below(3)]);
            bytes.truncate(random.below(4 * whole.len()));
            super::fuzz_executable(&bytes);
        }
    }
}

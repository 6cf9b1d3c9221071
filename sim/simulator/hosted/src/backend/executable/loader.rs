//! `execve`: loads a program and its dynamic linker into a new child, and prepares its stack.

use super::child::{self, VDSO};
use super::context::{Context, to_bytes};
use super::elf::{self, Elf, Format, SPAN_MAX, Segment};
use super::space::{Source, Space};
use crate::abi::{Errno, PAGE, STACK};
use crate::backend::region::{self, WRITABLE};
use crate::linux::call::{Stop, errno};
use crate::linux::encoding;
use crate::linux::mounted::Contents;
use crate::linux::{Arguments, Os};
use crate::setup::Command;
use crate::shortage::{self, NO_MEMORY, Needed};
use std::ffi::CString;
use std::io::Write;
use std::path::PathBuf;

/// Where a program goes that may be anywhere.
const PROGRAM: usize = 0x1000_0000_0000;
const LINKER: usize = PROGRAM + SPAN_MAX;
/// Linux has the same limits on scripts that interpret scripts, and on all arguments and variables together.
const SCRIPTS_MAX: usize = 4;
pub const ARGUMENT_BYTES_MAX: usize = 2 << 20;

/// A program that is about to execute its first instruction.
pub(super) struct Loaded {
    pub space: Space,
    pub context: Context,
    pub command: Command,
    /// The path of the executable before its links were followed.
    pub name: String,
    pub arguments: Arguments,
}

struct Image {
    /// The path is that on the node, and not on this machine.
    path: String,
    /// On this machine.
    source: PathBuf,
    /// Holds a file of the node's disk.
    #[allow(clippy::disallowed_types, reason = "only a real file can be mapped")]
    copy: Option<std::fs::File>,
    format: Format,
}

/// Loads what `command` names. After an error, its path is that of the file that caused it.
pub(super) fn load(os: &mut Os, command: &mut Command) -> Result<Loaded, Stop> {
    for _ in 0..=SCRIPTS_MAX {
        let image = open(os, &command.path)?;
        let words = match &image.format {
            Format::Elf(elf) => return load_elf(os, &image, elf, command),
            Format::Script(words) => words,
        };
        let mut words = words.clone();
        // Python finds its virtualenv by this name.
        if let Some(moved) = os.relocate(&String::from_utf8_lossy(&words[0])) {
            words[0] = moved.into_bytes();
        }
        let script = std::mem::replace(&mut command.path, String::from_utf8_lossy(&words[0]).into_owned());
        let first = words.into_iter().chain([encoding::to_bytes(&script).into_owned()]).flat_map(CString::new);
        command.args.splice(..command.args.len().min(1), first);
    }
    errno(libc::ELOOP)
}

fn open(os: &mut Os, path: &str) -> Result<Image, Stop> {
    let found = os.find_executable(&encoding::to_bytes(path))?;
    let (source, copy) = match found.contents {
        Contents::Mounted(file) => (file.source.clone(), None),
        Contents::Stored(bytes) => {
            let mut copy = region::memory_file();
            copy.write_all(&bytes).or_report_shortage(NO_MEMORY);
            (child::path_of(&copy), Some(copy))
        }
    };
    let Ok(format) = elf::read(&source) else {
        #[allow(clippy::disallowed_types, reason = "the machine may be the reason")]
        let _ = std::fs::File::open(&source).inspect_err(shortage::check);
        return errno(libc::ENOEXEC);
    };
    Ok(Image { path: found.path, source, copy, format })
}

fn load_elf(os: &mut Os, image: &Image, elf: &Elf, command: &mut Command) -> Result<Loaded, Stop> {
    let (mut space, mut context) = Space::new(os.setup.checkpoints(), os.is_in_shared_start());
    let base = map(&mut space, image, elf, PROGRAM)?;
    let mut entry = base + elf.entry;
    let mut linker_base = 0;
    let name = command.path.clone();
    if let Some(path) = &elf.interpreter {
        command.path = String::from_utf8_lossy(path).into_owned();
        let image = open(os, &command.path)?;
        let Format::Elf(linker) = &image.format else { return errno(libc::ELIBBAD) };
        linker_base = map(&mut space, &image, linker, LINKER)?;
        entry = linker_base + linker.entry;
    }
    command.path.clone_from(&image.path);
    let mut stack = FirstStack::default();
    let (users, groups) = (os.process().credentials.users, os.process().credentials.groups);
    let auxiliary = [
        (libc::AT_SYSINFO_EHDR, VDSO),
        (libc::AT_PAGESZ, PAGE),
        (libc::AT_CLKTCK, 100),
        (libc::AT_MINSIGSTKSZ, libc::MINSIGSTKSZ),
        (libc::AT_PHDR, base + elf.headers),
        (libc::AT_PHENT, size_of::<libc::Elf64_Phdr>()),
        (libc::AT_PHNUM, elf.header_count),
        (libc::AT_BASE, linker_base),
        (libc::AT_ENTRY, base + elf.entry),
        (libc::AT_UID, users[0] as usize),
        (libc::AT_EUID, users[1] as usize),
        (libc::AT_GID, groups[0] as usize),
        (libc::AT_EGID, groups[1] as usize),
        (libc::AT_SECURE, 0),
        (libc::AT_RANDOM, stack.push(&os.entropy(16))),
        (libc::AT_PLATFORM, stack.push(b"x86_64\0")),
        (libc::AT_EXECFN, stack.push(format!("{name}\0").as_bytes())),
        (libc::AT_NULL, 0),
    ];
    let texts = command.args.iter().chain(&command.env).map(|text| text.as_bytes_with_nul().len());
    let address = STACK.end - stack.reversed.len() - texts.sum::<usize>();
    let arguments = Arguments { memory: space.link.weak_memory(), address };
    let bytes = stack.finish(command, &auxiliary)?;
    space.map(STACK, if elf.has_executable_stack { WRITABLE | libc::PROT_EXEC } else { WRITABLE }, &Source::Zeros)?;
    space.link.memory.write(STACK.end - bytes.len(), &bytes)?;
    context.begin(entry, STACK.end - bytes.len());
    Ok(Loaded { space, context, command: command.clone(), name, arguments })
}

/// Returns what is added to the file's addresses.
fn map(space: &mut Space, image: &Image, elf: &Elf, place: usize) -> Result<usize, Errno> {
    let base = if elf.is_movable { place } else { 0 };
    for Segment { memory, file, protection } in &elf.segments {
        let start = (base + memory.start) / PAGE * PAGE;
        let filled = base + memory.start + file.len();
        let zeros = if file.is_empty() { start } else { filled.next_multiple_of(PAGE) };
        let end = (base + memory.end).next_multiple_of(PAGE);
        if start < zeros {
            let offset = file.start / PAGE * PAGE;
            space.map(
                start..zeros,
                *protection,
                &Source::Real { path: &image.source, offset, lasts: image.copy.is_none() },
            )?;
        }
        if filled < zeros && memory.len() > file.len() && protection & libc::PROT_WRITE != 0 {
            space.link.memory.write(filled, &vec![0; zeros - filled])?;
        }
        if zeros < end {
            space.map(zeros..end, *protection, &Source::Zeros)?;
        }
    }
    Ok(base)
}

/// What is on the stack when a program starts, from its last byte down.
#[derive(Default)]
struct FirstStack {
    reversed: Vec<u8>,
}

impl FirstStack {
    fn push(&mut self, bytes: &[u8]) -> usize {
        self.reversed.extend(bytes.iter().rev());
        STACK.end - self.reversed.len()
    }

    /// A program that changes its title relies on the texts being in order and adjacent.
    fn push_list(&mut self, texts: &[CString]) -> Vec<usize> {
        let mut addresses = vec![0];
        for text in texts.iter().rev() {
            addresses.push(self.push(text.as_bytes_with_nul()));
        }
        addresses.reverse();
        addresses
    }

    fn finish(mut self, command: &Command, auxiliary: &[(u64, usize)]) -> Result<Vec<u8>, Errno> {
        let env = self.push_list(&command.env);
        let mut words = [vec![command.args.len()], self.push_list(&command.args), env].concat();
        for (kind, value) in auxiliary {
            words.extend([*kind as usize, *value]);
        }
        let table = to_bytes(&words);
        self.reversed.resize((self.reversed.len() + table.len()).next_multiple_of(16) - table.len(), 0);
        self.push(&table);
        self.reversed.reverse();
        if self.reversed.len() > ARGUMENT_BYTES_MAX { Err(Errno(libc::E2BIG)) } else { Ok(self.reversed) }
    }
}

//! This program: how to call it again, for the commands that reports contain, and where its copies are in memory.

use std::path::PathBuf;
use std::sync::OnceLock;

/// The variable that tells a process that it is a traced rerun: it repeats a run for the process that explains it.
pub const TWIN: &str = "STORMPROOF_TWIN";

static CALLED: OnceLock<String> = OnceLock::new();

/// The file of this program, if the command line is its `main`. A test that calls commands cannot be started with one.
pub static FILE: OnceLock<PathBuf> = OnceLock::new();

/// Remembers how this program was called. Only the first call counts: a process has one name.
pub fn is_called(name: &str) {
    let _ = CALLED.set(name.to_owned());
}

/// The command line that runs this program with `arguments`.
pub fn command(arguments: &str) -> String {
    format!("{} {arguments}", CALLED.get().map_or("stormproof", |name| name))
}

/// Whether this process is a traced rerun.
pub fn is_twin() -> bool {
    std::env::var_os(TWIN).is_some()
}

/// The addresses at which hosted processes have their copies of this program.
pub const COPIES: std::ops::Range<u64> = 0x3000_0000_0000..0x5000_0000_0000;
/// Each copy begins at a multiple of this.
pub const COPY_SPACING: u64 = 1 << 32;
/// Where the program itself begins; set before the first copy is made.
pub static BASE: OnceLock<usize> = OnceLock::new();
/// Called with the address of each new copy, before its code runs. A traced rerun sets it, so that its copies are traced too.
pub static ON_COPY: OnceLock<fn(usize)> = OnceLock::new();

/// The address in the program itself of code that may be in a copy.
pub fn original(address: usize) -> usize {
    match BASE.get() {
        Some(base) if COPIES.contains(&(address as u64)) => base + (address as u64 % COPY_SPACING) as usize,
        _ => address,
    }
}

/// Quotes a word for a shell if necessary. `shlex` would quote every token, because of its `=`.
pub fn quoted_for_shell(word: &str) -> String {
    if !word.is_empty() && word.bytes().all(|b| b.is_ascii_alphanumeric() || b":=/._-+".contains(&b)) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

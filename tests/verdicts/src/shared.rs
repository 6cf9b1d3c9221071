//! The files that several cases use. Each C program is built once for each version of its source.

use anyhow::{Context, Result, ensure};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// `explain` needs debug information to name lines.
const FLAGS: [&str; 3] = ["-g", "-w", "-pthread"];

pub struct Shared {
    sources: PathBuf,
    /// Locked while a program is built.
    cache: Mutex<PathBuf>,
}

impl Shared {
    pub fn new(sources: PathBuf, cache: PathBuf) -> Shared {
        Shared { sources, cache: Mutex::new(cache) }
    }

    /// Copies a file into a folder. For `NAME.c`, that is the program `NAME`.
    pub fn install(&self, name: &str, folder: &Path) -> Result<()> {
        let source = self.sources.join(name);
        ensure!(source.is_file(), "there is no file {}", source.display());
        match name.strip_suffix(".c") {
            Some(program) => fs::copy(self.build(&source, program)?, folder.join(program))?,
            None => fs::copy(source, folder.join(name))?,
        };
        Ok(())
    }

    fn build(&self, source: &Path, name: &str) -> Result<PathBuf> {
        let cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        // The debug information holds the path.
        let mut hasher = DefaultHasher::new();
        (source, fs::read(source)?, FLAGS).hash(&mut hasher);
        let program = cache.join(format!("{name}-{:016x}", hasher.finish()));
        if !program.exists() {
            fs::create_dir_all(&*cache)?;
            // Another driver may use the same cache, and must never see half a program.
            let new = program.with_extension(std::process::id().to_string());
            let built = Command::new("cc").args(FLAGS).arg(source).arg("-o").arg(&new).output();
            let built = built.context("cannot start `cc`")?;
            ensure!(built.status.success(), "`cc` has failed\n{}", String::from_utf8_lossy(&built.stderr));
            fs::rename(new, &program)?;
        }
        Ok(program)
    }
}

//! Supplies the bytecode that a virtualenv lacks, so that Python need not compile its packages at every start.
//!
//! The virtualenv's own interpreter compiles a module on this machine when a node first looks for it, and the result stays in
//! memory. It depends only on the interpreter, the path and the source, so no run can tell whether an earlier one has asked.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it starts real processes, and reads real files"
)]

use crate::mounts::HostFile;
use crate::shortage::{self, Needed};
use scenario::Aspect;
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};

const FOLDER: &str = "__pycache__";
/// Python compiles a larger source itself.
const SOURCE_BYTES_MAX: u64 = 16 << 20;
/// A compiler forgets its modules once they take this much memory.
const KEPT_BYTES_MAX: usize = 128 << 20;
const COMPILERS_MAX: usize = 4;
/// The modification time of the sources in a folder without bytecode, in seconds: the start of the year 2000.
const FIXED_TIME: u32 = 946_684_800;
const DIED: &str = "the Python that compiles a virtualenv has ended: see whether the machine has run out of memory";

/// A module's bytecode, which a node sees as a file.
pub(crate) struct Compiled {
    /// The path of the source on the node.
    pub source: String,
    header: [u8; 16],
    code: Arc<[u8]>,
}

impl Compiled {
    pub fn len(&self) -> u64 {
        (self.header.len() + self.code.len()) as u64
    }

    pub fn bytes(&self) -> Vec<u8> {
        [&self.header[..], &self.code].concat()
    }
}

/// The modification time of a mounted source in seconds, if bytecode depends on it.
///
/// Python uses bytecode only if it names the time of its source. Without any on this machine, the real time must not reach
/// the program, because it differs between two checkouts.
pub(crate) fn source_time(file: &HostFile) -> Option<u64> {
    if file.source.extension() != Some("py".as_ref()) {
        return None;
    }
    let folder = file.source.with_file_name(FOLDER);
    Aspect::Entry.note(&folder);
    if folder.exists() {
        Some(file.metadata.mtime().max(0) as u64)
    } else {
        virtualenv_of(&file.source).map(|_| FIXED_TIME.into())
    }
}

/// Whether this missing path of this machine is a folder for the bytecode of a package.
pub(crate) fn is_folder(real: &Path) -> bool {
    real.ends_with(FOLDER) && real.parent().is_some_and(Path::is_dir) && virtualenv_of(real).is_some()
}

/// The path of the source and the tag of the interpreter, if `path` is where Python looks for bytecode.
pub(crate) fn source_of(path: &str) -> Option<(String, &str)> {
    let (folder, name) = path.strip_suffix(".pyc")?.rsplit_once('/')?;
    let (package, (module, tag)) = (folder.strip_suffix("/__pycache__")?, name.rsplit_once('.')?);
    Some((format!("{package}/{module}.py"), tag))
}

/// Compiles the source that a node has at `path`, if it is in a virtualenv whose interpreter has this tag.
pub(crate) fn compile(file: &HostFile, path: String, tag: &str) -> Option<Compiled> {
    static COMPILERS: Mutex<BTreeMap<PathBuf, Option<Compiler>>> = Mutex::new(BTreeMap::new());
    let len = u32::try_from(file.metadata.len()).ok().filter(|len| u64::from(*len) <= SOURCE_BYTES_MAX)?;
    let interpreter = virtualenv_of(&file.source)?.join("bin/python").canonicalize().ok()?;
    let hash = file.hash().inspect_err(shortage::check).ok()?;
    let mut compilers = COMPILERS.lock().unwrap_or_else(PoisonError::into_inner);
    // It stays out of the map while it works, so one that has died is replaced.
    let mut compiler = compilers.remove(&interpreter).unwrap_or_else(|| Compiler::start(&interpreter));
    let code = compiler.as_mut().filter(|it| it.tag == tag.as_bytes()).and_then(|compiler| {
        let code = compiler.code(&file.source, &path, hash)?;
        // PEP 552: the flags are zero for bytecode that names the time and the size of its source.
        let header = [compiler.magic, [0; 4], (source_time(file)? as u32).to_le_bytes(), len.to_le_bytes()];
        Some((header.as_flattened().try_into().ok()?, code))
    });
    if compilers.len() >= COMPILERS_MAX {
        compilers.pop_first();
    }
    compilers.insert(interpreter, compiler);
    code.map(|(header, code)| Compiled { source: path, header, code })
}

/// The virtualenv that has this path in its `lib/pythonX.Y/site-packages`.
fn virtualenv_of(real: &Path) -> Option<&Path> {
    let root = real.ancestors().filter(|folder| folder.ends_with("site-packages")).last()?.ancestors().nth(3)?;
    let marker = root.join("pyvenv.cfg");
    Aspect::Entry.note(&marker);
    marker.is_file().then_some(root)
}

/// A real Python that runs `compile_modules.py`. It ends with its input.
struct Compiler {
    process: Child,
    tag: Vec<u8>,
    magic: [u8; 4],
    /// By the path on the node and the hash of the source. It is empty for a source that does not compile.
    kept: BTreeMap<(String, u64), Arc<[u8]>>,
    kept_bytes: usize,
}

impl Compiler {
    /// Returns `None` if this is no Python that works on this machine.
    fn start(interpreter: &Path) -> Option<Compiler> {
        let mut command = Command::new(interpreter);
        // Without `site`, no code of the virtualenv runs outside the simulator.
        command.args(["-B", "-S", "-c", include_str!("compile_modules.py")]).current_dir("/");
        // In a group of its own it does not get the terminal's Ctrl-C, after which a sweep finishes its runs.
        command.env_clear().env("PYTHONHASHSEED", "0").process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let process = command.spawn().inspect_err(shortage::check).ok()?;
        let mut compiler = Compiler { process, tag: Vec::new(), magic: [0; 4], kept: BTreeMap::new(), kept_bytes: 0 };
        compiler.tag = compiler.receive().ok()?;
        compiler.magic = compiler.receive().ok()?.try_into().ok()?;
        Some(compiler)
    }

    fn code(&mut self, real: &Path, path: &str, hash: u64) -> Option<Arc<[u8]>> {
        let key = (path.to_owned(), hash);
        if !self.kept.contains_key(&key) {
            let source = std::fs::read(real).inspect_err(shortage::check).ok()?;
            let sent = self.send(format!("/{path}").as_bytes()).and_then(|()| self.send(&source));
            let code = sent.and_then(|()| self.receive()).or_report_shortage(DIED);
            if self.kept_bytes >= KEPT_BYTES_MAX {
                (self.kept, self.kept_bytes) = (BTreeMap::new(), 0);
            }
            self.kept_bytes += path.len() + code.len();
            self.kept.insert(key.clone(), code.into());
        }
        self.kept.get(&key).filter(|code| !code.is_empty()).cloned()
    }

    fn send(&mut self, data: &[u8]) -> io::Result<()> {
        let input = self.process.stdin.as_mut().expect("it is piped");
        input.write_all(&(data.len() as u32).to_le_bytes())?;
        input.write_all(data)
    }

    fn receive(&mut self) -> io::Result<Vec<u8>> {
        let output = self.process.stdout.as_mut().expect("it is piped");
        let (mut len, mut data) = ([0; 4], Vec::new());
        output.read_exact(&mut len)?;
        let len = u32::from_le_bytes(len);
        let count = output.take(len.into()).read_to_end(&mut data)?;
        if count == len as usize { Ok(data) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

impl Drop for Compiler {
    fn drop(&mut self) {
        self.process.stdout = None;
        // Waiting closes its input. An error means that it is gone already.
        let _ = self.process.wait();
    }
}

//! A temporary copy of a fixture, with its ports and background processes.

use super::program::{Background, data_folder};
use super::{FIXTURES, files, http, program};
use host::ReservedPort;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tempfile::TempDir;

const LOG: &str = "background.log";

/// What a command printed, or the response to an HTTP request.
#[derive(Default)]
pub struct Reply {
    pub status: i32,
    pub body: String,
    pub stderr: String,
}

pub struct Sandbox {
    /// The fixture's folder in the repository.
    pub original: PathBuf,
    pub folder: PathBuf,
    ports: BTreeMap<String, ReservedPort>,
    background: Vec<Background>,
    /// Whether `cluster up` has started nodes, which are no children of the test.
    has_daemons: bool,
    /// Removed after the processes have been killed.
    _scratch: TempDir,
}

impl Sandbox {
    pub fn copy_of(release: &str, fixture: &str) -> Sandbox {
        Sandbox::new(Path::new(FIXTURES).join(release).join(fixture))
    }

    fn new(original: PathBuf) -> Sandbox {
        let scratch = data_folder("released");
        let mut sandbox = Sandbox {
            original,
            folder: scratch.path().to_owned(),
            ports: BTreeMap::new(),
            background: Vec::new(),
            has_daemons: false,
            _scratch: scratch,
        };
        files::copy(&sandbox.original, &sandbox.folder);
        for file in ["cluster.toml", "variant.toml", "policy.toml"].map(|name| sandbox.folder.join(name)) {
            if let Ok(text) = fs::read_to_string(&file) {
                // The upgrade step for a cluster with simulated servers.
                let engines = "\n[engines]\ndirectory = \"simulated\"\npds = \"simulated\"\n";
                let is_simulated = text.contains("pds-0 =") && std::env::var_os("STORMPROOF_PROGRAM").is_none();
                fs::write(file, sandbox.expand(&text) + if is_simulated { engines } else { "" }).unwrap();
            }
        }
        sandbox
    }

    /// Replaces each `@name@` with a loopback address.
    fn expand(&mut self, text: &str) -> String {
        let parts = text.split('@').enumerate();
        parts.map(|(index, part)| if index % 2 == 0 { part.to_owned() } else { self.address(part) }).collect()
    }

    fn address(&mut self, name: &str) -> String {
        if name == "model" {
            return http::mock_model(self.folder.join("replies")).to_string();
        }
        self.ports.entry(name.to_owned()).or_insert_with(|| ReservedPort::on_loopback().unwrap()).address().to_string()
    }

    pub fn spawn(&mut self, line: &str) {
        let log = File::options().create(true).append(true).open(self.folder.join(LOG)).unwrap();
        let mut command = program(&self.expand(line));
        command.current_dir(&self.folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        self.background.push(Background(command.spawn().unwrap()));
    }

    pub fn background_is_running(&mut self) -> bool {
        self.background.iter_mut().all(|child| child.0.try_wait().unwrap().is_none())
    }

    pub fn background_log(&self) -> String {
        fs::read_to_string(self.folder.join(LOG)).unwrap_or_default()
    }

    pub fn run(&mut self, line: &str) -> std::io::Result<Reply> {
        let line = self.expand(line);
        let read = |file| fs::read_to_string(self.folder.join(file));
        let done = |()| Reply::default();
        self.has_daemons |= line.starts_with("cluster up");
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["reset"] => {
                *self = Sandbox::new(self.original.clone());
                Ok(Reply::default())
            }
            ["ls", folder] => {
                Ok(Reply { body: files::names(&self.folder.join(folder))?.join("\n"), ..Reply::default() })
            }
            ["mv", from, to] => fs::rename(self.folder.join(from), self.folder.join(to)).map(done),
            ["rm", ref paths @ ..] => {
                paths.iter().try_for_each(|path| files::remove(&self.folder.join(path))).map(done)
            }
            ["renew", folder] => files::renew_values(&self.folder.join(folder)).map(done),
            ["cat", file] => Ok(Reply { body: read(file)?, ..Reply::default() }),
            ["GET", address, path] => http::send(address, &format!("GET {path} HTTP/1.0"), ""),
            ["GET", address, path, header] => http::send(address, &format!("GET {path} HTTP/1.0\r\n{header}"), ""),
            ["POST", address, path, file, header] => {
                http::send(address, &format!("POST {path} HTTP/1.0\r\n{header}"), &read(file)?)
            }
            _ => program(&line).current_dir(&self.folder).output().map(|output| Reply {
                status: output.status.code().unwrap_or(-1),
                body: String::from_utf8_lossy(&output.stdout).into_owned(),
                stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
            }),
        }
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        if self.has_daemons {
            let _ = self.run("cluster down --force");
        }
    }
}

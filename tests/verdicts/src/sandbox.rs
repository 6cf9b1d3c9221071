//! The temporary copy of a case, and the shell that runs its commands.

use anyhow::{Context, Result, ensure};
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// Prefixes of variables that would change what the program does, or make it write to the summary of a CI job.
const HIDDEN_VARIABLES: [&str; 3] = ["STORMPROOF_", "GITHUB_", "GIT_"];

pub struct Sandbox {
    /// Holds the case's folder. What the driver needs lies beside that, where no node sees it.
    root: TempDir,
    /// The first token in the latest output that had one.
    token: String,
}

/// How a command has ended.
pub struct Output {
    /// `None` after a signal.
    pub exit: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    pub fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    pub fn token(&self) -> Option<&str> {
        let words = [&self.stdout, &self.stderr].into_iter().flat_map(|text| text.split([' ', '\n', '"']));
        words.into_iter().find(|word| word.starts_with("SP3:"))
    }
}

impl Sandbox {
    pub fn new(case: &Path, program: &Path) -> Result<Sandbox> {
        let sandbox = Sandbox::empty(program)?;
        copy_folder(case, &sandbox.folder())?;
        fs::remove_file(sandbox.folder().join("case.toml"))?;
        Ok(sandbox)
    }

    pub fn empty(program: &Path) -> Result<Sandbox> {
        let sandbox = Sandbox { root: tempfile::tempdir()?, token: String::new() };
        fs::create_dir(sandbox.folder())?;
        fs::create_dir(sandbox.root.path().join("bin"))?;
        std::os::unix::fs::symlink(program, sandbox.root.path().join("bin/stormproof"))?;
        Ok(sandbox)
    }

    pub fn folder(&self) -> PathBuf {
        self.root.path().join("case")
    }

    pub fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.folder().join(path);
        fs::create_dir_all(path.parent().context("a file needs a name")?)?;
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    }

    /// Makes the token in this output the `$TOKEN` of later commands.
    pub fn remember_token(&mut self, output: &Output) {
        if let Some(token) = output.token() {
            token.clone_into(&mut self.token);
        }
    }

    pub fn shell(&self, script: &str, input: &str) -> Result<Output> {
        let beside = |name: &str| self.root.path().join(name);
        let mut path = beside("bin").into_os_string();
        path.push(":");
        path.push(std::env::var_os("PATH").unwrap_or_default());
        let mut shell = Command::new("sh");
        for (name, _) in std::env::vars_os() {
            if HIDDEN_VARIABLES.iter().any(|prefix| name.as_bytes().starts_with(prefix.as_bytes())) {
                shell.env_remove(name);
            }
        }
        // Files, because a pipe would stay open as long as a process that the command has left.
        fs::write(beside("stdin"), input)?;
        let status = (shell.args(["-euc", script]).current_dir(self.folder()))
            .env("PATH", path)
            .env("TOKEN", &self.token)
            .env("XDG_CACHE_HOME", beside("cache"))
            .stdin(Stdio::from(File::open(beside("stdin"))?))
            .stdout(File::create(beside("stdout"))?)
            .stderr(File::create(beside("stderr"))?)
            .status()
            .context("cannot start `sh`")?;
        let read = |name| fs::read(beside(name)).map(String::from_utf8_lossy_owned);
        Ok(Output { exit: status.code(), stdout: read("stdout")?, stderr: read("stderr")? })
    }

    /// Runs a script that must succeed, and returns its standard output.
    pub fn require(&self, script: &str, input: &str) -> Result<String> {
        let output = self.shell(script, input)?;
        ensure!(output.exit == Some(0), "`{}` has failed\n{}", script.trim(), output.text().trim_end());
        Ok(output.stdout)
    }
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &to.join(entry.file_name()))?;
        } else {
            fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    }
    Ok(())
}

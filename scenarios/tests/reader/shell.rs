//! The reader's terminal: its folder, its variables, and the commands that it has left running.

#![allow(clippy::disallowed_types, reason = "a real command writes to a real file")]

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::{env, fs, io};

pub struct Shell {
    pub current: PathBuf,
    /// Holds the programs, and the output of jobs.
    bin: PathBuf,
    variables: BTreeMap<String, OsString>,
    started: usize,
}

/// A command that runs until this is dropped.
pub struct Job {
    child: Child,
    output: PathBuf,
}

impl Shell {
    /// Starts in `folder`, with `programs` on the `PATH` under the given names.
    pub fn new(folder: &Path, programs: &[(&str, &Path)]) -> Shell {
        let bin = folder.join(".bin");
        fs::create_dir_all(&bin).unwrap();
        for (name, program) in programs {
            std::os::unix::fs::symlink(program, bin.join(name)).unwrap();
        }
        let path = [bin.clone().into_os_string(), env::var_os("PATH").unwrap()].join(":".as_ref());
        Shell { current: folder.into(), bin, variables: BTreeMap::from([("PATH".to_owned(), path)]), started: 0 }
    }

    /// Runs a command to its end, and returns all that it printed.
    pub fn run(&mut self, line: &str) -> io::Result<(ExitStatus, String)> {
        let output = self.command(line).output()?;
        // Each line has a shell of its own, so these two would not outlast it.
        let last = line.rsplit("&& ").next().unwrap_or(line).trim();
        if let Some(folder) = last.strip_prefix("cd ") {
            self.current.push(folder);
        } else if let Some((name, value)) = last.strip_prefix("export ").and_then(|it| it.split_once('=')) {
            self.variables.insert(name.to_owned(), value.into());
        }
        Ok((output.status, String::from_utf8_lossy(&output.stdout).into_owned()))
    }

    pub fn start(&mut self, line: &str) -> io::Result<Job> {
        self.started += 1;
        let output = self.bin.join(format!("job-{}.log", self.started));
        let child = self.command(&format!("exec {line}")).stdout(fs::File::create(&output)?).spawn()?;
        Ok(Job { child, output })
    }

    fn command(&self, line: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec 2>&1; {line}")]).current_dir(&self.current).stdin(Stdio::null());
        for variable in ["RUST_BACKTRACE", "RUST_LOG"] {
            shell.env_remove(variable);
        }
        for variable in ["CLUSTER", "SEED", "SEEDS", "TIME", "WORKSPACE"] {
            shell.env_remove(format!("STORMPROOF_{variable}"));
        }
        shell.envs(&self.variables);
        shell
    }
}

impl Job {
    pub fn printed(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.output).unwrap()).into_owned()
    }

    pub fn has_ended(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

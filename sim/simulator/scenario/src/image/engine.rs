//! Takes images from the local Docker or Podman. Neither command that is used here ever pulls.

use super::error::Problem;
use std::fs::File;
use std::io;
use std::process::{Command, Output, Stdio};

const ENGINES: [&str; 2] = ["docker", "podman"];

/// An image that an engine has.
pub(super) struct Local {
    engine: &'static str,
    /// The hash of its configuration or, with Docker's containerd store, of its manifest or index.
    pub id: String,
}

impl Local {
    /// Asks each engine that is installed.
    pub fn find(name: &str) -> Result<Local, Problem> {
        let mut answers = Vec::new();
        for engine in ENGINES {
            match Command::new(engine).args(["image", "inspect", "--format", "{{.Id}}", name]).output() {
                Ok(output) => {
                    let id = String::from_utf8_lossy(&output.stdout).trim().to_owned();
                    if output.status.success() && super::bundle::stated_digest(&id).is_some() {
                        return Ok(Local { engine, id });
                    }
                    answers.push((engine, complaint(&output)));
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => answers.push((engine, error.to_string())),
            }
        }
        Err(Problem::NotLocal(answers))
    }

    /// Writes the image's archive. It goes by the id, because the name may have moved since.
    pub fn save(&self, archive: &File) -> Result<(), Problem> {
        // Docker from a snap may not open files in hidden folders, so the archive is its standard output.
        let save =
            |file| Command::new(self.engine).args(["image", "save", &self.id]).stdout(Stdio::from(file)).output();
        match archive.try_clone().and_then(save) {
            Ok(output) if output.status.success() => Ok(()),
            Ok(output) => Err(Problem::NotSaved(self.engine, complaint(&output))),
            Err(error) => Err(Problem::NotSaved(self.engine, error.to_string())),
        }
    }
}

/// Whether an engine could know this name. None begins like an option or a path.
pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-/:@".contains(c))
}

fn complaint(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let last = text.lines().map(str::trim).rfind(|line| !line.is_empty());
    last.map_or_else(|| output.status.to_string(), |line| line.trim_prefix("Error: ").to_owned())
}

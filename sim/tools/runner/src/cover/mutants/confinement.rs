//! Keeps mutated code away from the user's files: one wrong condition in a clean-up could delete any of them.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use tempfile::TempDir;

/// Lets programs change files only in one folder, and in a temporary one of their own.
pub(super) struct Confinement {
    folder: PathBuf,
    temporary: TempDir,
}

impl Confinement {
    /// Fails if this system cannot confine a program.
    pub fn new(folder: &Path) -> io::Result<Confinement> {
        let temporary = tempfile::Builder::new().prefix("mutants-").tempdir()?;
        let confinement = Confinement { folder: folder.to_owned(), temporary };
        confinement.within(|| Ok(()))?;
        Ok(confinement)
    }

    pub fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        self.within(|| command.env("TMPDIR", self.temporary.path()).spawn())
    }

    /// A restriction holds for good, for one thread and the processes that it starts. So `body` gets a thread of its own.
    fn within<T: Send>(&self, body: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| restrict(&[&self.folder, self.temporary.path()]).and_then(|()| body()));
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

#[cfg(target_os = "linux")]
fn restrict(writable: &[&Path]) -> io::Result<()> {
    use landlock::{
        ABI, AccessFs, CompatLevel, Compatible, Ruleset, RulesetAttr, RulesetCreatedAttr, path_beneath_rules,
    };
    /// Writing to these changes no stored file.
    const DEVICES: [&str; 7] = ["/dev/null", "/dev/zero", "/dev/full", "/dev/tty", "/dev/ptmx", "/dev/pts", "/proc"];
    // Earlier versions cannot forbid truncation.
    let changes = AccessFs::from_write(ABI::V3);
    let restricted = Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(changes)
        .and_then(Ruleset::create)
        .and_then(|rules| rules.add_rules(path_beneath_rules(writable, changes)))
        .and_then(|rules| rules.add_rules(path_beneath_rules(DEVICES, AccessFs::WriteFile | AccessFs::Truncate)))
        .and_then(landlock::RulesetCreated::restrict_self);
    restricted.map(drop).map_err(|why| io::Error::other(format!("it needs the Landlock of Linux 6.2: {why}")))
}

#[cfg(not(target_os = "linux"))]
fn restrict(_: &[&Path]) -> io::Result<()> {
    Err(io::Error::other("it needs Linux"))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_program_changes_files_only_in_its_folders() {
        let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let Ok(confinement) = Confinement::new(own.path()) else { return skip::because("Linux has no Landlock") };
        let precious = other.path().join("precious");
        std::fs::write(&precious, "kept").unwrap();
        std::os::unix::fs::symlink(&precious, own.path().join("link")).unwrap();
        let succeeds = |script: &str| {
            let mut command = Command::new("sh");
            command.args(["-c", &format!("exec 2>/dev/null; {script}")]).arg(&precious).current_dir(own.path());
            confinement.spawn(&mut command).unwrap().wait().unwrap().success()
        };
        assert!(succeeds(r#"mkdir made && cp "$0" made/copy && mv made/copy "$TMPDIR" && rm -r made"#));
        for script in [r#"rm "$0""#, r#"echo lost > "$0""#, r#"mv "$0" here"#, "echo lost >> link"] {
            assert!(!succeeds(script), "{script}");
        }
        assert_eq!(std::fs::read_to_string(&precious).unwrap(), "kept");
        std::fs::remove_file(&precious).expect("the caller keeps its rights");
    }
}

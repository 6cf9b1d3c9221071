//! The project is an ordinary writable folder on each node.

use super::tools::Project;
use runner::Exit;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

const SEQUENCES: usize = 100;
const RUN: &str = "run @/test.toml --seed 0";

fn project(commands: &str) -> Project {
    Project::of(&format!("project = '.'\nlimits.requests = 1\nexpect.oracles = ['convergence']\n{commands}"))
}

/// The tree with which each sequence of `overlay.c` starts.
fn plant(tree: &Path) {
    for folder in ["", "d", "d/d", "d/e", "e"] {
        fs::create_dir(tree.join(folder)).unwrap();
        fs::set_permissions(tree.join(folder), fs::Permissions::from_mode(0o700)).unwrap();
    }
    for (file, mode) in [("a", 0o644), ("b", 0o755), ("d/a", 0o644), ("d/d/a", 0o600)] {
        fs::write(tree.join(file), file).unwrap();
        fs::set_permissions(tree.join(file), fs::Permissions::from_mode(mode)).unwrap();
    }
    for (link, target) in [("l", "d"), ("d/l", "a"), ("x", "n")] {
        symlink(target, tree.join(link)).unwrap();
    }
}

/// The sequences run in `setup`, so the step also sees what is left of them once only the disk remembers.
#[test]
fn random_changes_have_the_same_results_as_on_linux() {
    let project = project(&format!(
        "program.idle.command = 'sleep 99'
        program.client.setup = './overlay change /tmp/outside {SEQUENCES} >/changed'
        program.client.step = './overlay show /tmp/outside {SEQUENCES} >/shown'
        program.client.finally = 'diff -U0 -F ^sequence change /changed >&2 && diff -U0 -F ^sequence show /shown >&2'"
    ));
    let (folder, copy) = (project.0.path(), tempfile::tempdir().unwrap());
    let copy = copy.path().canonicalize().unwrap();
    for tree in (0..SEQUENCES).map(|nth| format!("tree{nth}")) {
        plant(&folder.join(&tree));
        plant(&copy.join(&tree));
    }
    let program = super::build("overlay", &[]);
    fs::copy(&program, folder.join("overlay")).unwrap();
    let natively = |mode: &str, folder: &Path| {
        let mut command = Command::new(&program);
        let output =
            command.arg(mode).arg(copy.join("outside")).arg(SEQUENCES.to_string()).current_dir(folder).output();
        Some(output.unwrap()).filter(|it| it.status.success()).unwrap().stdout
    };
    for mode in ["change", "show"] {
        fs::write(folder.join(mode), natively(mode, &copy)).unwrap();
    }
    let original = natively("show", folder);
    project.expect(Exit::Passed, RUN);
    assert!(natively("show", folder) == original, "the real folder has changed");
}

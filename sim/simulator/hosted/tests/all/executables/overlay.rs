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

#[test]
fn programs_and_libraries_run_after_a_rename() {
    let project = project(
        r#"program.idle.command = 'sleep 99'
        program.client.step = '''
            mv bin tools && chmod +x tools/script && test $(tools/script) = ran &&
            tools/sh -c 'mv tools /tmp/tools && exec /proc/self/exe -c "test -x /tmp/tools/sh"' &&
            LD_PRELOAD=/tmp/tools/library.so /tmp/tools/sh -c 'rm -r /tmp/tools && echo ran' 2>&1 | tr -d '\n' | grep -x ran &&
            test ! -e /tmp/tools && test ! -e bin'''"#,
    );
    let project = project.with("bin/script", "#!/bin/sh\necho ran\n");
    fs::copy("/bin/sh", project.0.path().join("bin/sh")).unwrap();
    fs::copy(super::build("overlay", &["-shared", "-fPIC"]), project.0.path().join("bin/library.so")).unwrap();
    project.expect(Exit::Passed, RUN);
}

/// Each start checks what the crash has left, and then goes on with the changes.
const CRASHING: &str = r#"
check() { "$@" || { echo "not true: $*"; kill -ABRT $$; }; }
one_of() { if test -e $1; then check test ! -e $2; found=$1; else found=$2; fi; }
one_of lib /moved
check test "$(cat $found/deep/kept $found/link)" = keptkept
check test $(stat -c %i $found/deep/kept) = $(cat /inode)
lib=$found
one_of $lib/deep/file renamed
check test $(cat $found) = file
if test -e /synced; then check test ! -e cache/old; fi
check grep -q ^log log
if test -e lib -a ! -e renamed; then mv lib/deep/file renamed; sleep 0.1; mv lib /moved; fi
sleep 0.1; echo more >>log
sleep 0.1; rm -rf cache; mkdir cache; sync .; : >/synced; sync /
exec sleep 999
"#;

#[test]
fn a_crash_keeps_renames_whole_and_synced_removals_removed() {
    for fault in ["process_crash", "power_loss"] {
        for at in [50, 150, 250, 350, 900] {
            let project = project(&format!(
                "swarm.faults = false
                fault = [{{ kind = '{fault}', scope = 'all', at = '{at}ms', lasts = '10ms' }}]
                program.web.setup = 'stat -c %i lib/deep/kept >/inode'
                program.web.command = 'sh crashing'
                program.client.step = 'sleep 3'"
            ));
            let project = project.with("crashing", CRASHING).with("cache/old", "old").with("log", "log\n");
            let project = project.with("lib/deep/kept", "kept").with("lib/deep/file", "file");
            symlink("deep/kept", project.0.path().join("lib/link")).unwrap();
            project.expect(Exit::Passed, &format!("run @/test.toml --seed {at}"));
        }
    }
}

/// Copying `log` to the disk must not sync the removal before it.
#[test]
fn a_power_loss_may_undo_an_unsynced_removal() {
    let project = project(
        "swarm.faults = false
        fault = [{ kind = 'power_loss', scope = 'all', at = '500ms', lasts = '10ms' }]
        program.web.command = '''
            if test -e /started; then test ! -e cache/old || kill -ABRT $$; exec sleep 99; fi
            : >/started; sync /; rm cache/old; echo more >>log; exec sleep 99'''
        program.client.step = 'sleep 2'",
    );
    let project = project.with("cache/old", "old").with("log", "log");
    let said = project.expect(Exit::Panicked, "sweep @/test.toml --seeds 0..16 --jobs 1");
    let token = said.split_whitespace().find(|word| word.contains(":seed=")).expect(&said);
    let story = project.expect(Exit::Panicked, &format!("explain {token} --out @/story.html"));
    assert!(story.contains("not synced: unlink /app/cache/old"), "{story}");
    assert!(!story.contains("create /app") && !story.contains(".stormproof-"), "{story}");
}

//! The users of a role with a root of its own, compared with Linux.

use super::tools::Project;
use runner::Exit;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

#[test]
fn root_gives_up_its_privileges_as_on_linux() {
    let program = super::build("credentials", &["-static"]);
    let project = Project::of(
        "[program.server]\ncommand = 'sleep 1000'\nfinally = 'true'
        [program.job]\nimage = './root'\nonce = true\nworkdir = '/work'\npath = '/credentials'",
    );
    fs::create_dir(project.0.path().join("root")).unwrap();
    fs::copy(&program, project.0.path().join("root/credentials")).unwrap();
    project.expect(Exit::Passed, "run @/test.toml --seed 0");
    if project.0.path().metadata().unwrap().uid() != 0 {
        return skip::optional("only root can check the credentials of an image against Linux");
    }
    let ran = Command::new(project.0.path().join("root/credentials")).current_dir(project.0.path()).output().unwrap();
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
}

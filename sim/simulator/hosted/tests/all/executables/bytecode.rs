//! The bytecode that the simulator supplies for a virtualenv without any.

use super::tools::Project;
use runner::Exit;

const PYTHON: &str = "/usr/bin/python3";
const PACKAGE: &str = ".venv/lib/python3/site-packages/shop";

/// A project with a small package, and a check that runs `script` beside it.
fn project(script: &str) -> Option<Project> {
    if skip::lacks(PYTHON) {
        return None;
    }
    let project = Project::of(&format!(
        "project = '.'\nlimits.watch = '0s'\nprogram.server.command = 'sleep 999'
        program.server.finally = 'cd {PACKAGE} && {PYTHON} -S /app/check.py'"
    ));
    let project = project.with("check.py", &format!("import os, sys\nsys.path.insert(0, '.')\n{script}"));
    let project = project.with(".venv/pyvenv.cfg", "").with(".venv/bin/activate", "");
    std::os::unix::fs::symlink(PYTHON, project.0.path().join(".venv/bin/python")).unwrap();
    Some(project.with(&format!("{PACKAGE}/prices.py"), "tea = 1").with(&format!("{PACKAGE}/broken.py"), "tea ="))
}

#[test]
fn a_package_is_not_compiled_in_a_run_and_the_project_stays_as_it_was() {
    let script = "sys.addaudithook(lambda event, _: event == 'compile' and os._exit(3))
import prices
assert prices.tea == int(open('/app/price').read())";
    let Some(mut project) = project(script) else { return };
    // The second source has the path, the size and the simulated time of the first.
    for price in ["1", "2"] {
        project = project.with("price", price).with(&format!("{PACKAGE}/prices.py"), &format!("tea = {price}"));
        project.expect(Exit::Passed, "sweep @/test.toml --seeds 0..1 --recheck 1");
    }
    assert!(!project.0.path().join(PACKAGE).join("__pycache__").exists());
}

#[test]
fn a_source_that_a_node_has_changed_or_that_is_wrong_is_compiled_there() {
    let script = "with open('prices.py', 'w') as file: file.write('tea = 7')
import prices
assert prices.tea == 7 and sorted(os.listdir()) == ['broken.py', 'prices.py']
try: import broken
except SyntaxError: sys.exit()
sys.exit(1)";
    let Some(project) = project(script) else { return };
    project.expect(Exit::Passed, "run @/test.toml");
}

//! The invariants that programs state themselves. `tests/hosted` tries the real SDKs.

use super::tools::Project;
use runner::Exit;
use serde_json::json;

const SWEEP: &str = "sweep @/test.toml --seeds 0..12 --recheck 0";

/// A client whose variable `coin` is true or false, by the seed.
fn client(script: &str) -> Project {
    let script = format!("coin=$(shuf -n1 -e true false); {script}");
    Project::of(&format!(
        "title = 'assertions'
        nodes.server = 1
        workload = [{{ name = 'client' }}]
        expect.oracles = ['convergence']
        program.server.path = 'true'
        program.client = {{ path = '/bin/sh', args = ['-c', {}] }}",
        json!(script)
    ))
}

fn state(kind: &str, condition: &str, message: &str) -> String {
    format!(
        r#"echo '{{"kind": "{kind}", "condition": '{condition}', "message": "{message}", "file": "a.sh", "line": 3, "stock": -1}}' >/dev/facts;"#
    )
}

#[test]
fn each_false_always_has_a_signature_of_its_own() {
    let script = state("assert.always", "$coin", "rule 1") + &state("assert.always", "false", "rule 2 for 1003");
    client(&script).says(
        Exit::Violated,
        SWEEP,
        &["ALWAYS: rule 1\n", "ALWAYS: rule 2 for #\n", r#"at a.sh:3: {"stock":-1}"#],
    );
    client(&state("assert.always", "true", "rule")).says(Exit::Passed, SWEEP, &["assertions: 12 facts judged"]);
}

#[test]
fn a_sometimes_must_hold_in_some_run() {
    client(&state("assert.sometimes", "$coin", "a retry")).expect(Exit::Passed, SWEEP);
    client(&state("assert.sometimes", "false", "a retry")).says(
        Exit::Vacuous,
        SWEEP,
        &[r#"never held: "a retry" at a.sh:3"#],
    );
}

#[test]
fn a_misspelt_assertion_does_not_pass() {
    for (kind, condition, exit) in [
        ("always", "false", Exit::Panicked),
        ("assert.always", "0", Exit::Panicked),
        ("assert.alway", "false", Exit::Violated),
    ] {
        client(&state(kind, condition, "rule").replace("-1", "1")).expect(exit, "run @/test.toml");
    }
}

#[test]
fn different_errors_of_a_client_have_different_signatures() {
    client("echo the coin of $$ is $coin; exit 1").says(
        Exit::Panicked,
        SWEEP,
        &["#: the coin of is true\n", "#: the coin of is false\n"],
    );
}

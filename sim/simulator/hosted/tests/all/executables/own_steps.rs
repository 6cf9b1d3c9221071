//! Steps on a server's own node, and roles that get no faults.

use super::tools::Project;
use runner::Exit;
use serde_json::Value;
use std::fs;

const ADD: &str = "grep -qs {{step.id}} list || echo {{step.id}} >> list";
const SWEEP: &str = "sweep @/test.toml --seeds 0..3 --stop-after-failures 1 --recheck 0";

fn tool(fault: &str, step: &str, more: &str) -> Project {
    Project::of(&format!(
        "fault = [{{ {fault} }}]
        limits = {{ requests = 6, watch = '1s' }}
        [program.tool]
        step = '{step}'
        finally.received = 'cat list'
        {more}"
    ))
}

pub fn token(said: &str) -> &str {
    said.split_whitespace().find(|word| word.starts_with("SP3:")).unwrap()
}

fn verdict(project: &Project, seed: u64) -> Value {
    let said = project.expect(Exit::Passed, &format!("run @/test.toml --seed {seed} --json"));
    serde_json::from_str(said.lines().next().unwrap()).unwrap()
}

#[test]
fn a_step_that_a_crash_cuts_off_is_retried_with_its_id_and_acknowledged_once() {
    let step =
        format!("{ADD}; echo {{{{step.key}}}} >> keys.{{{{step.id}}}}; test $(uniq keys.{{{{step.id}}}} | wc -l) = 1");
    for server in ["", "command = 'sleep infinity'", "command = 'sleep 0.3'"] {
        let project = tool("kind = 'process_crash', points = true", &step, &format!("draws.key = 1000\n{server}"));
        let verdict = verdict(&project, 0);
        let count = |oracle: &str, key: &str| verdict["tested"][oracle][key].as_u64().unwrap();
        assert_eq!([count("delivery", "promised"), count("convergence", "tested")], [6, 6], "{server}");
        assert!(count("convergence", "promised") > 6, "{server}");
    }
}

#[test]
fn a_tool_is_caught_if_it_repeats_its_work_or_does_not_sync() {
    let repeats = tool("kind = 'process_crash'", "echo {{step.id}} >> list", "");
    let found = repeats.expect(Exit::Violated, SWEEP);
    repeats.expect(Exit::Passed, &format!("shrink {} --effort 0 --jobs 1 --out @/small.toml", token(&found)));
    repeats.says(Exit::Violated, "replay @/small.toml", &["message delivered twice", "it still fails the same way"]);
    let careless = tool("kind = 'power_loss'", ADD, "setup = 'touch list'");
    careless.says(Exit::Violated, SWEEP, &["acknowledged message lost"]);
}

#[test]
fn a_client_cannot_have_both_a_program_and_a_step() {
    let project =
        tool("kind = 'pause'", ADD, "command = 'true'\n[[workload]]\nname = 'tool'\n[program.db]\ncommand = 'true'");
    project.says(Exit::Usage, "check @/test.toml", &["`step` cannot run beside the program of a client"]);
}

#[test]
fn a_spared_role_gets_no_fault_in_drawn_runs_or_in_shrunk_files() {
    let text = |fault: &str, line: &str| {
        format!(
            "fault = [{{ kind = 'process_crash'{fault} }}, {{ kind = 'power_loss' }}]
            limits = {{ requests = 4, watch = '1s' }}
            program.web.command = 'sleep infinity'
            program.client.step = 'sleep 0.2'
            [program.db]
            command = 'echo >> starts; sync starts .; sleep infinity'
            finally = 'test $(wc -l < starts) = 1'
            {line}"
        )
    };
    let project = Project::of(&text("", ""));
    let found = project.expect(Exit::Violated, "sweep @/test.toml --seeds 3..16 --stop-after-failures 1 --recheck 0");
    let token = token(&found);
    project.expect(Exit::Passed, &format!("shrink {token} --effort 0 --jobs 1 --out @/small.toml"));
    let rewrite = |text: String| fs::write(project.0.path().join("test.toml"), text).unwrap();
    rewrite(text("", "faults = false"));
    project.says(Exit::Passed, "replay @/small.toml", &["for db-0"]);
    for seed in [0, 3, 7] {
        verdict(&project, seed);
    }
    rewrite(text(", target = 'db'", "faults = false"));
    project.says(Exit::Usage, "check @/test.toml", &["the role `db` gets no faults"]);
    tool("kind = 'pause'", ADD, "faults = false").says(Exit::Usage, "check @/test.toml", &["no server gets faults"]);
}

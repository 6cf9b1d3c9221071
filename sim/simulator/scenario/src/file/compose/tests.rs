//! Translations of what Compose 5.5 prints.

use super::config::Project;
use super::{Stack, StandIns, fuzz_project};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};
use std::path::Path;

fn stack_of(project: &Value) -> Stack {
    let project = Project::parse(&project.to_string()).unwrap();
    Stack::of(project, Vec::new(), Path::new("/absent/shop"), &StandIns::default())
}

/// The keys of a role, without those that are false or empty.
fn role(stack: &Stack, name: &str) -> Value {
    let mut keys = serde_json::to_value(&stack.programs[name]).unwrap();
    keys.as_object_mut().unwrap().retain(|_, value| *value != json!(false) && *value != json!(""));
    keys
}

fn shop() -> Value {
    let check = json!({ "test": ["CMD", "test", "a b"] });
    json!({ "name": "shop", "services": {
        "web.1": {
            "build": { "context": "/absent/shop" }, "entrypoint": [], "command": ["sh", "-c", "echo $$HOME {{node.name}}"],
            "user": "70:70", "working_dir": "/srv", "stop_signal": "SIGINT", "stop_grace_period": "1m30s",
            "deploy": { "replicas": 2, "restart_policy": { "condition": "on-failure", "max_attempts": 3 } },
            "environment": { "a.b": "$$1", "UNSET": null }, "links": ["db:database"], "extra_hosts": ["h=host-gateway"],
            "healthcheck": check, "logging": {}, "tty": false, "ulimits": { "nofile": { "soft": 4096, "hard": 8192 } },
            "depends_on": {
                "job": { "condition": "service_completed_successfully" }, "web-1": { "condition": "service_started" },
                "absent": { "required": false },
            },
        },
        "web-1": {
            "image": "localhost:5000/web", "entrypoint": ["tini", "--"], "command": ["web"], "restart": "unless-stopped",
            "init": true, "read_only": true, "depends_on": { "db": { "condition": "service_healthy" } },
        },
        "job": { "image": "job@sha256:00", "entrypoint": null, "command": [] },
        "db": {
            "image": "postgres", "container_name": "shop_db", "hostname": "main", "healthcheck": check,
            "networks": { "a": null, "b": { "aliases": ["pg"] } },
        },
        "off": { "image": "x", "scale": 0 },
    } })
}

#[test]
fn a_service_keeps_its_program_its_names_and_its_place_in_the_order() {
    let stack = stack_of(&shop());
    assert_eq!(Vec::from_iter(stack.programs.keys()), ["db", "job", "web-1", "web-1_2"]);
    let web = json!({
        "image": "shop-web.1:latest", "path": "sh", "args": ["-c", "echo $HOME {{braces}}node.name}}"], "user": "70:70",
        "workdir": "/srv", "stop_signal": "SIGINT", "stop_grace": "90000ms", "restart": "on-failure:3", "open_files": 4096,
        "depends_on": ["job"], "starts_after": ["web-1"], "aliases": ["web.1"], "env": { "a.b": "$1" },
    });
    assert_eq!(role(&stack, "web-1_2"), web);
    let other = json!({
        "image": "localhost:5000/web:latest", "path": "tini", "args": ["--", "web"], "restart": "always", "init": true,
        "read_only": true, "depends_on": ["db"], "aliases": ["shop-web-1-1"],
    });
    assert_eq!(role(&stack, "web-1"), other);
    assert_eq!(role(&stack, "job"), json!({ "image": "job@sha256:00", "once": true, "aliases": ["shop-job-1"] }));
    let db = json!({
        "image": "postgres:latest", "health": "test 'a b'", "restart": "no", "hostname": "main",
        "aliases": ["database", "pg", "shop_db"],
    });
    assert_eq!(role(&stack, "db"), db);
    assert_eq!(stack.warnings, ["`web.1` runs without its `extra_hosts`"]);
}

#[test]
fn a_command_runs_through_the_entry_point_before_all_that_its_service_does_not_need() {
    let mut stack = stack_of(&shop());
    assert_eq!(stack.add_command("web-1", "migrate 'a b'").unwrap(), "web-1-run");
    let command = json!({
        "image": "localhost:5000/web:latest", "path": "tini", "args": ["--", "migrate", "a b"], "once": true, "init": true,
        "read_only": true, "depends_on": ["db"],
    });
    assert_eq!(role(&stack, "web-1-run"), command);
    assert_eq!(role(&stack, "web-1")["depends_on"], json!(["db", "web-1-run"]));
    assert_eq!(role(&stack, "db")["depends_on"], Value::Null);
}

#[test]
fn mounts_keep_their_kinds_and_none_shows_the_host() {
    let bind = |source: &str, target: &str| json!({ "type": "bind", "source": source, "target": target });
    let stack = stack_of(&json!({
        "name": "shop",
        "services": { "web": {
            "image": "a", "tmpfs": ["/run:size=1m"], "configs": [{ "source": "key" }, { "source": "ini" }],
            "secrets": [{ "source": "token" }],
            "volumes": [
                bind("/absent/shop/web", "/app"), { "type": "volume", "target": "/app/node_modules" },
                { "type": "volume", "source": "uploads", "target": "/uploads", "read_only": true, "volume": { "nocopy": true } },
                { "type": "tmpfs", "target": "/spool" },
                bind("/absent/docker.sock", "/run/docker.sock"), bind("/etc/localtime", "/etc/localtime"),
            ],
        } },
        "volumes": { "uploads": { "external": true } },
        "configs": { "key": { "file": "/absent/shop/key.txt" }, "ini": { "content": "a = $$1" } },
        "secrets": { "token": { "file": "/absent/shop/token.txt" } },
    }));
    let web = role(&stack, "web");
    assert_eq!(
        web["volumes"],
        json!(["./web:/app", "/app/node_modules", "uploads:/uploads:ro,nocopy", "./key.txt:/key:ro"])
    );
    assert_eq!([&web["tmpfs"], &web["files"]], [&json!(["/run", "/spool"]), &json!({ "/ini": "a = $1" })]);
    let warnings = stack.warnings.join("\n");
    for phrase in
        ["`uploads` is external", "`web` does not get /absent/docker.sock,", "token.txt may hold real secrets"]
    {
        assert!(warnings.contains(phrase), "{warnings}");
    }
}

#[test]
fn any_text_reaches_its_service_unchanged() {
    const PIECES: [&str; 11] = ["{{", "}}", "{", "node.name", "secret.A", "braces", "$", "'", "\"", "é", "\n"];
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for _ in 0..300 {
        let text = String::from_iter((0..rng.next_u32() % 12).map(|_| PIECES[rng.next_u32() as usize % PIECES.len()]));
        let printed = text.replace('$', "$$");
        let service = json!({ "image": "a", "command": ["a", printed], "environment": { "A": printed } });
        let keys = role(&stack_of(&json!({ "services": { "a": service } })), "a");
        let node = crate::template::Node::new("a", 0, [0; 4].into());
        for written in [&keys["args"][1], &keys["env"]["A"]] {
            assert_eq!(crate::template::fill(written.as_str().unwrap(), &node, &[]).unwrap(), text);
        }
    }
}

#[test]
fn a_damaged_project_never_panics() {
    let (whole, mut rng) = (shop().to_string().into_bytes(), ChaCha8Rng::seed_from_u64(1));
    let mut translated = 0;
    for _ in 0..2_000 {
        let mut place = || rng.next_u32() as usize % whole.len();
        let mut bytes = whole.clone();
        bytes[place()] = whole[place()];
        translated += usize::from(fuzz_project(&bytes));
    }
    assert!(translated > 200, "only {translated} were still projects");
}

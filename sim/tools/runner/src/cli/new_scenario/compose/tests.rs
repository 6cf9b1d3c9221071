//! Translations of what Compose 5.5 prints.

use super::{Draft, Project, Secrets, Stack};
use serde_json::{Value, json};
use std::fs;

struct Made {
    folder: tempfile::TempDir,
    text: String,
    file: toml::Table,
    notes: String,
}

impl Made {
    /// `@` stands for the project's folder, which has these files. Words that begin with `Env` are not in the Compose file.
    fn of(project: &Value, files: &[&str]) -> Made {
        let folder = tempfile::tempdir().unwrap();
        for path in files.iter().map(|name| folder.path().join(name)) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        }
        let json = project.to_string();
        let source = json.replace("Env", "X").replace("\\n", "\n");
        let project = Project::parse(&json.replace("\"@", &format!("\"{}", folder.path().display()))).ok().unwrap();
        let mut draft = Draft { secrets: Secrets::new(folder.path(), &source).ok().unwrap(), ..Draft::default() };
        Stack::new(&project, folder.path(), &source).translate(&mut draft);
        assert!(draft.secrets.write(folder.path()).is_ok());
        let text = draft.text(0);
        Made { folder, file: text.parse().unwrap(), text, notes: draft.notes.join("\n") }
    }

    fn role(&self, name: &str) -> Value {
        serde_json::to_value(&self.file["program"][name]).unwrap()
    }

    /// A text as a node gets it.
    fn filled(&self, text: &Value) -> String {
        let values = scenario::file::secrets::load(&self.folder.path().join(".stormproof/secrets")).unwrap_or_default();
        let node = scenario::template::Node::new("a", 0, [0; 4].into());
        let text = scenario::template::fill_secrets(text.as_str().unwrap(), &values).unwrap();
        scenario::template::fill(&text, &node, &[]).unwrap()
    }
}

#[test]
fn a_service_keeps_its_program_its_names_and_its_place_in_the_order() {
    let made = Made::of(
        &json!({ "name": "shop", "services": {
            "web.1": {
                "build": { "context": "@" }, "entrypoint": [], "command": ["sh", "-c", "echo $$HOME {{node.name}}"],
                "user": "70:70", "working_dir": "/srv", "stop_signal": "SIGINT", "deploy": { "replicas": 2 },
                "environment": { "a.b": "$$1", "UNSET": null }, "links": ["db:database"], "extra_hosts": ["h=host-gateway"],
                "healthcheck": { "test": ["CMD", "test", "a b"] }, "logging": {},
                "depends_on": { "job": { "condition": "service_completed_successfully" }, "absent": { "required": false } },
            },
            "web-1": { "image": "localhost:5000/web", "entrypoint": ["tini", "--"], "command": ["web"] },
            "job": { "image": "job@sha256:00", "entrypoint": null, "command": [], "depends_on": { "db": {} } },
            "db": { "image": "postgres", "container_name": "shop_db", "hostname": "db", "networks": { "a": null, "b": { "aliases": ["pg"] } } },
            "db-init": { "image": "postgres", "command": ["psql"] },
            "off": { "image": "x", "scale": 0 },
        } }),
        &[],
    );
    let web = json!({
        "image": "shop-web.1:latest", "path": "sh", "args": ["-c", "echo $HOME {{braces}}node.name}}"], "user": "70:70",
        "workdir": "/srv", "stop_signal": "SIGINT", "health": "test 'a b'", "depends_on": ["job"], "aliases": ["web.1"],
        "env": { "a.b": "$1" },
    });
    assert_eq!(made.role("web-1_2"), web);
    assert_eq!(made.file["nodes"].to_string(), "{ web-1_2 = 2 }");
    assert_eq!(
        made.role("web-1"),
        json!({ "image": "localhost:5000/web:latest", "path": "tini", "args": ["--", "web"] })
    );
    assert_eq!(made.role("job"), json!({ "image": "job@sha256:00", "once": true, "depends_on": ["db"] }));
    let db = json!({ "image": "postgres:latest", "health": "pg_isready -h 127.0.0.1", "aliases": ["database", "pg", "shop_db"] });
    assert_eq!(made.role("db"), db);
    assert_eq!(made.role("db-init")["once"], true);
    assert!(made.file["program"].get("off").is_none() && !made.file.contains_key("secrets"));
    assert!(made.notes.ends_with("`web.1` has keys that were not translated: extra_hosts"), "{}", made.notes);
}

#[test]
fn a_bind_mount_brings_code_but_no_database() {
    let bind = |source: &str, target: &str| json!({ "type": "bind", "source": source, "target": target });
    let named = json!({ "type": "volume", "source": "uploads", "target": "/uploads" });
    let made = Made::of(
        &json!({
            "services": {
                "web": { "image": "a", "tmpfs": ["/run:size=1m"], "secrets": [{ "source": "key" }], "configs": [{ "source": "ini" }], "volumes": [
                    bind("@/web", "/app"), { "type": "volume", "target": "/app/lib/node_modules" }, named,
                    bind("/var/run/docker.sock", "/var/run/docker.sock"), bind("/etc/localtime", "/etc/localtime"),
                ] },
                "db": { "image": "b", "volumes": [bind("@/data", "/data"), bind("@/logs", "/logs"), bind("@", "/all"), named] },
            },
            "secrets": { "key": { "file": "@/key.txt" } },
            "configs": { "ini": { "content": "a = $$1" } },
        }),
        &["web/a.js", "web/.git/HEAD", "web/lib/b.js", "web/lib/node_modules/c.js", "data/PG_VERSION", "key.txt"],
    );
    let mounts = json!({ "/app/a.js": "web/a.js", "/app/lib/b.js": "web/lib/b.js", "/run/secrets/key": "key.txt" });
    let volumes = ["/app/lib/node_modules", "/run", "/uploads"];
    assert_eq!(
        made.role("web"),
        json!({ "image": "a:latest", "mounts": mounts, "files": { "/ini": "a = $1" }, "volumes": volumes })
    );
    assert_eq!(
        made.role("db"),
        json!({ "image": "b:latest", "mounts": { "/all": "." }, "volumes": ["/data", "/logs", "/uploads"] })
    );
    for phrase in [
        "`db` does not get data,",
        "`web` does not get /var/run/docker.sock,",
        "`uploads` is not shared: each node of db, web",
    ] {
        assert!(made.notes.contains(phrase), "{}", made.notes);
    }
}

#[test]
fn secrets_leave_the_file_and_come_back_on_the_node() {
    let project = json!({
        "services": { "db": {
            "image": "postgres",
            "environment": {
                "POSTGRES_PASSWORD": "Hunter2", "OTHER_PASSWORD": "postgres", "POSTGRES_USER": "postgres", "PASSWORD_FILE": "/run/x",
                "URL": "postgres://app:Hunter3@db/app?password=Hunter4&x=1", "FROM_OUTSIDE": "Env1 {{node.name}} it's",
                "JDBC": "Host=db;Password=Hunter5", "API_KEY": "Hunter6\n\"", "AGAIN": "app/Hunter2",
            },
            "command": ["serve", "--requirepass", "Hunter7 Hunter8", "--db-password=Hunter9", "-U", "postgres", "x=Env2"],
            "healthcheck": { "test": ["CMD-SHELL", "redis-cli -a HunterA ping && mysql -pHunterB --password \"$$PW\""] },
            "secrets": [{ "source": "token" }],
        } },
        "secrets": { "token": { "environment": "TOKEN", "content": "Env3" } },
    });
    let made = Made::of(&project, &[]);
    assert!(!made.text.contains("Hunter") && !made.text.contains("Env"), "{}", made.text);
    let (role, service) = (made.role("db"), &project["services"]["db"]);
    for (name, value) in service["environment"].as_object().unwrap() {
        assert_eq!(made.filled(&role["env"][name]), *value);
    }
    assert_eq!(
        json!(Vec::from_iter(role["args"].as_array().unwrap().iter().map(|it| made.filled(it)))),
        service["command"]
    );
    assert_eq!(made.filled(&role["health"]), "redis-cli -a HunterA ping && mysql -pHunterB --password \"$PW\"");
    assert_eq!(made.filled(&role["files"]["/run/secrets/token"]), "Env3");
    assert_eq!(role["env"]["AGAIN"], "app/{{secret.POSTGRES_PASSWORD}}");
    assert_eq!(
        [&role["env"]["POSTGRES_USER"], &role["args"][5], &role["env"]["PASSWORD_FILE"]],
        ["postgres", "postgres", "/run/x"]
    );
    assert_eq!(fs::read_to_string(made.folder.path().join(".stormproof/.gitignore")).unwrap(), "*\n");
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt;
        assert_eq!(made.folder.path().join(".stormproof/secrets").metadata().unwrap().mode() & 0o777, 0o600);
    }
}

#[test]
fn redis_is_told_what_it_can_lose() {
    let notes = |service: Value| Made::of(&json!({ "services": { "cache": service } }), &[]).notes;
    assert!(notes(json!({ "image": "docker.io/valkey/valkey:8@sha256:00" })).contains("has no `appendonly`"));
    assert!(notes(json!({ "image": "redis:8", "command": ["--appendonly", "yes"] })).contains("syncs once a second"));
    for command in ["redis-server --appendonly yes --appendfsync always", "redis-server /redis.conf", "redis-cli ping"]
    {
        assert_eq!(notes(json!({ "image": "redis", "command": Vec::from_iter(command.split(' ')) })), "");
    }
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 200, rng_seed: proptest::test_runner::RngSeed::Fixed(1), failure_persistence: None, ..Default::default()
    })]

    #[test]
    fn any_text_reaches_the_node_unchanged(text in "(Env|--password|pw=|a://|node.name|secret.A|\\{\\{|\\}\\}|[a:@ '\"$&é\n{]){0,12}") {
        let printed = format!("-{}", text.replace('$', "$$"));
        let service = json!({ "image": "a", "command": [printed], "environment": { "A": printed, "KEY": printed } });
        let made = Made::of(&json!({ "services": { "a": service } }), &[]);
        let role = made.role("a");
        for written in [&role["args"][0], &role["env"]["A"], &role["env"]["KEY"]] {
            proptest::prop_assert_eq!(made.filled(written), format!("-{text}"));
        }
    }
}

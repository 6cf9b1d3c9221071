//! Translations of what Compose 5.5 prints.

use super::{Draft, Project, Stack};
use serde_json::{Value, json};
use std::fs;

struct Made {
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
            fs::write(path, "HunterC=EnvHunter\n").unwrap();
        }
        let json = project.to_string();
        let source = json.replace("Env", "X").replace("\\n", "\n");
        let project = Project::parse(&json.replace("\"@", &format!("\"{}", folder.path().display()))).ok().unwrap();
        let mut draft = Draft::default();
        draft.secrets.add_public(&source);
        assert!(Stack::new(&project, folder.path(), &source).translate(&mut draft).is_ok());
        let text = draft.text(0);
        Made { file: text.parse().unwrap(), text, notes: draft.notes.join("\n") }
    }

    fn role(&self, name: &str) -> Value {
        serde_json::to_value(&self.file["program"][name]).unwrap()
    }
}

/// A text as a node gets it.
fn filled(text: &Value) -> String {
    let node = scenario::template::Node::new("a", 0, [0; 4].into());
    scenario::template::fill(text.as_str().unwrap(), &node, &[]).unwrap()
}

/// The text with one character for all letters and digits.
fn form(text: &str) -> String {
    text.replace(char::is_alphanumeric, "x")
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
            "web-1": { "image": "localhost:5000/web", "entrypoint": ["tini", "--"], "command": ["web"], "restart": "unless-stopped" },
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
        json!({ "image": "localhost:5000/web:latest", "path": "tini", "args": ["--", "web"], "restart": "always" })
    );
    assert_eq!(made.role("job"), json!({ "image": "job@sha256:00", "once": true, "depends_on": ["db"] }));
    let db = json!({
        "image": "postgres:latest", "health": "pg_isready -h 127.0.0.1", "aliases": ["database", "pg", "shop_db"],
        "before_start": r#"rm -f "$PGDATA/postmaster.pid" "/var/run/postgresql"/.s.PGSQL.*.lock "/tmp"/.s.PGSQL.*.lock"#,
    });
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
                "web": { "image": "a", "tmpfs": ["/run:size=1m"], "configs": [{ "source": "key" }, { "source": "ini" }], "volumes": [
                    bind("@/web", "/app"), { "type": "volume", "target": "/app/lib/node_modules" }, named,
                    bind("/var/run/docker.sock", "/var/run/docker.sock"), bind("/etc/localtime", "/etc/localtime"),
                ] },
                "db": { "image": "b", "volumes": [bind("@/data", "/data"), bind("@/logs", "/logs"), bind("@", "/all"), named] },
            },
            "configs": { "key": { "file": "@/key.txt" }, "ini": { "content": "a = $$1" } },
        }),
        &["web/a.js", "web/.git/HEAD", "web/lib/b.js", "web/lib/node_modules/c.js", "data/PG_VERSION", "key.txt"],
    );
    let mounts = json!({ "/app/a.js": "web/a.js", "/app/lib/b.js": "web/lib/b.js", "/key": "key.txt" });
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
fn secrets_get_invented_values_that_are_equal_where_the_real_ones_are() {
    let project = json!({
        "services": { "db": {
            "image": "postgres",
            "environment": {
                "POSTGRES_PASSWORD": "Hunter2", "OTHER_PASSWORD": "postgres", "POSTGRES_USER": "postgres", "PASSWORD_FILE": "/run/x",
                "URL": "postgres://app:Hunter3@db/app?password=Hunter4&x=1", "FROM_OUTSIDE": "Env1 {{node.name}} it's",
                "JDBC": "Host=db;Password=Hunter5", "API_KEY": "Hunter6\n\"", "AGAIN": "app/Hunter2",
                "TOKEN_TTL": "3600", "SMTP_PASS": "Hunter@home", "SMTP_URL": "smtp://app:Hunter%40home@mail",
            },
            "command": ["serve", "--requirepass", "Hunter7 Hunter8", "--db-password=Hunter9", "-U", "postgres", "x=Env2"],
            "healthcheck": { "test": ["CMD-SHELL", "redis-cli -a HunterA ping && mysql -pHunterB --password \"$$PW\""] },
            "secrets": [{ "source": "token" }, { "source": "key" }],
            "volumes": [{ "type": "bind", "source": "@/web", "target": "/app" }],
        } },
        "secrets": { "token": { "environment": "TOKEN", "content": "Env3" }, "key": { "file": "@/key.txt" } },
    });
    let made = Made::of(&project, &["key.txt", "web/.env", "web/a.js"]);
    let text = made.text.replace("HunterC=", "");
    assert!(!text.contains("Hunter") && !text.contains("Env"), "{text}");
    let (role, service) = (made.role("db"), &project["services"]["db"]);
    let variable = |name: &str| filled(&role["env"][name]);
    for (name, value) in service["environment"].as_object().unwrap() {
        assert_eq!(form(&variable(name)), form(value.as_str().unwrap()));
    }
    assert_eq!(variable("AGAIN"), format!("app/{}", variable("POSTGRES_PASSWORD")));
    assert_eq!(variable("SMTP_URL"), format!("smtp://app:{}@mail", variable("SMTP_PASS").replace('@', "%40")));
    assert!(variable("URL").starts_with("postgres://app:") && variable("URL").ends_with("&x=1"));
    assert!(filled(&role["health"]).ends_with(" --password \"$PW\""));
    assert!(filled(&role["files"]["/app/.env"]).starts_with("HunterC="));
    assert_eq!(
        [&role["files"]["/run/secrets/token"], &role["args"][2]].map(|it| form(&filled(it))),
        ["xxxx", "xxxxxxx xxxxxxx"]
    );
    assert_eq!(
        [&role["env"]["OTHER_PASSWORD"], &role["args"][5], &role["env"]["PASSWORD_FILE"], &role["env"]["TOKEN_TTL"]],
        ["postgres", "postgres", "/run/x", "3600"]
    );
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
    fn any_text_keeps_its_form_and_no_foreign_word(text in "(Env|--password|pw=|a://|node.name|secret.A|\\{\\{|\\}\\}|[a:@ '\"$&é\n{]){0,12}") {
        let printed = format!("-{}", text.replace('$', "$$"));
        let service = json!({ "image": "a", "command": [printed], "environment": { "A": printed, "KEY": printed } });
        let made = Made::of(&json!({ "services": { "a": service } }), &[]);
        let role = made.role("a");
        for written in [&role["args"][0], &role["env"]["A"], &role["env"]["KEY"]] {
            proptest::prop_assert_eq!(form(&filled(written)), form(&format!("-{text}")));
            proptest::prop_assert!(!filled(written).contains("Env"), "{written}");
        }
    }
}

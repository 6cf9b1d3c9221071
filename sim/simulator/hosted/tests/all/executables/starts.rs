//! Servers that start in order, and the first start that all seeds share.

use super::tools::Project;
use runner::Exit;

/// Like PostgreSQL's image, it seems healthy for a moment of its first start, before it really is.
const DATABASE: &str = "[program.db]
    command = '''
        if ! test -e made; then touch /dev/shm/up; sleep 6; rm /dev/shm/up; sleep 6; touch made rows; fi
        sleep 2; touch /dev/shm/up; exec busybox nc -ll -p 7000 -e sh -c 'head -n 1 >> rows; cat rows' '''
    health = 'test -e /dev/shm/up'";

fn stack(rest: &str) -> Option<Project> {
    let head = "limits = { requests = 2, watch = '1s' }\nfault = [{ kind = 'pause' }]";
    (!skip::lacks("busybox")).then(|| Project::of(&format!("{head}\n{DATABASE}\n{rest}")))
}

#[test]
fn a_migration_runs_once_and_every_run_waits_for_health() {
    let Some(project) = stack(
        "finally = 'test $(grep -c migrated rows) = 1'
        [program.migrate]
        command = 'echo migrated | busybox nc db 7000'
        once = true
        depends_on = 'db'
        [program.web]
        command = 'echo web | busybox nc db 7000 | grep -q migrated || touch early; exec busybox nc -ll -p 80 -e true'
        finally = 'test ! -e early'
        depends_on = 'migrate'
        [program.client]
        step = 'test -e served || busybox nc web 80 || touch early; touch served'
        finally = 'test ! -e early'",
    ) else {
        return;
    };
    project.expect(Exit::Passed, "sweep @/test.toml --seeds 0..4 --jobs 1");
}

#[test]
fn a_set_up_command_waits_for_health_and_follows_a_migration() {
    let Some(project) = stack(
        "finally = 'test \"$(cat rows | xargs)\" = \"migrated filled\"'
        [program.migrate]
        command = 'echo migrated | busybox nc db 7000'
        once = true
        depends_on = 'db'
        [program.web]
        setup = 'echo filled | busybox nc db 7000'
        command = 'sleep 1000'
        depends_on = 'migrate'",
    ) else {
        return;
    };
    project.expect(Exit::Passed, "run @/test.toml --seed 0");
}

#[test]
fn a_run_may_receive_what_was_sent_during_the_first_start() {
    let Some(project) = stack(
        r#"[program.web]
        command = '''
            test -e ids || { echo '{"kind": "delivery.sent", "message": "7"}' > /dev/facts; echo 7 > ids; }
            sleep 1000'''
        step = 'grep -qx {{step.id}} ids || echo {{step.id}} >> ids'
        finally.received = 'cat ids'
        depends_on = 'db'"#,
    ) else {
        return;
    };
    project.expect(Exit::Passed, "run @/test.toml --seed 0");
}

#[test]
fn a_start_that_cannot_work_is_explained() {
    let server = |keys: &str| format!("[program.db]\ncommand = 'sleep 1000'\n{keys}");
    for (scenario, phrase) in [
        (server("health = 'echo no socket; false'"), "db-0 has not passed its `health`"),
        (server("[program.job]\ncommand = 'exit 3'\nonce = true"), "exit code 3 on job-0"),
        (server("[program.web]\ncommand = 'exit 1'\ndepends_on = 'db'"), "web-0"),
        (server("depends_on = 'dc'"), "did you mean `db`"),
        (server("depends_on = 'web'\n[program.web]\ncommand = 'true'\ndepends_on = 'db'"), "leads back to this role"),
        (server("[program.client]\nstep = 'true'\nhealth = 'true'"), "`health` is only for a server"),
    ] {
        Project::of(&scenario).says(Exit::Usage, "run @/test.toml --seed 0", &[phrase]);
    }
}

//! Roles with a root of their own.

use super::own_steps::token;
use super::tools::Project;
use runner::Exit;
use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::process::Command;

const RUN: &str = "run @/test.toml --seed 0";
/// Like Alpine's, its links are absolute.
const ROOT: &str = r#"
    mkdir -p root/bin root/etc root/run root/var root/srv/data root/dev root/proc
    cp "$(command -v busybox)" root/bin/busybox
    for name in $(busybox --list); do test -e root/bin/$name || ln -s /bin/busybox root/bin/$name; done
    ln -s /run root/var/run
    echo 'root:x:0:0::/root:/bin/sh
app:x:70:71::/srv:/bin/sh' > root/etc/passwd
    echo 'staff:x:50:app' > root/etc/group
    echo '10.9.9.9 db' > root/etc/hosts
    echo one > root/etc/edition"#;

/// The project gets the folder `root`, with BusyBox.
fn project(scenario: &str) -> Option<Project> {
    if skip::lacks("busybox") {
        return None;
    }
    let project = Project::of(&format!("limits = {{ requests = 2, watch = '1s' }}\n{scenario}"));
    shell(&project, ROOT);
    Some(project)
}

fn shell(project: &Project, script: &str) {
    let ran = Command::new("sh").args(["-ec", script]).current_dir(project.0.path()).output().unwrap();
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
}

/// Makes the OCI layout `oci` from that folder. Without privileges, all its files belong to root.
fn pack(project: &Project, options: &str) {
    shell(
        project,
        &format!(
            "rm -rf oci; umoci init --layout oci; umoci new --image oci:v
            umoci insert --rootless --image oci:v root /; umoci config --image oci:v {options}"
        ),
    );
}

#[test]
fn a_folder_replaces_this_machine_and_a_node_changes_only_its_own_copy() {
    let Some(project) = project(
        r#"project = '.'
        [program.db]
        image = './root'
        aliases = ['db.example.com']
        files.'/var/run/given' = 'text'
        mounts.'/var/run/scenario' = 'test.toml'
        volumes = ['/new/volume']
        command = '''
            echo two >> /etc/edition; rm -f /bin/ls; echo >> /run/scenario; touch /new/volume/a
            echo 10.9.9.9 far >> /etc/hosts; chmod 666 /dev/stdout; chroot / echo > /proc/1/fd/1
            exec nc -ll -p 80 -e cat /etc/edition'''
        finally = '''
            test "$(cat /run/given) $(id -u) $HOME $PWD" = "text 0 /root /"; test -s /run/scenario
            grep -q far /etc/hosts; grep -q localhost /etc/hosts
            test ! -e /bin/ls -a ! -e /usr -a ! -e /app -a ! -e /etc/os-release -a -e /proc/self/stat'''
        [program.client]
        image = './root'
        step = 'test "$(nc db.example.com 80 | tail -n 1) $(nc db 80 | head -n 1)" = "two one"; test -e /bin/ls'
        [[workload]]
        name = 'client'"#,
    ) else {
        return;
    };
    project.expect(Exit::Passed, RUN);
    assert_eq!(fs::read_to_string(project.0.path().join("root/etc/edition")).unwrap(), "one\n");
}

#[test]
fn no_link_of_an_image_leads_to_this_machine() {
    let Some(project) = project(
        "[program.db]
        image = './root'
        command = 'sleep 1000'
        finally = 'test ! -e /out/test.toml -a ! -e /up/test.toml; rm -rf /out; mkdir /out; test ! -e /out/test.toml'",
    ) else {
        return;
    };
    symlink(project.0.path(), project.0.path().join("root/out")).unwrap();
    symlink("..", project.0.path().join("root/up")).unwrap();
    project.expect(Exit::Passed, RUN);
}

#[test]
fn an_image_gives_the_program_variables_user_directory_and_stop_signal() {
    let scenario = |keys: &str, said: &str| {
        format!(
            "limits.watch = '1s'
            [program.db]
            image = './oci'
            {keys}
            finally = 'test \"$(tail -n 2 /srv/log | xargs)\" = \"{said}\"'"
        )
    };
    let Some(project) = project("").filter(|_| !skip::lacks("umoci")) else { return };
    let project = project.with(
        "root/bin/enter",
        "#!/bin/sh\nfor name in INT HUP; do trap \"echo $name >> /srv/log; exit\" $name; done
        echo $* $COLOUR $(id -u) $(id -G) $HOME $PWD $(stat -c %u:%a /bin/enter) >> /srv/log; while sleep 1; do :; done",
    );
    shell(&project, "chmod 770 root/bin/enter");
    let options = "--config.entrypoint enter --config.cmd '{{usual' --config.env COLOUR=red --config.user app";
    pack(&project, &format!("{options} --config.workingdir /var/run/app --config.stopsignal SIGINT"));
    let overrides =
        "args = ['{{node.name}}']\nenv.COLOUR = 'blue'\nuser = '5:6'\nworkdir = '/srv'\nstop_signal = 'HUP'";
    for (keys, said) in [
        ("", "INT {{braces}}usual red 70 71 50 /srv /run/app 0:770"),
        (overrides, "HUP db-0 blue 5 6 / /srv 0:770"),
        ("path = '/bin/enter'", "INT red 70 71 50 /srv /run/app 0:770"),
    ] {
        fs::write(project.0.path().join("test.toml"), scenario(keys, said)).unwrap();
        project.expect(Exit::Passed, RUN);
    }
}

#[test]
fn a_token_covers_the_digest_and_not_the_place_of_an_image() {
    let scenario = "[program.db]\nimage = './oci'\nstep = 'true'\nfinally = 'test -e /fixed'";
    let Some(project) = project(scenario).filter(|_| !skip::lacks("umoci")) else { return };
    pack(&project, "--config.cmd sleep --config.cmd 1000");
    let found = project.expect(Exit::Violated, RUN);
    let replay = format!("replay {}", token(&found));
    shell(&project, "skopeo --insecure-policy copy -q oci:oci:v docker-archive:saved; rm -r oci; mv saved oci");
    assert!(!project.expect(Exit::Violated, &replay).contains("changed"));
    pack(&project, "--config.cmd sleep --config.cmd 2000");
    project.says(Exit::Violated, &replay, &["has changed"]);
}

#[test]
fn root_gives_up_its_privileges_as_on_linux() {
    let program = super::build("credentials", &["-static"]);
    let project = Project::of(
        "[program.server]\ncommand = 'sleep 1000'\nfinally = 'true'
        [program.job]\nimage = './root'\nonce = true\nworkdir = '/work'\npath = '/credentials'",
    );
    fs::create_dir(project.0.path().join("root")).unwrap();
    fs::copy(&program, project.0.path().join("root/credentials")).unwrap();
    project.expect(Exit::Passed, RUN);
    if project.0.path().metadata().unwrap().uid() != 0 {
        return skip::optional("only root can check the credentials of an image against Linux");
    }
    shell(&project, "root/credentials");
}

#[test]
fn an_image_without_a_shell_runs_plain_words_and_keeps_owners_across_a_crash() {
    let scenario = |step: &str| {
        format!(
            "limits = {{ requests = 3, watch = '1s' }}
            fault = [{{ kind = 'process_crash' }}]
            [program.db]
            image = './root'
            args = ['sleep', '1000']
            setup = 'chown app:50 /srv/data /etc/edition'
            health = 'test -d /srv/data'
            step = '{step}'
            finally.received = 'ls /srv/data'
            [program.db.env]
            PATH = '/bin'"
        )
    };
    let Some(project) = project("") else { return };
    shell(&project, "rm root/bin/sh");
    let write = |step| fs::write(project.0.path().join("test.toml"), scenario(step)).unwrap();
    write(r#"find /etc/edition -user app -group 50 -exec touch /srv/data/{{step.id}} ";""#);
    project.expect(Exit::Passed, "sweep @/test.toml --seeds 0..2 --jobs 1");
    write("echo > /srv/data/{{step.id}}");
    project.says(Exit::Usage, "check @/test.toml", &["`step` needs a shell, but the image has no /bin/sh"]);
}

#[test]
fn wrong_keys_of_an_image_are_named() {
    let Some(project) = project("") else { return };
    for (keys, phrase) in [
        ("image = './root'", "this folder names no program to start"),
        ("image = './root'\nargs = ['true']\nuser = 'nobody'", "/etc/passwd has no user \"nobody\""),
        ("image = './root'\nargs = ['true']\nstop_signal = 'SOON'", "\"SOON\" is not a signal"),
        ("image = './root'\nargs = ['absent']", "add it to the image"),
        ("command = 'true'\nuser = 'root'", "`user` is only for an image"),
        ("command = 'true'\naliases = ['a b']", "cannot be the name of a host"),
    ] {
        fs::write(project.0.path().join("test.toml"), format!("[program.db]\n{keys}")).unwrap();
        project.says(Exit::Usage, RUN, &[phrase]);
    }
}

#[test]
fn a_mount_replaces_a_system_folder_and_its_links_are_followed_on_the_node() {
    let project = Project::of(
        "limits.watch = '1s'
        [program.db]
        mounts = { '/srv/tree' = 'tree', '/usr' = 'usr' }
        command = 'sleep 1000'
        finally = 'test $(cat /srv/tree/current/edition /usr/share/edition | wc -l) = 2 -a ! -e /usr/share/doc'",
    );
    let project = project.with("tree/v2/edition", "two\n").with("usr/share/edition", "own\n");
    shell(&project, "ln -s /srv/tree/v2 tree/current; ln -s /usr/bin /usr/lib* usr");
    project.expect(Exit::Passed, RUN);
}

#[test]
fn an_editable_install_outside_the_project_is_mounted() {
    let project = Project::of("").with("shop/.venv/pyvenv.cfg", "").with("a/one.py", "1\n").with("b c/two.py", "2\n");
    let home = project.0.path().display().to_string();
    let packages = "shop/.venv/lib/python3.11/site-packages";
    let url = format!(r#"{{"dir_info": {{"editable": true}}, "url": "file://{home}/b%20c"}}"#);
    let project = project
        .with(&format!("{packages}/__editable__.one-1.0.pth"), &format!("import sys\n{home}/a\n"))
        .with(&format!("{packages}/two-1.0.dist-info/direct_url.json"), &url)
        .with("shop/.venv/bin/python", "")
        .with(
            "test.toml",
            &format!(
                "project = 'shop'
                limits.watch = '1s'
                program.web.command = 'sleep 1000'
                program.web.finally = 'cat {home}/a/one.py \"{home}/b c/two.py\"; test ! -e {home}/test.toml'"
            ),
        );
    project.expect(Exit::Passed, RUN);
}

#[test]
fn a_test_template_is_found_in_its_image_whose_node_is_spared() {
    let Some(project) = project(
        "fault = [{ kind = 'power_loss', at = '1s', scope = 'all' }]
        program.db = { image = './root', command = 'sleep 999' }
        [program.tests]
        image = './root'
        command = 'echo {\\\"antithesis_setup\\\":{}} >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; sleep 999'
        test_template = '/opt/antithesis/test/v1'",
    ) else {
        return;
    };
    project.says(Exit::Infrastructure, RUN, &["tests-0 has no test template in /opt/antithesis/test/v1"]);
    let project = project
        .with("root/srv/drive", "#!/bin/sh\nsleep 3; $ANTITHESIS_STOP_FAULTS 1 && touch /srv/done")
        .with("root/opt/antithesis/test/v1/main/finally_check.sh", "test ! -e /srv/done");
    shell(&project, "ln -s /srv/drive root/opt/antithesis/test/v1/main/singleton_driver_drive");
    project.says(Exit::Violated, RUN, &["`finally_check.sh` fails"]);
}

#[test]
fn the_stub_of_antithesis_can_be_linked_but_takes_no_assertions() {
    let Some(project) = project(
        "[program.db]
        image = './root'
        command = 'sleep 1000'
        finally = 'test ! -e /usr/lib/libvoidstar.so; grep stub /usr/lib/x86_64-linux-gnu/libvoidstar.so'",
    ) else {
        return;
    };
    project.with("root/usr/lib/libvoidstar.so", "stub").expect(Exit::Passed, RUN);
}

#[test]
fn a_missing_image_is_the_only_error() {
    let project =
        Project::of("program.db.image = './absent.tar'\nprogram.web = { command = 'true', depends_on = 'db' }");
    let said = project.expect(Exit::Usage, "check @/test.toml");
    assert!(said.contains("`./absent.tar` does not exist") && !said.contains("unknown"), "{said}");
}

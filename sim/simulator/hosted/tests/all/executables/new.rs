//! The scenarios that `stormproof new` writes for an existing project, and their secrets.

use super::tools::Project;
use runner::Exit;
use std::fs;

#[test]
fn new_reads_a_procfile_as_editors_save_it_and_overwrites_nothing() {
    let procfile = "\u{feff}# servers\r\nweb: echo \"it's\" '{{node.name}}' $PORT; exit 1\r\n\r\nrelease: true";
    let project = Project::of("").with("Procfile", procfile);
    project.says(Exit::Passed, "new @ --step true --received web=true", &["`release` is each server's `setup`"]);
    project.says(Exit::Usage, "sweep @/stormproof.toml", &["web-0 | it's {{node.name}} 5000"]);
    project.says(Exit::Usage, "new @", &["exists already"]);
    Project::of("").with("Procfile", "a: b\nserve").says(Exit::Usage, "new @", &["Procfile:2"]);
    let bare = Project::of("");
    bare.expect(Exit::Passed, "new @ --command web=true");
    bare.says(Exit::Usage, "sweep @/stormproof.toml", &["nothing is tested"]);
}

#[test]
fn a_release_reaches_the_service_that_new_has_added() {
    if skip::lacks("redis-server") {
        return;
    }
    let project = Project::of("")
        .with("Procfile", "release: redis-cli -u $REDIS_URL SET schema ready\nweb: sh web.sh")
        .with("web.sh", "echo the schema is $(redis-cli -u $REDIS_URL GET schema); exit 1")
        .with("compose.yaml", "");
    let notes = ["`release` runs once, after the start of redis", "compose.yaml was not read"];
    project.says(Exit::Passed, "new @ --with redis --step true --received web=true", &notes);
    project.says(Exit::Usage, "sweep @/stormproof.toml", &["the schema is ready"]);
}

#[test]
fn a_secret_reaches_every_text_of_a_node_but_no_verdict_or_shrunk_file() {
    let scenario = "secrets = 'private'
        limits = { requests = 1, watch = '1s' }
        env.A = '{{secret.WORD}}'
        [program.web]
        setup = 'echo \"{{secret.WORD}}\" > made'
        files.given = '{{secret.WORD}}'
        command = 'sleep 1000'
        finally = 'echo \"got $A, $(cat made), $(cat given), {{secret.WORD}}, {{braces}}secret.WORD}}\"; false'";
    let project = Project::of(scenario);
    project.says(Exit::Usage, "run @/test.toml", &["cannot read", "copy it from where this scenario was made"]);
    let project = project.with("private", "OTHER = 'x'\nWORD = hunter");
    let said = project.expect(Exit::Usage, "run @/test.toml");
    assert!(said.contains("private:2: write each secret once") && !said.contains("hunter"), "{said}");
    let project = project.with("private", "OTHER = 'x'");
    project.says(Exit::Usage, "run @/test.toml", &["the file `secrets` has no `WORD`"]);

    // The second word must not get the set-up of the first.
    let mut project = project;
    for word in ["hunter1", "hunter{{node.name}}"] {
        project = project.with("private", &format!("WORD = '{word}'"));
        project.says(Exit::Violated, "run @/test.toml --seed 0", &["got ***, ***, ***, ***, {{secret.WORD}}"]);
    }
    project.expect(Exit::Passed, "shrink @/test.toml --seed 0 --time 1s --out @/small.toml");
    assert!(!fs::read_to_string(project.0.path().join("small.toml")).unwrap().contains("hunter"));
    project.says(Exit::Violated, "replay @/small.toml", &["it still fails the same way"]);
}

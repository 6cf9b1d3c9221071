//! Arguments, variables, files and the date of a program, and the reports about one that gets nowhere.

use crate::harness::{alone, ended, failure, said, say};
use facade::hosted::Sim;
use scenario::Scenario;
use scenario::run::Keep;
use search::shrink;
use std::thread::sleep;
use std::time::{Duration, UNIX_EPOCH};
use std::{env, fs};

fn parse(sim: &Sim) -> Result<Scenario, String> {
    Scenario::parse("test.toml", &sim.scenario(), &sim.registry()).map_err(|errors| errors.render(false))
}

#[test]
fn placeholders_are_filled_in_and_other_braces_stay() {
    for (text, filled) in [
        ("", ""),
        ("{{node.name}} {{ node.index }} {{node.number}} {{node.address}}", "program-0 0 1 10.0.0.4"),
        (
            "{{each db}}{{peer.name}}=http://{{peer.address}}:2380{{end}}",
            "db-0=http://10.0.0.1:2380,db-1=http://10.0.0.2:2380",
        ),
        ("[{{others db}}{{{peer.number}}}{{between}}; {{end}}]", "[{1}; {2}]"),
        ("<{{others program}}{{peer.name}}{{end}}>", "<>"),
        (r#"{"a":{"é":{}}} {{.Name}}{{end}} /{name} {{"#, r#"{"a":{"é":{}}} {{.Name}}{{end}} /{name} {{"#),
        ("{{braces}}node.name}}\r\n\'\'\'\"\"\"\\", "{{node.name}}\r\n\'\'\'\"\"\"\\"),
    ] {
        let sim = alone(|| {
            say(Vec::from_iter(env::args()));
            say([env::var("a.b").unwrap(), fs::read_to_string("etc/shop/a.toml").unwrap()]);
        });
        let sim = sim.servers("db", 2, || assert_eq!(env::args().len(), 1)).args("program", ["--flag", text]);
        let sim = sim.env("program", "a.b", text).file("program", "/etc/shop/a.toml", text);
        assert_eq!(said(&sim, 0), [format!("{:?}", ["program-0", "--flag", filled]), format!("{:?}", [filled; 2])]);
    }
}

#[test]
fn files_are_durable_and_return_only_on_a_new_disk() {
    for (table, is_new) in [
        ("[[fault]]\nkind = 'power_loss'\nscope = 'all'", false),
        ("budget.damage.server = 1\n[[fault]]\nkind = 'host_loss'", true),
        ("[[operator]]\naction = 'replace_disk'", true),
    ] {
        let sim = Sim::new().servers("server", 1, || {
            assert_eq!(fs::read("/keys/a.der").unwrap(), [0, 255]);
            say(fs::remove_file("/var/first").is_ok());
            fs::File::open("/var").unwrap().sync_all().unwrap();
        });
        let sim = sim.clients("client", 1, || sleep(Duration::from_secs(20)));
        let sim = sim.file("server", "keys/a.der", [0, 255]).file("server", "var/first", "");
        let sim =
            sim.with("swarm.safety = false\ndisk.dir_sync = true").with(&format!("{table}\nat = '1s'\nlasts = '1s'"));
        let sim = sim.with("[[fault]]\nkind = 'inode_exhaustion'\nat = '0s'\nlasts = '1m'");
        assert_eq!(said(&sim, 0), ["true", &is_new.to_string()], "{table}");
    }
}

#[test]
fn a_run_begins_at_its_date() {
    let clock = || alone(|| say(UNIX_EPOCH.elapsed().unwrap().as_secs()));
    for (sim, seconds) in [
        (clock(), "1767225600"),
        (clock().date("1970-01-01"), "0"),
        (clock().date("2100-03-01"), "4107542400"),
        (clock().with("date = 2038-01-19T04:14:07+01:00"), "2147483647"),
    ] {
        assert_eq!(said(&sim, 0), [seconds]);
        let scenario = parse(&sim).unwrap();
        let again = Scenario::parse("a.toml", &scenario.text(), &sim.registry()).unwrap();
        assert_eq!(again.date(), scenario.date());
    }
}

#[test]
fn a_shrunk_scenario_copies_no_file_and_a_token_covers_them() {
    let sim = alone(|| {
        let has_files = fs::read("a").unwrap() == b"program-0" && fs::read("b").unwrap() == b"{{node.name}}";
        assert!(!has_files || env::args().len() < 2, "all has arrived");
    });
    let sim =
        sim.with("[program.program]\nargs = ['x']\nfiles.a.from = 'text'\nfiles.b = { from = 'text', raw = true }");
    let registry = sim.registry();
    let folder = tempfile::tempdir().unwrap();
    let load = |text: &str| {
        fs::write(folder.path().join("text"), text).unwrap();
        Scenario::parse(folder.path().join("a.toml").to_str().unwrap(), &sim.scenario(), &registry).unwrap()
    };
    let (other, scenario) = (load("other"), load("{{node.name}}"));
    assert_ne!(scenario.hash, other.hash);
    let options = shrink::Options { effort: 0, ..shrink::Options::new(None, 1) };
    let shrunk = shrink::shrink(&scenario, &registry, 0, &options, &mut |_| {}).unwrap();
    assert!(!shrunk.text.contains("{{node.name}}") && !shrunk.text.contains("hex"), "{}", shrunk.text);
    let moved = Scenario::parse("elsewhere.toml", &shrunk.text, &registry).unwrap();
    let verdict = moved.run(&registry, moved.seed.unwrap(), Keep::LITTLE).unwrap().verdict;
    assert!(verdict.lines()[0].contains("all has arrived"), "{verdict:?}");
}

#[test]
fn each_mistake_is_named_with_its_line() {
    for (line, expected) in [
        ("program.idel.args = []", "`idle`"),
        ("program.idle.argv = []", "did you mean `args`"),
        ("program.idle.args = '-v'", "must be a list"),
        ("program.idle.args = [80]", "an argument must be text"),
        ("program.idle.args = [\"\\u0000\"]", "no zero byte"),
        ("program.idle.args = ['{{node.id}}']", "a node has no `id`"),
        ("program.idle.args = ['{{others idle}}{{peer.ip}}{{end}}']", "a node has no `ip`"),
        ("program.idle.args = ['{{peer.name}}']", "outside of a list"),
        ("program.idle.args = ['{{each idle}}']", "has no `{{end}}`"),
        ("program.idle.args = ['{{each db}}{{end}}']", "names no role"),
        ("program.idle.env.'A=B' = ''", "not the name of a variable"),
        ("program.idle.files.shop.toml = ''", "quote its path"),
        ("program.idle.files.'../a' = ''", "not the path of a file"),
        ("program.idle.files = { '/a/b' = '', a = '' }", "clashes with"),
        ("program.idle.files.a.hex = 'é'", "two hexadecimal digits"),
        ("program.idle.files.a.from = 'missing'", "cannot read `missing`"),
        ("program.idle.files.a.from = '/dev/zero'", "more than 4 MiB"),
        ("date = '2027-02-29'", "date = \"2027-03-01\""),
        ("date = 1970-01-01T00:00:00+01:00", "from 1970 to 2150"),
        ("swarm.preempt = [32]", "below 32"),
        ("fault = [{ kind = 'partition', variant = 'dns_failure', peers = 'idle' }]", "has no `peers`"),
    ] {
        let error = parse(&alone(|| ()).with(line)).err().unwrap_or_default();
        assert!(error.contains(expected) && error.contains("test.toml:"), "{line}: {error}");
    }
}

#[test]
fn a_stall_names_the_client_the_limit_and_the_error_of_a_server() {
    let sim = Sim::new().server("server", || async { Err("no configuration".into()) });
    let sim = sim.clients("buyer", 2, || sleep(Duration::from_secs(600)));
    let sim = sim.with("limits = { safety = '1s', liveness = '1s' }");
    let facts = parse(&sim).unwrap().finish(0, ended(&sim, 0)).verdict.lines().join("\n");
    for expected in ["client buyer-0, buyer-1 to be done", "`limits.liveness`", "no configuration"] {
        assert!(facts.contains(expected), "{facts}");
    }
}

#[test]
fn a_program_that_writes_without_end_meets_a_limit() {
    fn scatter() -> std::io::Result<()> {
        use std::os::unix::fs::FileExt;
        // Removed files count too.
        for name in 0_u64.. {
            let file = fs::File::create(name.to_string())?;
            for page in 0..1_024 {
                file.write_all_at(&[1, 1], page * 8_192 + 4_095)?;
            }
            fs::remove_file(name.to_string())?;
        }
        Ok(())
    }
    let message = failure(&alone(scatter).with("disk.write = '1us'\nswarm.overlap = false"));
    assert!(message.contains("the files of a node take more than 1024 MiB"), "{message}");
}

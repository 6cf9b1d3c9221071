//! What follows the verdict on executables, and how many runs it takes.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a test reads the files of real commands")]

use super::tools::Project;
use contract::Observed;
use oracles::{DynOracle, OracleKind, Violation};
use runner::{Console, Exit, Registry};
use std::cell::RefCell;
use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Each test has its own counter of runs.
static RUNS: [AtomicUsize; 8] = [const { AtomicUsize::new(0) }; 8];
/// The run at whose start the process gets Ctrl-C.
static INTERRUPT_AT: AtomicUsize = AtomicUsize::new(0);

/// Counts a run at its first fact.
#[derive(Clone, Default)]
struct Counter<const TEST: usize>(bool);

impl<const TEST: usize> DynOracle for Counter<TEST> {
    fn name(&self) -> &'static str {
        "counter_of_runs"
    }
    fn observe(&mut self, _: &Observed) -> Result<(), Violation> {
        if !std::mem::replace(&mut self.0, true) && RUNS[TEST].fetch_add(1, Relaxed) + 1 == INTERRUPT_AT.load(Relaxed) {
            let kill = format!("kill -INT {}; sleep 0.2", std::process::id());
            assert!(std::process::Command::new("sh").args(["-c", &kill]).status().unwrap().success());
        }
        Ok(())
    }
    fn pending(&self) -> Option<String> {
        None
    }
    fn judged(&self) -> u64 {
        1
    }
    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

/// All that a command has printed, with the number of runs that it had begun by then.
#[derive(Debug)]
struct Timeline {
    text: String,
    runs_at: Vec<usize>,
    runs: usize,
}

impl Timeline {
    #[track_caller]
    fn runs_before(&self, phrase: &str) -> usize {
        self.runs_at[self.text.find(phrase).unwrap_or_else(|| panic!("{phrase:?} is not in: {}", self.text))]
    }
}

struct Stream<'a>(&'a RefCell<Timeline>, &'a AtomicUsize);

impl Write for Stream<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Timeline { text, runs_at, .. } = &mut *self.0.borrow_mut();
        text.push_str(&String::from_utf8_lossy(bytes));
        runs_at.resize(text.len(), self.1.load(Relaxed));
        Ok(bytes.len())
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[track_caller]
fn counted<const TEST: usize>(project: &Project, exit: Exit, line: &str) -> Timeline {
    judged_by(|| Box::new(Counter::<TEST>::default()), &RUNS[TEST], project, exit, line)
}

#[track_caller]
fn judged_by(
    make: fn() -> Box<dyn DynOracle>,
    runs: &AtomicUsize,
    project: &Project,
    exit: Exit,
    line: &str,
) -> Timeline {
    let counter = OracleKind { name: "counter_of_runs", about: "", invariants: &[], make };
    let registry = Registry::of(vec![hosted::executable()], [counter]);
    let line = format!("stormproof {line}").replace('@', project.0.path().to_str().unwrap());
    runs.store(0, Relaxed);
    let timeline = RefCell::new(Timeline { text: String::new(), runs_at: Vec::new(), runs: 0 });
    let (mut out, mut err) = (Stream(&timeline, runs), Stream(&timeline, runs));
    let mut console = Console { out: &mut out, err: &mut err, colour: false, live: false };
    let found = runner::cli::execute(&registry, None, line.split(' ').map(Into::into), &mut console);
    let timeline = Timeline { runs: runs.load(Relaxed), ..timeline.into_inner() };
    assert_eq!(found, exit, "{}", timeline.text);
    timeline
}

/// A server that aborts if a fault has emptied its file or, without a power loss, when it restarts at all.
fn fragile(fault: &str, steps: u32) -> Project {
    let condition = if fault == "power_loss" { "test -s f" } else { "false" };
    Project::of(&format!(
        "title = 'a fragile server'
        limits = {{ requests = {steps}, restart = '10ms' }}
        swarm = {{ liveness = false, safety = false, faults = false }}
        expect.oracles = ['counter_of_runs']
        fault = [{{ kind = '{fault}', target = 'server', at = '2s', lasts = '10ms' }}]
        nodes.server = 1
        workload = [{{ name = 'client' }}]
        program.client = {{ path = '/bin/sh', args = ['-c', 'while read step; do :; done </dev/steps; sleep 4'] }}
        program.server.path = '/bin/sh'
        program.server.args = ['-c', 'if test -e f; then {condition} || kill -ABRT $$; else : >f; sync; echo x >f; fi; sleep 99']"
    ))
}

/// The flags for a sweep that ends with the first failure.
const SWEEP: &str = "sweep @/test.toml --seeds 1..99 --stop-after-failures 1 --recheck 0 --jobs 1";
const NEEDS: &str = "this failure needs: unsynced data is lost";

fn failure(project: &Project) -> PathBuf {
    fs::read_dir(project.0.path().join("out/failures")).unwrap().next().unwrap().unwrap().path()
}

/// The arguments that name the first failing run.
fn failing_run(project: &Project) -> String {
    let token = fs::read_to_string(failure(project).join("token")).unwrap();
    format!("@/test.toml --seed {}", scenario::token::Token::parse(&token).unwrap().seed)
}

#[test]
fn the_story_takes_no_run_of_its_own_and_the_disk_is_diagnosed_once_after_both() {
    let project = fragile("power_loss", 4);
    let swept = counted::<0>(&project, Exit::Panicked, &format!("{SWEEP} --out @/out --shrink-time 0"));
    let seeds = fs::read_to_string(project.0.path().join("out/results.jsonl")).unwrap().lines().count();
    let verdict = swept.runs_before("PANICKED");
    assert!(verdict == seeds && swept.runs_before("wrote the story") == verdict, "{swept:?}");
    assert!(swept.runs_before(NEEDS) > verdict);
    let folder = failure(&project);
    let facts = fs::read_to_string(folder.join("facts.txt")).unwrap();
    assert!(facts.contains(NEEDS) && facts.contains("is killed by power_loss"), "{facts}");

    let replayed = counted::<0>(&project, Exit::Panicked, &format!("replay {}", folder.display()));
    assert_eq!((replayed.runs_before(NEEDS), replayed.runs), (1, 1));
    let run = counted::<0>(&project, Exit::Panicked, &format!("run {}", failing_run(&project)));
    assert!(run.runs_before("PANICKED") == 1 && run.runs_before(NEEDS) > 1, "{}", run.text);
}

/// Objects to the first run of this process only.
#[derive(Clone)]
struct Fickle;

impl DynOracle for Fickle {
    fn name(&self) -> &'static str {
        "counter_of_runs"
    }
    fn observe(&mut self, _: &Observed) -> Result<(), Violation> {
        if RUNS[5].fetch_add(1, Relaxed) == 0 {
            Err(Violation::new("counter_of_runs", "C1", "the first fact"))
        } else {
            Ok(())
        }
    }
    fn pending(&self) -> Option<String> {
        None
    }
    fn judged(&self) -> u64 {
        1
    }
    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(Fickle)
    }
}

#[test]
fn a_story_is_withdrawn_if_its_seed_does_not_repeat() {
    let project = fragile("power_loss", 4);
    let line = "sweep @/test.toml --seeds 0..1 --out @/out";
    let swept = judged_by(|| Box::new(Fickle), &RUNS[6], &project, Exit::NotDeterministic, line);
    assert!(swept.text.contains("wrote the story") && swept.text.contains("withdrew the story"), "{}", swept.text);
    assert_eq!(fs::read_dir(project.0.path().join("out/failures")).unwrap().count(), 1);
    assert!(!failure(&project).join("report.html").exists());
}

#[test]
fn the_disk_is_not_diagnosed_if_no_power_was_lost() {
    let project = fragile("process_crash", 4);
    let file = project.0.path().join("test.toml");
    let late = "fault = [{ kind = 'power_loss', every = '1h' }, ";
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("fault = [", late)).unwrap();
    let swept = counted::<1>(&project, Exit::Panicked, SWEEP);
    assert_eq!(swept.runs, swept.runs_before("PANICKED"));
    assert_eq!(counted::<1>(&project, Exit::Panicked, "run @/test.toml --seed 1").runs, 1);
}

#[test]
fn explain_takes_two_runs_however_many_steps_there_are() {
    for steps in [16, 160] {
        let project = fragile("power_loss", steps);
        counted::<2>(&project, Exit::Panicked, &format!("{SWEEP} --out @/out --shrink-time 0"));
        let kept = failure(&project).display().to_string();
        let explained = counted::<2>(&project, Exit::Panicked, &format!("explain {kept} --out @/page.html"));
        assert_eq!((explained.runs_before("Panicked"), explained.runs_before(NEEDS), explained.runs), (1, 2, 2));
        assert!(explained.text.contains("nearest passing run: the same seed without power_loss"), "{}", explained.text);
        for flag in ["--text", "--json"] {
            assert_eq!(
                counted::<2>(&project, Exit::Panicked, &format!("explain {} {flag}", failing_run(&project))).runs,
                2
            );
        }
    }
}

#[test]
fn once_the_time_is_up_only_the_shrunk_file_is_run() {
    let project = fragile("power_loss", 4);
    let swept = counted::<3>(&project, Exit::Panicked, &format!("{SWEEP} --out @/out --shrink-time 1ns"));
    assert_eq!(swept.runs - swept.runs_before("wrote the story"), 1, "{}", swept.text);
    let kept = failure(&project).join("minimal.toml");
    assert_eq!(counted::<3>(&project, Exit::Panicked, &format!("replay {}", kept.display())).runs, 1);
    assert_eq!(counted::<3>(&project, Exit::Passed, &format!("shrink {} --time 1ns", failing_run(&project))).runs, 2);
}

#[test]
fn one_ctrl_c_ends_every_phase_and_leaves_the_failure() {
    const ALONE: &str = "IS_ALONE";
    // A signal reaches a whole process, so this test runs again in one of its own.
    if std::env::var_os(ALONE).is_none() {
        let mut again = std::process::Command::new(std::env::current_exe().unwrap());
        let output = again.arg("one_ctrl_c_ends_every_phase").env(ALONE, "1").output().unwrap();
        return assert!(output.status.success(), "{output:?}");
    }
    let verdict = counted::<4>(&fragile("power_loss", 4), Exit::Panicked, SWEEP).runs_before("PANICKED");
    for (later, shrink_time) in [(1, "1h"), (3, "1h"), (1, "0")] {
        let project = fragile("power_loss", 4);
        INTERRUPT_AT.store(verdict + later, Relaxed);
        let swept = counted::<4>(&project, Exit::Panicked, &format!("{SWEEP} --out @/out --shrink-time {shrink_time}"));
        assert_eq!((swept.runs_before("interrupted; resume with"), swept.runs), (verdict + later, verdict + later));
        assert!(failure(&project).join("report.html").exists());

        INTERRUPT_AT.store(4, Relaxed);
        let shrink = format!("shrink {} --time 1h --jobs 1", failing_run(&project));
        assert_eq!(counted::<4>(&project, Exit::Passed, &shrink).runs, 5);
    }
}

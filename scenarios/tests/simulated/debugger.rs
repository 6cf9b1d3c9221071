//! Tests what users do at a terminal: the debugger runs in tmux, which sends keys and shows the screen; `shrink` gets Ctrl-C.

use crate::program::{self, PROGRAM, root};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

/// How long to wait for a screen on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);
const SCENARIO: &str = "scenarios/fast/edge_custody.toml";

/// A tmux server for one test.
struct Terminal {
    socket: String,
}

impl Terminal {
    /// Opens a terminal of that size and runs `command` in a shell. Without tmux, reports a skip and returns `None`.
    fn open(test: &str, (width, height): (u16, u16), command: &str) -> Option<Terminal> {
        if Command::new("tmux").arg("-V").output().is_err() {
            skip::because("tmux is not installed; run `make tools`");
            return None;
        }
        let terminal = Terminal { socket: format!("stormproof-{test}-{}", std::process::id()) };
        let (width, height) = (width.to_string(), height.to_string());
        let started = terminal.tmux(&["new-session", "-d", "-x", &width, "-y", &height, "sh"]);
        assert!(started.status.success(), "{}", String::from_utf8_lossy(&started.stderr));
        terminal.keys(&[&format!("cd '{}' && PS1=shell'> ' && clear", root().display()), "Enter"]);
        // A command that is typed ahead leaves the prompt on the first line of its output.
        terminal.wait("shell>");
        terminal.keys(&[&format!("{command}; echo \"exit $?\""), "Enter"]);
        Some(terminal)
    }

    fn tmux(&self, args: &[&str]) -> Output {
        Command::new("tmux").args(["-L", &self.socket, "-f", "/dev/null"]).args(args).output().unwrap()
    }

    fn keys(&self, keys: &[&str]) {
        assert!(self.tmux(&[&["send-keys"], keys].concat()).status.success());
    }

    fn picture(&self) -> String {
        String::from_utf8_lossy(&self.tmux(&["capture-pane", "-p"]).stdout).into_owned()
    }

    /// Waits until the screen contains `text`.
    #[track_caller]
    fn wait(&self, text: &str) -> String {
        let end = Instant::now() + TIMEOUT;
        loop {
            let picture = self.picture();
            if picture.contains(text) {
                return picture;
            }
            assert!(Instant::now() < end, "no `{text}` in\n{picture}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.tmux(&["kill-server"]);
    }
}

fn debug() -> String {
    format!("'{PROGRAM}' debug {SCENARIO} --seed 1")
}

#[test]
fn a_person_walks_through_a_run_and_gets_the_terminal_back() {
    let Some(terminal) = Terminal::open("walk", (80, 24), &debug()) else { return };
    terminal.wait("event 0  move 0");
    // The last line is drawn after the first.
    terminal.wait("? help");
    terminal.keys(&["n", "n", "n", "b"]);
    terminal.wait("move 2 ");
    terminal.keys(&[":", "goto 300", "Enter"]);
    terminal.wait("event 300 ");
    terminal.keys(&["c", "Enter"]);
    terminal.keys(&["6"]);
    terminal.wait("by hand");
    terminal.keys(&["?"]);
    terminal.wait("help: any key shows the commands");
    terminal.keys(&["Space"]);
    terminal.wait("goto EVENT|TIME");
    terminal.keys(&["Space", "r"]);
    let over = terminal.wait("OVER: ");
    assert!(over.lines().all(|line| line.chars().count() <= 80), "{over}");
    terminal.tmux(&["resize-window", "-x", "120", "-y", "40"]);
    let end = Instant::now() + TIMEOUT;
    while !terminal.picture().lines().any(|line| line.chars().count() > 100) {
        assert!(Instant::now() < end, "it does not grow:\n{}", terminal.picture());
        std::thread::sleep(Duration::from_millis(50));
    }
    terminal.keys(&["q"]);
    let after = terminal.wait("exit 0");
    assert!(after.contains("crash ") && !after.contains("OVER"), "the shell's own screen is back:\n{after}");
}

#[test]
fn no_colour_where_it_is_not_wanted() {
    let Some(terminal) = Terminal::open("mono", (80, 24), &format!("NO_COLOR=1 {}", debug())) else { return };
    terminal.wait("event 0  move 0");
    terminal.keys(&["N"]);
    terminal.wait("move 100 ");
    let escapes = String::from_utf8_lossy(&terminal.tmux(&["capture-pane", "-p", "-e"]).stdout).into_owned();
    let is_colour = |code: &str| matches!(code.parse(), Ok(30..=37 | 40..=47 | 90..=97 | 100..=107));
    let codes = escapes.split("\x1b[").skip(1).filter_map(|rest| rest.split_once('m')).flat_map(|it| it.0.split(';'));
    assert_eq!(codes.filter(|code| is_colour(code)).count(), 0, "{escapes}");
}

#[test]
fn without_a_terminal_it_says_what_to_do() {
    let output = program::command(root(), &["debug", SCENARIO]).output().unwrap();
    let err = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2));
    assert!(err.contains("needs a terminal") && err.contains("--script FILE"), "{err}");
}

#[test]
#[cfg(all(unix, feature = "planted"))]
fn an_interrupted_shrink_writes_the_smallest_file_so_far() {
    use std::io::{BufRead, BufReader};
    use std::process::Stdio;
    let folder = program::scratch("interrupted");
    let file = folder.path().join("smallest.toml");
    let search = "shrink scenarios/negative/p01_teardown_unlink.toml --seed 1 --effort 100000 --jobs 1 --out";
    let mut shrink = program::command(root(), &Vec::from_iter(search.split(' ')));
    let mut child = shrink.arg(&file).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines();
    assert!(progress.any(|line| line.unwrap().contains(" -> ")));
    assert!(Command::new("sh").args(["-c", &format!("kill -INT {}", child.id())]).status().unwrap().success());
    assert_eq!(child.wait().unwrap().code(), Some(0));
    program::run(&["replay", file.to_str().unwrap()], &[1]);
}

#[test]
fn a_sweep_shows_its_time_in_a_narrow_terminal_and_leaves_no_bar_behind() {
    let sweep = format!("'{PROGRAM}' sweep {SCENARIO} --time 5s --jobs 1");
    let Some(terminal) = Terminal::open("bar", (60, 50), &sweep) else { return };
    terminal.wait(" s left\nno failure so far");
    let picture = terminal.wait("\nPASSED ");
    assert!(!picture.contains(" s left") && !picture.contains("so far"), "{picture}");
}

//! This program traces itself: with the argument `child` it takes a decision, otherwise it traces such a child.

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
fn main() {
    skip::because("programs can be followed on Linux on x86-64 only");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[allow(clippy::disallowed_methods, reason = "one of the traced programs has threads")]
fn main() {
    match std::env::args().nth(1).as_deref() {
        Some("child") => child::run(),
        Some("child with threads") => drop(std::thread::spawn(|| child::run()).join()),
        _ => {}
    }
    if let Some(why) = parent::is_refused() {
        return skip::because(format_args!("this machine lets nobody follow a process ({why})"));
    }
    parent::the_lines_that_run_are_told_in_their_order();
    parent::a_condition_decided_the_other_way_changes_the_end();
    parent::only_the_statements_that_run_are_reached();
    parent::a_child_that_loops_is_killed();
    parent::a_program_that_does_not_take_part_is_an_error();
    parent::a_child_with_threads_can_be_given_up();
    println!("followed");
}

/// The child's exit code if `ptrace` is forbidden, as in some containers.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
const REFUSED: i32 = 77;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod child {
    use std::hint::black_box;

    #[inline(never)]
    fn large() -> i32 {
        black_box(1)
    }

    #[inline(never)]
    fn small() -> i32 {
        black_box(0)
    }

    pub fn run() -> ! {
        if std::env::args().nth(2).as_deref() == Some("probe") {
            std::process::exit(if nix::sys::ptrace::traceme().is_err() { super::REFUSED } else { 0 });
        }
        let served = explain::tracer::serve(&mut |order| {
            if order == "rest" {
                return String::new();
            }
            if order == "loop" {
                explain::tracer::limit(std::time::Duration::from_millis(10));
                while black_box(true) {}
            }
            explain::tracer::moment("begins");
            let found = if black_box(5) > black_box(3) { large() } else { small() }; // decides
            explain::tracer::moment("decided");
            found.to_string()
        });
        std::process::exit(served.is_err().into());
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod parent {
    use explain::tracer::{Line, Program};
    use std::process::Command;

    fn command() -> Command {
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command.arg("child");
        command
    }

    /// The number of the line with the decision.
    fn condition() -> u32 {
        let mut lines = (1..).zip(include_str!("tracer.rs").lines());
        lines.find(|(_, text)| text.ends_with("// decides")).expect("a line with that comment").0
    }

    fn program() -> Program {
        Program::of(&mut command(), |file| file.ends_with("tracer.rs")).expect("a child that can be followed")
    }

    /// Why nothing can be traced here, if that is so.
    pub fn is_refused() -> Option<String> {
        let error = Program::of(&mut command(), |file| file.ends_with("tracer.rs")).err()?;
        let refused = error.kind() == std::io::ErrorKind::PermissionDenied;
        // A child that fails for any other reason must fail the test.
        let status = || command().arg("probe").status().expect("this program").code();
        (refused || status() == Some(super::REFUSED)).then(|| error.to_string())
    }

    pub fn the_lines_that_run_are_told_in_their_order() {
        let (program, mut told) = (program(), Vec::<(String, Vec<Line>)>::new());
        let followed = program.start(&mut command()).expect("a child").follow("decide", &mut |name, lines| {
            told.push((name.to_owned(), lines.into_iter().cloned().collect()));
            true
        });
        followed.expect("an answer");
        let names: Vec<&str> = told.iter().map(|(name, _)| &**name).collect();
        assert_eq!(names, ["begins", "decided"]);
        assert!(told[0].1.is_empty(), "nothing is followed before the first moment");
        let at = |function: &str| told[1].1.iter().position(|it| it.function.ends_with(function));
        assert_eq!(told[1].1[0].line, condition());
        assert!(at("large").is_some() && at("small").is_none(), "{told:?}");
    }

    pub fn a_condition_decided_the_other_way_changes_the_end() {
        let program = program();
        let found = program.start(&mut command()).and_then(|child| child.conditions("decide")).expect("conditions");
        let decides = found.iter().find(|it| it.lines[0].line == condition()).expect("the condition ran");
        assert_eq!(decides.after, "begins");
        let mut child = program.start(&mut command()).expect("a child");
        let mut ask = |forced| child.ask("decide", forced).expect("an answer");
        let answers = [Some((decides, decides.held)), Some((decides, !decides.held)), None].map(&mut ask);
        assert_eq!(answers, ["1", "0", "1"]);
        let mut edited = |edit| child.ask_edited("decide", Some((decides, edit))).expect("an answer");
        assert_eq!([explain::tracer::Edit::Negated, explain::tracer::Edit::Boundary].map(&mut edited), ["0", "1"]);
    }

    pub fn only_the_statements_that_run_are_reached() {
        let program = program();
        let found = program.start(&mut command()).and_then(|child| child.statements("decide")).expect("statements");
        let in_function = |name| found.iter().find(|it| it.lines[0].function.ends_with(name));
        assert!(in_function("small").is_none());
        let large = [in_function("large").expect("it ran").at].into();
        let mut child = program.start(&mut command()).expect("a child");
        assert_eq!(child.reached("decide", &large).expect("an answer"), large);
        assert!(child.reached("rest", &large).expect("an answer").is_empty());
        assert_eq!(child.ask("decide", None).expect("no breakpoint is left"), "1");
    }

    pub fn a_child_that_loops_is_killed() {
        let program = program();
        assert!(program.start(&mut command()).expect("a child").ask("loop", None).is_err());
    }

    pub fn a_program_that_does_not_take_part_is_an_error() {
        assert!(program().start(&mut Command::new("/bin/true")).is_err());
    }

    /// It would never end if its traced thread were forgotten.
    pub fn a_child_with_threads_can_be_given_up() {
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command.arg("child with threads");
        let program = program();
        let mut child = program.start(&mut command).expect("a child");
        assert_eq!(child.ask("decide", None).expect("an answer"), "1");
    }
}

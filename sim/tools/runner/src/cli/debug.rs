//! `stormproof debug`: steps through a run, on a terminal or by a script.

use super::{ChosenRun, Error, Outcome, Session};
use clap::Args;
use explain::debug::Debugger;
use std::path::PathBuf;
use textio::input;
use textio::input::{Line, Text};

#[derive(Args)]
pub struct DebugArgs {
    #[command(flatten)]
    run: ChosenRun,
    /// Reads commands from this file, one per line, and prints the replies; needs no terminal.
    #[arg(long, value_name = "FILE")]
    script: Option<PathBuf>,
    /// Reads commands from standard input, one per line, and prints the replies; needs no terminal. Runs after the
    /// script, if there is one.
    #[arg(long)]
    batch: bool,
    /// Prints each reply to --script and --batch as a JSON object.
    #[arg(long)]
    json: bool,
}

/// Opens the run and debugs it on the terminal or by a script.
pub fn debug(session: &mut Session<'_, '_>, args: &DebugArgs) -> Outcome {
    let (scenario, seed) = session.chosen(&args.run)?;
    let debugger = Debugger::new(&scenario, session.registry, seed);
    let mut debugger = debugger.map_err(Error::usage)?;
    let mut played = None;
    if let Some(path) = &args.script {
        let text = input::read(path)
            .map_err(|error| Error::usage(format!("cannot read script `{}`: {}", path.display(), error.reason())))?;
        let lines = Text::new(path.display(), text.as_bytes()).lines();
        played = Some(play(session, &mut debugger, &path.display().to_string(), lines, args.json)?);
    }
    if args.batch {
        let lines = Text::stdin().lines();
        played = Some(play(session, &mut debugger, "standard input", lines, args.json)?);
    }
    match played {
        Some(exit) => Ok(exit),
        None => on_terminal(session, debugger),
    }
}

/// Executes lines until `quit`, an error or the end. An error message starts with `name` and the line number. Returns
/// the exit of the run as it then stands.
fn play(
    session: &mut Session<'_, '_>,
    debugger: &mut Debugger,
    name: &str,
    lines: impl Iterator<Item = Result<Line, input::Error>>,
    json: bool,
) -> Outcome {
    for line in lines {
        let Line { number, text: line } = line.map_err(Error::usage)?;
        if !json {
            session.console.say(format!("> {}", line.trim()));
        }
        let answer = debugger.execute(&line).map_err(|why| Error::usage(format!("{name}:{number}: {why}")))?;
        if answer.quit {
            break;
        }
        if json {
            session.console.say(serde_json::json!({ "command": line.trim(), "answer": answer.lines }));
        } else {
            session.console.say_all(answer.lines);
        }
    }
    Ok(debugger.exit())
}

#[cfg(not(feature = "terminal"))]
fn on_terminal(_: &mut Session<'_, '_>, _: Debugger) -> Outcome {
    Err(Error::NotBuilt(
        "the full-screen view needs the feature `terminal`; without it, use --script FILE or --batch".to_owned(),
    ))
}

#[cfg(feature = "terminal")]
fn on_terminal(session: &mut Session<'_, '_>, debugger: Debugger) -> Outcome {
    use explain::debug::{run_in_terminal, screen::Screen};
    use scenario::exit::Exit;
    use std::io::IsTerminal;
    if !(std::io::stdin().is_terminal() && std::io::stdout().is_terminal()) {
        return Err(Error::usage(
            "debug needs a terminal as standard input and output; without one, give it commands with --script FILE or --batch",
        ));
    }
    let mut screen = Screen::new(debugger, session.console.colour);
    if let Err(error) = run_in_terminal(&mut screen) {
        return Err(Error::infrastructure(format!("cannot use the terminal: {error}; try --batch")));
    }
    // The full-screen view is closed, so this stays visible.
    let acts = screen.debugger.script();
    if !acts.is_empty() {
        session.console.say("your interventions, as a script for --script:");
    }
    session.console.say_all(acts);
    Ok(Exit::Passed)
}

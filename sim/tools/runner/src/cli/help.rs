//! Fits the help and the completions to this program: its name, its scenarios, its parts and its terminal.

use super::commands::Cli;
use super::omitted::Omitted;
use super::overview;
use clap::{Arg, Command, CommandFactory};
use scenario::registry::Registry;
use std::path::Path;

/// Longer lines are hard to read, however wide the terminal is.
const WIDTH_MAX: usize = 110;
/// The width of help that goes to a file or a pipe.
const USUAL_WIDTH: usize = 100;
/// The shipped scenarios that the examples name.
const SHIPPED: [&str; 2] = ["scenarios/fast/edge_custody.toml", "scenarios/negative/p01_teardown_unlink.toml"];

/// The runner's commands, and those of components, so that the help lists them. What is omitted is hidden, but still
/// parses, so that its error can say how to get it.
pub fn command(registry: &Registry, program: &str, omitted: Option<Omitted>) -> Command {
    let program = Path::new(program).file_name().map_or_else(|| program.into(), |name| name.to_string_lossy());
    let fitter = Fitter { registry, program: &program, omitted, width: width() };
    let extras = registry.extras.iter().map(|extra| Command::new(extra.name).about(extra.about));
    let command = Cli::command().bin_name(program.to_string()).term_width(fitter.width);
    let command = command.after_help(overview::exit_codes(fitter.width));
    overview::grouped(command.mut_subcommands(|it| fitter.fit(it)).subcommands(extras), fitter.width)
}

fn width() -> usize {
    #[cfg(feature = "terminal")]
    if let Some((columns, _)) = terminal_size::terminal_size_of(std::io::stdout()) {
        return usize::from(columns.0).min(WIDTH_MAX);
    }
    let columns = std::env::var("COLUMNS").ok().and_then(|columns| columns.parse().ok());
    columns.filter(|columns| *columns > 0).unwrap_or(USUAL_WIDTH).min(WIDTH_MAX)
}

struct Fitter<'a> {
    registry: &'a Registry,
    program: &'a str,
    omitted: Option<Omitted>,
    width: usize,
}

impl Fitter<'_> {
    fn fit(&self, command: Command) -> Command {
        if self.omitted.is_some_and(|omitted| omitted.commands.contains(&command.get_name())) {
            return command.hide(true);
        }
        let command = command.mut_args(|arg| if self.lacks_argument(&arg) { arg.hide(true) } else { arg });
        let Some(help) = command.get_after_help().map(ToString::to_string) else { return command };
        let lines = help.lines().filter(|line| self.applies(line)).map(|line| self.line(line));
        command.after_help(Vec::from_iter(lines).join("\n"))
    }

    fn lacks(&self, flag: &str) -> bool {
        self.omitted.is_some_and(|omitted| omitted.flags.contains(&flag))
    }

    fn lacks_argument(&self, arg: &Arg) -> bool {
        arg.get_long().map_or(arg.is_last_set() && self.lacks("--"), |long| self.lacks(&format!("--{long}")))
    }

    /// Whether a line of the text below the flags holds for this program.
    fn applies(&self, line: &str) -> bool {
        let needs_shipped_role = self.registry.example.is_some() && line.contains("rcs_engines");
        let needs_defect = self.registry.defects.is_empty() && line.contains("`defect`");
        let needs_flag = line.starts_with("  ") && line.split(' ').any(|word| self.lacks(word));
        !(needs_shipped_role || needs_defect || needs_flag)
    }

    fn line(&self, line: &str) -> String {
        let mut line = line.replace("stormproof ", &format!("{} ", self.program));
        if let Some(example) = self.registry.example {
            for file in SHIPPED {
                line = line.replace(file, example);
            }
            line = line.replace("scenarios/fast", example.rsplit_once('/').map_or(example, |(folder, _)| folder));
        }
        line.strip_prefix("  ").map_or_else(|| line.clone(), |example| continued(example, self.width))
    }
}

/// Breaks a shell command into lines that can be pasted. A flag stays with its value if both fit.
fn continued(command: &str, width: usize) -> String {
    let mut text = " ".to_owned();
    let mut column = text.len();
    for (nth, part) in shell_parts(command, width.saturating_sub(8)).iter().enumerate() {
        let length = part.chars().count() + 1;
        if nth > 0 && column + length + " \\".len() > width {
            text += " \\\n     ";
            column = 5;
        }
        text = format!("{text} {part}");
        column += length;
    }
    text
}

/// The words of a command. A quoted text is one, and so is a flag with its value, up to `room` characters.
fn shell_parts(command: &str, room: usize) -> Vec<String> {
    let mut parts = Vec::<String>::new();
    for word in command.split(' ') {
        let is_open = |last: &str| last.matches('\'').count() % 2 == 1;
        let is_value = |last: &str| {
            last.starts_with("--") && !last.contains(' ') && !word.starts_with('-') && last.len() + word.len() < room
        };
        match parts.last_mut() {
            Some(last) if is_open(last) || is_value(last) => *last = format!("{last} {word}"),
            _ => parts.push(word.to_owned()),
        }
    }
    parts
}

/// The completion script for a shell.
#[cfg(feature = "terminal")]
pub fn completions(program: &Command, shell: clap_complete::Shell) -> String {
    let name = program.get_bin_name().unwrap_or_default().trim();
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut visible(program), name, &mut script);
    String::from_utf8_lossy(&script).trim_end().to_owned()
}

/// A copy without the hidden commands and flags, which most of clap's scripts would offer.
#[cfg(feature = "terminal")]
fn visible(command: &Command) -> Command {
    let none = || clap::builder::Resettable::<clap::Id>::Reset;
    // A flag's relations may name a hidden one.
    let args = command.get_arguments().filter(|arg| !arg.is_hide_set());
    let args = args.map(|arg| arg.clone().conflicts_with(none()).requires(none()));
    let mut copy = Command::new(&*command.get_name().to_owned().leak()).args(args);
    copy = copy.about(command.get_about().cloned().unwrap_or_default());
    if command.get_version().is_some() {
        copy = copy.version(super::version::get());
    }
    copy.subcommands(command.get_subcommands().filter(|it| !it.is_hide_set()).map(visible))
}

#[cfg(test)]
mod tests {
    use super::continued;

    #[test]
    fn a_long_example_is_continued_outside_quotes_and_before_a_flag() {
        let command = "app new --step 'curl -d id=1' --out some/folder --json";
        assert_eq!(continued(command, 80), format!("  {command}"));
        assert_eq!(
            continued(command, 28),
            "  app new \\\n      --step 'curl -d id=1' \\\n      --out some/folder \\\n      --json"
        );
    }
}

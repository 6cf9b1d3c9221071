//! The program's `--help`: its commands in groups, one line each. Clap itself cannot group subcommands.

use super::commands::EXIT_CODES;
use clap::Command;

/// The groups in their order, each with the names of its commands. All other commands go into [`OTHERS`].
const GROUPS: [Group; 5] = [
    Group { heading: "Get started", names: &["examples", "new", "check", "list", "schema", "completions", "help"] },
    Group { heading: "Find bugs", names: &["run", "sweep", "worker", "crash-points", "exhaust", "compare", "judge"] },
    Group { heading: "See what sweeps miss", names: &["cover", "mutants", "defects"] },
    Group {
        heading: "Understand a failure",
        names: &["replay", "shrink", "explain", "debug", "history", "bisect", "prove"],
    },
    Group { heading: "Operate a cluster", names: &["cluster", "node", "top", "certs"] },
];
const OTHERS: &str = "Shipped with this program";

struct Group {
    heading: &'static str,
    names: &'static [&'static str],
}

/// Replaces the flat list of commands in the program's help.
pub fn grouped(program: Command, columns: usize) -> Command {
    let style = *program.get_styles().get_header();
    let list = format!("{style}Commands:{style:#}\n{}", list(&program, columns));
    let head = "{about}\n\n{usage-heading} {usage}\n\n{before-help}";
    program.before_help(list).help_template(format!("{head}{style}Options:{style:#}\n{{options}}{{after-help}}"))
}

/// The end of the program's help.
pub fn exit_codes(columns: usize) -> String {
    let lines = EXIT_CODES.map(|(exit, meaning)| format!("  {}  {}", exit.code(), hanging(meaning, 5, columns)));
    format!("Exit codes:\n{}", lines.join("\n"))
}

/// Wraps a text that begins in column `indent`, and keeps it in that column, which clap would not.
fn hanging(text: &str, indent: usize, columns: usize) -> String {
    let mut lines = Vec::<String>::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if indent + line.len() + word.len() < columns => *line = format!("{line} {word}"),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join(&format!("\n{:indent$}", ""))
}

fn list(program: &Command, columns: usize) -> String {
    // Clap adds this command only when it parses.
    let help = Command::new("help").about("Prints this list, or the help of a command");
    let commands: Vec<&Command> = program.get_subcommands().chain([&help]).filter(|it| !it.is_hide_set()).collect();
    let names = || commands.iter().map(|it| it.get_name());
    let width = names().map(str::len).max().unwrap_or(0);
    let style = program.get_styles().get_literal();
    let line = |name: &&str| {
        let command = commands.iter().find(|it| it.get_name() == *name)?;
        let about = command.get_about().map_or_default(ToString::to_string);
        let summary = hanging(about.lines().next().unwrap_or_default().trim_end_matches('.'), width + 4, columns);
        Some(format!("\n  {style}{name:width$}{style:#}  {summary}"))
    };
    let section = |heading: &str, names: &[&str]| {
        let lines: String = names.iter().filter_map(line).collect();
        (!lines.is_empty()).then(|| format!(" {heading}:{lines}"))
    };
    let others: Vec<&str> = names().filter(|name| GROUPS.iter().all(|group| !group.names.contains(name))).collect();
    let sections = GROUPS.iter().filter_map(|group| section(group.heading, group.names));
    // Scripts read the commands up to the first empty line, so the line between two groups holds a space.
    sections.chain(section(OTHERS, &others)).collect::<Vec<_>>().join("\n \n")
}

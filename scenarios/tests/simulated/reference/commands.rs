//! Generates the page of commands from their definitions.

use super::markdown::{code, code_list, sentence, table, verbatim};
use crate::program;
use clap::builder::PossibleValue;
use clap::{Arg, Command};
use runner::cli::{EXIT_CODES, commands};

pub fn page() -> String {
    let mut page = help(&["--help"]);
    page += "## Exit codes\n\n";
    let exits = EXIT_CODES.map(|(exit, meaning)| [exit.code().to_string(), code(exit.word()), sentence(meaning)]);
    page += &table(["code", "name in JSON", "meaning"], exits);

    page += "## The simulator\n\n";
    let mut simulator = commands().disable_help_subcommand(true);
    simulator.build();
    page.extend(simulator.get_subcommands_mut().filter(|command| !command.is_hide_set()).map(section));

    // These commands parse their own arguments, so only their help is available.
    page += "## Clusters and shipped systems\n\n";
    for name in ["examples"].into_iter().chain(scenarios::registry().extras.iter().map(|extra| extra.name)) {
        page += &format!("### {name}\n\n{}", help(&[name, "--help"]));
    }
    page
}

/// The help shows the values of environment variables, so none is inherited.
fn help(args: &[&str]) -> String {
    let output = program::command(program::root(), args).env_clear().output().unwrap();
    assert!(output.status.success(), "{args:?}: {output:?}");
    verbatim(&program::printed(&output))
}

fn section(command: &mut Command) -> String {
    let usage = command.render_usage();
    let about = sentence(&command.get_about().unwrap().to_string());
    let mut text = format!("### {command}\n\n{about}\n\n");
    text += &verbatim(&format!("{usage}\n\n{}", command.get_after_help().unwrap()));
    let arguments = || command.get_arguments().filter(|it| !it.is_hide_set() && it.get_id() != "help");
    let mut headings = Vec::new();
    for heading in arguments().map(Arg::get_help_heading) {
        if !headings.contains(&heading) {
            headings.push(heading);
        }
    }
    for heading in headings {
        let group = arguments().filter(|it| it.get_help_heading() == heading);
        let rows = group.map(|argument| [code(argument.to_string()), meaning(argument)]);
        text += &table([&heading.unwrap_or("argument").to_lowercase(), "meaning"], rows);
    }
    text
}

fn meaning(argument: &Arg) -> String {
    let mut text = sentence(&argument.get_help().unwrap().to_string());
    if !argument.get_action().takes_values() {
        return text;
    }
    let values: Vec<String> = argument.get_possible_values().iter().filter(|it| !it.is_hide_set()).map(value).collect();
    if !values.is_empty() {
        text += &format!(" Values: {}.", values.join(", "));
    }
    let defaults = argument.get_default_values();
    if !defaults.is_empty() {
        text += &format!(" Default: {}.", code_list(defaults.iter().map(|it| it.to_string_lossy())));
    }
    if let Some(variable) = argument.get_env() {
        text += &format!(" Environment: `{}`.", variable.display());
    }
    text
}

fn value(value: &PossibleValue) -> String {
    let name = code(value.get_name());
    match value.get_help() {
        Some(help) => format!("{name} ({help})"),
        None => name,
    }
}

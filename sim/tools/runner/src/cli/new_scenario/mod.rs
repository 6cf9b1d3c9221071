//! `stormproof new` in an existing project: writes a scenario from its Procfile, its Compose file or the given commands.
//!
//! `procfile`, `compose` and `services` each add roles to a `draft`, which becomes the file. `secrets` and `dotenv` keep
//! real passwords out of it, and `stores` adds what an operator would do for a database.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "the project belongs to whoever asks for it")]

mod compose;
mod dotenv;
mod draft;
mod procfile;
mod secrets;
mod services;
mod stores;

use super::{Error, Outcome, Session, files, write_file};
use clap::Args;
use draft::{Draft, Role, is_name, literal};
use procfile::PROCFILE;
use scenario::exit::Exit;
use scenario::token::quoted_for_shell;
use scenario::{Scenario, program};
use services::Service;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use stores::Launch;

#[derive(Args)]
#[group(multiple = true, conflicts_with_all = ["is_async", "git", "copy", "source"])]
#[command(next_help_heading = "An existing project")]
pub struct ExistingArgs {
    /// A server, in addition to those of the project or in place of one of them. Repeat it for each.
    #[arg(long, value_name = "NAME=COMMAND", value_parser = pair)]
    command: Vec<(String, String)>,
    /// A Compose file to read, even beside a Procfile or --command. Repeat it for each that overrides the first.
    #[arg(long, value_name = "FILE")]
    compose: Vec<PathBuf>,
    /// A command that runs once in a service of the Compose file before the servers start, as with `docker compose run`.
    #[arg(long, value_name = "SERVICE=COMMAND", value_parser = pair)]
    once: Vec<(String, String)>,
    /// Services to run from this machine's programs, with DATABASE_URL and REDIS_URL for all nodes.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',')]
    with: Vec<Service>,
    /// One client operation, in which {{step.id}} is unique. It is retried until it exits with 0.
    #[arg(long, value_name = "COMMAND")]
    step: Option<String>,
    /// A command that prints the id of each step that took effect. It runs on this node after the faults.
    #[arg(long, value_name = "NAME=COMMAND", value_parser = pair)]
    received: Option<(String, String)>,
    /// A variable for all nodes, such as REDIS_URL=redis://redis. Repeat it for each.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    env: Vec<(String, String)>,
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (name, value) = text
        .split_once('=')
        .filter(|(name, _)| is_name(name))
        .ok_or("write a name of letters, digits, `-` and `_`, and then `=`")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl ExistingArgs {
    /// Whether the user wants a scenario for this folder, and no new project.
    pub fn applies_to(&self, folder: &Path) -> bool {
        let ExistingArgs { command, compose, once, with, step, received, env } = self;
        let has_flags = command.len() + compose.len() + once.len() + with.len() + env.len() > 0
            || step.is_some()
            || received.is_some();
        has_flags || folder.join(PROCFILE).exists() || compose::find(folder).is_some()
    }
}

/// Writes the scenario and says what to do next.
pub fn new_scenario(session: &mut Session<'_, '_>, folder: &Path, args: &ExistingArgs) -> Outcome {
    let path = folder.join(files::USUAL);
    let shown = path.trim_prefix(".").to_string_lossy();
    if path.symlink_metadata().is_ok() {
        return Err(Error::usage(format!("{shown} exists already: edit it, or move it away")));
    }
    let draft = make_draft(folder, args)?;
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let text = draft.text(now.as_secs());
    let check =
        || Scenario::parse(&shown, &text, session.registry).map(|it| it.load_warnings()).map_err(Error::InvalidFile);
    // A mistake in a flag is corrected by running the command again, but one in a service by editing a file.
    if draft.compose.is_empty() {
        check()?;
    }
    write_file(&path, text.as_bytes())?;
    let checked = if draft.preparations.is_empty() { check() } else { Ok(Vec::new()) };
    let servers = draft.roles.iter().filter(|role| role.is_server());
    let names = Vec::from_iter(servers.map(|role| &*role.name)).join(", ");
    let console = &mut session.console;
    console.say(format!("made {shown}, in which each server has a machine and a host name of its own: {names}"));
    for note in draft.notes.iter().chain(checked.iter().flatten()).map(String::as_str).chain(draft.secrets.note()) {
        console.say(note);
    }
    checked?;
    let is_complete = args.step.is_some() && args.received.is_some();
    let sweep = program::command(&format!("sweep {} --stop-after-failures 1 --out storm", quoted_for_shell(&shown)));
    let commands = [&draft.preparations[..], &[sweep]].concat().join("\n  ");
    console.say(format!(
        "Next{}:\n  {commands}",
        if is_complete { "" } else { ", fill in its commented lines, and then" }
    ));
    Ok(Exit::Passed)
}

fn make_draft(folder: &Path, args: &ExistingArgs) -> Result<Draft, Error> {
    let mut draft = Draft::default();
    let usual = compose::find(folder);
    let has_servers = folder.join(PROCFILE).exists() || !args.command.is_empty();
    let is_compose = !args.compose.is_empty() || usual.is_some() && !has_servers;
    learn_given_secrets(&mut draft, args);
    dotenv::read_examples(&mut draft, folder);
    let file = folder.join(dotenv::FILE);
    let variables = if is_compose || !file.is_file() { Vec::new() } else { dotenv::read(&mut draft, &file)? };
    if is_compose {
        compose::read(&mut draft, folder, &args.compose)?;
    } else {
        procfile::read(&mut draft, folder)?;
        draft.notes.extend(
            usual.map(|name| format!("{name} was not read. To test its services instead, pass --compose {name}")),
        );
    }
    for (name, value) in variables {
        draft.env.retain(|(usual, _)| *usual != name);
        let value = literal(&draft.secrets.value_of(&name, &value));
        draft.dotenv.push((name, value));
    }
    for (name, command) in &args.command {
        let command = draft.secrets.hide_given(command);
        let role = if draft.roles.iter().any(|it| it.name == *name && it.is_service()) {
            Role::of_service(name, false)
        } else {
            Role::new(name)
        };
        draft.add(role.with("command", command));
    }
    add_commands(&mut draft, &args.once)?;
    let services = Vec::from_iter(Service::ALL.into_iter().filter(|it| args.with.contains(it)));
    let stores = services.iter().map(|service| service.add_to(&mut draft)).collect::<Result<Vec<_>, _>>()?;
    if !is_compose {
        procfile::order(&mut draft, &stores);
    }
    for role in &mut draft.roles {
        let command = procfile::command(role).to_owned();
        draft.notes.extend(Launch::of_command(&command).and_then(|launch| launch.care_for(role)));
    }
    if !draft.roles.iter().any(Role::is_server) {
        let help = "add a Procfile or a Compose file, or pass --command NAME=COMMAND";
        return Err(Error::usage(format!("there is no server to run: {help}")));
    }
    for (name, value) in &args.env {
        let value = draft.secrets.hide_given(value);
        draft.set_env(name, &value);
    }
    draft.add_test(args.step.as_deref(), args.received.as_ref());
    Ok(draft)
}

fn add_commands(draft: &mut Draft, commands: &[(String, String)]) -> Result<(), Error> {
    for (name, _) in commands {
        let own = commands.iter().filter(|(other, _)| other == name);
        let all = Vec::from_iter(own.map(|(_, command)| draft.secrets.hide_given(command)));
        let role = draft.roles.iter_mut().find(|role| role.name == *name && role.is_service());
        role.ok_or_else(|| Error::usage(format!("--once: no Compose file has a service `{name}`")))?
            .set_list("run_once", all);
    }
    Ok(())
}

/// A placeholder asks for a real secret, and stays.
fn learn_given_secrets(draft: &mut Draft, args: &ExistingArgs) {
    for (name, value) in args.env.iter().filter(|(_, value)| !value.contains("{{")) {
        draft.secrets.learn_variable(name, value);
    }
    for (_, command) in args.command.iter().filter(|(_, command)| !command.contains("{{")) {
        draft.secrets.learn(command);
    }
    for word in ["root", "admin", "password", "postgres", "redis", "guest"] {
        draft.secrets.keep(word);
    }
}

//! `stormproof new` in an existing project: writes a scenario from its Procfile, or from the given commands.

use super::{Error, Outcome, Session, files, write_file};
use clap::Args;
use scenario::exit::Exit;
use scenario::token::quoted_for_shell;
use scenario::{Scenario, program};
use std::path::Path;
use textio::input;

const PROCFILE: &str = "Procfile";
/// Heroku runs this process once, before the others.
const RELEASE: &str = "release";
const HEAD: &str = r#"project = "."
seeds   = "0..100"
fault   = [{ kind = "process_crash" }, { kind = "power_loss" }, { kind = "partition" }, { kind = "disk_full" }]
"#;
const EXAMPLE_STEP: &str = "curl -fsS -m 2 web:5000/orders -d id={{step.id}}";
const EXAMPLE_CHECK: &str = "sqlite3 shop.db 'SELECT id FROM orders'";

#[derive(Args)]
#[group(multiple = true, conflicts_with_all = ["is_async", "git", "copy", "source"])]
#[command(next_help_heading = "An existing project")]
pub struct ExistingArgs {
    /// A server, in addition to those of the Procfile or in place of one of them. Repeat it for each.
    #[arg(long, value_name = "NAME=COMMAND", value_parser = pair)]
    command: Vec<(String, String)>,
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

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
}

impl ExistingArgs {
    /// Whether the user wants a scenario for this folder, and no new project.
    pub fn applies_to(&self, folder: &Path) -> bool {
        let has_flags =
            !self.command.is_empty() || !self.env.is_empty() || self.step.is_some() || self.received.is_some();
        has_flags || folder.join(PROCFILE).exists()
    }
}

/// Writes the scenario and says what to do next.
pub fn new_scenario(session: &mut Session<'_, '_>, folder: &Path, args: &ExistingArgs) -> Outcome {
    let path = folder.join(files::USUAL);
    let shown = path.strip_prefix(".").unwrap_or(&path).to_string_lossy();
    if path.symlink_metadata().is_ok() {
        return Err(Error::usage(format!("{shown} exists already: edit it, or move it away")));
    }
    let mut servers = read_procfile(&folder.join(PROCFILE))?;
    let release = servers.extract_if(.., |(name, _)| name == RELEASE).next();
    for given in &args.command {
        servers.retain(|(name, _)| *name != given.0);
        servers.push(given.clone());
    }
    if servers.is_empty() {
        return Err(Error::usage("there is no server to run: add a Procfile, or pass --command NAME=COMMAND"));
    }
    let text = scenario_text(&servers, args);
    Scenario::parse(&shown, &text, session.registry).map_err(Error::InvalidFile)?;
    write_file(&path, text.as_bytes())?;
    let names = Vec::from_iter(servers.iter().map(|(name, _)| &**name)).join(", ");
    session
        .console
        .say(format!("made {shown}, in which each server has a machine and a host name of its own: {names}"));
    if let Some((_, command)) = release {
        session
            .console
            .say(format!("`{RELEASE}` is no server. If a node needs it, give that node setup = {}", quoted(&command)));
    }
    if folder.join(".env").exists() {
        session
            .console
            .say(".env is not copied, because it may hold secrets. Add what the nodes need as env.NAME = \"value\"");
    }
    let is_complete = args.step.is_some() && args.received.is_some();
    let sweep = program::command(&format!("sweep {} --stop-after-failures 1 --out storm", quoted_for_shell(&shown)));
    session
        .console
        .say(format!("Next{}:\n  {sweep}", if is_complete { "" } else { ", fill in its commented lines, and then" }));
    Ok(Exit::Passed)
}

/// The names and commands in a Procfile, if there is one. Its braces are no placeholders.
fn read_procfile(path: &Path) -> Result<Vec<(String, String)>, Error> {
    let text = if path.exists() { input::read(path).map_err(Error::usage)? } else { String::new() };
    let mut servers = Vec::<(String, String)>::new();
    for (number, line) in
        (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
    {
        let wrong = |why: &str| Error::usage(format!("{}:{number}: {why}", path.display()));
        let entry = line.split_once(':').map(|(name, command)| (name.trim(), command.trim()));
        let (name, command) = entry
            .filter(|(name, command)| is_name(name) && !command.is_empty())
            .ok_or_else(|| wrong("write a name and its command, as in `web: gunicorn app:app`"))?;
        if servers.iter().any(|(known, _)| known == name) {
            return Err(wrong(&format!("`{name}` is listed twice: rename or remove one")));
        }
        servers.push((name.to_owned(), command.replace("{{", "{{braces}}")));
    }
    Ok(servers)
}

fn scenario_text(servers: &[(String, String)], args: &ExistingArgs) -> String {
    let mut text = HEAD.to_owned();
    // This is the first port of Foreman and Honcho. Each server has its own machine, so all can use it.
    if args.env.iter().all(|(name, _)| name != "PORT") {
        text += "env.PORT = \"5000\"\n";
    }
    for (name, value) in &args.env {
        text += &format!("env.{name} = {}\n", quoted(value));
    }
    let mut check = args.received.as_ref();
    for (name, command) in servers {
        text += &format!("\n[program.{name}]\ncommand = {}\n", quoted(command));
        if let Some((_, command)) = check.take_if(|(node, _)| node == name) {
            text += &format!("finally.received = {}\n", quoted(command));
        }
    }
    if args.received.is_none() {
        text += "# On the node that has the results, print the id of each step that took effect:\n";
        text += &format!("# finally.received = {}\n", quoted(EXAMPLE_CHECK));
    }
    let client = if servers.iter().any(|(name, _)| name == "client") { "test-client" } else { "client" };
    text += &match &args.step {
        Some(step) => format!("\n[program.{client}]\nstep = {}\n", quoted(step)),
        None => format!(
            "\n# One operation, which is retried until it exits with 0:\n# [program.{client}]\n# step = {}\n",
            quoted(EXAMPLE_STEP)
        ),
    };
    if let Some((name, command)) = check {
        let heading =
            if name == client && args.step.is_some() { String::new() } else { format!("\n[program.{name}]\n") };
        text += &format!("{heading}finally.received = {}\n", quoted(command));
    }
    text
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

//! The processes of a Procfile, and the order in which they start.

use super::draft::{Draft, Role, is_name};
use crate::cli::Error;
use scenario::token::quoted_for_shell;
use std::path::Path;
use textio::input;

pub(super) const PROCFILE: &str = "Procfile";
/// Heroku runs this process once, before the others.
const RELEASE: &str = "release";
/// A process with one of these words in its name stores data.
const STORE_NAMES: &str = "db database postgres postgresql pg mysql mariadb mongo mongodb redis valkey rabbitmq nats";
/// So does one with one of these in its command.
const STORE_PROGRAMS: &str =
    "postgres pg_ctl mysqld mariadbd mongod redis-server valkey-server rabbitmq-server nats-server";
/// A process with one of these words in its name is part of the application.
const APPLICATION_NAMES: &str =
    "web api app server worker workers jobs clock beat scheduler cron celery sidekiq css js";

/// Adds a role for each process, if there is a Procfile.
pub(super) fn read(draft: &mut Draft, folder: &Path) -> Result<(), Error> {
    // This is the first port of Foreman and Honcho. Each server has its own machine, so all can use it.
    draft.set_env("PORT", "5000");
    let path = folder.join(PROCFILE);
    let text = if path.exists() { input::read(&path).map_err(Error::usage)? } else { String::new() };
    draft.secrets.add_public(&text);
    draft.secrets.learn(&text);
    for (number, line) in
        (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
    {
        let wrong = |why: &str| Error::usage(format!("{}:{number}: {why}", path.display()));
        let entry = line.split_once(':').map(|(name, command)| (name.trim(), command.trim()));
        let (name, command) = entry
            .filter(|(name, command)| is_name(name) && !command.is_empty())
            .ok_or_else(|| wrong("write a name and its command, as in `web: gunicorn app:app`"))?;
        if draft.roles.iter().any(|role| role.name == name) {
            return Err(wrong(&format!("`{name}` is listed twice: rename or remove one")));
        }
        let mut role = Role::new(name).with("command", draft.secrets.hide(command));
        // Heroku also starts a process again that has exited with 0. No database does that by itself.
        if name != RELEASE && !is_store(&role) {
            role.set("restart", "always");
        }
        draft.add(role);
    }
    Ok(())
}

/// Starts the stores first, then `release`, and then the rest. `services` are the roles that `--with` has added.
pub(super) fn order(draft: &mut Draft, services: &[&str]) {
    let Some(release) = draft.roles.extract_if(.., |role| role.name == RELEASE).next() else {
        return depend(draft, services, services);
    };
    let names = |keep: &dyn Fn(&Role) -> bool| {
        Vec::from_iter(draft.roles.iter().filter(|role| keep(role)).map(|role| role.name.clone()))
    };
    let mut stores = names(&is_store);
    if stores.is_empty() {
        stores = names(&|role| !has_word(&role.name, &['-', '_'], APPLICATION_NAMES));
    }
    if stores.is_empty() {
        // The database must be a file, and nodes share none.
        for role in &mut draft.roles {
            role.set("setup", as_written(command(&release)));
        }
        return draft.notes.push(format!(
            "`{RELEASE}` is each server's `setup`, since none seems to be a database. If it needs one, pass --with"
        ));
    }
    draft.notes.push(format!("`{RELEASE}` runs once, after the start of {}", stores.join(", ")));
    let stores = Vec::from_iter(stores.iter().map(String::as_str));
    depend(draft, &stores, &[RELEASE]);
    draft.roles.insert(0, release.with("once", true).with("depends_on", stores));
}

/// Lets all roles but the stores depend on these.
fn depend(draft: &mut Draft, stores: &[&str], needed: &[&str]) {
    for role in draft.roles.iter_mut().filter(|role| !stores.contains(&&*role.name)) {
        role.set_list("depends_on", needed.iter().map(|name| (*name).to_owned()));
    }
}

/// A `setup` fails if any of its parts does, but a line of a Procfile only if its last one does.
fn as_written(command: &str) -> String {
    if command.contains([';', '|', '`', '(']) {
        format!("sh -c {}", quoted_for_shell(command))
    } else {
        command.to_owned()
    }
}

pub(super) fn command(role: &Role) -> &str {
    role.get("command").and_then(toml::Value::as_str).unwrap_or_default()
}

fn is_store(role: &Role) -> bool {
    let is_named = |names| has_word(&role.name, &['-', '_'], names);
    let program =
        command(role).split(' ').filter(|word| !word.contains(['=', ':'])).filter_map(|it| it.rsplit('/').next());
    !is_named(APPLICATION_NAMES)
        && (is_named(STORE_NAMES) || program.into_iter().any(|it| has_word(it, &[], STORE_PROGRAMS)))
}

fn has_word(text: &str, separators: &[char], words: &str) -> bool {
    text.split(separators).any(|word| words.split(' ').any(|known| known.eq_ignore_ascii_case(word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each role with what it depends on, or with its set-up command.
    fn ordered(procfile: &str) -> Vec<String> {
        let (folder, mut draft) = (tempfile::tempdir().unwrap(), Draft::default());
        std::fs::write(folder.path().join(PROCFILE), format!("release: migrate\nweb: serve --to postgres\n{procfile}"))
            .unwrap();
        assert!(read(&mut draft, folder.path()).is_ok());
        order(&mut draft, &[]);
        let needs = |role: &Role| role.get("depends_on").or(role.get("setup")).map_or_default(ToString::to_string);
        draft.roles.iter().map(|role| format!("{}{}", role.name, needs(role).replace('"', "'"))).collect()
    }

    #[test]
    fn the_release_runs_between_the_stores_and_the_application() {
        let all = ordered("main-db: ./start\ncache: exec /opt/redis-server\nmailer: send");
        assert_eq!(all, ["release['main-db', 'cache']", "web['release']", "main-db", "cache", "mailer['release']"]);
        assert_eq!(ordered("ledger: ./kv"), ["release['ledger']", "web['release']", "ledger"]);
        assert_eq!(ordered("worker: work"), ["web'migrate'", "worker'migrate'"]);
    }
}

//! The role of one service.

use super::config::Service;
use super::{Stack, mounts};
use crate::cli::Error;
use crate::cli::new_scenario::draft::{Draft, Role, literal};
use crate::cli::new_scenario::stores::Launch;
use scenario::token::quoted_for_shell;
use std::collections::BTreeSet;

/// Keys that change nothing that a program does in a simulation, and beginnings of such keys.
const IRRELEVANT: &str = "annotations attach blkio_config cap_ cgroup cpu develop env_file expose init label logging mem \
    oom_ pids_limit platform privileged profiles pull_ read_only security_opt shm_size stdin_open stop_grace_period tty ulimits x-";
/// A service with such a word in its name probably ends, even if nothing waits for that.
const ONE_OFF_WORDS: &str = "migrate migration migrations migrator flyway liquibase init initdb setup seed prestart";

pub(super) struct Translation<'a> {
    stack: &'a Stack<'a>,
    draft: &'a mut Draft,
    name: &'a str,
    service: &'a Service,
    role: Role,
}

impl<'a> Translation<'a> {
    pub fn of(stack: &'a Stack<'a>, draft: &'a mut Draft, name: &'a str, service: &'a Service) -> Result<Role, Error> {
        let role = Role::new(&stack.roles[name]).with("image", stack.image_name(name, service));
        let mut translation = Translation { stack, draft, name, service, role };
        translation.program();
        translation.start();
        translation.names();
        for (name, value) in service.variables() {
            translation.role.set_in("env", name, &literal(&translation.draft.secrets.value_of(name, value)));
        }
        mounts::add(stack, translation.draft, service, &mut translation.role)?;
        translation.note_omissions();
        translation.care_for_store();
        Ok(translation.role)
    }

    fn note(&mut self, note: &str) {
        self.draft.notes.push(format!("`{}` {note}", self.name));
    }

    fn program(&mut self) {
        let Service { entrypoint, user, working_dir, stop_signal, .. } = self.service;
        let mut words = self.service.words();
        let mut hidden = self.draft.secrets.hide_arguments(&words);
        // An empty entry point removes the image's, and then the command names the program.
        if entrypoint.is_some() && !words.is_empty() {
            self.role.set("path", words.remove(0));
            hidden.remove(0);
        }
        self.role.set_list("args", hidden);
        for (key, value) in [("user", user), ("workdir", working_dir), ("stop_signal", stop_signal)] {
            if let Some(value) = value.as_deref().filter(|value| !value.is_empty()) {
                self.role.set(key, value);
            }
        }
    }

    fn start(&mut self) {
        if self.is_one_off() {
            self.role.set("once", true);
        } else {
            self.role.count = self.service.replicas();
            if matches!(self.service.restart.as_deref(), Some("always" | "unless-stopped")) {
                self.role.set("restart", "always");
            }
            if let Some(health) = self.health() {
                self.role.set("health", health);
            }
        }
        // A service of another profile, or without replicas, has no role.
        let needed = self.service.depends_on.keys().filter_map(|name| self.stack.roles.get(&**name));
        self.role.set_list("depends_on", needed.cloned());
    }

    fn is_one_off(&mut self) -> bool {
        let mut conditions = self.stack.services().filter_map(|(_, it)| it.depends_on.get(self.name));
        if conditions.any(|it| it.condition == "service_completed_successfully") {
            return true;
        }
        let Service { ports, healthcheck, restart, .. } = self.service;
        let is_kept_up = matches!(restart.as_deref(), Some("always" | "unless-stopped"));
        let is_named = self.name.split(['-', '_', '.']).any(|word| ONE_OFF_WORDS.split(' ').any(|it| it == word));
        let seems_so = is_named && !is_kept_up && ports.is_empty() && healthcheck.as_ref().is_none_or(|it| it.disable);
        if seems_so {
            self.note("runs once, judging by its name. If it is a server, remove its key `once`");
        }
        seems_so
    }

    fn health(&mut self) -> Option<String> {
        let check = self.service.healthcheck.as_ref();
        let is_off = check.is_some_and(|it| it.disable || it.test.first().is_some_and(|kind| kind == "NONE"));
        let image_has_one = self.stack.images.get(self.name).is_some_and(|image| image.health.len() > 1);
        let command = match check.map_or(&[][..], |it| &it.test) {
            [kind, script, ..] if kind == "CMD-SHELL" && !is_off => script.clone(),
            [kind, words @ ..] if kind == "CMD" && !is_off => {
                Vec::from_iter(words.iter().map(|it| quoted_for_shell(it))).join(" ")
            }
            _ if image_has_one && !is_off => return None,
            _ => return self.usual_health().or(image_has_one.then_some("true")).map(str::to_owned),
        };
        Some(self.draft.secrets.hide(&command))
    }

    /// The first start of these takes long, and is not over until they listen on the network.
    fn usual_health(&self) -> Option<&'static str> {
        let command = self.service.command.as_deref().unwrap_or_default();
        let has_other_port = command.iter().any(|word| word == "-p" || word.contains("port"));
        (self.store() == Some("postgres") && !has_other_port).then_some("pg_isready -h 127.0.0.1")
    }

    fn is_image(&self, names: &[&str]) -> bool {
        let image = self.stack.image_name(self.name, self.service);
        names.contains(&image.rsplit('/').next().and_then(|it| it.split([':', '@']).next()).unwrap_or_default())
    }

    /// Whether it starts one of these programs, or else the image's own.
    fn runs(&self, programs: &[&str]) -> bool {
        self.service.words().first().is_none_or(|first| first.starts_with('-') || programs.contains(&&**first))
    }

    fn names(&mut self) {
        let Service { container_name, hostname, networks, ports, .. } = self.service;
        let links = self.stack.services().flat_map(|(_, it)| &it.links).filter_map(|it| it.split_once(':'));
        let mut aliases = BTreeSet::from_iter(links.filter(|(to, _)| *to == self.name).map(|(_, alias)| alias));
        let own = networks.values().flatten().flat_map(|it| &it.aliases).chain(container_name).chain(hostname);
        aliases.extend(own.map(String::as_str).chain([self.name]));
        aliases.retain(|alias| !alias.is_empty() && self.stack.roles.values().all(|role| role != alias));
        self.role.set_list("aliases", aliases.into_iter().map(str::to_owned));
        let behind = |target| (self.role.name.clone(), target);
        self.draft.published.extend(ports.iter().filter_map(|port| Some((port.published()?, behind(port.target)))));
    }

    fn note_omissions(&mut self) {
        let is_irrelevant = |key: &str| IRRELEVANT.split_whitespace().any(|it| key.starts_with(it));
        let mut keys = Vec::from_iter(self.service.others.keys().map(String::as_str).filter(|key| !is_irrelevant(key)));
        if self.service.networks.values().flatten().any(|network| network.ipv4_address.is_some()) {
            keys.push("ipv4_address");
        }
        if !keys.is_empty() {
            self.note(&format!("has keys that were not translated: {}", keys.join(", ")));
        }
    }

    /// The well-known database that it runs.
    fn store(&self) -> Option<&'static str> {
        let images: [(&[&str], _); 3] = [
            (&["postgres", "postgis", "pgvector", "timescaledb"], "postgres"),
            (&["redis"], "redis-server"),
            (&["valkey"], "valkey-server"),
        ];
        images.into_iter().find(|(names, program)| self.is_image(names) && self.runs(&[program])).map(|it| it.1)
    }

    fn care_for_store(&mut self) {
        let command = self.service.words().join(" ");
        let script = self.service.words().last().cloned().unwrap_or_default();
        let named = Launch::of_command(&command).or_else(|| Launch::of_command(&script)).map(|it| it.program);
        // An image that is built on the official one has this variable, whatever it is called.
        let image = self.stack.images.get(self.name);
        let is_postgres =
            image.is_some_and(|it| it.env.iter().any(|it| it.starts_with("PGDATA="))) && self.runs(&["postgres"]);
        let program = self.store().or(named).or(is_postgres.then_some("postgres"));
        let Some(program) = program.filter(|_| self.role.is_server()) else { return };
        let settings = Vec::from_iter(self.service.variables().map(|(_, value)| &**value).chain([&*command])).join(" ");
        let words = settings.split_whitespace().map(|word| word.trim_matches(['"', '\'']).to_owned()).collect();
        let launch = Launch { program, words, has_shell: image.is_none_or(|it| scenario::file::has_shell(it)) };
        self.draft.notes.extend(launch.care_for(&mut self.role));
    }
}

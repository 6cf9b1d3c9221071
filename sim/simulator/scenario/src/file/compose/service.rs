//! The keys of the role of one service.

use super::config::{RestartPolicy, Service};
use super::{Stack, StandIns, literal, mounts};
use crate::program::quoted_for_shell;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use toml::{Table, Value};

/// These only describe a container, or deny it something. To exceed a limit on resources is to crash, which faults cover.
/// A call that would need a privilege is named in the verdict.
const HARMLESS: &str = "annotations attach blkio_config cap_add cap_drop cgroup cgroup_parent cpu_count cpu_percent cpu_period \
    cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset develop expose label_file labels logging mem_limit \
    mem_reservation mem_swappiness memswap_limit oom_kill_disable oom_score_adj pids_limit platform privileged profiles \
    pull_policy pull_refresh_after security_opt shm_size storage_opt";
/// Linux's `fs.nr_open`.
const OPEN_FILES_MAX: i64 = 1 << 20;

pub(super) struct Translation<'a> {
    pub stack: &'a Stack,
    pub stand_ins: &'a StandIns,
    name: &'a str,
    pub service: &'a Service,
    keys: Table,
    warnings: &'a mut Vec<String>,
}

pub(super) fn translate(stack: &Stack, stand_ins: &StandIns, name: &str, warnings: &mut Vec<String>) -> Table {
    let service = &stack.project.services[name];
    let mut translation = Translation { stack, stand_ins, name, service, keys: Table::new(), warnings };
    translation.set("image", stack.project.image_of(name).unwrap_or_default());
    translation.program();
    translation.life_cycle();
    translation.order();
    translation.names();
    mounts::add(&mut translation);
    translation.name_omissions();
    translation.keys
}

impl Translation<'_> {
    fn set(&mut self, key: &str, value: impl Into<Value>) {
        self.keys.insert(key.to_owned(), value.into());
    }

    /// Leaves an empty list out.
    pub fn set_list(&mut self, key: &str, list: impl IntoIterator<Item = String>) {
        let list = Vec::from_iter(list);
        if !list.is_empty() {
            self.set(key, list);
        }
    }

    /// Sets an entry of a table such as `env`.
    pub fn set_in(&mut self, table: &str, name: &str, text: &str) {
        let entries = self.keys.entry(table).or_insert(Table::new().into()).as_table_mut().expect("it is a table");
        entries.insert(name.to_owned(), literal(text, self.stand_ins).into());
    }

    pub fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }

    /// The predicate follows the name of the service.
    pub fn say(&mut self, predicate: &str) {
        self.warn(format!("`{}` {predicate}", self.name));
    }

    fn program(&mut self) {
        let Service { entrypoint, user, working_dir, ulimits, .. } = self.service;
        let mut words = self.service.words();
        // An empty entry point removes the image's, and then the command names the program.
        if entrypoint.is_some() && !words.is_empty() {
            self.set("path", words.remove(0));
        }
        self.set_list("args", Vec::from_iter(words.iter().map(|word| literal(word, self.stand_ins))));
        for (key, value) in [("user", user), ("workdir", working_dir)] {
            if let Some(value) = value.as_deref().filter(|value| !value.is_empty()) {
                self.set(key, value);
            }
        }
        for (name, value) in self.service.variables() {
            self.set_in("env", name, value);
        }
        if let Some(most) = ulimits.get("nofile").and_then(|it| it.as_i64().or(it["soft"].as_i64())) {
            self.set("open_files", if (1..OPEN_FILES_MAX).contains(&most) { most } else { OPEN_FILES_MAX });
        }
    }

    fn life_cycle(&mut self) {
        let Service { stop_signal, stop_grace_period, init, read_only, restart, deploy, .. } = self.service;
        if let Some(signal) = stop_signal {
            self.set("stop_signal", &**signal);
        }
        match stop_grace_period.as_ref().map(|time| time.parse::<jiff::SignedDuration>()) {
            Some(Ok(time)) => self.set("stop_grace", format!("{}ms", time.as_millis())),
            Some(Err(_)) => self.say("has a `stop_grace_period` that cannot be read, and gets 10 s"),
            None => {}
        }
        self.set("init", *init);
        self.set("read_only", *read_only);
        if self.stack.is_one_off(self.name) {
            return self.set("once", true);
        }
        let policy = match (&deploy.restart_policy, restart.as_deref()) {
            (Some(RestartPolicy { condition, max_attempts }), _) => match &**condition {
                "none" | "no" => "no".to_owned(),
                "on-failure" => format!("on-failure:{max_attempts}"),
                _ => "always".to_owned(),
            },
            (None, Some("always" | "unless-stopped")) => "always".to_owned(),
            (None, None | Some("" | "false")) => "no".to_owned(),
            (None, Some(policy)) => policy.to_owned(),
        };
        self.set("restart", policy);
    }

    fn order(&mut self) {
        // A service of another profile, or without replicas, has no role.
        let needed =
            self.service.depends_on.iter().filter_map(|(name, it)| Some((self.stack.roles.get(name)?, &*it.condition)));
        let (started, awaited): (Vec<_>, Vec<_>) = needed.partition(|(_, it)| matches!(*it, "" | "service_started"));
        self.set_list("starts_after", started.into_iter().map(|(role, _)| role.clone()));
        self.set_list("depends_on", awaited.into_iter().map(|(role, _)| role.clone()));
        // Docker only shows the result of a check that no service awaits.
        let is_awaited = self.stack.is_awaited(self.name, "service_healthy") && !self.stack.is_one_off(self.name);
        let Some(check) = self.service.healthcheck.as_ref().filter(|_| is_awaited) else { return };
        let command = match &check.test[..] {
            _ if check.disable => "true".to_owned(),
            [kind, script, ..] if kind == "CMD-SHELL" => script.clone(),
            [kind, words @ ..] if kind == "CMD" => {
                Vec::from_iter(words.iter().map(|it| quoted_for_shell(it))).join(" ")
            }
            [_, ..] => "true".to_owned(),
            [] => return,
        };
        self.set("health", literal(&command, self.stand_ins));
    }

    fn names(&mut self) {
        let Service { container_name, hostname, networks, .. } = self.service;
        let links = self.stack.services().flat_map(|(_, it)| &it.links).filter_map(|it| it.split_once(':'));
        let mut aliases = BTreeSet::from_iter(links.filter(|(to, _)| *to == self.name).map(|(_, alias)| alias));
        let usual = format!("{}-{}-1", self.stack.project.name, self.name);
        let container = container_name.as_ref().or((self.service.replicas() == 1).then_some(&usual));
        aliases.extend(networks.values().flatten().flat_map(|it| &it.aliases).chain(container).map(String::as_str));
        aliases.insert(self.name);
        aliases.retain(|alias| !alias.is_empty() && self.stack.roles[self.name] != *alias);
        self.set_list("aliases", Vec::from_iter(aliases.into_iter().map(str::to_owned)));
        self.set("hostname", hostname.clone().unwrap_or_default());
    }

    fn name_omissions(&mut self) {
        let is_harmless = |key: &str| key.starts_with("x-") || HARMLESS.split_whitespace().any(|it| it == key);
        let stated =
            self.service.others.iter().filter(|(key, value)| !is_harmless(key) && **value != Json::Bool(false));
        let mut keys = Vec::from_iter(stated.map(|(key, _)| &**key));
        let networks = || self.service.networks.values().flatten();
        keys.extend(networks().any(|it| it.ipv4_address.is_some()).then_some("ipv4_address"));
        keys.extend(networks().any(|it| it.ipv6_address.is_some()).then_some("ipv6_address"));
        if !keys.is_empty() {
            self.say(&format!("runs without its {}", crate::diagnostic::listed(keys)));
        }
    }
}

//! A scenario while it is put together, and its text.

use super::secrets::Secrets;
use std::collections::BTreeMap;
use std::ops::Range;
use toml::Value;

const FAULTS: &str = r#"fault   = [
    { kind = "process_crash" },
    { kind = "process_crash", variant = "sigterm" },
    { kind = "power_loss" },
    { kind = "partition" },
    { kind = "disk_full" },
    { kind = "pause" },
"#;
const CONTAINER_FAULTS: &str = r#"    { kind = "process_crash", variant = "recreate" },
    { kind = "pause", variant = "late_start" },
"#;
const EXAMPLE_CHECK: &str = "sqlite3 shop.db 'SELECT id FROM orders'";
const HOUR: u64 = 3_600;

#[derive(Default)]
pub(super) struct Draft {
    pub roles: Vec<Role>,
    /// The Compose files that have its services.
    pub compose: Vec<String>,
    /// What those get in place of other files with secrets.
    pub stand_ins: Vec<(String, String)>,
    pub env: Vec<(String, String)>,
    /// What nodes get in place of the project's `.env`.
    pub dotenv: Vec<(String, String)>,
    pub secrets: Secrets,
    /// For each port that Compose publishes on this machine, the role and the port behind it.
    pub published: BTreeMap<u16, (String, u16)>,
    /// What the user should know.
    pub notes: Vec<String>,
    /// The commands that the user must run before the scenario can be loaded.
    pub preparations: Vec<String>,
}

/// A table `[program.ROLE]`.
pub(super) struct Role {
    pub name: String,
    /// `Some` if a Compose file has the rest of it, with whether it runs only once.
    service: Option<bool>,
    /// The keys are TOML already.
    entries: Vec<(String, Value)>,
    /// The comment above a key.
    comments: BTreeMap<&'static str, &'static str>,
    /// Lines that the user may want, as comments.
    proposals: String,
}

impl Role {
    pub fn new(name: &str) -> Role {
        Role {
            name: name.to_owned(),
            service: None,
            entries: Vec::new(),
            comments: BTreeMap::new(),
            proposals: String::new(),
        }
    }

    pub fn of_service(name: &str, is_once: bool) -> Role {
        Role { service: Some(is_once), ..Role::new(name) }
    }

    pub fn is_service(&self) -> bool {
        self.service.is_some()
    }

    pub fn with(mut self, key: &str, value: impl Into<Value>) -> Role {
        self.set(key, value);
        self
    }

    /// Puts a comment above a key.
    pub fn explain(&mut self, key: &'static str, comment: &'static str) {
        self.comments.insert(key, comment);
    }

    pub fn propose(&mut self, condition: &str, line: &str) {
        self.proposals += &format!("# {condition}\n# {line}\n");
    }

    pub fn set(&mut self, key: &str, value: impl Into<Value>) {
        self.entries.retain(|(known, _)| known != key);
        self.entries.push((key.to_owned(), value.into()));
    }

    /// Leaves an empty list out.
    pub fn set_list(&mut self, key: &str, list: impl IntoIterator<Item = String>) {
        let list = Vec::from_iter(list);
        if !list.is_empty() {
            self.set(key, list);
        }
    }

    pub fn get(&self, key: &str) -> Option<&Value> {
        self.entries.iter().find(|(known, _)| known == key).map(|(_, value)| value)
    }

    pub fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    pub fn is_server(&self) -> bool {
        self.service.map_or(self.has("command") && !self.has("once"), |is_once| !is_once)
    }

    /// Whether its name suggests a worker. That decides no more than a comment.
    fn may_scale(&self) -> bool {
        let is_worker = ["worker", "consumer"].iter().any(|word| self.name.to_ascii_lowercase().contains(word));
        is_worker && self.is_server() && !self.is_service()
    }

    fn text(&self) -> String {
        if self.is_service() && self.entries.is_empty() && self.proposals.is_empty() {
            return String::new();
        }
        let mut text = format!("\n[program.{}]\n", self.name);
        for (key, value) in &self.entries {
            text.extend(self.comments.get(&**key).map(|comment| format!("# {comment}\n")));
            text += &format!("{key} = {value}\n");
        }
        text + &self.proposals
    }
}

pub(super) fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
}

/// Unlike a value, a key cannot have several lines.
fn key(name: &str) -> String {
    if is_name(name) { name.to_owned() } else { serde_json::Value::from(name).to_string() }
}

/// Text from another tool's file, whose braces are no placeholders.
pub(super) fn literal(text: &str) -> String {
    text.replace("{{", "{{braces}}")
}

impl Draft {
    /// Adds a role, or replaces the one of its name.
    pub fn add(&mut self, role: Role) {
        self.roles.retain(|known| known.name != role.name);
        self.roles.push(role);
    }

    pub fn set_env(&mut self, name: &str, value: &str) {
        self.env.retain(|(known, _)| known != name);
        self.env.push((name.to_owned(), value.to_owned()));
    }

    fn client(&self) -> String {
        let mut name = "client".to_owned();
        while self.roles.iter().any(|role| role.name == name) {
            name.insert_str(0, "test-");
        }
        name
    }

    /// Adds the user's step and check.
    pub fn add_test(&mut self, step: Option<&str>, received: Option<&(String, String)>) {
        if let Some(step) = step {
            let step = self.for_own_machine(step);
            let step = self.secrets.hide_given(&step);
            self.add(Role::new(&self.client()).with("step", step));
        }
        let Some((name, command)) = received else { return };
        let index = self.roles.iter().position(|role| role.name == *name).unwrap_or_else(|| {
            self.roles.push(Role::new(name));
            self.roles.len() - 1
        });
        let command = if self.roles[index].is_service() { command.clone() } else { self.for_own_machine(command) };
        let command = self.secrets.hide_given(&command);
        self.roles[index].set("finally.received", command);
    }

    /// A command that works beside `docker compose up`, for a node of its own.
    fn for_own_machine(&mut self, command: &str) -> String {
        let mut command = command.to_owned();
        for (place, port) in local_addresses(&command).into_iter().rev() {
            let Some((role, target)) = self.published.get(&port) else { continue };
            let (old, new) = (&command[place.clone()], format!("{role}:{target}"));
            let note = format!("{old} has become {new}, since nodes publish no ports");
            self.notes.extend(Some(note).filter(|note| !self.notes.contains(note)));
            command.replace_range(place, &new);
        }
        command
    }

    /// `now` is in seconds since 1970.
    pub fn text(&self, now: u64) -> String {
        let mut text = match &self.compose[..] {
            [] => String::new(),
            [file] => format!("compose = {}\n", Value::from(&**file)),
            files => format!("compose = {}\n", Value::from(files.to_vec())),
        };
        text += &format!("project = \".\"\nseeds   = \"0..100\"\ndate    = \"{}\"\n", date(now));
        let has_containers = self.roles.iter().any(|role| role.is_service() && role.is_server());
        text.extend([FAULTS, if has_containers { CONTAINER_FAULTS } else { "" }, "]\n"]);
        for role in self.roles.iter().filter(|role| role.may_scale()) {
            text += &format!(
                "# If several may run at once, let each seed draw their number:\n# nodes.{} = \"1..2\"\n",
                role.name
            );
        }
        for (name, value) in &self.env {
            text += &format!("env.{name} = {}\n", Value::from(&**value));
        }
        if !self.dotenv.is_empty() {
            text += "# Nodes get these in place of .env. Whatever may be a secret is invented.\n";
        }
        for (name, value) in &self.dotenv {
            text += &format!("dotenv.{} = {}\n", key(name), Value::from(&**value));
        }
        for (path, contents) in &self.stand_ins {
            text += &format!("stand_ins.{} = {}\n", key(path), Value::from(&**contents));
        }
        text.extend(self.roles.iter().map(Role::text));
        if !self.roles.iter().any(|role| role.has("finally.received")) {
            text += if self.compose.is_empty() { "" } else { "\n# [program.SERVICE]\n" };
            text += "# On the node that has the results, print the id of each step that took effect:\n";
            text += &format!("# finally.received = {}\n", Value::from(EXAMPLE_CHECK));
        }
        if !self.roles.iter().any(|role| role.has("step")) {
            let is_store = |port: u16| [3306, 5432, 5672, 6379, 27017].contains(&port);
            let web = self.published.values().find(|(_, port)| !is_store(*port));
            let address = web.map_or("web:5000".to_owned(), |(role, port)| format!("{role}:{port}"));
            text +=
                &format!("\n# One operation, which is retried until it exits with 0:\n# [program.{}]\n", self.client());
            text += &format!("# step = \"curl -fsS -m 2 {address}/orders -d id={{{{step.id}}}}\"\n");
        }
        text
    }
}

/// Where a command names this machine, each with the port. That of a URL may follow from its scheme.
fn local_addresses(command: &str) -> Vec<(Range<usize>, u16)> {
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    let hosts = ["localhost", "127.0.0.1", "0.0.0.0"].into_iter().flat_map(|host| command.match_indices(host));
    let mut found = Vec::from_iter(hosts.filter_map(|(start, host)| {
        let (before, after) = (&command[..start], &command[start + host.len()..]);
        let digits =
            after.strip_prefix(':').map(|rest| &rest[..rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len())]);
        let port = match digits {
            _ if before.ends_with(is_in_name) || after.starts_with(is_in_name) => return None,
            Some(digits) => digits.parse().ok()?,
            None if before.ends_with("https://") => 443,
            None if before.ends_with("http://") || after.starts_with('/') && !before.ends_with(['/', '@']) => 80,
            None => return None,
        };
        Some((start..start + host.len() + digits.map_or(0, |it| it.len() + 1), port))
    }));
    found.sort_by_key(|(place, _)| place.start);
    found
}

/// A full hour that is at least an hour away. A set-up runs before it, and even then a certificate from a moment ago is valid.
fn date(now: u64) -> jiff::Timestamp {
    jiff::Timestamp::from_second((now + HOUR).next_multiple_of(HOUR).cast_signed()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_date_is_later_than_all_that_exists_already() {
        let midnight = 1_800_057_600;
        assert_eq!(date(midnight).to_string(), "2027-01-16T01:00:00Z");
        assert_eq!(date(midnight - 1).to_string(), "2027-01-16T01:00:00Z");
        assert_eq!(date(midnight + 13 * HOUR + 1).to_string(), "2027-01-16T15:00:00Z");
    }

    #[test]
    fn a_published_port_leads_to_its_role() {
        let mut draft = Draft { published: BTreeMap::from([(80, ("web".to_owned(), 8000))]), ..Draft::default() };
        let command = "curl http://localhost:80/a 127.0.0.1:80 localhost:8080 my.localhost:80";
        assert_eq!(draft.for_own_machine(command), "curl http://web:8000/a web:8000 localhost:8080 my.localhost:80");
        let command = "curl localhost/a 'http://localhost' https://localhost/ redis://localhost/0 -h localhost";
        let expected = "curl web:8000/a 'http://web:8000' https://localhost/ redis://localhost/0 -h localhost";
        assert_eq!(draft.for_own_machine(command), expected);
    }
}

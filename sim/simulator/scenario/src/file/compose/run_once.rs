//! The key `run_once`: a command that runs in a service before the servers start, as with `docker compose run`.

use super::{Stack, StandIns, literal};
use toml::{Table, Value};

const EDGES: [&str; 2] = ["depends_on", "starts_after"];

impl Stack {
    /// Adds a role that runs the command through the service's entry point, and returns its name.
    pub(super) fn add_command(&mut self, role: &str, command: &str) -> Result<String, String> {
        let words = shlex::split(command).filter(|words| !words.is_empty());
        let words = words.ok_or_else(|| format!("{command:?} is not a program with its arguments"))?;
        let (name, service) = self.services().find(|(name, _)| self.roles[*name] == role).expect("it is a service");
        let own_entry =
            service.entrypoint.as_ref().map(|_| service.words().len() - service.command.as_ref().map_or(0, Vec::len));
        let mut entry = Vec::from_iter(self.project.services[name].words().into_iter().take(own_entry.unwrap_or(0)));
        let mut program = self.programs[role].clone();
        for key in ["aliases", "health", "restart", "args", "path"] {
            program.remove(key);
        }
        entry = entry.iter().map(|word| literal(word, &StandIns::default())).chain(words).collect();
        if own_entry.is_some() {
            program.insert("path".to_owned(), entry.remove(0).into());
        }
        program.extend(
            [("args", Value::from(entry)), ("once", true.into()), ("hostname", "".into())]
                .map(|(key, it)| (key.to_owned(), it)),
        );
        let mut names = std::iter::once(format!("{role}-run")).chain((2..).map(|number| format!("{role}-run{number}")));
        let name = names.find(|name| !self.programs.contains_key(name)).expect("some number is free");
        let earlier = self.before(&program);
        for (_, later) in self.programs.iter_mut().filter(|(other, _)| !earlier.contains(other)) {
            let list = later.entry("depends_on").or_insert(Value::Array(Vec::new()));
            list.as_array_mut().expect("it is a list").push(name.clone().into());
        }
        self.programs.insert(name.clone(), program);
        Ok(name)
    }

    /// The roles that start before this program.
    fn before(&self, program: &Table) -> Vec<String> {
        let (mut found, mut open) = (Vec::new(), vec![program]);
        while let Some(program) = open.pop() {
            for role in EDGES.iter().filter_map(|key| program.get(*key)?.as_array()).flatten().filter_map(Value::as_str)
            {
                if !found.iter().any(|known| known == role) {
                    found.push(role.to_owned());
                    open.extend(self.programs.get(role));
                }
            }
        }
        found
    }
}

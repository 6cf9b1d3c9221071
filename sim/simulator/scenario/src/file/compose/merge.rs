//! Lays the keys of a scenario over the roles of its Compose files.

use super::{Stack, StandIns, Tool};
use crate::file::diagnostic::Diagnostic;
use crate::file::reader::{Place, Placed};
use crate::file::{Scenario, dotenv};
use crate::image;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Entries of these tables are overridden one by one.
const TABLES: [&str; 2] = ["env", "files"];
/// A command that runs in a service gets these of the scenario's keys for that.
const OF_COMMANDS: [&str; 8] = ["image", "env", "files", "mounts", "volumes", "tmpfs", "user", "workdir"];

/// The roles of a scenario's Compose files.
pub(in crate::file) struct Expansion {
    stack: Stack,
    files: Vec<PathBuf>,
    /// The role of the service in which each command runs, by the command's own role.
    commands: BTreeMap<String, String>,
    /// The tables of the roles and their numbers of nodes.
    text: String,
    /// That of the key `compose`.
    place: Place,
    /// The keys of the nth role lie at this position plus n, which is beyond the scenario's text.
    first_position: usize,
}

fn wrong(message: String, value: &Placed<'_>, help: &str) -> Diagnostic {
    Diagnostic {
        message,
        span: value.span(),
        label: "here".to_owned(),
        help: Some(help.to_owned()).filter(|it| !it.is_empty()),
    }
}

/// One text, or each of a list.
fn texts<'v>(value: &'v Placed<'_>) -> Option<Vec<&'v str>> {
    match value.get_ref() {
        DeValue::Array(list) => list.iter().map(|item| item.get_ref().as_str()).collect(),
        other => Some(vec![other.as_str()?]),
    }
}

fn entries<'t, 'a>(table: &'t DeTable<'a>, key: &str) -> impl Iterator<Item = (&'t str, &'t Placed<'a>)> {
    let entries = table.get(key).and_then(|it| it.get_ref().as_table()).into_iter().flatten();
    entries.map(|(name, value)| (&**name.get_ref(), value))
}

impl Expansion {
    /// `None` if the scenario at `path` has no key `compose`.
    pub fn of(path: &str, source: &str, file: &DeTable<'_>) -> Result<Option<Expansion>, Diagnostic> {
        let Some(value) = file.get("compose") else { return Ok(None) };
        const HELP: &str = r#"write its path from this scenario's folder, as in compose = "compose.yaml""#;
        let names = texts(value)
            .filter(|it| !it.is_empty())
            .ok_or_else(|| wrong("`compose` must name files".into(), value, HELP))?;
        let real = |name: &str| {
            let found = Path::new(path).with_file_name(".").join(name).canonicalize();
            found.map_err(|error| wrong(format!("cannot read `{name}`: {error}"), value, HELP))
        };
        let (folder, files) = (real(".")?, names.into_iter().map(real).collect::<Result<Vec<_>, _>>()?);
        let tool = Tool::find(&files).map_err(|why| wrong(why, value, ""))?;
        let stand_ins = read_stand_ins(file, &folder, tool.folder())?;
        let mut stack = Stack::load(&tool, &folder, &stand_ins).map_err(|why| wrong(why, value, ""))?;
        let commands = apply_choices(&mut stack, file)?;
        let counts = stack.services().filter(|(name, it)| it.replicas() > 1 && !stack.is_one_off(name));
        let counts =
            counts.map(|(name, service)| (stack.roles[name].clone(), toml::Value::from(service.replicas() as u32)));
        let text = toml::Table::from_iter([
            ("nodes".to_owned(), toml::Table::from_iter(counts.filter(|it| stack.programs.contains_key(&it.0))).into()),
            ("program".to_owned(), stack.programs.clone().into()),
        ]);
        let (text, first_position) = (text.to_string(), source.len() + 1);
        Ok(Some(Expansion { stack, files, commands, text, place: value.span(), first_position }))
    }

    /// The scenario as if it stated all roles itself.
    pub fn beneath<'a>(&'a self, mut file: DeTable<'a>) -> DeTable<'a> {
        let mut own = DeTable::parse(&self.text).expect("a table is written as TOML").into_inner();
        let mut take = |key: &str| own.remove(key).and_then(|it| into_table(it.into_inner())).unwrap_or_default();
        let (counts, programs) = (take("nodes"), take("program"));
        let stated = file.get("program").and_then(|it| it.get_ref().as_table()).cloned().unwrap_or_default();
        let Some(all) = table_at(&mut file, "program", &self.place) else { return file };
        *all = std::mem::take(all).into_iter().filter(|(_, value)| value.get_ref().as_bool() != Some(false)).collect();
        for (nth, (role, program)) in programs.into_iter().enumerate() {
            let (role, at) = (role.into_inner(), self.first_position + nth..self.first_position + nth);
            let mut keys = into_table(placed(program.into_inner(), &at).into_inner()).unwrap_or_default();
            let layer =
                |role: &str| stated.get(role).and_then(|it| it.get_ref().as_table()).cloned().unwrap_or_default();
            if let Some(service) = self.commands.get(&*role) {
                lay_over(
                    &mut keys,
                    layer(service).into_iter().filter(|(key, _)| OF_COMMANDS.contains(&&**key.get_ref())).collect(),
                );
            }
            lay_over(&mut keys, layer(&role));
            if let Some(table) = table_at(all, &role, &at) {
                *table = keys;
            }
        }
        for (role, count) in counts {
            if let Some(nodes) =
                table_at(&mut file, "nodes", &self.place).filter(|it| !it.contains_key(&**role.get_ref()))
            {
                nodes.insert(
                    Spanned::new(self.place.clone(), role.into_inner()),
                    placed(count.into_inner(), &self.place),
                );
            }
        }
        file
    }

    /// Moves an error in a key of a service to the key `compose`.
    pub fn locate(&self, error: &mut Diagnostic) {
        if let Some(role) =
            error.span.start.checked_sub(self.first_position).and_then(|nth| self.stack.programs.keys().nth(nth))
        {
            (error.span, error.label) = (self.place.clone(), format!("in its service `{role}`"));
        }
    }

    /// Adds what the scenario must know about its Compose files.
    pub fn complete(&self, scenario: &mut Scenario) {
        // The name of the checkout's folder is in those of images and containers, and changes nothing in a run.
        let text = self.text.replace(&format!("{}-", self.stack.project.name), "");
        scenario.hash = xxh3_64_with_seed(text.as_bytes(), scenario.hash);
        scenario.compose_files.clone_from(&self.files);
        let stale = Vec::from_iter(self.stale_images(scenario));
        scenario.warnings.extend(self.stack.warnings.iter().cloned().chain(stale));
    }

    fn stale_images(&self, scenario: &Scenario) -> impl Iterator<Item = String> {
        self.stack.services().filter_map(|(name, service)| {
            let group = scenario.groups.iter().find(|group| group.role.name == self.stack.roles[name])?;
            let image = &group.executable()?.container.as_ref()?.image;
            // What is mounted does not come from the image.
            let bound = service.volumes.iter().filter(|it| it.r#type == "bind").map(|it| PathBuf::from(&it.source));
            let spared = bound.chain(self.files.iter().cloned()).chain(Path::new(&scenario.path).canonicalize());
            let newer = image::newer_file(image, &service.build.as_ref()?.context, &Vec::from_iter(spared))?;
            let (image, newer) = (&image.written, self.stack.shown(&newer));
            Some(format!(
                "the image {image} is older than {}: run `docker compose build {name}`",
                newer.trim_prefix("./")
            ))
        })
    }
}

fn read_stand_ins(file: &DeTable<'_>, folder: &Path, project: &Path) -> Result<StandIns, Diagnostic> {
    let mut stand_ins = StandIns::default();
    // The reader of `dotenv` reports any other value.
    let variables = entries(file, "dotenv").filter_map(|(name, value)| Some((name, value.get_ref().as_str()?)));
    for (name, value) in variables.filter(|(name, value)| !name.contains(['=', '\0']) && !value.contains('\0')) {
        let value = value.replace("{{braces}}", "{{");
        *stand_ins.files.entry(project.join(".env")).or_default() += &dotenv::line(name, &value);
        stand_ins.variables.insert(name.to_owned(), value);
    }
    for (name, value) in entries(file, "stand_ins") {
        let help = r#"quote its path, as in stand_ins."db/password.txt" = "invented""#;
        let text = value.get_ref().as_str().ok_or_else(|| wrong("a stand-in must be text".into(), value, help))?;
        let mut path = folder.to_owned();
        for part in Path::new(name).components() {
            if part == std::path::Component::ParentDir { _ = path.pop() } else { path.push(part) }
        }
        stand_ins.files.insert(path.components().collect(), text.to_owned());
    }
    Ok(stand_ins)
}

/// Removes the services that the scenario leaves out, and adds its commands. Returns the service of each of those.
fn apply_choices(stack: &mut Stack, file: &DeTable<'_>) -> Result<BTreeMap<String, String>, Diagnostic> {
    let mut commands = BTreeMap::new();
    for (role, value) in entries(file, "program").filter(|(_, value)| value.get_ref().as_bool() == Some(false)) {
        if stack.programs.remove(role).is_none() {
            let known = Vec::from_iter(stack.programs.keys().map(String::as_str));
            return Err(crate::diagnostic::unknown("service", role, value.span(), &known));
        }
        for program in stack.programs.values_mut() {
            let lists = program.iter_mut().filter(|(key, _)| ["depends_on", "starts_after"].contains(&&***key));
            lists
                .filter_map(|(_, list)| list.as_array_mut())
                .for_each(|list| list.retain(|it| it.as_str() != Some(role)));
        }
    }
    for (role, value) in entries(file, "program").filter_map(|(role, it)| Some((role, it.get_ref().get("run_once")?))) {
        const HELP: &str = r#"write run_once = "./manage.py migrate", or "sh -c '...'" for a script"#;
        let all =
            texts(value).ok_or_else(|| wrong("`run_once` must be a command or a list of them".into(), value, HELP))?;
        for command in all.into_iter().filter(|_| stack.roles.values().any(|it| it == role)).collect::<Vec<_>>() {
            commands.insert(stack.add_command(role, command).map_err(|why| wrong(why, value, HELP))?, role.to_owned());
        }
    }
    Ok(commands)
}

fn into_table(value: DeValue<'_>) -> Option<DeTable<'_>> {
    if let DeValue::Table(table) = value { Some(table) } else { None }
}

/// `None` if the key has another value, which its reader reports.
fn table_at<'t, 'a>(table: &'t mut DeTable<'a>, key: &str, place: &Place) -> Option<&'t mut DeTable<'a>> {
    let empty = Spanned::new(place.clone(), DeValue::Table(DeTable::new()));
    let value = table.entry(Spanned::new(place.clone(), key.to_owned().into())).or_insert(empty);
    if let DeValue::Table(inner) = value.get_mut() { Some(inner) } else { None }
}

/// The same value, all of which is at one position.
fn placed<'a>(value: DeValue<'a>, at: &Place) -> Placed<'a> {
    let inner = |value: Placed<'a>| placed(value.into_inner(), at);
    let moved = match value {
        DeValue::Table(table) => DeValue::Table(
            table.into_iter().map(|(key, it)| (Spanned::new(at.clone(), key.into_inner()), inner(it))).collect(),
        ),
        DeValue::Array(list) => DeValue::Array(list.into_iter().map(inner).collect()),
        other => other,
    };
    Spanned::new(at.clone(), moved)
}

fn lay_over<'a>(keys: &mut DeTable<'a>, stated: DeTable<'a>) {
    for (key, mut value) in stated {
        let replaced: &[&str] = match (&**key.get_ref(), value.get_ref().as_bool()) {
            ("run_once", _) => continue,
            ("command" | "path", _) => &["path", "args"],
            ("once", Some(true)) => &["restart", "health"],
            _ => &[],
        };
        // The scenario's own keys have positions within its text.
        for key in replaced {
            if keys.get(*key).is_some_and(|known| known.span().is_empty()) {
                keys.remove(*key);
            }
        }
        if let Some(old) = keys.remove(&**key.get_ref()).and_then(|it| into_table(it.into_inner()))
            && let DeValue::Table(new) = value.get_mut()
            && TABLES.contains(&&**key.get_ref())
        {
            for (name, entry) in old {
                new.entry(name).or_insert(entry);
            }
        }
        keys.insert(key, value);
    }
}

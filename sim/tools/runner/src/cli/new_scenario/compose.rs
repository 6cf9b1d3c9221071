//! Writes what a scenario needs beside its key `compose`: stand-ins for secrets, and an operator's care for databases.

use super::dotenv;
use super::draft::{Draft, Role, literal};
use super::stores::Launch;
use crate::cli::Error;
use contract::program::Image;
use scenario::file::compose::config::{Project, Service};
use scenario::file::compose::{Stack, StandIns, Tool};
use scenario::is_tracked;
use scenario::token::quoted_for_shell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use textio::input;

/// In the order in which Compose looks for them.
const NAMES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDES: [&str; 4] =
    ["compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"];
/// Each checkout has its own of these.
const OF_THE_SHELL: [&str; 3] = ["HOME", "PATH", "PWD"];

/// The name of the folder's Compose file.
pub(super) fn find(folder: &Path) -> Option<&'static str> {
    NAMES.into_iter().find(|name| folder.join(name).is_file())
}

/// The files that `docker compose up` would read in a folder.
fn usual_files(folder: &Path) -> Vec<PathBuf> {
    let mut stated = dotenvy::from_path_iter(folder.join(dotenv::FILE)).into_iter().flatten().flatten();
    let stated = || stated.find(|(name, _)| name == "COMPOSE_FILE").map(|(_, list)| list);
    if let Some(list) = std::env::var("COMPOSE_FILE").ok().or_else(stated) {
        return list.split(':').map(|name| folder.join(name)).collect();
    }
    let names = find(folder).into_iter().chain(OVERRIDES.into_iter().find(|name| folder.join(name).is_file()));
    names.map(|name| folder.join(name)).collect()
}

/// Lets the draft refer to these files, or else to the folder's usual ones.
pub(super) fn read(draft: &mut Draft, folder: &Path, given: &[PathBuf]) -> Result<(), Error> {
    let real =
        |path: &PathBuf| path.canonicalize().map_err(|error| Error::usage(format!("{}: {error}", path.display())));
    let files = if given.is_empty() { usual_files(folder) } else { given.to_vec() };
    let (folder, files) = (real(&folder.to_owned())?, files.iter().map(real).collect::<Result<Vec<_>, _>>()?);
    let tool = Tool::find(&files).map_err(Error::usage)?;
    let project = tool.users_project().map_err(Error::usage)?;
    for text in files.iter().filter_map(|file| input::read(file).ok()).chain(tool.as_written()) {
        draft.secrets.add_committed(&text.replace("\\n", " "));
    }
    let stand_ins = invent_stand_ins(draft, &tool, &project)?;
    let stack = Stack::load(&tool, &folder, &stand_ins).map_err(Error::usage)?;
    let shown = |path: &Path| stack.shown(path).trim_prefix("./").to_owned();
    draft.compose = files.iter().map(|file| shown(file)).collect();
    let others = stand_ins.files.iter().filter(|(path, _)| **path != tool.folder().join(dotenv::FILE));
    draft.stand_ins = others.map(|(path, text)| (shown(path), text.clone())).collect();
    let images = open_images(draft, &stack, given, &folder);
    for (name, service) in stack.services() {
        let mut role = Role::of_service(&stack.roles[name], stack.is_one_off(name));
        let behind = |target| (role.name.clone(), target);
        draft.published.extend(service.ports.iter().filter_map(|port| Some((port.published()?, behind(port.target)))));
        let image = stack.project.image_of(name).unwrap_or_default();
        draft.notes.extend(care_for_store(&mut role, service, &image, images.get(name).map(|it| &**it)));
        draft.add(role);
    }
    // Otherwise loading the scenario gives these, and more.
    if !draft.preparations.is_empty() {
        draft.notes.extend(stack.warnings.iter().cloned());
    }
    Ok(())
}

/// What another checkout lacks, with invented values where they may be secrets.
fn invent_stand_ins(draft: &mut Draft, tool: &Tool, project: &Project) -> Result<StandIns, Error> {
    for name in project.services.keys() {
        draft.secrets.add_committed(&format!("{name} {}", project.image_of(name).unwrap_or_default()));
    }
    let main = tool.folder().join(dotenv::FILE);
    let mut env_files = BTreeMap::new();
    for path in env_files_of(project).into_iter().chain([main.clone()]).filter(|it| it.is_file() && !is_tracked(it)) {
        env_files.insert(path.clone(), dotenv::read(draft, &path)?);
    }
    let mut variables = BTreeMap::from_iter(env_files.remove(&main).unwrap_or_default());
    let passed_on = project.services.values().flat_map(|service| service.environment.keys().cloned());
    let of_secrets = project.secrets.values().chain(project.configs.values()).filter_map(|it| it.environment.clone());
    let is_passed_on = |name: &String| {
        project.services.values().any(|it| it.environment.get(name).cloned().flatten() == std::env::var(name).ok())
    };
    for name in tool.variable_names().into_iter().chain(of_secrets).chain(passed_on.filter(is_passed_on)) {
        if let Some(value) = std::env::var(&name).ok().filter(|_| !OF_THE_SHELL.contains(&&*name)) {
            draft.secrets.learn_variable(&name, &value);
            variables.insert(name, value);
        }
    }
    let mut stand_ins = StandIns::default();
    for (name, value) in variables {
        let value = draft.secrets.value_of(&name, &value);
        *stand_ins.files.entry(main.clone()).or_default() += &scenario::file::dotenv::line(&name, &value);
        draft.dotenv.push((name.clone(), literal(&value)));
        stand_ins.variables.insert(name, value);
    }
    for (path, variables) in env_files {
        stand_ins.files.insert(path, dotenv::stand_in(draft, &variables));
    }
    for file in project.secrets.values().filter_map(|it| it.file.as_ref()).filter(|file| !is_tracked(file)) {
        // No valid key can be invented.
        if let Some(text) = input::read(file).ok().filter(|text| !text.contains("-----BEGIN")) {
            stand_ins.files.insert(file.clone(), draft.secrets.invent(&text));
        }
    }
    Ok(stand_ins)
}

/// The files of variables that services read, or find at the top of a mount.
fn env_files_of(project: &Project) -> BTreeSet<PathBuf> {
    let services = || project.services.values();
    let bound =
        services().flat_map(|it| &it.volumes).filter(|it| it.r#type == "bind").map(|it| PathBuf::from(&it.source));
    let inside = |source: PathBuf| {
        let entries = source.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        entries.chain([source])
    };
    let named = services().flat_map(|it| &it.env_file).map(|file| file.path.clone());
    bound.flat_map(inside).filter(|path| dotenv::is_one(path)).chain(named).collect()
}

/// The images that this machine has, by their services. Notes the commands that fetch the missing ones.
fn open_images<'s>(
    draft: &mut Draft,
    stack: &'s Stack,
    given: &[PathBuf],
    folder: &Path,
) -> BTreeMap<&'s str, Arc<Image>> {
    let (mut images, mut opened, mut missing) =
        (BTreeMap::new(), BTreeMap::new(), BTreeMap::<&str, Vec<String>>::new());
    let built =
        Vec::from_iter(stack.services().filter(|(_, it)| it.build.is_some()).map(|it| stack.project.image_of(it.0)));
    for (name, service) in stack.services() {
        let written = stack.project.image_of(name).unwrap_or_default();
        match opened.entry(written.clone()).or_insert_with(|| scenario::image::open(&written, &[folder.to_owned()])) {
            Ok(image) => _ = images.insert(name, image.clone()),
            Err(_) if service.build.is_some() => missing.entry("build").or_default().push(name.to_owned()),
            Err(_) if !built.contains(&Some(written)) => missing.entry("pull").or_default().push(name.to_owned()),
            Err(_) => {}
        }
    }
    let errors = opened.values().filter_map(|image| image.as_ref().err());
    let (absent, unusable): (Vec<_>, Vec<_>) = errors.partition(|error| error.is_missing());
    draft.notes.extend(unusable.iter().map(|error| format!("{error}: {}", error.help())));
    // The engines give the same answer for each.
    draft.notes.extend(absent.split_first().map(|(first, others)| match others.len() {
        0 => first.to_string(),
        more => format!("{first}, and likewise {more} more"),
    }));
    let flags = String::from_iter(given.iter().map(|it| format!(" -f {}", quoted_for_shell(&it.to_string_lossy()))));
    let is_here = !given.is_empty() || Path::new(".").canonicalize().is_ok_and(|here| here == folder);
    let place = format!(" --project-directory {}", quoted_for_shell(&folder.to_string_lossy()));
    for (verb, names) in missing {
        let names = Vec::from_iter(names.iter().map(|name| quoted_for_shell(name))).join(" ");
        draft.preparations.push(format!("docker compose{} {verb} {names}", if is_here { &flags } else { &place }));
    }
    images
}

/// Adds the repair of a well-known database to its role. Returns a note if its settings lose what it has confirmed.
fn care_for_store(role: &mut Role, service: &Service, image_name: &str, image: Option<&Image>) -> Option<String> {
    const IMAGES: [(&[&str], &str); 3] = [
        (&["postgres", "postgis", "pgvector", "timescaledb"], "postgres"),
        (&["redis"], "redis-server"),
        (&["valkey"], "valkey-server"),
    ];
    let words = service.words();
    let runs = |program: &str| words.first().is_none_or(|first| first.starts_with('-') || first == program);
    let name = image_name.rsplit('/').next()?.split([':', '@']).next()?;
    let by_image = IMAGES.into_iter().find(|(names, program)| names.contains(&name) && runs(program)).map(|it| it.1);
    let command = words.join(" ");
    let by_command = Launch::of_command(&command).or_else(|| Launch::of_command(words.last()?)).map(|it| it.program);
    // An image that is built on the official one has this variable, whatever it is called.
    let is_postgres = image.is_some_and(|it| it.env.iter().any(|it| it.starts_with("PGDATA="))) && runs("postgres");
    let program = by_image.or(by_command).or(is_postgres.then_some("postgres")).filter(|_| role.is_server())?;
    let settings = Vec::from_iter(service.variables().map(|(_, value)| &**value).chain([&*command])).join(" ");
    let words = settings.split_whitespace().map(|word| word.trim_matches(['"', '\'']).to_owned()).collect();
    Launch { program, words, has_shell: image.is_none_or(scenario::file::has_shell) }.care_for(role)
}

#[cfg(test)]
mod tests {
    use super::{Role, Service, care_for_store};

    #[test]
    fn redis_is_told_what_it_can_lose() {
        let note = |image: &str, command: &str| {
            let command = Some(command.split_whitespace().map(str::to_owned).collect());
            care_for_store(
                &mut Role::of_service("cache", false),
                &Service { command, ..Service::default() },
                image,
                None,
            )
        };
        assert!(note("docker.io/valkey/valkey:8@sha256:00", "").unwrap().contains("has no `appendonly`"));
        assert!(note("redis:8", "--appendonly yes").unwrap().contains("syncs once a second"));
        for command in
            ["redis-server --appendonly yes --appendfsync always", "redis-server /redis.conf", "redis-cli ping"]
        {
            assert_eq!(note("redis:8", command), None);
        }
    }
}

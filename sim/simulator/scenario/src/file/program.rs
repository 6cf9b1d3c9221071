//! Reads and writes the tables `[program.ROLE]`.

use super::executable::Executable;
use super::reader::{Place, Placed, Section, found};
use super::settings::ProgramOptions;
use super::value::{NAME_MAX, key, path_on_disk, quoted};
use super::{application, container, executable, keys, start};
use crate::file::diagnostic::unknown;
use crate::file::{Program, Scenario};
use crate::programs::template;
use crate::programs::template::Node;
use contract::program::{Contents, Main, ProgramSpec, directories_above};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use textio::input;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The most bytes in all files of a scenario. A recording contains them, and must still be readable.
const FILES_MAX: usize = 4 << 20;
/// Linux has the same limit on an argument or a variable.
const TEXT_MAX: usize = 128 << 10;

pub(super) fn read(top: &Section<'_>, scenario: &mut Scenario) {
    let Some(tables) = top.get("program").and_then(|value| top.open("program", value, &[])) else { return };
    let roles: Vec<&str> = scenario.groups.iter().map(|group| group.role.name).collect();
    let nodes = roles.iter().map(|role| Node::new(role, 0, Ipv4Addr::UNSPECIFIED)).collect();
    let mut reader = Reader { top, scenario, nodes, room: FILES_MAX, missing: Vec::new(), copied: BTreeMap::new() };
    let mut sections = Vec::new();
    let mut shared = ProgramSpec::default();
    let dotenv = reader.read_variables(top, "dotenv");
    shared.env = reader.read_variables(top, "env");
    for (role, place, value) in tables.entries() {
        let Some(group) = roles.iter().position(|known| *known == role) else {
            top.sink.push(unknown("role of this scenario", role, place, &roles));
            continue;
        };
        let Some(section) = top.open("program", value, keys::PROGRAM) else { continue };
        section.check_keys();
        let mut program = shared.clone();
        reader.read_args(&section, &mut program);
        program.env.extend(reader.read_variables(&section, "env"));
        let options = ProgramOptions::read(&section, &[]);
        let executable = reader.read_executable(&section, group, &options, !program.args.is_empty());
        reader.read_files(&section, &mut program, executable.as_ref());
        if let Some(executable) = &executable {
            reader.scenario.names_files = true;
            super::dotenv::add(&dotenv, executable, &mut program);
        }
        program.executable = executable.map(Into::into);
        let (missing, copied) = (std::mem::take(&mut reader.missing), std::mem::take(&mut reader.copied));
        for (key, command) in
            [("setup", &options.setup), ("health", &options.health), ("before_start", &options.before_start)]
        {
            if let Some(command) = section.get(key).filter(|_| command.is_some()) {
                reader.text(&format!("`{key}`"), command);
            }
        }
        reader.scenario.groups[group].program = Some(Program { spec: program.into(), missing, copied, options });
        sections.push((group, section));
    }
    start::complete(&mut reader.scenario.groups);
    // A role whose image is missing would also look unknown to all that depend on it.
    let groups = &reader.scenario.groups;
    if sections.iter().any(|(group, section)| section.get("image").is_some() && groups[*group].executable().is_none()) {
        return;
    }
    super::volumes::complete(reader.scenario);
    for (group, section) in sections {
        start::check(&section, reader.scenario, group);
        if let Some(needs) = section.get("setup_needs") {
            reader.check_needs(group, needs.span());
        }
    }
}

struct Reader<'r, 'a> {
    top: &'r Section<'a>,
    scenario: &'r mut Scenario,
    /// One node of each role, to try the placeholders on.
    nodes: Vec<Node>,
    /// The bytes that further files may have.
    room: usize,
    /// The files of the current program whose `fallback` is used.
    missing: Vec<String>,
    /// Those that were read.
    copied: BTreeMap<String, PathBuf>,
}

impl<'a> Reader<'_, 'a> {
    fn bases(&self) -> Vec<PathBuf> {
        let Scenario { path, expect, .. } = &*self.scenario;
        executable::bases(path.as_ref(), expect.signature.is_some(), expect.origin.as_deref())
    }

    fn read_executable(
        &mut self,
        section: &Section<'a>,
        group: usize,
        options: &ProgramOptions,
        has_args: bool,
    ) -> Option<Executable> {
        let mut executable = executable::read(section, &self.scenario.groups[group].role, options, &self.bases())?;
        let mut numbers = executable.draws.clone();
        numbers.insert("id".to_owned(), 0);
        let command = |key: &str, value: &Placed<'_>| {
            let command = self.text(&format!("`{key}`"), value)?;
            if let Err(why) = template::fill_step(&command, (key == "step").then_some(&numbers)) {
                self.reject(&why, value.span(), "a `step` has {{step.id}}, and {{step.NAME}} for each of its `draws`");
            }
            Some(command)
        };
        executable.other_command = section.get("other_command").and_then(|value| command("other_command", value));
        executable.application = application::read(section, executable.kind, command);
        for container in executable.container.iter().chain(&executable.other_container) {
            container::check(section, container, executable.application.main == Main::Path, has_args);
            // So a token tells whether another machine has the same image.
            let digest = container.image.digest.as_deref().unwrap_or_default();
            self.scenario.hash = xxh3_64_with_seed(digest.as_bytes(), self.scenario.hash);
        }
        super::test_template::read(section, &mut executable, &self.bases());
        Some(executable)
    }

    fn read_args(&self, section: &Section<'a>, program: &mut ProgramSpec) {
        let Some(value) = section.get("args") else { return };
        let Some(list) = value.get_ref().as_array() else {
            return self.reject("`args` must be a list of texts", value.span(), r#"write args = ["--port", "80"]"#);
        };
        program.args.extend(list.iter().filter_map(|item| self.text("an argument", item)));
    }

    fn check_needs(&self, index: usize, place: Place) {
        let groups = &self.scenario.groups;
        let servers = Vec::from_iter(groups.iter().filter(|it| it.is_executable_server()).map(|it| it.role.name));
        if groups[index].setup().is_none() {
            self.reject("`setup_needs` is only for a set-up command", place, "add `setup`, or remove this key");
        } else if let Some(role) = groups[index].setup_needs().iter().find(|it| !servers.contains(&it.as_str())) {
            self.top.sink.push(unknown("server with a `path`", role, place, &servers));
        } else if !self.scenario.setup_order().contains(&index) {
            let help = "a server runs only after its own set-up, so let `setup` start it in the background instead";
            self.reject("the set-up commands wait for each other", place, help);
        }
    }

    fn read_variables(&self, section: &Section<'a>, key: &'static str) -> BTreeMap<String, String> {
        let mut variables = BTreeMap::new();
        let Some(table) = section.get(key).and_then(|value| section.open(key, value, &[])) else { return variables };
        for (name, place, value) in table.entries() {
            if name.is_empty() || name.contains(|c: char| c == '=' || c.is_control()) {
                self.reject(
                    &format!("{name:?} is not the name of a variable"),
                    place,
                    r#"write env.RUST_LOG = "info""#,
                );
            } else if let Some(text) = self.text("a variable", value) {
                variables.insert(name.to_owned(), text);
            }
        }
        variables
    }

    fn read_files(&mut self, section: &Section<'a>, program: &mut ProgramSpec, executable: Option<&Executable>) {
        let Some(table) = section.get("files").and_then(|value| section.open("files", value, &[])) else { return };
        for (written, place, value) in table.entries() {
            let Some(path) = path_on_disk(written) else {
                let help = format!(
                    "write a path such as \"/etc/shop.toml\", without `..`, and with names of at most {NAME_MAX} bytes"
                );
                self.reject(&format!("{written:?} is not the path of a file"), place, &help);
                continue;
            };
            if let Some(other) = clash(program, &path) {
                self.reject(&format!("`{written}` clashes with the file `/{other}`"), place, "rename one of them");
            } else if let Some(contents) = self.contents(value, &path, executable) {
                self.check_contents(&contents, value.span());
                program.files.insert(path, contents);
            }
        }
    }

    fn contents(&mut self, value: &'a Placed<'a>, target: &str, executable: Option<&Executable>) -> Option<Contents> {
        if let Some(text) = value.get_ref().as_str() {
            return Some(Contents::Template(text.to_owned()));
        }
        let has = |key: &str| value.get_ref().as_table().is_some_and(|table| table.contains_key(key));
        if has("from") == has("hex") {
            let help = r#"quote its path, as in files."shop.toml" = "text" or files."key.der" = { from = "key.der" }"#;
            self.reject("a file must be text, or a table with either `from` or `hex`", value.span(), help);
            return None;
        }
        let section = self.top.open("files", value, keys::PROGRAM_FILE)?;
        section.check_keys();
        let is_raw = section.read("raw") == Some(true);
        if let Some((digits, place)) = section.name("hex") {
            let bytes = from_hex(digits);
            if bytes.is_none() {
                self.reject("`hex` must have two hexadecimal digits for each byte", place, r#"write hex = "00ff""#);
            }
            return Some(Contents::Bytes(bytes?.into()));
        }
        let (name, place) = section.name("from")?;
        let beside = || Path::new(&self.scenario.path).parent().unwrap_or(Path::new("")).join(name);
        let found = match executable {
            Some(executable) => executable.sources.get(target).cloned(),
            None => self.scenario.expect.signature.as_ref().and_then(|_| executable::locate(name, &self.bases())),
        };
        let path = found.unwrap_or_else(beside);
        let bytes = match section.name("fallback") {
            Some((text, _)) if !path.exists() => {
                self.missing.push(name.to_owned());
                text.into()
            }
            _ => {
                self.copied.insert(target.to_owned(), path.clone());
                self.load(&path, place)?
            }
        };
        Some(if is_raw { Contents::Bytes(bytes.into()) } else { contents_of(&bytes) })
    }

    /// The file's bytes enter the hash, so that a replay notices a change.
    fn load(&mut self, path: &Path, place: Place) -> Option<Vec<u8>> {
        match input::bytes(path, self.room) {
            Ok(bytes) => {
                self.scenario.hash = xxh3_64_with_seed(&bytes, self.scenario.hash);
                self.scenario.names_files = true;
                return Some(bytes);
            }
            Err(error) if error.is_too_large() => self.reject_size(place),
            Err(error) => {
                let message = format!("cannot read `{}`: {}", path.display(), error.reason());
                self.reject(
                    &message,
                    place,
                    if path.is_dir() {
                        "give nodes a folder with `project` or `mounts`"
                    } else {
                        "write the path of a file, from this scenario's folder"
                    },
                );
            }
        }
        None
    }

    fn check_contents(&mut self, contents: &Contents, place: Place) {
        if let Contents::Template(text) = contents {
            self.check_placeholders(text, place.clone());
        }
        match self.room.checked_sub(contents.as_bytes().len()) {
            Some(room) => self.room = room,
            None => self.reject_size(place),
        }
    }

    fn text(&self, what: &str, value: &Placed<'_>) -> Option<String> {
        let Some(text) = value.get_ref().as_str() else {
            let help = Some("put it in quotes, and also a name that has dots".to_owned());
            self.top.push(format!("{what} must be text"), value.span(), found(value), help);
            return None;
        };
        if text.contains('\0') || text.len() >= TEXT_MAX {
            let message = format!("{what} must be shorter than {} KiB, and have no zero byte", TEXT_MAX >> 10);
            self.reject(&message, value.span(), "pass it in one of the `files`");
        }
        self.check_placeholders(text, value.span());
        Some(text.to_owned())
    }

    fn check_placeholders(&self, text: &str, place: Place) {
        if let Some(Err(why)) = self.scenario.secrets.as_ref().map(|it| template::fill_secrets(text, &it.values)) {
            self.reject(&why, place.clone(), r#"add a line NAME = "text" to that file"#);
        }
        if let Err(why) = template::fill(text, &self.nodes[0], &self.nodes) {
            let help =
                "write {{node.name}} or {{each ROLE}}{{peer.address}}:80{{end}}; {{braces}} stands for a plain {{";
            self.reject(&why, place, help);
        }
    }

    fn reject_size(&self, place: Place) {
        let message = format!("the files of all programs have more than {} MiB", FILES_MAX >> 20);
        self.reject(&message, place, "let a client or the program itself make large data");
    }

    fn reject(&self, message: &str, place: Place, help: &str) {
        self.top.push(message.to_owned(), place, "not valid here", Some(help.to_owned()));
    }
}

/// An earlier file at this path, above it or below it.
fn clash<'p>(program: &'p ProgramSpec, path: &'p str) -> Option<&'p str> {
    let above = directories_above(path).chain([path]).find(|other| program.files.contains_key(*other));
    let folder = format!("{path}/");
    let below = program.files.range(folder.clone()..).next().map(|(other, _)| other.as_str());
    above.or(below.filter(|other| other.starts_with(&folder)))
}

fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let (pairs, []) = digits.as_bytes().as_chunks::<2>() else { return None };
    let digit = |byte: u8| char::from(byte).to_digit(16);
    pairs.iter().map(|&[high, low]| Some((digit(high)? * 16 + digit(low)?) as u8)).collect()
}

/// Text has placeholders, and other bytes have none.
pub fn contents_of(bytes: &[u8]) -> Contents {
    let is_binary = |c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t');
    match str::from_utf8(bytes) {
        Ok(text) if !text.contains(is_binary) => Contents::Template(text.to_owned()),
        _ => Contents::Bytes(bytes.into()),
    }
}

/// The table of a role. It contains the files of a function, so that the scenario can be moved, apart from those that it
/// is to take `from` this machine.
pub fn write(role: &str, program: &ProgramSpec, from: &BTreeMap<String, PathBuf>) -> String {
    let executable = program.executable.as_deref();
    let mut text = format!("\n[program.{}]\n", key(role));
    text.extend(executable.map(|it| application::write(&it.application) + &executable::write(it)));
    if !program.args.is_empty() {
        text += &format!("args = [{}]\n", Vec::from_iter(program.args.iter().map(|arg| quoted(arg))).join(", "));
    }
    for (name, value) in &program.env {
        text += &format!("env.{} = {}\n", key(name), quoted(value));
    }
    for (path, contents) in &program.files {
        let key = format!("files.{}", key(&format!("/{path}")));
        if let Some(source) = executable.and_then(|it| it.sources.get(path)).or(from.get(path)) {
            text += &write_reference(&key, source, contents);
            continue;
        }
        let value = match contents {
            Contents::Template(template) => quoted(template),
            _ => {
                let halves = contents.as_bytes().iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
                let digits: String = halves.filter_map(|half| char::from_digit(half.into(), 16)).collect();
                format!("{{ hex = \"{digits}\" }}")
            }
        };
        text += &format!("{key} = {value}\n");
    }
    text
}

/// Such a file may be code that will be fixed, or a secret.
fn write_reference(key: &str, source: &Path, contents: &Contents) -> String {
    let mut text = format!("{key}.from = {}\n", quoted(&source.to_string_lossy()));
    if !matches!(contents, Contents::Template(_)) {
        text += &format!("{key}.raw = true\n");
    }
    text
}

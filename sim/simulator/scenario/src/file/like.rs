//! Reads a scenario that is `like` a sound one: the same nodes, faults and oracles, with a planted defect switched on.
//!
//! If the defect is found there, the sound scenario is able to find it. A scenario written for the defect cannot prove
//! that.

use crate::file::diagnostic::{FileErrors, Sink, listed};
use crate::file::keys::{self, BESIDE_LIKE};
use crate::file::reader::{Place, Section};
use crate::file::{Expect, Scenario, parse};
use crate::registry::Registry;
use std::path::Path;
use textio::input;
use toml::de::DeTable;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Whether a file has the key `like`.
pub fn is_one(table: &DeTable<'_>) -> bool {
    table.contains_key("like")
}

/// The sound scenario with this file's title, seeds and defect, and the position of the `like` key. Errors are all from
/// one of the two files, and name it.
pub fn parse(
    path: &str,
    source: &str,
    table: &DeTable<'_>,
    registry: &Registry,
) -> Result<(Scenario, Place), FileErrors> {
    let sink = Sink::default();
    let top = Section::top(table, keys::TOP, &sink, registry);
    check_keys(&top);
    let title = parse::read_title(&top);
    let sound = read_sound(path, &top)?;
    let mut scenario = sound.map(|sound| Scenario {
        path: path.replace('\\', "/"),
        hash: xxh3_64_with_seed(source.as_bytes(), sound.hash),
        title,
        expect: read_expect(&top, &sound),
        seed: top.read("seed").or(sound.seed),
        seeds: top.read("seeds").or(sound.seeds.clone()),
        like: Some(sound.path.clone()),
        ..sound
    });
    if let Some(scenario) = &mut scenario
        && let Some(expect) = top.section("expect")
    {
        super::settings::ExpectOptions::read(&expect, scenario);
    }
    let place = top.key_place("like").unwrap_or_default();
    let errors = sink.into_sorted();
    match scenario {
        Some(scenario) if errors.is_empty() => Ok((scenario, place)),
        _ => Err(FileErrors { path: path.to_owned(), source: source.to_owned(), errors }),
    }
}

fn check_keys(top: &Section<'_>) {
    let is_foreign = |name: &str| !BESIDE_LIKE.contains(&name) && keys::TOP.iter().any(|key| key.name == name);
    for (name, place, _) in top.entries().filter(|(name, ..)| is_foreign(name)) {
        let help = format!("`like` only adds a defect: keep to {}, or copy that scenario", listed(BESIDE_LIKE));
        top.push(format!("`{name}` beside `like`"), place, "comes from the other scenario", Some(help));
    }
}

/// Loads the scenario that `like` names. If there is none to use, reports why and returns `None`. Errors inside that
/// scenario are returned.
fn read_sound(path: &str, top: &Section<'_>) -> Result<Option<Scenario>, FileErrors> {
    let Some((name, place)) = top.name("like") else { return Ok(None) };
    let file = beside(path, name);
    let refuse = |message: String, label: &str, help: String| {
        top.push(message, place.clone(), label, Some(help));
        Ok(None)
    };
    let source = match input::source(&file) {
        Ok(source) => source,
        Err(error) => {
            let message = format!("cannot read scenario `{file}`: {}", error.reason());
            if !error.is_missing() {
                return refuse(message, "unreadable", "correct that file, or name another".to_owned());
            }
            let help = "write its path from this file's folder, as in like = \"../fast/edge_custody.toml\"";
            return refuse(message, "not there", help.to_owned());
        }
    };
    // Chains are refused because they could lead back to this file.
    if is_one(DeTable::parse_recoverable(&source).0.get_ref()) {
        let help = format!("name the sound scenario itself, which is the `like` of `{name}`");
        return refuse(format!("`{name}` is itself like another scenario"), "no chains", help);
    }
    let sound = Scenario::parse(&file, &source, top.registry)?;
    match sound.expect.defect {
        None => Ok(Some(sound)),
        Some(defect) => {
            let help = "name a scenario without a planted defect".to_owned();
            refuse(format!("`{name}` plants {defect} itself"), "not sound", help)
        }
    }
}

/// Resolves `name` relative to the folder of the file `path`.
fn beside(path: &str, name: &str) -> String {
    let mut folder = Path::new(path).parent().unwrap_or(Path::new(""));
    let mut rest = name;
    while let (Some(_), Some(above), Some(shorter)) = (folder.file_name(), folder.parent(), rest.strip_prefix("../")) {
        folder = above;
        rest = shorter;
    }
    folder.join(rest).to_string_lossy().replace('\\', "/")
}

/// Reads the defect and who must catch it. The oracles must be among those of the sound scenario.
fn read_expect(top: &Section<'_>, sound: &Scenario) -> Expect {
    top.required("expect");
    let Some(section) = top.section("expect") else { return Expect::default() };
    section.required("defect");
    let expect = parse::read_expect(&section);
    let is_used = |name: &str| sound.expect.oracles.is_empty() || sound.expect.oracles.contains(&name);
    for name in expect.oracles.iter().chain(&expect.caught_by).filter(|name| !is_used(name)) {
        let place = ["oracles", "caught_by", "defect"].into_iter().find_map(|key| section.key_place(key));
        let help = format!("`{}` asks {}", sound.path, listed(sound.expect.oracles.iter().copied()));
        let place = place.unwrap_or_else(|| section.place.clone());
        section.push(format!("`{name}` is not an oracle of the sound scenario"), place, "not there", Some(help));
    }
    let oracles = if expect.oracles.is_empty() { sound.expect.oracles.clone() } else { expect.oracles };
    Expect { oracles, panic: expect.panic.or(sound.expect.panic.clone()), ..expect }
}

#[cfg(test)]
mod tests {
    use super::beside;

    #[test]
    fn a_file_is_named_from_the_folder_of_the_other() {
        for (path, name, file) in [
            ("scenarios/negative/p01.toml", "../fast/main.toml", "scenarios/fast/main.toml"),
            ("a.toml", "b.toml", "b.toml"),
            ("a.toml", "../b.toml", "../b.toml"),
            ("./a.toml", "../b.toml", "./../b.toml"),
            ("../x/a.toml", "../../b.toml", "../../b.toml"),
        ] {
            assert_eq!(beside(path, name), file, "{name} beside {path}");
        }
    }
}

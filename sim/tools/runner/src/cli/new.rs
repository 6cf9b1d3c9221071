//! `stormproof new`: makes a project with entities, an actor or a tokio service, an oracle, scenarios and tests.

#![allow(clippy::disallowed_methods, reason = "the project belongs to whoever asks for it")]

use super::dependency::{COPY, Dependency, DependencyArgs};
use super::new_scenario::{ExistingArgs, new_scenario};
use super::{Error, Outcome, Session, write_file};
use clap::Args;
use scenario::exit::Exit;
use std::path::PathBuf;

/// A kind of project.
struct Template {
    /// What it has, for the user.
    about: &'static str,
    /// Paths and contents.
    files: &'static [(&'static str, &'static str)],
}

const WORKFLOW: (&str, &str) = (".github/workflows/test.yml", include_str!("new/test.yml"));

const ENTITIES: Template = Template {
    about: "wallets, their client, an oracle and two scenarios",
    files: &[
        WORKFLOW,
        (".gitignore", "/target\n/explain.html\n"),
        ("Cargo.toml", include_str!("new/manifest.toml")),
        ("README.md", include_str!("new/entity/readme.md")),
        ("clippy.toml", include_str!("new/lints.toml")),
        ("scenarios/impatient.toml", include_str!("new/entity/impatient.toml")),
        ("scenarios/wallets.toml", include_str!("new/entity/wallets.toml")),
        ("src/lib.rs", include_str!("new/entity/lib.rs")),
        ("src/main.rs", include_str!("new/main.rs")),
        ("tests/storm.rs", include_str!("new/entity/storm.rs")),
    ],
};

const SERVICE: Template = Template {
    about: "a counter, its client and two scenarios",
    files: &[
        WORKFLOW,
        (".gitignore", "/target\n/explain.html\n"),
        ("Cargo.toml", include_str!("new/manifest.toml")),
        ("README.md", include_str!("new/readme.md")),
        ("clippy.toml", include_str!("new/lints.toml")),
        ("scenarios/counter.toml", include_str!("new/counter.toml")),
        ("scenarios/forgetful.toml", include_str!("new/forgetful.toml")),
        ("src/lib.rs", include_str!("new/lib.rs")),
        ("src/main.rs", include_str!("new/main.rs")),
        ("tests/storm.rs", include_str!("new/storm.rs")),
    ],
};

/// The simulation is the root package, so that `cargo run --` has the simulator's commands, as reports assume.
const ASYNC: Template = Template {
    about: "an axum service, its client, an oracle and two scenarios",
    files: &[
        WORKFLOW,
        (".gitignore", "/target\n/explain.html\n/ledger\n"),
        ("Cargo.toml", include_str!("new/async/manifest.toml")),
        ("README.md", include_str!("new/async/readme.md")),
        ("scenarios/shop.toml", include_str!("new/async/scenarios/shop.toml")),
        ("scenarios/unsynced.toml", include_str!("new/async/scenarios/unsynced.toml")),
        ("service/Cargo.toml", include_str!("new/async/service/manifest.toml")),
        ("service/src/client.rs", include_str!("new/async/service/src/client.rs")),
        ("service/src/ledger.rs", include_str!("new/async/service/src/ledger.rs")),
        ("service/src/lib.rs", include_str!("new/async/service/src/lib.rs")),
        ("service/src/main.rs", include_str!("new/async/service/src/main.rs")),
        ("src/testing.rs", include_str!("new/async/src/testing.rs")),
        ("src/lib.rs", include_str!("new/async/src/lib.rs")),
        ("src/main.rs", include_str!("new/async/src/main.rs")),
        ("tests/storm.rs", include_str!("new/async/tests/storm.rs")),
    ],
};

/// The project's name in these files.
const NAME: &str = "starter";

#[derive(Args)]
pub struct NewArgs {
    /// A new or empty folder for a Rust project, whose last part is the name; or an existing project to test.
    #[arg(default_value = ".")]
    path: PathBuf,
    /// Makes an ordinary axum service in place of entities. Simulating it needs Linux with glibc on x86-64.
    #[arg(long = "async")]
    is_async: bool,
    /// Makes a `Service` in place of entities: an actor that keeps its own log, as a protocol would.
    #[arg(long = "service", conflicts_with = "is_async")]
    is_service: bool,
    #[command(flatten)]
    dependency: DependencyArgs,
    #[command(flatten)]
    existing: ExistingArgs,
}

/// Writes the project and says what to do next.
pub fn new(session: &mut Session<'_, '_>, args: &NewArgs) -> Outcome {
    if args.existing.applies_to(&args.path) && !args.is_async && !args.is_service {
        return new_scenario(session, &args.path, &args.existing);
    }
    let is_empty = args.path.read_dir().is_ok_and(|mut entries| entries.next().is_none());
    if args.path.exists() && !is_empty {
        let help =
            "to test what is in it, add a Procfile or a Compose file, or pass --command NAME=COMMAND for each server";
        return Err(Error::usage(format!(
            "{} exists already: name a new or empty folder\nhelp: {help}",
            args.path.display()
        )));
    }
    let whole_path = std::path::absolute(&args.path).unwrap_or_default();
    let name = whole_path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == '-';
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(is_plain) || name == "stormproof" {
        let why = format!("`{name}` cannot be the name of a project: use lowercase letters, digits, `_` and `-`");
        return Err(Error::usage(why));
    }
    let Dependency { keys, about, files } = Dependency::choose(&args.dependency)?;
    let template = match (args.is_async, args.is_service) {
        (true, _) => ASYNC,
        (_, true) => SERVICE,
        _ => ENTITIES,
    };
    for (file, text) in template.files {
        // Cargo.toml and the readme have the package's name; Rust code has the crate's, in which `-` becomes `_`.
        let name = if file.ends_with(".rs") { name.replace('-', "_") } else { name.to_owned() };
        let path = args.path.join(file);
        write_file(&path, text.replace(NAME, &name).replace("SOURCE", &keys).as_bytes())?;
    }
    for (file, text) in files {
        write_file(&args.path.join(COPY).join(file), text.as_bytes())?;
    }
    let folder = args.path.display();
    session.console.say(format!("made {folder}: {}\nIt depends on {about}.", template.about));
    session.console.say(format!("Next:\n  cd {folder}\n  cargo test"));
    Ok(Exit::Passed)
}

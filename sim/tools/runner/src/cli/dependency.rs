//! Where a new project takes the framework from.

use super::Error;
use clap::Args;
use sources::{FACADE_FOLDER, Framework, Git};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use toml::Value;

/// The project's folder for a copy of the framework. The template's workspace excludes it.
pub const COPY: &str = "stormproof";

static CARRIED: OnceLock<&str> = OnceLock::new();

/// Gives `new` the framework that a build script has packed, so that it works when the program's sources are gone.
pub fn carry_framework(packed: &'static str) {
    let _ = CARRIED.set(packed);
}

#[derive(Args)]
pub struct DependencyArgs {
    /// Depends on the framework in this git repository.
    #[arg(long, value_name = "URL", conflicts_with_all = ["copy", "source"], value_parser = url)]
    git: Option<String>,
    /// The commit or tag in that repository; by default its newest commit.
    #[arg(long, requires = "git", conflicts_with_all = ["copy", "source"])]
    rev: Option<String>,
    /// Copies the framework into the project, even if this program was installed from a git URL.
    #[arg(long, conflicts_with = "source")]
    copy: bool,
    /// Depends on the `stormproof` crate in this folder, by its absolute path. Other machines cannot build that.
    #[arg(long, value_name = "DIR")]
    source: Option<PathBuf>,
}

/// A dependency on the crate `stormproof`.
pub struct Dependency {
    /// Its keys in the manifest.
    pub keys: String,
    /// Where it points, for the user.
    pub about: String,
    /// The files to write into [`COPY`].
    pub files: BTreeMap<String, String>,
}

impl Dependency {
    /// The dependency that the flags ask for. By default, the repository that this program came from, or else a copy.
    pub fn choose(args: &DependencyArgs) -> Result<Dependency, Error> {
        if let Some(folder) = &args.source {
            return Dependency::path(folder);
        }
        if let Some(url) = &args.git {
            return Ok(Dependency::git(url, args.rev.as_deref()));
        }
        let carried = CARRIED.get().and_then(|packed| Framework::unpack(packed));
        let found = carried.map_or_else(|| Framework::find(Path::new(env!("CARGO_MANIFEST_DIR"))), Ok);
        let framework = found.map_err(|error| {
            let remedy = "name the framework with --git URL or --source DIR";
            Error::usage(format!("the sources of this program are gone ({error}): {remedy}"))
        })?;
        Ok(match framework.git.filter(|_| !args.copy) {
            Some(Git { url, rev }) => Dependency::git(&url, Some(&rev)),
            None => Dependency {
                keys: format!("path = \"{COPY}/{FACADE_FOLDER}\""),
                about: format!("a copy of the framework in {COPY}/; commit that too"),
                files: framework.files,
            },
        })
    }

    fn git(url: &str, rev: Option<&str>) -> Dependency {
        let pinned = rev.map_or_default(|rev| format!(", rev = {}", Value::from(rev)));
        let keys = format!("git = {}{pinned}", Value::from(url));
        let about = format!("the framework at {url}");
        Dependency { keys, about, files: BTreeMap::new() }
    }

    fn path(folder: &Path) -> Result<Dependency, Error> {
        let found = folder.join("Cargo.toml").canonicalize();
        let manifest = found.map_err(|error| {
            Error::usage(format!("{} has no crate ({error}): --source needs a Cargo.toml", folder.display()))
        })?;
        let folder = manifest.parent().unwrap_or(folder).display().to_string();
        let about = format!("{folder}, so other machines and its workflow cannot build it");
        Ok(Dependency { keys: format!("path = {}", Value::from(folder)), about, files: BTreeMap::new() })
    }
}

/// Cargo takes neither paths nor git's short form `user@host:path`.
fn url(text: &str) -> Result<String, &'static str> {
    if !text.contains("://") || text.contains(char::is_control) {
        return Err("write a URL such as https://HOST/PATH or ssh://git@HOST/PATH");
    }
    Ok(text.to_owned())
}

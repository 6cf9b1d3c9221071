//! Asks Compose for a project in its canonical form, in which anchors, variables, `env_file`, `include`, `extends` and
//! profiles are resolved. That needs no engine.

use crate::cli::Error;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const BYTES_MAX: usize = 16 << 20;

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Project {
    pub name: String,
    pub services: BTreeMap<String, Service>,
    pub configs: BTreeMap<String, Source>,
    pub secrets: BTreeMap<String, Source>,
    /// What all its files say, without the values from `.env` and the shell. An old Compose cannot tell that.
    #[serde(skip)]
    pub as_written: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Service {
    pub image: Option<String>,
    pub build: Option<IgnoredAny>,
    pub entrypoint: Option<Vec<String>>,
    pub command: Option<Vec<String>>,
    pub environment: BTreeMap<String, Option<String>>,
    pub user: Option<String>,
    pub working_dir: Option<String>,
    pub stop_signal: Option<String>,
    pub healthcheck: Option<Healthcheck>,
    pub depends_on: BTreeMap<String, Dependency>,
    pub restart: Option<String>,
    pub container_name: Option<String>,
    pub hostname: Option<String>,
    pub networks: BTreeMap<String, Option<Network>>,
    pub links: Vec<String>,
    pub ports: Vec<Port>,
    pub volumes: Vec<Volume>,
    pub tmpfs: Vec<String>,
    pub configs: Vec<Grant>,
    pub secrets: Vec<Grant>,
    scale: Option<u64>,
    deploy: Option<Deploy>,
    #[serde(flatten)]
    pub others: BTreeMap<String, IgnoredAny>,
}

impl Service {
    pub fn replicas(&self) -> u64 {
        self.scale.or(self.deploy.as_ref().and_then(|it| it.replicas)).unwrap_or(1)
    }

    /// The entry point and the command, as far as the file states them.
    pub fn words(&self) -> Vec<String> {
        [&self.entrypoint, &self.command].into_iter().flatten().flatten().cloned().collect()
    }

    pub fn variables(&self) -> impl Iterator<Item = (&String, &String)> {
        self.environment.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)))
    }
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Healthcheck {
    pub test: Vec<String>,
    pub disable: bool,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Dependency {
    pub condition: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Network {
    pub aliases: Vec<String>,
    pub ipv4_address: Option<IgnoredAny>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Port {
    pub target: u16,
    /// Text, or a number in the first versions of Compose 2.
    published: serde_json::Value,
}

impl Port {
    pub fn published(&self) -> Option<u16> {
        self.published.to_string().trim_matches('"').parse().ok()
    }
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Volume {
    pub r#type: String,
    pub source: String,
    pub target: String,
    pub read_only: bool,
}

/// A service's use of a config or a secret.
#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Grant {
    pub source: String,
    pub target: Option<String>,
}

/// Where a config or a secret comes from. An external one has none of these.
#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Source {
    pub file: Option<String>,
    pub content: Option<String>,
    pub environment: Option<String>,
}

#[derive(Deserialize)]
struct Deploy {
    replicas: Option<u64>,
}

impl Project {
    /// Compose doubles each `$`, so that its output is a Compose file again.
    pub fn parse(json: &str) -> Result<Project, Error> {
        serde_json::from_str(&json.replace("$$", "$")).map_err(|error| {
            Error::usage(format!("cannot read the output of `docker compose config`: {error}; update Docker Compose"))
        })
    }
}

/// The project in a folder, and Compose's warnings. Without `files`, Compose chooses them, with their overrides.
pub(super) fn load(folder: &Path, files: &[PathBuf]) -> Result<(Project, Vec<String>), Error> {
    let candidates: [(&str, &[&str]); 2] = [("docker", &["compose"]), ("docker-compose", &[])];
    let works = |(program, first): &(&str, &[&str])| {
        Command::new(program).args(*first).arg("version").output().is_ok_and(|it| it.status.success())
    };
    let (program, first) = candidates.into_iter().find(works).ok_or_else(|| {
        Error::usage(
            "reading a Compose file needs `docker compose` or `docker-compose`: install one, which needs no engine",
        )
    })?;
    let config = |flags: &[&str]| {
        let mut command = Command::new(program);
        command.args(first).args(files.iter().flat_map(|file| ["--file".as_ref(), file.as_os_str()]));
        let output = command.arg("config").args(flags).current_dir(folder).output();
        printed(output.map_err(|error| Error::usage(format!("cannot run {program} in {}: {error}", folder.display())))?)
    };
    let (json, warnings) = config(&["--format", "json"])?;
    let mut project = Project::parse(&json)?;
    let as_written = config(&["--no-interpolate", "--no-env-resolution", "--format", "json"]);
    // One that has ignored those flags has printed the secrets again.
    project.as_written =
        as_written.ok().map(|(it, _)| it).filter(|it| *it != json || !folder.join(".env").exists()).unwrap_or_default();
    project.as_written = project.as_written.replace("\\n", " ");
    let sources = project.configs.values_mut().chain(project.secrets.values_mut());
    for source in sources.filter(|source| source.content.is_none()) {
        let Some(name) = &source.environment else { continue };
        source.content = std::env::var(name).ok().or_else(|| {
            let (variables, _) = config(&["--environment"]).ok()?;
            variables.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        });
    }
    Ok((project, warnings))
}

/// The output, and the warnings that matter to a translation.
fn printed(Output { status, stdout, stderr }: Output) -> Result<(String, Vec<String>), Error> {
    let message = |line: &str| match line.split_once(" msg=\"") {
        Some((_, quoted)) => quoted.trim_end_matches('"').replace("\\\"", "\""),
        None => line.to_owned(),
    };
    let mut messages = Vec::from_iter(String::from_utf8_lossy(&stderr).lines().map(message));
    messages.retain(|message| !message.is_empty() && !message.contains("obsolete"));
    if !status.success() {
        return Err(Error::usage(format!("`docker compose config` has failed:\n{}", messages.join("\n"))));
    }
    if stdout.len() > BYTES_MAX {
        return Err(Error::usage(format!("the Compose project has more than {} MiB: split it", BYTES_MAX >> 20)));
    }
    messages.sort();
    messages.dedup();
    Ok((String::from_utf8_lossy(&stdout).into_owned(), messages))
}

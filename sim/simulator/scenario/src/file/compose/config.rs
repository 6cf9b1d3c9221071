//! A Compose project in its canonical form, in which anchors, variables, `include`, `extends` and profiles are resolved.

#![allow(missing_docs, reason = "the fields are the keys of the Compose specification")]

use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Project {
    pub name: String,
    pub services: BTreeMap<String, Service>,
    pub volumes: BTreeMap<String, Option<NamedVolume>>,
    pub configs: BTreeMap<String, Source>,
    pub secrets: BTreeMap<String, Source>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Service {
    pub image: Option<String>,
    pub build: Option<Build>,
    pub entrypoint: Option<Vec<String>>,
    pub command: Option<Vec<String>>,
    pub environment: BTreeMap<String, Option<String>>,
    pub env_file: Vec<EnvFile>,
    pub user: Option<String>,
    pub working_dir: Option<String>,
    pub stop_signal: Option<String>,
    pub stop_grace_period: Option<String>,
    pub init: bool,
    pub read_only: bool,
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
    pub ulimits: BTreeMap<String, Value>,
    pub scale: Option<u64>,
    pub deploy: Deploy,
    #[serde(flatten)]
    pub others: BTreeMap<String, Value>,
}

impl Service {
    pub fn replicas(&self) -> u64 {
        self.scale.or(self.deploy.replicas).unwrap_or(1)
    }

    /// The entry point and the command, as far as the file states them.
    pub fn words(&self) -> Vec<String> {
        let entrypoint = self.entrypoint.iter().flatten().skip_while(|word| word.is_empty());
        entrypoint.chain(self.command.iter().flatten()).cloned().collect()
    }

    pub fn variables(&self) -> impl Iterator<Item = (&String, &String)> {
        self.environment.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)))
    }
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Build {
    pub context: PathBuf,
}

#[derive(Deserialize)]
pub struct EnvFile {
    pub path: PathBuf,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Healthcheck {
    pub test: Vec<String>,
    pub disable: bool,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Dependency {
    pub condition: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Network {
    pub aliases: Vec<String>,
    pub ipv4_address: Option<String>,
    pub ipv6_address: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Port {
    pub target: u16,
    /// Text, or a number in the first versions of Compose 2.
    published: Value,
}

impl Port {
    pub fn published(&self) -> Option<u16> {
        self.published.to_string().trim_matches('"').parse().ok()
    }
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Volume {
    pub r#type: String,
    pub source: String,
    pub target: String,
    pub read_only: bool,
    pub volume: VolumeOptions,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct VolumeOptions {
    pub nocopy: bool,
    pub subpath: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct NamedVolume {
    pub driver: Option<String>,
    pub driver_opts: BTreeMap<String, Value>,
    pub external: bool,
}

/// A service's use of a config or a secret.
#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Grant {
    pub source: String,
    pub target: Option<String>,
}

/// Where a config or a secret comes from. An external one has none of these.
#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Source {
    pub file: Option<PathBuf>,
    pub content: Option<String>,
    pub environment: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct Deploy {
    pub replicas: Option<u64>,
    pub restart_policy: Option<RestartPolicy>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub struct RestartPolicy {
    pub condition: String,
    pub max_attempts: u32,
}

impl Project {
    /// Compose doubles each `$`, so that its output is a Compose file again.
    pub fn parse(json: &str) -> Result<Project, String> {
        serde_json::from_str(&json.replace("$$", "$")).map_err(|error| {
            format!("cannot read the output of `docker compose config`: {error}; update Docker Compose")
        })
    }

    /// It always has a tag, because `redis` alone could be a folder of the project.
    pub fn image_of(&self, service: &str) -> Option<String> {
        let Service { image, build, .. } = self.services.get(service)?;
        let image = image.clone().or_else(|| build.as_ref().map(|_| format!("{}-{service}", self.name)))?;
        Some(if image.rsplit('/').next()?.contains(':') { image } else { image + ":latest" })
    }
}

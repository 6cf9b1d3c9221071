//! Asks Compose for a project, which needs no engine.
//!
//! A run must not depend on one developer's shell or secrets. So Compose gets only the variables of the scenario and of the
//! project's own files, and those of the user decide nothing but the names of the images.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it reads the files that a scenario names")]

use super::config::Project;
use crate::programs::developer_files::{is_ignored, is_tracked};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

const BYTES_MAX: usize = 16 << 20;
/// Compose needs these of the user's variables to run, and to choose the services.
const INHERITED: [&str; 5] = ["PATH", "HOME", "DOCKER_CONFIG", "COMPOSE_PROFILES", "COMPOSE_PROJECT_NAME"];

/// What a scenario gives Compose in place of the files that may have real secrets.
#[derive(Default)]
pub struct StandIns {
    /// The key `dotenv`.
    pub variables: BTreeMap<String, String>,
    /// The texts by absolute paths, with that of `.env`.
    pub files: BTreeMap<PathBuf, String>,
}

/// The program `docker compose`, for some files.
pub struct Tool {
    words: &'static [&'static str],
    /// Absolute paths.
    files: Vec<PathBuf>,
}

/// Whose variables a call gets.
#[derive(Clone, Copy)]
enum Environment<'a> {
    Users,
    Scenarios(&'a StandIns),
}

impl Tool {
    /// The paths must be absolute, and there must be one.
    pub fn find(files: &[PathBuf]) -> Result<Tool, String> {
        let works = |words: &&[&str]| {
            Command::new(words[0]).args(&words[1..]).arg("version").output().is_ok_and(|it| it.status.success())
        };
        let candidates: [&[&str]; 2] = [&["docker", "compose"], &["docker-compose"]];
        let missing =
            "reading a Compose file needs `docker compose` or `docker-compose`: install one, which needs no engine";
        Ok(Tool { words: candidates.into_iter().find(works).ok_or(missing)?, files: files.to_vec() })
    }

    /// The folder of the first file.
    pub fn folder(&self) -> &Path {
        self.files[0].parent().unwrap_or(Path::new("/"))
    }

    /// The project as the user would start it, without the variables of its `env_file`s.
    pub fn users_project(&self) -> Result<Project, String> {
        Project::parse(&self.config(Environment::Users, &["--no-env-resolution"], None)?.0)
    }

    /// What its files say, without any value from elsewhere.
    pub fn as_written(&self) -> Result<String, String> {
        let flags = ["--no-interpolate", "--no-env-resolution"];
        Ok(self.config(Environment::Scenarios(&StandIns::default()), &flags, None)?.0)
    }

    /// The variables that its files refer to.
    pub fn variable_names(&self) -> Vec<String> {
        let printed = self.config(Environment::Users, &["--variables"], None).unwrap_or_default().0;
        serde_json::from_str::<BTreeMap<String, Value>>(&printed).map_or_default(|it| it.into_keys().collect())
    }

    /// The project that a scenario tests, and the warnings about it.
    pub(super) fn project(&self, stand_ins: &StandIns) -> Result<(Project, Vec<String>), String> {
        let environment = Environment::Scenarios(stand_ins);
        let (json, mut warnings) = self.config(environment, &["--no-env-resolution"], None)?;
        let mut project = Project::parse(&json)?;
        if project.services.values().any(|service| !service.env_file.is_empty()) {
            self.resolve_env_files(&mut project, &json, stand_ins, &mut warnings)?;
        }
        if self.has_all_variables(stand_ins)
            && let Ok(users) = self.users_project()
        {
            for (name, service) in &mut project.services {
                service.image = users.image_of(name).or(service.image.take());
            }
        }
        for source in project.configs.values_mut().chain(project.secrets.values_mut()) {
            let value = || stand_ins.variables.get(source.environment.as_ref()?).cloned();
            source.content = source.content.take().or_else(value);
        }
        Ok((project, warnings))
    }

    /// A checkout without `.env`, as in CI, would name its images with blanks.
    fn has_all_variables(&self, stand_ins: &StandIns) -> bool {
        self.folder().join(".env").exists() || stand_ins.variables.keys().all(|name| std::env::var_os(name).is_some())
    }

    /// Compose reads the project's own files, and the stand-ins of the others override those.
    fn resolve_env_files(
        &self,
        project: &mut Project,
        json: &str,
        stand_ins: &StandIns,
        warnings: &mut Vec<String>,
    ) -> Result<(), String> {
        let mut document: Value = serde_json::from_str(json).map_err(|error| error.to_string())?;
        let services = document["services"].as_object_mut().into_iter().flat_map(|all| all.values_mut());
        for service in services.filter_map(Value::as_object_mut) {
            service.remove("profiles");
            if let Some(files) = service.get_mut("env_file").and_then(Value::as_array_mut) {
                files.retain(|file| {
                    let path = PathBuf::from(file["path"].as_str().unwrap_or_default().replace("$$", "$"));
                    let is_private = !stand_ins.files.contains_key(&path) && path.exists() && is_ignored(&path);
                    warnings.extend(is_private.then(|| super::lacks_stand_in(self.folder(), &path)));
                    !is_private && !stand_ins.files.contains_key(&path)
                });
            }
        }
        let resolved = self.config(Environment::Scenarios(stand_ins), &[], Some(&document.to_string()))?.0;
        let mut resolved = Project::parse(&resolved)?.services;
        for (name, service) in &mut project.services {
            let mut variables = resolved.remove(name).unwrap_or_default().environment;
            for text in service.env_file.iter().filter_map(|file| stand_ins.files.get(&file.path)) {
                variables.extend(dotenvy::from_read_iter(text.as_bytes()).flatten().map(|(name, it)| (name, Some(it))));
            }
            variables.extend(service.variables().map(|(name, value)| (name.clone(), Some(value.clone()))));
            service.environment = variables;
        }
        Ok(())
    }

    /// Runs `config` on the files, or else on `input`.
    fn config(
        &self,
        environment: Environment<'_>,
        flags: &[&str],
        input: Option<&str>,
    ) -> Result<(String, Vec<String>), String> {
        let mut command = Command::new(self.words[0]);
        command.args(&self.words[1..]).current_dir(self.folder());
        match input {
            Some(_) => command.args(["--file", "-"]),
            None => command.args(self.files.iter().flat_map(|file| ["--file".as_ref(), file.as_os_str()])),
        };
        if let Environment::Scenarios(StandIns { variables, .. }) = environment {
            let inherited = INHERITED.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
            command.env_clear().envs(variables).envs(inherited).env("PWD", self.folder());
            let dotenv = self.folder().join(".env");
            if if variables.is_empty() { is_ignored(&dotenv) } else { !is_tracked(&dotenv) } {
                command.args(["--env-file", "/dev/null"]);
            }
        }
        command.args(["config", "--format", "json"]).args(flags);
        let run = || {
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
            // Compose reads all of it before it writes. If it has failed before that, its message says more.
            _ = child.stdin.take().map(|mut stdin| stdin.write_all(input.unwrap_or_default().as_bytes()));
            child.wait_with_output()
        };
        printed({ run }().map_err(|error| format!("cannot run {}: {error}", self.words.join(" ")))?)
    }
}

/// The output, and the warnings that matter to a translation.
fn printed(Output { status, stdout, stderr }: Output) -> Result<(String, Vec<String>), String> {
    let message = |line: &str| match line.split_once(" msg=\"") {
        Some((_, quoted)) => quoted.trim_end_matches('"').replace("\\\"", "\""),
        None => line.to_owned(),
    };
    let mut messages = Vec::from_iter(String::from_utf8_lossy(&stderr).lines().map(message));
    messages.retain(|message| !message.is_empty() && !message.contains("obsolete"));
    messages.sort();
    messages.dedup();
    if !status.success() {
        return Err(format!("`docker compose config` has failed:\n{}", messages.join("\n")));
    } else if stdout.len() > BYTES_MAX {
        return Err(format!("the Compose project has more than {} MiB: split it", BYTES_MAX >> 20));
    }
    let warnings = messages.iter().map(|message| format!("Compose warns: {message}")).collect();
    Ok((String::from_utf8_lossy(&stdout).into_owned(), warnings))
}

//! The volumes, bind mounts, configs and secrets of a service.

use super::config::{Grant, NamedVolume, Project, Source, Volume, VolumeOptions};
use super::lacks_stand_in;
use super::service::Translation;
use crate::programs::developer_files::is_tracked;
use std::path::Path;

const SECRETS: &str = "/run/secrets";
/// Every node has its own of these.
const OF_THE_NODE: [&str; 3] = ["/dev/shm", "/etc/localtime", "/etc/timezone"];
/// These show the machine that runs the containers.
const OF_THE_HOST: [&str; 4] = ["/proc", "/sys", "/dev", "/var/lib/docker"];

pub(super) fn add(translation: &mut Translation<'_>) {
    let service = translation.service;
    let is_own = |target: &str| OF_THE_NODE.iter().any(|it| Path::new(target).starts_with(it));
    let mut tmpfs = Vec::from_iter(service.tmpfs.iter().filter_map(|it| it.split(':').next()).map(str::to_owned));
    let mut volumes = Vec::new();
    for volume @ Volume { source, target, .. } in service.volumes.iter().filter(|it| !is_own(&it.target)) {
        match &*volume.r#type {
            "tmpfs" => tmpfs.push(target.clone()),
            "volume" => volumes.push(named(translation, volume)),
            "bind" if is_of_project(source.as_ref(), target.as_ref()) => {
                volumes.extend(bind(translation, source.as_ref(), target, volume.read_only));
            }
            _ => translation.say(&format!("does not get {source}, which is no file or folder of a project")),
        }
    }
    let Project { configs, secrets, .. } = &translation.stack.project;
    for (grants, sources, home) in [(&service.configs, configs, "/"), (&service.secrets, secrets, SECRETS)] {
        for Grant { source: name, target } in grants {
            let target = Path::new(home).join(target.as_ref().unwrap_or(name)).to_string_lossy().into_owned();
            match sources.get(name) {
                Some(Source { file: Some(file), .. }) => {
                    if home != SECRETS || translation.stand_ins.files.contains_key(file) || is_tracked(file) {
                        volumes.extend(bind(translation, file, &target, true));
                    } else {
                        translation.warn(lacks_stand_in(&translation.stack.folder, file));
                    }
                }
                Some(Source { content: Some(text), .. }) => translation.set_in("files", &target, text),
                _ => translation.say(&format!("does not get {target}, whose contents Compose does not know")),
            }
        }
    }
    tmpfs.retain(|target| !is_own(target));
    translation.set_list("tmpfs", tmpfs);
    translation.set_list("volumes", volumes);
}

fn is_of_project(source: &Path, target: &Path) -> bool {
    let is_system = |path: &Path| path.parent().is_none() || OF_THE_HOST.iter().any(|it| path.starts_with(it));
    let is_special = source.extension().is_some_and(|it| it == "sock")
        || source.metadata().is_ok_and(|it| !it.is_file() && !it.is_dir());
    !is_system(source) && !is_system(target) && !is_special
}

/// The entry of `volumes` for a named or an anonymous volume.
fn named(translation: &mut Translation<'_>, volume: &Volume) -> String {
    let Volume { source, target, read_only, volume: VolumeOptions { nocopy, subpath }, .. } = volume;
    if let Some(Some(NamedVolume { driver, driver_opts, external })) = translation.stack.project.volumes.get(source) {
        if !driver_opts.is_empty() || driver.as_ref().is_some_and(|it| it != "local") {
            translation.warn(format!("the volume `{source}` is an ordinary one, without its driver or its options"));
        } else if *external {
            translation.warn(format!("the volume `{source}` is external, but starts empty"));
        }
    }
    let name = subpath.iter().fold(source.clone(), |name, below| format!("{name}/{below}"));
    let options =
        Vec::from_iter([read_only.then_some("ro"), nocopy.then_some("nocopy")].into_iter().flatten()).join(",");
    Vec::from_iter([&*name, target, &options].into_iter().filter(|part| !part.is_empty())).join(":")
}

/// The entry of `volumes` for a path of this machine. Adds the stand-ins for the files at or below it.
fn bind(translation: &mut Translation<'_>, source: &Path, target: &str, is_read_only: bool) -> Option<String> {
    for (file, text) in &translation.stand_ins.files {
        if let Ok(below) = file.strip_prefix(source) {
            translation.set_in("files", Path::new(target).join(below).to_string_lossy().trim_end_matches('/'), text);
        }
    }
    let entry = format!("{}:{target}{}", translation.stack.shown(source), if is_read_only { ":ro" } else { "" });
    let name = source.file_name().unwrap_or_default().to_string_lossy();
    if translation.stand_ins.files.contains_key(source) {
        return None;
    } else if name.contains(".env") && source.is_file() && crate::programs::developer_files::is_ignored(source) {
        translation.warn(lacks_stand_in(&translation.stack.folder, source));
        return None;
    }
    Some(entry)
}

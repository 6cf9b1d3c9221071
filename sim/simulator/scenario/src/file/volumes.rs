//! Reads the keys `volumes` and `tmpfs`, and finds the roles that share a disk because they share a volume.

#![allow(clippy::disallowed_methods, reason = "it finds the folders that a scenario names")]

use super::executable::{locate, reject};
use super::reader::Section;
use super::value::path_on_disk;
use crate::file::Scenario;
use crate::programs::developer_files::is_old_database;
use crate::programs::root::resolve_in;
use contract::program::{Backing, Container, Image, Mount, MountBase};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An entry of `volumes`, as for `docker run -v`.
struct Entry<'a> {
    /// The name of a volume, or a path of this machine.
    source: Option<&'a str>,
    target: &'a str,
    is_read_only: bool,
    /// Whether a volume begins with what the image has at its target.
    copies: bool,
}

impl Entry<'_> {
    fn parse(text: &str) -> Entry<'_> {
        let are_options = |list: &str| list.split(',').all(|it| ["ro", "rw", "nocopy"].contains(&it));
        let (paths, options) = text.rsplit_once(':').filter(|(_, list)| are_options(list)).unwrap_or((text, ""));
        let (source, target) = paths.find(":/").map_or((None, paths), |at| (Some(&paths[..at]), &paths[at + 1..]));
        let has = |option: &str| options.split(',').any(|it| it == option);
        Entry { source, target, is_read_only: has("ro"), copies: !has("nocopy") }
    }
}

/// Each mount with a source counts as shared, until [`share`] has seen all roles.
pub(super) fn read(section: &Section<'_>, image: &Arc<Image>, bases: &[PathBuf]) -> Vec<Mount> {
    let mount = |target: &str, base: fn(&Arc<Image>, &str) -> MountBase, backing| {
        let target = resolve_in(&image.root, target);
        Mount { base: base(image, &target), target, backing, is_read_only: false }
    };
    let of_image = |image: &Arc<Image>, target: &str| MountBase::Image(Arc::clone(image), target.to_owned());
    let mut mounts = Vec::from_iter(image.volumes.iter().map(|target| mount(target, of_image, Backing::Own)));
    let stated =
        ["volumes", "tmpfs"].map(|key| section.names(key).unwrap_or_default().into_iter().map(move |it| (key, it)));
    for (key, (text, place)) in stated.into_iter().flatten() {
        let Entry { source, target, is_read_only, copies } = Entry::parse(text);
        let mut new = Mount { is_read_only, ..mount(target, of_image, Backing::Own) };
        let home = source.map(home_of);
        if path_on_disk(&new.target).is_none() || home == Some(None) || key == "tmpfs" && source.is_some() {
            let help =
                r#"write volumes = ["/data", "uploads:/srv/uploads", "./conf:/etc/app:ro"], or tmpfs = ["/run"]"#;
            reject(section, format!("{text:?} cannot be mounted"), place, help);
            continue;
        }
        new.backing =
            if key == "tmpfs" { Backing::Memory } else { home.flatten().map_or(Backing::Own, Backing::Shared) };
        if let Some(source) = source.filter(|it| is_path(it)) {
            // Docker creates a missing folder, and git does not keep an empty one.
            new.base = locate(source, bases).map_or(MountBase::Empty, |found| match found.is_dir() {
                true => MountBase::Folder(found),
                false => MountBase::File(found),
            });
        } else if key == "tmpfs" || !copies {
            new.base = MountBase::Empty;
        }
        mounts.push(new);
    }
    let by_target = BTreeMap::from_iter(mounts.into_iter().map(|mount| (mount.target.clone(), mount)));
    by_target.into_values().filter(|mount| !mount.target.is_empty()).collect()
}

fn is_path(source: &str) -> bool {
    source.starts_with(['.', '/'])
}

/// Where a shared disk has a source. One folder lies in another there if it does so on this machine.
fn home_of(source: &str) -> Option<String> {
    let top = match source.chars().next()? {
        '/' => "host",
        '.' if source.split('/').any(|name| name == "..") => "above",
        '.' => "project",
        _ => "volumes",
    };
    path_on_disk(format!("{top}/{}", source.replace("..", "up")).trim_end_matches('/').trim_suffix("/."))
}

/// Completes the mounts of all roles.
pub(super) fn complete(scenario: &mut Scenario) {
    let roles = Vec::from_iter(scenario.groups.iter().enumerate().filter_map(|(index, group)| {
        let depth = scenario.with_dependencies(group.dependencies()).len();
        Some(Role {
            index,
            name: group.role.name,
            count: group.count,
            depth,
            container: group.executable()?.container.clone()?,
        })
    }));
    let disks = share(&roles);
    for (role, shared_disk) in roles.iter().zip(disks) {
        let Some(program) = &mut scenario.groups[role.index].program else { continue };
        let Some(executable) = Arc::make_mut(&mut program.spec).executable.as_mut().map(Arc::make_mut) else {
            continue;
        };
        for container in executable.container.iter_mut().chain(&mut executable.other_container) {
            container.shared_disk = shared_disk;
            for mount in &mut container.mounts {
                if users(&roles, role, mount).next().is_some() {
                    mount.base = first_contents(&roles, mount).unwrap_or(mount.base.clone());
                } else if mount.backing != Backing::Memory {
                    mount.backing = Backing::Own;
                }
                if let MountBase::Folder(folder) = &mount.base
                    && is_old_database(folder)
                {
                    let (role, folder) = (role.name, folder.trim_prefix(".").display());
                    let warning =
                        format!("{folder} holds a database of this machine, so `{role}` gets an empty folder");
                    scenario.warnings.push(warning);
                    mount.base = MountBase::Empty;
                }
            }
        }
    }
    scenario.warnings.dedup();
}

struct Role {
    /// That of its group.
    index: usize,
    name: &'static str,
    count: usize,
    /// The number of roles that start before it.
    depth: usize,
    container: Container,
}

/// The roles with another node or mount that sees the changes in this mount, or makes some that it sees.
fn users<'r>(roles: &'r [Role], owner: &Role, mount: &Mount) -> impl Iterator<Item = &'r Role> {
    roles.iter().filter(move |role| {
        role.container.mounts.iter().any(|other| {
            let (Backing::Shared(one), Backing::Shared(two)) = (&mount.backing, &other.backing) else { return false };
            let is_itself = role.index == owner.index && other.target == mount.target && owner.count == 1;
            let overlaps = Path::new(one).starts_with(two) || Path::new(two).starts_with(one);
            overlaps && !is_itself && !(mount.is_read_only && other.is_read_only)
        })
    })
}

/// For each role, the first of those that it shares a disk with.
fn share(roles: &[Role]) -> Vec<Option<&'static str>> {
    let first_of = |start: &Role| {
        let (mut found, mut open) = (BTreeMap::new(), vec![start]);
        while let Some(role) = open.pop() {
            let others = role.container.mounts.iter().flat_map(|mount| users(roles, role, mount));
            open.extend(others.filter(|other| found.insert(other.index, other.name).is_none()));
        }
        found.into_values().next()
    };
    roles.iter().map(first_of).collect()
}

/// Docker fills an empty volume from the first container whose image has something there.
fn first_contents(roles: &[Role], mount: &Mount) -> Option<MountBase> {
    let all = roles.iter().flat_map(|role| role.container.mounts.iter().map(move |other| (role.depth, other)));
    let offers = all.filter(|(_, other)| other.backing == mount.backing).filter_map(|(depth, other)| {
        let MountBase::Image(image, path) = &other.base else { return None };
        let is_empty = image.root.join(path).read_dir().map(|mut entries| entries.next().is_none());
        Some(((is_empty.as_ref().map_or(true, |it| *it), is_empty.is_err(), depth), &other.base))
    });
    offers.min_by_key(|(rank, _)| *rank).map(|(_, base)| base.clone())
}

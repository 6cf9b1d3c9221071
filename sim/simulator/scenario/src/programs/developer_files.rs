//! Tells what belongs to a project from what only one developer's checkout has.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it reads real folders, and asks git")]

use std::path::Path;
use std::process::{Command, Output};

/// A folder with one of these is the data of PostgreSQL, Redis, MySQL, MongoDB, RabbitMQ, MinIO, etcd, Elasticsearch, Kafka,
/// ClickHouse, ZooKeeper, CouchDB or InfluxDB.
const DATA_FILES: &str = "PG_VERSION dump.rdb appendonlydir appendonly.aof ibdata1 WiredTiger mnesia .minio.sys member/wal \
    nodes/0 _state meta.properties preprocessed_configs version-2 _dbs.couch influxd.bolt";
/// The image of PostgreSQL has its data two folders below its volume.
const DEPTH_MAX: usize = 3;

fn git(arguments: &[&str], path: &Path) -> Option<Output> {
    let folder = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    Command::new("git").args(arguments).arg("--").arg(path.file_name()?).current_dir(folder).output().ok()
}

/// Whether git tracks this file, or any in this folder.
pub fn is_tracked(path: &Path) -> bool {
    git(&["--literal-pathspecs", "ls-files", "--error-unmatch"], path).is_some_and(|it| it.status.success())
}

pub(crate) fn is_ignored(path: &Path) -> bool {
    git(&["check-ignore", "-q"], path).is_some_and(|it| it.status.success())
}

/// Whether a folder has nothing but what a database has written on this machine. One that git tracks is a fixture.
pub(crate) fn is_old_database(folder: &Path) -> bool {
    has_only_data(folder, DEPTH_MAX, &mut |marker| !is_tracked(marker))
}

fn has_only_data(folder: &Path, depth: usize, is_old: &mut impl FnMut(&Path) -> bool) -> bool {
    // A container has given it to a user of its own.
    let Ok(entries) = folder.read_dir() else { return folder.is_dir() };
    let entries = Vec::from_iter(entries.flatten().map(|entry| entry.path()));
    // A server that was started in the project leaves its files beside the code.
    let is_project = |path: &Path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name == ".git" || name == "Dockerfile" || name.contains("compose.y")
    };
    if entries.iter().any(|path| is_project(path)) {
        return false;
    }
    let mut visible = entries
        .iter()
        .filter(|it| it.file_name().is_some_and(|name| !name.as_encoded_bytes().starts_with(b".")))
        .peekable();
    DATA_FILES.split_whitespace().map(|name| folder.join(name)).any(|marker| marker.exists() && is_old(&marker))
        || depth > 0 && visible.peek().is_some() && visible.all(|it| has_only_data(it, depth - 1, is_old))
}

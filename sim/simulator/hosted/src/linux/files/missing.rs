//! Tells the files of `/dev`, `/proc` and `/sys` that are not simulated from those that Linux would not have either.

use super::paths::parent;
use crate::abi::syscall::PathAt;
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, decline};
use crate::linux::process::INIT;

/// Every Linux has these devices.
const DEVICES: [&str; 5] = ["console", "full", "kmsg", "ptmx", "pts"];
/// A node is a Linux that was built without these features. Runtimes look for them at each start.
const OPTIONAL: [&str; 4] = ["cgroup", "hugepage", "selinux", "system/node"];

impl Os {
    /// Turns the error of an `open` into a gap, if Linux may have that file.
    pub(super) fn explain_missing(&self, path: PathAt<'_>, stop: Stop) -> Reply {
        if matches!(stop, Stop::Errno(libc::ENOENT))
            && let Some(path) = self.unsimulated_path(path)
        {
            return decline(libc::ENOENT, format!("the file /{}", path.escape_debug()));
        }
        Err(stop)
    }

    /// The result has `N` for each number, so that the processes of all seeds share one entry.
    fn unsimulated_path(&self, path: PathAt<'_>) -> Option<String> {
        let mut text = path.text.to_string_lossy().ok()?;
        if !text.starts_with('/') {
            text = format!("{}/{text}", self.directory_at(path.start).ok()?.path);
        }
        let names = Vec::from_iter(text.split('/').filter(|name| !name.is_empty()));
        let is_gap = match names[..] {
            _ if OPTIONAL.iter().any(|feature| text.contains(feature)) => false,
            ["dev", device, ..] => DEVICES.contains(&device),
            ["proc", _, "fd", ..] => false,
            ["proc", _, "task", thread, ..] => thread.parse().is_ok_and(|number| self.threads.find(number).is_ok()),
            ["proc", name, ..] => !name.parse().is_ok_and(|id| id != INIT && self.processes.find(id).is_err()),
            ["sys", ..] => true,
            _ => false,
        };
        let general = names.iter().map(|name| if name.parse::<u32>().is_ok() { "N" } else { name });
        is_gap.then(|| Vec::from_iter(general).join("/"))
    }
}

/// Whether only the kernel could create a file at this path.
pub fn belongs_to_kernel(path: &str) -> bool {
    matches!(path.split_once('/'), Some(("proc" | "sys", _))) || parent(path) == "dev"
}

//! The entries of a node's image, as the lowest of its [mounts](crate::mounts).

use crate::mounts::{HostFile, Mounted};
use contract::program::Image;
use scenario::Aspect;
use std::sync::Arc;

/// The node makes these files itself, as a container's runtime does. Programs may then change them.
pub const EDITABLE: [&str; 3] = ["etc/hostname", "etc/hosts", "etc/resolv.conf"];
/// It makes these at each read.
const GENERATED: [&str; 2] = ["etc/gai.conf", "etc/mtab"];

/// Whether the image decides what is at this path.
pub fn covers(path: &str) -> bool {
    !matches!(path.split('/').next(), Some("" | "dev" | "proc" | "sys"))
        && !EDITABLE.contains(&path)
        && !GENERATED.contains(&path)
}

/// What the image has at a path whose parent is a real directory in it. A link is never followed on this machine.
pub fn examine(image: &Image, path: &str) -> Option<Mounted> {
    let (source, is_pinned) = (image.root.join(path), image.digest.is_some());
    if !is_pinned {
        Aspect::Entry.note(&source);
    }
    let metadata = source.symlink_metadata().ok()?;
    if metadata.is_symlink() {
        Some(Mounted::Link(source.read_link().ok()?.to_str()?.to_owned()))
    } else if metadata.is_dir() {
        Some(Mounted::Directory)
    } else {
        metadata.is_file().then(|| Mounted::File(Arc::new(HostFile { source, metadata, compiled: None, is_pinned })))
    }
}

//! The entries of a node's image, as the lowest of its [mounts](crate::mounts).

use crate::mounts::{HostFile, Mounted};
use contract::program::Image;
use scenario::{Aspect, resolve_in};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The node makes these files itself, as a container's runtime does. Programs may then change them.
pub const EDITABLE: [&str; 3] = ["etc/hostname", "etc/hosts", "etc/resolv.conf"];
/// It makes these at each read.
const GENERATED: [&str; 3] = [".dockerenv", "etc/gai.conf", "etc/mtab"];

/// The Antithesis SDKs send their assertions to this library if it is there, and the stub in an image drops them.
const VOIDSTAR: &str = "usr/lib/libvoidstar.so";
/// So it moves to where only a dynamic linker looks: that of Debian, of Red Hat and of musl.
const VOIDSTAR_FOLDERS: [&str; 3] = ["usr/lib/x86_64-linux-gnu", "usr/lib64", "usr/local/lib"];

/// The files of an image that a node sees at other paths, by those paths.
pub fn moved_files(image: &Image) -> BTreeMap<String, PathBuf> {
    let stub = Some(image.root.join(resolve_in(&image.root, VOIDSTAR))).filter(|it| it.is_file());
    let targets = VOIDSTAR_FOLDERS.map(|folder| format!("{}/libvoidstar.so", resolve_in(&image.root, folder)));
    targets.into_iter().filter(|it| it != VOIDSTAR).filter_map(|it| Some((it, stub.clone()?))).collect()
}

/// Whether the image decides what is at this path.
pub fn covers(path: &str) -> bool {
    !matches!(path.split('/').next(), Some("" | "dev" | "proc" | "sys"))
        && !EDITABLE.contains(&path)
        && !GENERATED.contains(&path)
        && path != VOIDSTAR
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

//! From what a scenario writes to an unpacked image.

use super::bundle::Bundle;
use super::cache::Cache;
use super::engine::{self, Local};
use super::error::Problem;
use super::manifest;
use super::stream::{self, BYTES_MAX, Compression, CopyError};
use contract::program::Image;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Seek};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

pub(super) fn find(written: &str, bases: &[PathBuf]) -> Result<Arc<Image>, Problem> {
    match locate(written, bases) {
        Some((path, None)) if path.is_dir() && !is_layout(&path) => {
            let root = path.canonicalize().map_err(Problem::Unreadable)?;
            Ok(Arc::new(Image { written: written.to_owned(), root, ..Image::default() }))
        }
        Some((path, tag)) => from_path(&Cache::of_user()?, written, &path, tag).map(Arc::new),
        None if engine::is_name(written) && !is_archive_name(written) => from_engine(written),
        None => Err(Problem::NoSuchPath),
    }
}

/// The path that exists, and the tag after it.
fn locate<'a>(written: &'a str, bases: &[PathBuf]) -> Option<(PathBuf, Option<&'a str>)> {
    let places = |path: &str| match Path::new(path).is_absolute() {
        true => vec![PathBuf::from(path)],
        false => Vec::from_iter(bases.iter().filter(|_| !path.is_empty()).map(|base| base.join(path))),
    };
    if let Some(path) = places(written).into_iter().find(|path| path.exists()) {
        return Some((path, None));
    }
    // A project with the image `redis:8` may well have a folder or a program named `redis`.
    let (name, tag) = written.split_once(':')?;
    let path = places(name).into_iter().find(|path| is_layout(path) || is_archive_name(name) && path.is_file())?;
    Some((path, Some(tag)))
}

fn is_layout(folder: &Path) -> bool {
    folder.join("oci-layout").is_file()
}

fn is_archive_name(name: &str) -> bool {
    [".tar", ".tgz", ".gz", ".zst"].iter().any(|ending| name.ends_with(ending))
}

pub(super) fn from_path(cache: &Cache, written: &str, path: &Path, tag: Option<&str>) -> Result<Image, Problem> {
    let about = path.metadata().map_err(Problem::Unreadable)?;
    if about.is_dir() {
        return from_bundle(cache, written, &Bundle::Folder(path.to_owned()), tag, None);
    }
    if !about.is_file() {
        return Err(Problem::NoImage);
    }
    let mut file = File::open(path).map_err(Problem::Unreadable)?;
    let compression = Compression::of(&mut file)?;
    if compression == Compression::None {
        return from_bundle(cache, written, &Bundle::of_archive(file)?, tag, None);
    }
    // A compressed archive cannot be listed without reading all of it. No write leaves its change time as it was.
    let alias = format!("{:?}", (about.dev(), about.ino(), about.len(), about.ctime(), about.ctime_nsec(), tag));
    if let Some(image) = cache.load_alias(&alias, written) {
        return Ok(image);
    }
    file.rewind().map_err(Problem::Unreadable)?;
    let mut plain = cache.scratch_file()?;
    // `Bundle` rejects the byte beyond the limit.
    stream::copy(&mut compression.decoder(&mut file).take(BYTES_MAX + 1), &mut plain).map_err(|error| match error {
        CopyError::Read(error) => Problem::Damaged(format!("the archive is truncated or corrupt: {error}")),
        CopyError::Write(error) => cache.unwritable(error),
    })?;
    from_bundle(cache, written, &Bundle::of_archive(plain)?, tag, Some(&alias))
}

/// Asks only once, so that all runs of a command have the same image, even if it is rebuilt meanwhile.
fn from_engine(name: &str) -> Result<Arc<Image>, Problem> {
    static KNOWN: Mutex<BTreeMap<String, Arc<Image>>> = Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(image) = known.get(name) {
        return Ok(image.clone());
    }
    let (local, cache) = (Local::find(name)?, Cache::of_user()?);
    let image = match cache.load_alias(&local.id, name) {
        Some(image) => image,
        None => {
            let archive = cache.scratch_file()?;
            local.save(&archive)?;
            from_bundle(&cache, name, &Bundle::of_archive(archive)?, None, Some(&local.id))?
        }
    };
    Ok(known.entry(name.to_owned()).or_insert(Arc::new(image)).clone())
}

fn from_bundle(
    cache: &Cache,
    written: &str,
    bundle: &Bundle,
    tag: Option<&str>,
    alias: Option<&str>,
) -> Result<Image, Problem> {
    let manifest = manifest::choose(bundle, tag)?;
    let image = cache.load_or_unpack(bundle, &manifest, written)?;
    if let Some(alias) = alias {
        cache.add_alias(alias, &manifest.digest);
    }
    Ok(image)
}

//! Objects in a local folder, in memory, or in an S3, behind the interface of [`dss::objects`].
//!
//! | URL | store |
//! |---|---|
//! | `file:///PATH` | a local folder; every object is synced before it is acknowledged |
//! | `s3://BUCKET[/PREFIX][?OPTIONS]` | an S3, or a server that imitates one and honours `If-None-Match` |
//! | `memory:` | memory, for tests |
//!
//! An S3 takes `endpoint=URL`, `region=NAME` and [the options of all engines](host::gateway::access): `user` is the access key
//! id, and `password` the secret key. What the URL leaves out comes from the usual variables, such as `AWS_ENDPOINT_URL`,
//! `AWS_REGION` and `AWS_ACCESS_KEY_ID`.

mod address;
mod advice;
mod failure;
mod filter;
mod folder;
mod foreign;
mod http;
mod listing;
pub(crate) mod probe;
mod s3;
#[cfg(test)]
mod tests;

pub(crate) use failure::explain;

use address::Address;
use contract::Blob;
use dss::objects::{Answer, Ask};
use failure::failure;
use futures_util::StreamExt;
use host::gateway::access::redacted;
use listing::Unfinished;
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{Error, GetOptions, GetRange, ObjectStore, ObjectStoreExt, PutMode, PutPayload};
use s3::S3;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// How to write an address.
pub const REMEDY: &str = "write file:///PATH or s3://BUCKET/PREFIX";
/// No object is longer, and servers refuse a range that overflows their integers.
const OBJECT_BYTES_MAX: u64 = 1 << 48;

/// A place for objects. Clones are the same place.
#[derive(Clone, Debug)]
pub struct Bucket {
    place: Place,
    /// The prefix of all keys.
    prefix: Path,
    /// Keys in the reply to a listing, at most.
    page: usize,
    unfinished: Unfinished,
}

#[derive(Clone, Debug)]
enum Place {
    Memory(Arc<InMemory>),
    Folder { path: PathBuf, store: Arc<LocalFileSystem> },
    S3(Arc<S3>),
}

impl Bucket {
    /// Opens a place by its URL. Creates a local folder, but no bucket. Secrets and certificates are read by requests.
    ///
    /// # Errors
    /// If the URL is invalid.
    pub fn open(url: &str) -> Result<Bucket, String> {
        let fails = |error: &dyn std::fmt::Display| format!("{}: {error}", redacted(url));
        let bucket = |place, prefix| Bucket { place, prefix, page: 1_000, unfinished: Unfinished::default() };
        if url == "memory:" {
            return Ok(bucket(Place::Memory(Arc::default()), Path::default()));
        }
        if let Some(path) = url.strip_prefix("file://").filter(|path| path.starts_with('/')) {
            let made = std::fs::create_dir_all(path).and_then(|()| std::fs::File::open(path));
            made.and_then(host::storage::sync_parents).map_err(|error| fails(&error))?;
            let store = LocalFileSystem::new_with_prefix(path).map_err(|error| fails(&error))?.with_fsync(true);
            return Ok(bucket(Place::Folder { path: path.into(), store: Arc::new(store) }, Path::default()));
        }
        let address = Address::parse(url).map_err(|why| fails(&format_args!("{why:#}")))?;
        let prefix = address.prefix.clone();
        Ok(bucket(Place::S3(Arc::new(S3::new(address))), prefix))
    }

    /// The same place, which returns up to `page` keys at a time.
    #[must_use]
    pub fn with_page(self, page: usize) -> Bucket {
        assert!(page > 0, "a listing makes progress");
        Bucket { page, ..self }
    }

    /// Serves a request. The first page of a listing reads all keys, and the following pages cost nothing.
    ///
    /// # Errors
    /// When the store cannot serve it now. The sender should repeat it later.
    pub async fn serve(&self, ask: Ask) -> Result<Answer, Error> {
        let served = match ask {
            Ask::Put { key, bytes } => self.put(&key, &bytes).await,
            Ask::Get { key, from, len } => self.get(&key, from, len).await,
            Ask::List { after } => self.list(&after).await,
            Ask::Delete { keys } => self.delete(&keys).await,
        };
        served.map_err(|error| self.failed(error))
    }

    /// Every error leaves through here: a secret may have changed, and the server's text may contain one.
    fn failed(&self, error: Error) -> Error {
        if let Place::S3(s3) = &self.place {
            s3.doubt();
        }
        failure::explained(error)
    }

    fn store(&self) -> Result<Arc<dyn ObjectStore>, Error> {
        match &self.place {
            Place::Memory(store) => Ok(store.clone()),
            // Its objects are not absent, and new ones must not go to the disk below a mount point.
            Place::Folder { path, .. } if !path.is_dir() => {
                Err(failure(format!("the folder {} is gone; mount or restore it", path.display())))
            }
            Place::Folder { store, .. } => Ok(store.clone()),
            Place::S3(s3) => Ok(Arc::new(s3.client().map_err(|why| failure(format!("{why:#}")))?.store)),
        }
    }

    /// The place of a key. Only keys that a store spells differently are refused; none of ours is.
    fn path(&self, key: &str) -> Result<Path, Error> {
        let path = Path::parse(key)?;
        Ok(self.prefix.parts().chain(path.parts()).collect())
    }

    async fn put(&self, key: &str, bytes: &Blob) -> Result<Answer, Error> {
        let (store, path) = (self.store()?, self.path(key)?);
        match store.put_opts(&path, PutPayload::from(bytes.to_vec()), PutMode::Create.into()).await {
            Ok(_) => Ok(Answer::Stored),
            // The library wraps a failed condition (412) in an error of its own type. This is a 409, which only says that
            // another request was under way.
            Err(Error::AlreadyExists { source, .. }) if matches!(self.place, Place::S3(_)) && !source.is::<Error>() => {
                match store.head(&path).await {
                    Ok(_) => Ok(Answer::Exists),
                    Err(Error::NotFound { .. }) => Err(Error::Generic { store: "S3", source }),
                    Err(error) => Err(error),
                }
            }
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {
                self.sync(key).map_err(|source| Error::Generic { store: "folder", source: source.into() })?;
                Ok(Answer::Exists)
            }
            Err(error) => Err(error),
        }
    }

    /// Makes the name of an existing object durable. Whoever created it may have died just before that.
    fn sync(&self, key: &str) -> io::Result<()> {
        let Place::Folder { path: folder, .. } = &self.place else { return Ok(()) };
        let path = folder.join(key);
        let mut above = path.ancestors().skip(1).take_while(|above| above.starts_with(folder));
        above.try_for_each(|above| File::open(above)?.sync_all())
    }

    async fn get(&self, key: &str, from: u64, len: u64) -> Result<Answer, Error> {
        let (store, path) = (self.store()?, self.path(key)?);
        // Not every store accepts an empty range.
        let range = from..from.saturating_add(len.clamp(1, OBJECT_BYTES_MAX));
        let options = GetOptions { range: Some(GetRange::Bounded(range)), ..GetOptions::default() };
        let read = async {
            let found = store.get_opts(&path, options).await?;
            let of = found.meta.size;
            let bytes = if len == 0 { Vec::new() } else { found.bytes().await?.to_vec() };
            Ok::<_, Error>(Answer::Bytes { bytes: bytes.into(), of })
        };
        let error = match read.await {
            Err(error) if failure::is_absence(&error) => return Ok(Answer::Absent),
            Err(error @ Error::Generic { .. }) => error,
            other => return other,
        };
        // A range that starts at the end or later is an error too.
        match store.head(&path).await {
            Ok(meta) if from >= meta.size => Ok(Answer::Bytes { bytes: Blob::from(Vec::new()), of: meta.size }),
            // A bad sector stays bad, and a reader has another snapshot.
            Ok(_) if matches!(self.place, Place::Folder { .. }) => Ok(Answer::Damaged),
            _ => Err(error),
        }
    }

    async fn delete(&self, keys: &[String]) -> Result<Answer, Error> {
        let paths = keys.iter().map(|key| self.path(key)).collect::<Result<Vec<Path>, Error>>()?;
        let paths = futures_util::stream::iter(paths.into_iter().map(Ok)).boxed();
        let mut deleted = self.store()?.delete_stream(paths);
        while let Some(done) = deleted.next().await {
            // An object that reappears after a power loss has no record, and is deleted again.
            if let Err(error) = done
                && !failure::is_absence(&error)
            {
                return Err(error);
            }
        }
        self.prune(keys);
        Ok(Answer::Deleted)
    }

    /// Removes the folders of snapshots that have no part left. Those of territories stay: an upload may be using them.
    fn prune(&self, keys: &[String]) {
        let Place::Folder { path: folder, .. } = &self.place else { return };
        let parts = keys.iter().filter(|key| dss::objects::owner(key).is_some());
        let locations: BTreeSet<&str> = parts.filter_map(|key| Some(key.rsplit_once('/')?.0)).collect();
        for location in locations {
            // It fails while other parts are left.
            let _ = std::fs::remove_dir(folder.join(location.trim_start_matches('/')));
        }
    }
}

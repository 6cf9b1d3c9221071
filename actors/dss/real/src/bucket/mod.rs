//! Objects in a local folder, in memory, or in an S3, behind the interface of [`dss::objects`].
//!
//! | URL | store |
//! |---|---|
//! | `file:///PATH` | a local folder; every object is synced before it is acknowledged |
//! | `s3://BUCKET` or `s3://BUCKET/PREFIX` | an S3, or a server that imitates one and honours `If-None-Match` |
//! | `memory:` | memory, for tests |
//!
//! Endpoint, region and credentials of an S3 come from the usual variables, such as `AWS_ENDPOINT_URL`, `AWS_REGION` and
//! `AWS_ACCESS_KEY_ID`, so that no secret is on a command line.

use contract::Blob;
use dss::objects::{Answer, Ask};
use futures_util::{StreamExt, TryStreamExt};
use object_store::aws::{AmazonS3Builder, S3ConditionalPut};
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{Error, GetOptions, GetRange, ObjectStore, ObjectStoreExt, PutMode, PutPayload};
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// How to write an address.
pub const REMEDY: &str = "write file:///PATH or s3://BUCKET/PREFIX";

/// A place for objects. Clones are the same place.
#[derive(Clone, Debug)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    /// What all keys begin with there.
    prefix: Path,
    /// The local folder, if it is one.
    folder: Option<PathBuf>,
    /// Keys in the answer to a listing, at most.
    page: usize,
}

impl Bucket {
    /// Opens a place by its URL. Creates a local folder, but no bucket.
    ///
    /// # Errors
    /// What is wrong with the URL, or with the configuration of the S3.
    pub fn open(url: &str) -> Result<Bucket, String> {
        let fails = |error: &dyn std::fmt::Display| format!("{url}: {error}");
        let bucket = |store, folder| Bucket { store, prefix: Path::default(), folder, page: 1_000 };
        if url == "memory:" {
            return Ok(bucket(Arc::new(InMemory::new()), None));
        }
        if let Some(path) = url.strip_prefix("file://").filter(|path| path.starts_with('/')) {
            std::fs::create_dir_all(path).map_err(|error| fails(&error))?;
            let store = LocalFileSystem::new_with_prefix(path).map_err(|error| fails(&error))?.with_fsync(true);
            return Ok(bucket(Arc::new(store), Some(path.into())));
        }
        let rest = url.strip_prefix("s3://").filter(|rest| !rest.is_empty() && !rest.starts_with('/'));
        let (name, prefix) =
            rest.map(|rest| rest.split_once('/').unwrap_or((rest, ""))).ok_or_else(|| fails(&REMEDY))?;
        // The HTTP client panics without a default. One that the program has installed stays.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let s3 = AmazonS3Builder::from_env().with_bucket_name(name);
        let s3 = s3.with_conditional_put(S3ConditionalPut::ETagMatch).build().map_err(|error| fails(&error))?;
        Ok(Bucket { prefix: Path::from(prefix), ..bucket(Arc::new(s3), None) })
    }

    /// The same place, which returns up to `page` keys at a time.
    #[must_use]
    pub fn with_page(self, page: usize) -> Bucket {
        assert!(page > 0, "a listing makes progress");
        Bucket { page, ..self }
    }

    /// Checks that the store answers. Blocks, so it must not be called in a runtime.
    ///
    /// # Errors
    /// What is in the way.
    pub fn reach(&self) -> Result<(), String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        runtime.block_on(self.list("")).map(drop).map_err(|error| error.to_string())
    }

    /// Serves a request.
    ///
    /// # Errors
    /// When the store cannot serve it now. The sender should repeat it later.
    pub async fn serve(&self, ask: Ask) -> Result<Answer, Error> {
        match ask {
            Ask::Put { key, bytes } => self.put(&key, &bytes).await,
            Ask::Get { key, from, len } => self.get(&key, from, len).await,
            Ask::List { after } => self.list(&after).await,
            Ask::Delete { keys } => self.delete(keys).await,
        }
    }

    /// The place of a key. Only keys that a store spells differently are refused; none of ours is.
    fn path(&self, key: &str) -> Result<Path, Error> {
        let path = Path::parse(key)?;
        Ok(self.prefix.parts().chain(path.parts()).collect())
    }

    async fn put(&self, key: &str, bytes: &Blob) -> Result<Answer, Error> {
        let path = self.path(key)?;
        let payload = PutPayload::from(bytes.to_vec());
        match self.store.put_opts(&path, payload, PutMode::Create.into()).await {
            Ok(_) => Ok(Answer::Stored),
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {
                self.sync(key).map_err(|source| Error::Generic { store: "folder", source: source.into() })?;
                Ok(Answer::Exists)
            }
            Err(error) => Err(error),
        }
    }

    /// Makes the name of an existing object durable. Whoever created it may have died just before that.
    fn sync(&self, key: &str) -> io::Result<()> {
        let Some(folder) = &self.folder else { return Ok(()) };
        let path = folder.join(key);
        let mut above = path.ancestors().skip(1).take_while(|above| above.starts_with(folder));
        above.try_for_each(|above| File::open(above)?.sync_all())
    }

    async fn get(&self, key: &str, from: u64, len: u64) -> Result<Answer, Error> {
        let path = self.path(key)?;
        let of = match self.store.head(&path).await {
            Ok(meta) => meta.size,
            Err(Error::NotFound { .. }) => return Ok(Answer::Absent),
            Err(error) => return Err(error),
        };
        let range = from.min(of)..from.saturating_add(len).min(of);
        // Not every store accepts an empty range.
        if range.is_empty() {
            return Ok(Answer::Bytes { bytes: Blob::from(Vec::new()), of });
        }
        let options = GetOptions { range: Some(GetRange::Bounded(range)), ..GetOptions::default() };
        let read = async { self.store.get_opts(&path, options).await?.bytes().await };
        match read.await {
            Ok(bytes) => Ok(Answer::Bytes { bytes: bytes.to_vec().into(), of }),
            Err(Error::NotFound { .. }) => Ok(Answer::Absent),
            // A bad sector stays bad, and a reader has another snapshot.
            Err(_) if self.folder.is_some() => Ok(Answer::Damaged),
            Err(error) => Err(error),
        }
    }

    /// Stores return keys in any order, so the first ones are known only at the end.
    async fn list(&self, after: &str) -> Result<Answer, Error> {
        let prefix = Some(&self.prefix).filter(|prefix| !prefix.as_ref().is_empty());
        let mut found = match after {
            "" => self.store.list(prefix),
            after => self.store.list_with_offset(prefix, &self.path(after)?),
        };
        let mut keys = BTreeSet::new();
        while let Some(meta) = found.try_next().await? {
            let key = meta.location.prefix_match(&self.prefix).map(|parts| parts.collect::<Path>().to_string());
            keys.extend(key.filter(|key| key.as_str() > after));
            if keys.len() > self.page + 1 {
                keys.pop_last();
            }
        }
        let more = keys.len() > self.page;
        Ok(Answer::Keys { keys: keys.into_iter().take(self.page).collect(), more })
    }

    async fn delete(&self, keys: Vec<String>) -> Result<Answer, Error> {
        let paths = keys.iter().map(|key| self.path(key)).collect::<Result<Vec<Path>, Error>>()?;
        let paths = futures_util::stream::iter(paths.into_iter().map(Ok)).boxed();
        let mut deleted = self.store.delete_stream(paths);
        while let Some(done) = deleted.next().await {
            // An object that reappears after a power loss has no record, and is deleted again.
            if let Err(error) = done
                && !matches!(error, Error::NotFound { .. })
            {
                return Err(error);
            }
        }
        Ok(Answer::Deleted)
    }
}

//! Stores and commits a snapshot: the same steps as [`dss::upload`], for a program outside the cluster.

use super::{Client, Error, PART_BYTES, Progress, Snapshot, State, date};
use crate::consensus::real as routing;
use component::date::iso;
use consensus::rcs::message::{Answer, Done, Row, Step, Transaction};
use consensus::rcs::schema::snapshot::{self, Object};
use consensus::rcs::schema::{Found, Latest, Swap, keys};
use contract::{Blob, Duration};
use dss::objects::{Answer as Stored, Ask, location, part};
use std::io::{self, Read};
use std::time::Instant;

/// After this the record is renewed, so that the upload does not look abandoned.
const RENEW_EVERY: Duration = Duration::from_secs(1);

/// How often a commit is tried while others commit snapshots of the same territory.
const COMMITS_MAX: usize = 10;

/// A record that only this upload changes.
struct Upload<'c> {
    client: &'c Client,
    found: Found<Snapshot>,
    renewed: Instant,
}

impl Client {
    /// Stores `content` as the state of a territory at log entry `lsn`, reads it back, and commits it. From then on the
    /// territory recovers from it.
    ///
    /// # Errors
    /// [`Error::Overtaken`], [`Error::Raced`], those of `content`, and those of both services.
    pub async fn put(
        &self,
        territory: &str,
        lsn: u64,
        mut content: impl Read,
        mut progress: impl FnMut(Progress),
    ) -> Result<Snapshot, Error> {
        // It is checked again with the commit; this saves the transfer.
        let committed = self.list(Some(territory)).await?.into_iter().find(|it| it.state == State::Committed);
        if let Some(committed) = committed.filter(|committed| committed.lsn >= lsn) {
            return Err(Error::Overtaken(committed.lsn));
        }
        let now = date();
        let id = blake3::hash(format!("{territory} {lsn} {} {}", now.0, std::process::id()).as_bytes()).to_hex();
        let begin = snapshot::begin(territory, &id[..16], lsn, &iso(now))?;
        let mut upload = Upload::begin(self, begin).await?;
        let location = location(territory, &id[..16], upload.found.modified);
        let mut bytes = 0;
        let mut hasher = blake3::Hasher::new();
        for number in 0.. {
            let content = next_part(&mut content)?;
            if content.is_empty() {
                break;
            }
            hasher.update(&content);
            bytes += content.len() as u64;
            let put = Ask::Put { key: part(&location, number), bytes: Blob::from(content) };
            match self.ask(put).await? {
                // An existing object is read back in any case.
                Stored::Stored | Stored::Exists => {}
                other => return Err(Error::Invalid(format!("the object store refuses a part: {other:?}"))),
            }
            upload.renew().await?;
            progress(Progress { done: bytes, of: None });
        }
        if bytes == 0 {
            return Err(Error::Invalid("an empty snapshot cannot be stored".to_owned()));
        }
        let object = Object { location, checksum: hasher.finalize().to_hex().to_string(), bytes };
        upload.write(snapshot::verify(&upload.found, object, &iso(date()))?).await?;
        upload.check(&mut progress).await?;
        upload.commit().await
    }
}

/// The next bytes of a snapshot; none at its end.
fn next_part(content: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut part = Vec::with_capacity(PART_BYTES);
    content.take(PART_BYTES as u64).read_to_end(&mut part)?;
    Ok(part)
}

impl<'c> Upload<'c> {
    async fn begin(client: &'c Client, begin: Transaction) -> Result<Upload<'c>, Error> {
        let found = Found { record: written(&begin)?, modified: 0 };
        let mut upload = Upload { client, found, renewed: Instant::now() };
        upload.write(begin).await?;
        Ok(upload)
    }

    /// Writes the record, unless somebody else has changed it.
    async fn write(&mut self, change: Transaction) -> Result<(), Error> {
        match self.swap(change).await? {
            Swap::Made { .. } => Ok(()),
            Swap::Lost(_) => Err(Error::Raced),
        }
    }

    async fn swap(&mut self, change: Transaction) -> Result<Swap<Snapshot>, Error> {
        let record = written(&change)?;
        let routing::Transacted { revision, held, steps } = self.client.rcs.transact(change).await?;
        let swap = Swap::read(&Answer::Done { revision, done: Done::Transacted { held, steps } })?;
        if let Swap::Made { revision } = swap {
            self.found = Found { record, modified: revision };
            self.renewed = Instant::now();
        }
        Ok(swap)
    }

    async fn renew(&mut self) -> Result<(), Error> {
        if self.renewed.elapsed() < RENEW_EVERY {
            return Ok(());
        }
        self.write(snapshot::renew(&self.found, &iso(date()))?).await
    }

    /// Reads everything back.
    async fn check(&mut self, progress: &mut impl FnMut(Progress)) -> Result<(), Error> {
        let Some(object) = self.found.record.object.clone() else { return Err(Error::Raced) };
        let mut done = 0;
        let of = Some(object.bytes);
        let mut stream = dss::stream::Stream::new(object);
        while let Some(ask) = stream.next(PART_BYTES as u64) {
            let part = stream.take(self.client.ask(ask).await?);
            let snapshot = || self.found.record.snapshot_uuid.clone();
            let part = part.map_err(|fault| Error::Unusable { snapshot: snapshot(), fault })?;
            done += part.map_or(0, |(_, bytes)| bytes.len() as u64);
            self.renew().await?;
            progress(Progress { done, of });
        }
        Ok(())
    }

    /// Commits the snapshot in place of the one before it. Looks again if another one was committed meanwhile.
    async fn commit(mut self) -> Result<Snapshot, Error> {
        let territory = self.found.record.territory_id.clone();
        for _ in 0..COMMITS_MAX {
            let latest: Option<Found<Latest>> = self.find(keys::latest(&territory)?).await?;
            let before: Option<Found<Snapshot>> = match &latest {
                Some(latest) => self.find(keys::snapshot(&territory, &latest.record.snapshot_uuid)?).await?,
                None => None,
            };
            if let Some(before) = before.as_ref().filter(|before| before.record.lsn >= self.found.record.lsn) {
                return Err(Error::Overtaken(before.record.lsn));
            }
            if before.as_ref().map(|before| before.record.state) != latest.as_ref().map(|_| State::Committed) {
                continue; // Another one was committed between the two reads.
            }
            let commit = snapshot::commit(&self.found, latest.as_ref(), before.as_ref(), &iso(date()))?;
            match self.swap(commit).await? {
                Swap::Made { .. } => return Ok(self.found.record),
                Swap::Lost(Some(there)) if there.modified == self.found.modified => {}
                Swap::Lost(_) => return Err(Error::Raced),
            }
        }
        Err(Error::Raced)
    }

    async fn find<T: consensus::rcs::schema::Record>(&self, key: Blob) -> Result<Option<Found<T>>, Error> {
        Ok(self.client.rcs.get(&*key).await?.as_ref().map(Found::read).transpose()?)
    }
}

/// The record that a transaction writes first.
fn written(change: &Transaction) -> Result<Snapshot, Error> {
    let Some(Step::Put { key, value, .. }) = change.then.first().cloned() else {
        unreachable!("the first step writes the record")
    };
    Ok(Found::read(&Row { key, value, created: 0, modified: 0, version: 0, lease: 0 })?.record)
}

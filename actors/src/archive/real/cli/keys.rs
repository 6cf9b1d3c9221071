//! `import-keys`: fills the key cache of a stopped relay or mesh from the directory's export.

use crate::archive::real::folder::Error;
use crate::archive::real::{IdentityFiles, opening};
use archive::identities::{Identity, Key, Name, Server, Status};
use atproto::identity::directory::Entry;
use atproto::stream::store::Import;
use client::cli::{Failure, USAGE, finish};
use contract::host::Host;
use contract::{Disk, Wall};
use serde_json::json;
use std::fmt::Display;
use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;
use textio::{input, output};

/// The size of a new table, which doubles as needed.
const FIRST_ACCOUNTS: usize = 1_000;
const DISK_REFUSED: u8 = 7;

#[derive(clap::Args)]
pub(super) struct ImportKeys {
    /// The folder of a stopped relay or mesh node, such as data/relay-0.
    node: PathBuf,
    /// The export: one JSON operation per line, oldest first. Use /dev/stdin for a pipe.
    export: PathBuf,
    /// Prints JSON only; failures are JSON objects on standard error.
    #[arg(long)]
    json: bool,
}

/// An import in progress.
struct Filling {
    import: Import,
    table: IdentityFiles,
    now: Wall,
    counts: Counts,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Counts {
    imported: u64,
    skipped: u64,
}

/// The field that even a line with an unreadable operation must have.
#[derive(serde::Deserialize)]
struct Subject {
    did: atproto::identity::syntax::Did,
}

impl ImportKeys {
    pub(super) fn main(&self) -> ExitCode {
        match self.run() {
            Ok(Counts { imported, skipped }) => {
                let text = format!("imported {imported} operations, skipped {skipped}");
                output::say(&if self.json {
                    json!({ "imported": imported, "skipped": skipped }).to_string()
                } else {
                    text
                });
                finish(ExitCode::SUCCESS, self.json)
            }
            Err(failure) => failure.report(self.json),
        }
    }

    fn run(&self) -> Result<Counts, Failure> {
        self.check_node()?;
        let dir = self.node.join("disk");
        let name = self.export.display();
        let unreadable = |error: input::Error| bad_export(&name, error.reason());
        let export = input::Text::open(&self.export).map_err(unreadable)?;
        let _locks = opening::lock(&dir).map_err(|error| match error {
            Error::Busy(_) => {
                Failure { code: error.code(), error: error.to_string(), remedy: "Stop the node.".to_owned() }
            }
            _ => refused(error),
        })?;
        let mut host = opening::disk(&dir).map_err(refused)?;
        let now = host.wall();
        let random = host.random();
        let seed = host.random();
        let disk = &mut Disk::new(host.storage());
        let import = Import::open(random, now, disk).map_err(refused)?;
        let table = IdentityFiles::open(&dir, FIRST_ACCOUNTS, seed).map_err(refused)?;
        let mut filling = Filling { import, table, now, counts: Counts::default() };
        let mut end = Wall(0);
        for line in export.lines() {
            let input::Line { number, text } = line.map_err(unreadable)?;
            match Entry::parse(text.as_bytes()) {
                Ok(entry) => {
                    end = Wall(entry.created_at.microseconds().saturating_mul(1_000));
                    filling.add(&entry, disk)?;
                }
                Err(error) => {
                    // The operation may have rotated the key.
                    let Subject { did } =
                        serde_json::from_str(&text).map_err(|_| bad_export(format!("{name}:{number}"), error))?;
                    filling.import.trust(did.as_str(), None, disk).map_err(refused)?;
                    filling.counts.skipped += 1;
                }
            }
        }
        let Filling { import, table, counts, .. } = filling;
        if !import.is_recent(end) {
            return Err(bad_export(name, "the export does not reach the last 24 hours, so it may hold rotated keys"));
        }
        table.flush().map_err(refused)?;
        drop(table);
        import.commit(disk).map_err(refused)?;
        Ok(counts)
    }

    fn check_node(&self) -> Result<(), Failure> {
        let about = fs::read_to_string(self.node.join("node.toml")).unwrap_or_default();
        if about.contains("node = \"relay-") || about.contains("node = \"mesh-") {
            return Ok(());
        }
        let error = format!("{} is not the folder of a relay or mesh node", self.node.display());
        Err(Failure { code: USAGE, error, remedy: "Name one that has run before, such as data/relay-0.".to_owned() })
    }
}

impl Filling {
    /// A nullified operation needs no care: the recovery that nullified it comes later.
    fn add(&mut self, entry: &Entry, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let document = entry.operation.profile().map(|profile| profile.document(entry.did.clone()));
        let home = document.as_ref().and_then(|document| document.home());
        let Some(expires) = self.import.trust(entry.did.as_str(), home.as_ref(), disk).map_err(refused)? else {
            self.counts.skipped += 1;
            return Ok(());
        };
        self.counts.imported += 1;
        let key = document.and_then(|document| document.key.ok()).as_ref().map(Key::from);
        let identity = Identity { key, server: Server::default(), status: Status::Active, expires };
        self.table.put(Name::of(&entry.did), &identity, self.now).map_err(refused)
    }
}

fn bad_export(place: impl Display, error: impl Display) -> Failure {
    let remedy = "Nothing was imported. Pass the directory's /export up to its end, one operation per line.";
    Failure { code: USAGE, error: format!("{place}: {error}"), remedy: remedy.to_owned() }
}

fn refused(error: impl Display) -> Failure {
    let remedy = "Free space or check the disk, then repeat the command.".to_owned();
    Failure { code: DISK_REFUSED, error: error.to_string(), remedy }
}

#[cfg(test)]
mod tests {
    use super::*;
    use atproto::identity::key::SigningKey;
    use atproto::identity::syntax::Tid;
    use atproto::stream::store::keys::Keys;
    use atproto::testing::server::account::Account;

    #[test]
    fn a_whole_export_fills_the_table_that_nodes_use_and_a_partial_one_is_refused() {
        let scratch = tempfile::tempdir().unwrap();
        let node = scratch.path();
        let mut host = opening::disk(&node.join("disk")).unwrap();
        let command = ImportKeys { export: node.join("export"), node: node.to_owned(), json: false };
        assert!(command.run().unwrap_err().error.ends_with("is not the folder of a relay or mesh node"));
        fs::write(node.join("node.toml"), "node = \"relay-0\"\n").unwrap();

        // The node has begun the table, and is in the middle of growing it.
        let (disk, mut keys) = (&mut Disk::new(host.storage()), Keys::default());
        let own_key = SigningKey::p256(&[3; 32]).unwrap().public();
        let own: Vec<String> = (0..24).map(|number| format!("did:web:a{number}.test")).collect();
        for did in &own {
            keys.put(did, &own_key.to_did_key(), Wall(i64::MAX), 7, disk).unwrap();
        }

        let mut account = Account::new([[1; 32], [2; 32]], "a.test".to_owned(), 0, Tid::new(1, 0).unwrap());
        let (plan, did) = (account.plan.clone().unwrap(), account.did.clone());
        let operation: serde_json::Value = serde_json::from_slice(&plan.operation).unwrap();
        let import = |year: u32, rest: &str| {
            let time = format!("{year}-01-01T00:00:00.000Z");
            let line = json!({ "did": did, "operation": operation, "cid": plan.cid.to_string(), "createdAt": time });
            fs::write(&command.export, format!("{line}\n{rest}")).unwrap();
            command.run().map_err(|failure| failure.error)
        };
        assert!(import(2023, "").unwrap_err().contains("does not reach the last 24 hours"));
        assert!(import(2200, "{\"did\":").unwrap_err().contains("export:2: "));
        assert_eq!(import(2200, "\n{\"did\":\"did:web:b.test\"}"), Ok(Counts { imported: 1, skipped: 1 }));

        assert_eq!(Keys::open(disk).untrusted(&did, disk), Some(account.signer().0.public().to_did_key()));
        let mapped = IdentityFiles::open(&node.join("disk"), 1, 1).unwrap();
        for did in own {
            assert_eq!(mapped.get(Name::of(&did.parse().unwrap()), Wall(0)).unwrap().key, Some(Key::from(&own_key)));
        }
    }
}

//! The oracle for deleted content. It checks raw bytes, whereas [`archives`](super::archives) checks what a reply claims to show.
//!
//! - **B3** No part of a reply, such as a proof or dictionary, contains a deleted record or one of an inactive account.
//! - **B4** After an erasure, no file contains a record that was deleted before it. An erasure follows each deletion.

use crate::inspect::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub(crate) struct Erasure {
    /// By contents, which several records may share.
    versions: BTreeMap<u64, Vec<Version>>,
    /// For each account, the keys and positions in `versions` of the records that it has not deleted.
    live: BTreeMap<String, Vec<(u64, usize)>>,
    trees: BTreeMap<String, u64>,
    /// Whether each account is active, from each message on.
    activity: BTreeMap<String, BTreeMap<u64, bool>>,
    last: u64,
    last_deletion: u64,
    inspected: u64,
    is_inspecting: bool,
    /// The latest message as of which a reply was searched for deleted records.
    searched: u64,
}

#[derive(Clone, Debug)]
struct Version {
    did: String,
    path: String,
    deleted: Option<u64>,
}

impl Erasure {
    fn take(&mut self, seq: u64, did: &str, kind: &str, records: &[String], tree: u64) {
        let is_new_tree = matches!(kind, "commit" | "sync") && self.trees.insert(did.to_owned(), tree) != Some(tree);
        if matches!(kind, "on" | "off" | "deleted") {
            self.activity.entry(did.to_owned()).or_default().insert(seq, kind == "on");
        }
        let changes: BTreeMap<&str, &str> = records.iter().filter_map(|it| it.rsplit_once(':')).collect();
        let live = self.live.entry(did.to_owned()).or_default();
        live.retain(|(cid, position)| {
            let version = &mut self.versions.entry(*cid).or_default()[*position];
            if kind == "deleted" || kind == "sync" && is_new_tree || changes.contains_key(&*version.path) {
                version.deleted = Some(seq);
                self.last_deletion = seq;
            }
            version.deleted.is_none()
        });
        for (path, cid) in changes {
            if let Ok(cid @ 1..) = cid.parse() {
                let versions = self.versions.entry(cid).or_default();
                live.push((cid, versions.len()));
                versions.push(Version { did: did.to_owned(), path: path.to_owned(), deleted: None });
            }
        }
        self.last = seq;
    }

    fn is_active(&self, did: &str, as_of: u64) -> bool {
        self.activity.get(did).and_then(|it| it.range(..=as_of).next_back()).is_none_or(|(_, is_active)| *is_active)
    }

    /// The first of the records that no permitted account still has.
    fn forbidden(&self, records: &[u64], as_of: u64, is_permitted: impl Fn(&str) -> bool) -> Option<String> {
        let is_live = |it: &Version| it.deleted.is_none_or(|seq| seq > as_of) && is_permitted(&it.did);
        let mut known = records.iter().filter_map(|cid| self.versions.get(cid));
        let Version { did, path, .. } = known.find(|versions| !versions.iter().any(is_live))?.last()?;
        Some(format!("{did}/{path} as of message {as_of}"))
    }
}

impl Oracle for Erasure {
    type Fact = Fact;
    const NAME: &'static str = "erasure";
    const ABOUT: &'static str =
        "deleted records are in no reply or proof of the archive, and leave all its files (B3, B4)";
    const INVARIANTS: &'static [&'static str] = &["B3", "B4", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            // A restart reports messages again.
            Fact::Took { seq, .. } if seq <= self.last => {}
            Fact::Took { seq, did, kind, records, tree } => self.take(seq, &did, &kind, &records, tree),
            Fact::Received { as_of, records } => {
                self.searched = self.searched.max(as_of);
                if let Some(record) = self.forbidden(&records, as_of, |did| self.is_active(did, as_of)) {
                    return Err(Self::broken("B3", "a reply contains a deleted record", record));
                }
            }
            Fact::Stored { as_of, file, records } => {
                if let Some(record) = self.forbidden(&records, as_of, |_| true) {
                    return Err(Self::broken("B4", "a file contains an erased record", format!("{file} has {record}")));
                }
            }
            Fact::Inspecting {} => self.is_inspecting = true,
            Fact::Inspected { as_of } => self.inspected = as_of,
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        !matches!(fact, Fact::Took { .. } | Fact::Inspecting {})
    }

    fn waits_for(&self) -> Option<String> {
        (self.is_inspecting && self.inspected < self.last_deletion)
            .then(|| format!("the erasure of what message {} deletes", self.last_deletion))
    }

    fn promises(&self) -> Option<Promises> {
        let deleted = || self.versions.values().flatten().filter_map(|version| version.deleted);
        let searched = deleted().filter(|seq| *seq <= self.searched.max(self.inspected)).count();
        Some(Promises::new(deleted().count(), "deleted", searched, "searched for"))
    }
}

//! Rebuilds entities from their journal, unless this build would misread it. Also the reverse: makes a snapshot.

use super::books::{Books, Entry, Packed, packed};
use super::journal;
use super::{EVENT, Entity, Kind, Part};
use contract::layout::Layout;
use contract::{Blob, Protocol, Time, codec};
use std::collections::BTreeMap;
use std::sync::Arc;

const KEY: &str = "key";
const STATE: &str = "state";

/// What an [`Entry::Begin`] says about a journal.
#[derive(Clone, Copy, Debug)]
pub(super) struct Identity {
    /// A random number, by which those that it calls know it.
    pub journal: u64,
    pub node: u32,
    pub nodes: u32,
}

/// All that a journal holds.
#[derive(Clone, Debug)]
pub(super) struct Stored<E: Entity> {
    pub identity: Option<Identity>,
    /// Those that have had an event since they were last cleared.
    pub entities: BTreeMap<E::Key, E>,
    pub books: Books,
}

pub(super) struct Recovery<E: Entity> {
    stored: Stored<E>,
    now: Time,
    key: Blob,
    /// The layouts in the latest snapshot.
    written: BTreeMap<String, Blob>,
    /// Why this build would misread the values of a type.
    misfits: BTreeMap<Protocol, Arc<String>>,
    /// Whether the states have the type that the entity's `was` names.
    is_former: bool,
}

fn layouts<E: Entity>() -> BTreeMap<&'static str, &'static Layout> {
    let parts = E::PARTS.iter().map(|part| (part.name, (part.layout)()));
    parts.chain([(KEY, Layout::of::<E::Key>()), (STATE, Layout::of::<E>())]).collect()
}

impl<E: Entity> Recovery<E> {
    pub fn new(now: Time) -> Recovery<E> {
        let stored = Stored { identity: None, entities: BTreeMap::new(), books: Books::default() };
        let (written, misfits) = Default::default();
        Recovery { stored, now, key: Blob::from(Vec::new()), written, misfits, is_former: false }
    }

    pub fn replay(&mut self, batch: Vec<Entry>) -> Result<(), String> {
        for mut entry in batch {
            match &mut entry {
                &mut Entry::Begin { journal, node, nodes, .. } => {
                    *self = Recovery::new(self.now);
                    self.stored.identity = Some(Identity { journal, node, nodes });
                }
                Entry::Type { name, layout } => self.declare(name, layout),
                Entry::Key(key) => self.key = key.clone(),
                Entry::State(bytes) => self.load(bytes)?,
                Entry::Event(bytes) => self.apply(bytes)?,
                Entry::Clear => _ = self.stored.entities.remove(&self.decode_key()?),
                // Its request still counts as done.
                Entry::Replied(_, reply) | Entry::Took { reply, .. } => {
                    reply.take_if(|it| self.misfits.contains_key(&it.kind));
                }
                Entry::Remind(_, it) | Entry::Call(_, it) | Entry::Effect { effect: it, .. } => {
                    self.decode_key()?;
                    it.misfit = self.misfits.get(&it.kind).cloned();
                }
                _ => {}
            }
            self.stored.books.apply(&self.key, &entry, self.now);
        }
        Ok(())
    }

    /// Also returns whether the journal has this build's layouts.
    pub fn finish(self) -> Result<(Stored<E>, bool), String> {
        let misfit = |packed: &Packed| {
            let why = packed.misfit.as_deref().cloned().or_else(|| match Part::<E>::of_pending(packed.kind) {
                Some(part) => {
                    (part.check)(packed).err().map(|error| format!("`{}` does not decode ({error})", part.name))
                }
                None => Some("this build has no handler for it".to_owned()),
            });
            why.map(|why| format!("an entity still waits for a call, an effect or a reminder, but {why}"))
        };
        if let Some(why) = self.stored.books.pending().find_map(misfit) {
            return Err(why);
        }
        let written = self.written.iter().map(|(name, layout)| (&**name, &**layout));
        let is_current = written.eq(layouts::<E>().into_iter().map(|(name, layout)| (name, layout.as_bytes())));
        Ok((self.stored, is_current))
    }

    fn declare(&mut self, name: &str, layout: &Blob) {
        self.written.insert(name.to_owned(), layout.clone());
        let check = |own: &Layout| match Layout::from_bytes(layout) {
            Ok(written) => own.check(&written).map_err(|difference| format!("in `{name}`, {difference}")),
            Err(_) => Err(format!("a later release of Stormproof has described `{name}`")),
        };
        let own = layouts::<E>().get(name).copied().ok_or_else(|| format!("this build has no `{name}`"));
        let Err(mut why) = own.and_then(check) else { return };
        if name == STATE {
            self.is_former = E::FORMER.is_some_and(|former| check((former.layout)()).is_ok());
            why += "; to convert it, name the old struct with `was` in `#[entity]`";
        }
        self.misfits.insert(Protocol::of(name), Arc::new(why));
    }

    fn require(&self, name: &str) -> Result<(), String> {
        self.misfits.get(&Protocol::of(name)).map_or(Ok(()), |why| Err(why.to_string()))
    }

    fn decode_key(&self) -> Result<E::Key, String> {
        self.require(KEY)?;
        codec::decode_large(&self.key).map_err(|error| format!("a key does not decode ({error})"))
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), String> {
        let state = match E::FORMER.filter(|_| self.is_former) {
            Some(former) => (former.decode)(bytes),
            None => self.require(STATE).map(|()| codec::decode_large(bytes))?,
        };
        let state = state.map_err(|error| format!("a state does not decode ({error})"))?;
        self.stored.entities.insert(self.decode_key()?, state);
        Ok(())
    }

    fn apply(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.require(EVENT)?;
        let Some(Kind::Event(apply)) = E::PARTS.first().map(|part| &part.kind) else {
            unreachable!("the event is first")
        };
        let key = self.decode_key()?;
        apply(self.stored.entities.entry(key).or_default(), bytes)
            .map_err(|error| format!("an event does not decode ({error})"))
    }
}

impl<E: Entity> Stored<E> {
    pub fn snapshot(&self, Identity { journal, node, nodes }: Identity) -> Vec<Entry> {
        let mut entries = vec![Entry::Begin { journal, node, nodes, effects: self.books.effect_count }];
        let declare =
            |(name, layout): (&str, &Layout)| Entry::Type { name: name.into(), layout: layout.as_bytes().into() };
        entries.extend(layouts::<E>().into_iter().map(declare));
        entries.extend(self.entities.iter().flat_map(|(key, it)| [Entry::Key(packed(key)), Entry::State(packed(it))]));
        self.books.snapshot(&mut entries);
        entries
    }
}

/// For the fuzz target and the property test. Returns whether the bytes are a batch that entities recover from.
pub fn fuzz_journal<E: Entity>(bytes: &[u8]) -> bool {
    let mut recovery = Recovery::<E>::new(Time::ZERO);
    let recovered = journal::decode(bytes).and_then(|batch| recovery.replay(batch)).and_then(|()| recovery.finish());
    recovered.is_ok_and(|(stored, _)| stored.identity.is_some_and(|identity| !stored.snapshot(identity).is_empty()))
}

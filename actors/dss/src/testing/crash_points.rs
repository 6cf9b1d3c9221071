//! The object store's files for `stormproof crash-points`, which tries every crash of every short sequence of requests.

use crate::objects::{Answer, Ask};
use crate::store::{Config, Store};
use component::alone::Alone;
use contract::file_protocol::Event;
use contract::{Blob, Disk, FileProtocol};
use std::collections::BTreeMap;

/// An object store that has just been founded.
#[derive(Clone, Copy, Debug, Default)]
pub struct StoreFiles;

/// Objects and their lengths.
type Objects = BTreeMap<String, u64>;

/// The objects that a recovery must find, and those it may find instead.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    known: Objects,
    perhaps: Option<Objects>,
}

/// The objects after the request.
fn after(objects: &Objects, ask: &Ask) -> Objects {
    let mut after = objects.clone();
    match ask {
        Ask::Put { key, bytes } => _ = after.entry(key.clone()).or_insert(bytes.len() as u64),
        Ask::Delete { keys } => after.retain(|key, _| !keys.contains(key)),
        Ask::Get { .. } | Ask::List { .. } => {}
    }
    after
}

impl FileProtocol for StoreFiles {
    type Op = Ask;
    type Ack = Option<Answer>;
    type State = Alone<Store>;
    type Found = Objects;
    type Model = Model;

    fn name(&self) -> &'static str {
        "dss-store"
    }

    fn about(&self) -> &'static str {
        "the object store: create objects, delete them, find them at boot"
    }

    /// A new object, short or long, or the end of the first one.
    fn operations(&self, step: usize) -> Vec<Ask> {
        let put = |len| Ask::Put { key: step.to_string(), bytes: Blob::from(vec![step as u8; len]) };
        vec![put(8), put(300), Ask::Delete { keys: vec!["0".to_owned()] }]
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Alone<Store>, Objects), String> {
        let mut store = Alone::<Store>::boot(Config { list_keys: 100, mangled: 0 }, disk)?;
        let Some(Answer::Keys { keys, more: false }) = store.ask(Ask::List { after: String::new() }, disk)? else {
            return Err("a store that has just booted lists its objects".to_owned());
        };
        let mut found = Objects::new();
        for key in keys {
            match store.ask(Ask::Get { key: key.clone(), from: 0, len: 1_000 }, disk)? {
                Some(Answer::Bytes { bytes, of }) if bytes.iter().all(|byte| byte.to_string() == key) => {
                    found.insert(key, of);
                }
                other => return Err(format!("object {key} is listed, and reads as {other:?}")),
            }
        }
        Ok((store, found))
    }

    fn apply(&self, store: &mut Alone<Store>, op: &Ask, disk: &mut Disk<'_>) -> Result<Self::Ack, String> {
        store.ask(op.clone(), disk)
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(ask, Some(_)) => *model = Model { known: after(&model.known, ask), perhaps: None },
            // Without a reply, the request may have had its effect.
            Event::Acknowledged(ask, None) | Event::Cut(ask) => model.perhaps = Some(after(&model.known, ask)),
            Event::Found(found) => {
                if *found != model.known && Some(found) != model.perhaps.as_ref() {
                    return Err(format!("the store had {:?}, or {:?}", model.known, model.perhaps));
                }
                *model = Model { known: found.clone(), perhaps: None };
            }
        }
        Ok(())
    }
}

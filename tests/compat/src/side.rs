//! One side of the comparison: the documented libraries of the release or of the current code.

use crate::inline::Workspace;
use crate::interface::Interface;
use crate::{Result, impls, list, paths, rustdoc, text};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;

pub struct Side<'a> {
    /// Has the files of [`rustdoc::document`].
    folder: &'a Path,
    /// The names of the release's libraries.
    released: &'a [String],
    /// The libraries from which others re-export. Parsing them is slow.
    sources: RefCell<BTreeMap<String, Rc<Value>>>,
}

impl<'a> Side<'a> {
    pub fn new(folder: &'a Path, released: &'a [String]) -> Self {
        Side { folder, released, sources: RefCell::default() }
    }

    /// The interface of those released libraries that this side has.
    pub fn interface(&self) -> Result<Interface> {
        let mut interface = Interface::new();
        for name in self.released {
            if let Some(doc) = self.complete(name)? {
                interface.extend(paths::interface(&doc));
                let features = rustdoc::read(&self.folder.join(format!("{name}.features")))?;
                interface.entry(name.clone()).or_default().guarantees = feature_guarantees(&features);
            }
        }
        Ok(interface)
    }

    /// Writes the JSON of a library with all that it re-exports, and returns the file; `None` if there is no such library.
    pub fn write_complete(&self, name: &str) -> Result<Option<PathBuf>> {
        let Some(doc) = self.complete(name)? else { return Ok(None) };
        let folder = self.folder.join("complete");
        let file = folder.join(format!("{name}.json"));
        fs::create_dir_all(folder)?;
        fs::write(&file, serde_json::to_vec(&doc)?)?;
        Ok(Some(file))
    }

    fn complete(&self, name: &str) -> Result<Option<Value>> {
        let Some(doc) = self.load(name)? else { return Ok(None) };
        let load = |name: &str| {
            let Some(source) = self.load(name)? else { return Ok(None) };
            self.sources.borrow_mut().insert(name.to_owned(), source.clone());
            Ok(Some(source))
        };
        Workspace { load: &load, released: self.released }.complete(&doc).map(Some)
    }

    fn load(&self, name: &str) -> Result<Option<Rc<Value>>> {
        if let Some(doc) = self.sources.borrow().get(name) {
            return Ok(Some(doc.clone()));
        }
        let file = self.folder.join(format!("{name}.json"));
        if !file.exists() {
            return Ok(None);
        }
        let mut doc = rustdoc::read(&file)?;
        impls::mark(&mut doc);
        Ok(Some(Rc::new(doc)))
    }
}

/// Each feature must stay, and must keep enabling the same features of its crate, directly or through others.
fn feature_guarantees(features: &Value) -> BTreeSet<String> {
    let mut guarantees = BTreeSet::new();
    for (name, enabled) in features.as_object().into_iter().flatten() {
        guarantees.insert(format!("has the feature `{name}`"));
        let mut pending: Vec<&Value> = list(enabled).iter().collect();
        while let Some(other) = pending.pop().map(text) {
            if let Some(further) = features.get(other)
                && guarantees.insert(format!("enables `{other}` with the feature `{name}`"))
            {
                pending.extend(list(further));
            }
        }
    }
    guarantees
}

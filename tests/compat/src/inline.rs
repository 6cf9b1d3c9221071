//! Makes a library's rustdoc JSON describe all that a program can name through that library.
//!
//! Rustdoc describes a re-export of another crate's item by its path alone, and cargo-semver-checks skips hidden items.
//! An item that is moved or hidden must keep compiling, so this copies the first in and unhides the second.

use crate::{Result, list, text};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The libraries of one side of the comparison.
pub struct Workspace<'a> {
    /// Loads the JSON of a library; `None` for a crate outside the workspace.
    pub load: &'a dyn Fn(&str) -> Result<Option<Rc<Value>>>,
    /// Libraries that are compared on their own, so that a re-export of their root need not be followed.
    pub released: &'a [String],
}

impl Workspace<'_> {
    /// Returns `doc` with the items that it re-exports from the workspace as its own, and with nothing hidden.
    pub fn complete(&self, doc: &Value) -> Result<Value> {
        let mut inliner = Inliner::new(self, doc.clone());
        for (_, item) in entries(&doc["index"]) {
            inliner.follow(item)?;
        }
        for (_, item) in entries(&doc["index"]) {
            inliner.attach(item);
        }
        for item in inliner.doc["index"].as_object_mut().into_iter().flat_map(|index| index.values_mut()) {
            if let Some(attributes) = item["attrs"].as_array_mut() {
                attributes.retain(|attribute| attribute["other"] != "#[doc(hidden)]");
            }
        }
        Ok(inliner.doc)
    }
}

/// What identifies an item across files, each of which numbers the items in its own way.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    /// The kind and the path of its definition.
    Path(String),
    /// Fields, methods, impls and imports have no path.
    Member { library: String, id: u64 },
}

impl Key {
    fn of(summary: &Value) -> Key {
        Key::Path(format!("{} {}", summary["kind"], summary["path"]))
    }
}

/// A library from which items are copied.
struct Source {
    name: String,
    doc: Rc<Value>,
    /// The ids of the items that it defines.
    defined: BTreeMap<Key, u64>,
}

struct Inliner<'a> {
    workspace: &'a Workspace<'a>,
    doc: Value,
    sources: BTreeMap<String, Option<Rc<Source>>>,
    /// The id of each item in `doc`.
    ids: BTreeMap<Key, u64>,
    last_id: u64,
    copied: BTreeSet<u64>,
}

impl<'a> Inliner<'a> {
    fn new(workspace: &'a Workspace<'a>, mut doc: Value) -> Self {
        let ids = entries(&doc["paths"]).map(|(id, summary)| (Key::of(summary), id)).collect();
        let mut last_id = entries(&doc["paths"]).chain(entries(&doc["index"])).map(|(id, _)| id).max().unwrap_or(0);
        for item in doc["index"].as_object_mut().into_iter().flat_map(|index| index.values_mut()) {
            replace_ids(&mut item["inner"], &mut |id| {
                last_id = last_id.max(id);
                id
            });
        }
        Inliner { workspace, doc, sources: BTreeMap::new(), ids, last_id, copied: BTreeSet::new() }
    }

    /// Copies the target of `item`, if that is a public re-export from another library of the workspace.
    fn follow(&mut self, item: &Value) -> Result<()> {
        let import = &item["inner"]["use"];
        let target = self.doc["paths"][import["id"].to_string()].clone();
        let [library, inside @ ..] = list(&target["path"]) else { return Ok(()) };
        let is_released_root = inside.is_empty() && self.workspace.released.iter().any(|name| name == library);
        if item["visibility"] != "public" || target["crate_id"] == 0 || (is_released_root && import["is_glob"] != true)
        {
            return Ok(());
        }
        let Some(source) = self.source(text(library))? else { return Ok(()) };
        let id = source.defined.get(&Key::of(&target));
        self.copy(&source, *id.ok_or_else(|| format!("{library} does not define {}", target["path"]))?)
    }

    fn source(&mut self, name: &str) -> Result<Option<Rc<Source>>> {
        if !self.sources.contains_key(name) {
            let source = (self.workspace.load)(name)?.map(|doc| {
                let own = entries(&doc["paths"]).filter(|(_, summary)| summary["crate_id"] == 0);
                let defined = own.map(|(id, summary)| (Key::of(summary), id)).collect();
                Rc::new(Source { name: name.to_owned(), doc, defined })
            });
            self.sources.insert(name.to_owned(), source);
        }
        Ok(self.sources[name].clone())
    }

    /// Copies an item with its members. Types that it only mentions stay foreign: a supertrait that is local but has no
    /// public path would count as sealed, and excuse changes to its subtraits.
    fn copy(&mut self, source: &Source, old: u64) -> Result<()> {
        let (mut item, id) = (source.doc["index"][old.to_string()].clone(), self.id(source, old));
        if item.is_null() || !self.copied.insert(id) {
            return Ok(());
        }
        if let Some(module) = item["inner"].get_mut("module") {
            module["is_crate"] = json!(false);
            let is_public = |id: &&Value| source.doc["index"][id.to_string()]["visibility"] == "public";
            module["items"] = list(&module["items"]).iter().filter(is_public).cloned().collect();
        }
        let members = members(&item["inner"]);
        replace_ids(&mut item["inner"], &mut |old| self.id(source, old));
        (item["id"], item["links"]) = (json!(id), json!({}));
        if item["crate_id"] != 0 {
            item["crate_id"] = json!(self.crate_id(source, &item["crate_id"]));
        } else if let Some(summary) = self.doc["paths"].get_mut(id.to_string()) {
            summary["crate_id"] = json!(0);
        }
        for member in members {
            self.copy(source, member)?;
        }
        self.follow(&item)?;
        self.doc["index"][id.to_string()] = item;
        Ok(())
    }

    /// The id in `doc` of an item that `source` defines or mentions.
    fn id(&mut self, source: &Source, old: u64) -> u64 {
        let summary = source.doc["paths"].get(old.to_string());
        let key = summary.map_or_else(|| Key::Member { library: source.name.clone(), id: old }, Key::of);
        if let Some(id) = self.ids.get(&key) {
            return *id;
        }
        self.last_id += 1;
        self.ids.insert(key, self.last_id);
        if let Some(mut summary) = summary.cloned() {
            summary["crate_id"] = json!(self.crate_id(source, &summary["crate_id"]));
            self.doc["paths"][self.last_id.to_string()] = summary;
        }
        self.last_id
    }

    /// The number in `doc` of a crate that has the number `old` in `source`.
    fn crate_id(&mut self, source: &Source, old: &Value) -> u64 {
        let itself = json!({ "name": source.name, "html_root_url": null, "path": "" });
        let described = source.doc["external_crates"].get(old.to_string()).unwrap_or(&itself);
        let crates = &mut self.doc["external_crates"];
        if let Some((id, _)) = entries(crates).find(|(_, known)| known["name"] == described["name"]) {
            return id;
        }
        let id = entries(crates).map(|(id, _)| id).max().unwrap_or(0) + 1;
        crates[id.to_string()] = described.clone();
        id
    }

    /// Lists an impl that stayed behind among those of its type, which has moved.
    fn attach(&mut self, item: &Value) {
        let of = item["inner"]["impl"]["for"]["resolved_path"]["id"].as_u64();
        let Some(of) = of.filter(|id| self.copied.contains(id)) else { return };
        let kinds = self.doc["index"][of.to_string()]["inner"].as_object_mut();
        for impls in kinds.into_iter().flat_map(|kinds| kinds.values_mut()).filter_map(|kind| kind.get_mut("impls")) {
            *impls = list(impls).iter().chain([&item["id"]]).cloned().collect();
        }
    }
}

/// The entries of a table whose keys are ids.
fn entries(table: &Value) -> impl Iterator<Item = (u64, &Value)> {
    table.as_object().into_iter().flatten().filter_map(|(id, entry)| Some((id.parse().ok()?, entry)))
}

/// The items that belong to an item. They are the only ids that stand in lists.
fn members(inner: &Value) -> Vec<u64> {
    match inner {
        Value::Array(ids) => ids.iter().filter_map(Value::as_u64).collect(),
        Value::Object(parts) => parts.values().flat_map(members).collect(),
        _ => Vec::new(),
    }
}

/// Every number in an item's `inner` is an id: rustdoc writes lengths and discriminants as text.
fn replace_ids(inner: &mut Value, new: &mut impl FnMut(u64) -> u64) {
    match inner {
        Value::Number(id) => *inner = json!(id.as_u64().map(new)),
        Value::Array(parts) => {
            for part in parts {
                replace_ids(part, new);
            }
        }
        Value::Object(parts) => {
            for part in parts.values_mut() {
                replace_ids(part, new);
            }
        }
        _ => {}
    }
}

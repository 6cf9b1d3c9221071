//! Walks all paths that a program can name through a library, and collects its interface.

use crate::interface::{Interface, Item};
use crate::render::{Renderer, join};
use crate::rustdoc::{fields, is_public, kind};
use crate::{impls, list, signatures, text};
use serde_json::Value;

/// Traits that rustdoc lists, but stable Rust cannot name.
const UNSTABLE: [&str; 4] = ["Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"];

/// `doc` is a library's JSON with all that it re-exports.
pub fn interface(doc: &Value) -> Interface {
    let mut walk = Walk { doc, items: Interface::new(), parents: Vec::new() };
    let root = walk.item(&doc["root"]);
    walk.visit(root, text(&root["name"]));
    walk.items
}

struct Walk<'a> {
    doc: &'a Value,
    items: Interface,
    /// The items being visited. Re-exports can form cycles.
    parents: Vec<&'a Value>,
}

impl<'a> Walk<'a> {
    fn item(&self, id: &Value) -> &'a Value {
        &self.doc["index"][id.to_string()]
    }

    /// Renders types as they are meant inside `item`.
    fn renderer(&self, item: &'a Value) -> Renderer<'a> {
        let mut types = Renderer { doc: self.doc, self_type: String::new() };
        for outer in self.parents.iter().chain([&item]) {
            match kind(outer) {
                ("impl", block) => types.self_type = types.render(&block["for"]),
                ("struct" | "enum" | "trait", _) => types.self_type = text(&outer["name"]).to_owned(),
                _ => {}
            }
        }
        types
    }

    fn visit(&mut self, item: &'a Value, path: &str) {
        // Functions and macros may share a name with a field or a module.
        let key = match kind(item).0 {
            "function" => format!("{path}()"),
            "macro" => format!("{path}!"),
            _ => path.to_owned(),
        };
        if !self.items.contains_key(&key) {
            let parent = self.parents.last().unwrap_or(&item);
            self.items.insert(key, signatures::describe(item, parent, &self.renderer(item)));
            self.visit_members(item, path);
        }
    }

    fn visit_members(&mut self, item: &'a Value, path: &str) {
        if self.parents.iter().any(|parent| parent["id"] == item["id"]) {
            return;
        }
        let (_, inner) = kind(item);
        let lists = ["items", "variants", "impls", "implementations"].map(|key| list(&inner[key]));
        let mut members: Vec<&Value> =
            lists.into_iter().flatten().chain(fields(inner)).map(|id| self.item(id)).collect();
        members.retain(|member| is_public(member));
        // A named item shadows one that a glob brings in.
        members.sort_by_key(|member| member["inner"]["use"]["is_glob"] == true);
        self.parents.push(item);
        for member in members {
            match kind(member) {
                ("use", import) => self.visit_import(import, path),
                // These modules serve only our own crates, so a release promises nothing about them.
                ("module", _) if member["name"] == "internal" => {}
                // A method cannot live in such a module, so an item may also say so in the last line of its documentation.
                _ if member["docs"].as_str().is_some_and(|docs| docs.lines().last() == Some("Internal.")) => {}
                ("impl", _) if !impls::belongs_to(member, item) => {}
                ("impl", block) if block["trait"].is_null() => {
                    // `impl Log<u8>` and `impl Log<u16>` may have methods of the same name.
                    let arguments = self.renderer(member).render(&block["for"]["resolved_path"]["args"]);
                    self.visit_members(member, &format!("{path}<{arguments}>").replace("<>", ""));
                }
                ("impl", _) => self.visit_trait_impl(member, item, path),
                _ => self.visit(member, &format!("{path}::{}", text(&member["name"]))),
            }
        }
        self.parents.pop();
    }

    fn visit_import(&mut self, import: &Value, module: &str) {
        let (target, path) = (self.item(&import["id"]), format!("{module}::{}", text(&import["name"])));
        if target.is_null() {
            // The crate and the name of a foreign item; its module may change.
            let defined = list(&self.doc["paths"][import["id"].to_string()]["path"]);
            let ends: Vec<&str> = defined.iter().take(1).chain(defined.iter().skip(1).next_back()).map(text).collect();
            self.items.entry(path).or_insert(Item { signature: ends.join("::"), ..Item::default() });
        } else if import["is_glob"] == true {
            self.visit_members(target, module);
        } else {
            self.visit(target, &path);
        }
    }

    /// `owner` is the type or trait at `path`.
    fn visit_trait_impl(&mut self, item: &'a Value, owner: &Value, path: &str) {
        let (block, types) = (&item["inner"]["impl"], self.renderer(item));
        let (implemented, ty) = (types.render(&block["trait"]), &types.self_type);
        if block["is_negative"] == true || UNSTABLE.contains(&implemented.as_str()) {
            return;
        }
        let claim = if owner["name"] == *ty {
            format!("implements {implemented}")
        } else {
            format!("has impl {implemented} for {ty}")
        };
        let conditions = join(types.bounds(&block["generics"]), ", ");
        self.items.entry(path.to_owned()).or_default().guarantees.insert(join([claim, conditions], " where "));
        self.parents.push(item);
        for id in list(&block["items"]) {
            let member = self.item(id);
            if kind(member).0 == "assoc_type" {
                self.visit(member, &format!("{path}: <{ty} as {implemented}>::{}", text(&member["name"])));
            }
        }
        self.parents.pop();
    }
}

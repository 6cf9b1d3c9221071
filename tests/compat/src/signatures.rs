//! Finds two kinds of breaking change that cargo-semver-checks misses: a changed type of a parameter, result, field,
//! constant, alias or associated type, and a removed or redirected re-export.
//!
//! Types are compared by name, so they may move between modules. Lifetimes and `where` bounds are not compared.

use crate::{list, text};
use serde_json::Value;
use std::collections::BTreeMap;

/// One line for each public path of `old` that is missing from `new` or has another type there.
pub fn changes(old: &Value, new: &Value) -> Vec<String> {
    let new = Api::of(new).items;
    let change = |(path, old): (String, String)| match new.get(&path) {
        None => Some(format!("{path} was removed")),
        Some(new) => (*new != old).then(|| format!("{path} changed from `{old}` to `{new}`")),
    };
    Api::of(old).items.into_iter().filter_map(change).collect()
}

struct Api<'a> {
    doc: &'a Value,
    /// The type at each public path.
    items: BTreeMap<String, String>,
    /// The items being visited. Re-exports can form cycles.
    parents: Vec<&'a Value>,
}

impl<'a> Api<'a> {
    fn of(doc: &'a Value) -> Self {
        let mut api = Api { doc, items: BTreeMap::new(), parents: Vec::new() };
        let root = api.item(&doc["root"]);
        api.visit(root, text(&root["name"]));
        api
    }

    fn item(&self, id: &Value) -> &'a Value {
        &self.doc["index"][id.to_string()]
    }

    fn visit(&mut self, item: &'a Value, path: &str) {
        let Some((kind, inner)) = item["inner"].as_object().and_then(|inner| inner.iter().next()) else { return };
        if self.parents.iter().any(|parent| parent["id"] == item["id"]) {
            return;
        }
        match kind.as_str() {
            // The parentheses keep a method apart from a field of the same name.
            "function" => self.items.insert(format!("{path}()"), self.signature(&inner["sig"])),
            "struct_field" => self.items.insert(path.to_owned(), self.render(inner)),
            "macro" => self.items.insert(format!("{path}!"), kind.clone()),
            // An impl, or the target of a glob, is visited under the path of its parent.
            _ if self.items.contains_key(path) => None,
            _ => self.items.insert(path.to_owned(), inner.get("type").map_or(kind.clone(), |ty| self.render(ty))),
        };
        self.parents.push(item);
        let shape = &inner["kind"];
        let members = [&inner["items"], &inner["variants"], &inner["impls"]];
        let fields = [&shape["tuple"], &shape["plain"]["fields"], &shape["struct"]["fields"]];
        for id in members.into_iter().chain(fields).flat_map(list) {
            self.visit_member(self.item(id), path);
        }
        self.parents.pop();
    }

    fn visit_member(&mut self, member: &'a Value, parent: &str) {
        // Variants, their fields, impls and the items of traits have "default" visibility.
        if !matches!(text(&member["visibility"]), "public" | "default") {
            return;
        }
        if let Some(import) = member["inner"].get("use") {
            let (target, path) = (self.item(&import["id"]), format!("{parent}::{}", text(&import["name"])));
            if target.is_null() {
                // The crate and the name of a foreign item; its module may change.
                let defined = list(&self.doc["paths"][import["id"].to_string()]["path"]);
                let ends: Vec<&str> =
                    defined.iter().take(1).chain(defined.iter().skip(1).next_back()).map(text).collect();
                self.items.insert(path, ends.join("::"));
            } else {
                self.visit(target, if import["is_glob"] == true { parent } else { &path });
            }
        } else if let Some(block) = member["inner"].get("impl") {
            if block["trait"].is_null() {
                self.visit(member, parent);
            } else if block["blanket_impl"].is_null() {
                let items = list(&block["items"]).iter().map(|id| self.item(id));
                for item in items.filter(|item| item["inner"].get("assoc_type").is_some()).collect::<Vec<_>>() {
                    let (ty, of) = (self.render(&block["for"]), self.render(&block["trait"]));
                    self.visit(item, &format!("{parent}: <{ty} as {of}>::{}", text(&item["name"])));
                }
            }
        } else {
            self.visit(member, &format!("{parent}::{}", text(&member["name"])));
        }
    }

    fn signature(&self, signature: &Value) -> String {
        let inputs: Vec<String> = list(&signature["inputs"]).iter().map(|input| self.render(&input[1])).collect();
        let output = Some(&signature["output"]).filter(|output| !output.is_null());
        format!("fn({}) -> {}", inputs.join(", "), output.map_or("()".to_owned(), |output| self.render(output)))
    }

    /// Writes common types as Rust does, and the others in rustdoc's terms.
    fn render(&self, ty: &Value) -> String {
        match ty {
            Value::String(name) if name == "Self" => {
                self.parents.iter().rev().find_map(|parent| parent["name"].as_str()).unwrap_or(name).to_owned()
            }
            Value::String(name) => name.clone(),
            Value::Array(types) => join(types.iter().map(|ty| self.render(ty))),
            Value::Object(path) if path.contains_key("id") => {
                // Rustdoc expands an alias only while it is private.
                let alias = &self.item(&ty["id"])["inner"]["type_alias"];
                if !alias.is_null() && list(&alias["generics"]["params"]).is_empty() {
                    return self.render(&alias["type"]);
                }
                let name = list(&self.doc["paths"][ty["id"].to_string()]["path"]).last().unwrap_or(&ty["path"]);
                format!("{}<{}>", text(name), self.render(&ty["args"])).replace("<>", "")
            }
            Value::Object(parts) => join(parts.iter().map(|(key, part)| self.render_part(key, part))),
            Value::Null | Value::Bool(false) => String::new(),
            other => other.to_string(),
        }
    }

    fn render_part(&self, key: &str, part: &Value) -> String {
        match key {
            "lifetime" => String::new(),
            "sig" => self.signature(part),
            "borrowed_ref" if part["is_mutable"] == true => format!("&mut {}", self.render(&part["type"])),
            "borrowed_ref" => format!("&{}", self.render(&part["type"])),
            "slice" => format!("[{}]", self.render(part)),
            "tuple" => format!("({})", self.render(part)),
            "resolved_path" | "primitive" | "generic" | "angle_bracketed" | "args" | "constraints" | "type" => {
                self.render(part)
            }
            _ => format!("{key}({})", self.render(part)),
        }
    }
}

fn join(parts: impl Iterator<Item = String>) -> String {
    parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ")
}

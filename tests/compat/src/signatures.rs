//! Finds two kinds of breaking change that cargo-semver-checks misses: a changed type of a parameter, result, field,
//! constant, alias or associated type, and a removed re-export of another crate's item.
//!
//! Types are compared by name, so they may move between modules. Lifetimes and `where` bounds are not compared.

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
        let Some((kind, inner)) = item["inner"].as_object().and_then(|inner| inner.iter().next()) else {
            self.items.insert(path.to_owned(), "re-export".to_owned());
            return;
        };
        if self.parents.iter().any(|parent| parent["id"] == item["id"]) {
            return;
        }
        match kind.as_str() {
            // The parentheses keep a method apart from a field of the same name.
            "function" => self.items.insert(format!("{path}()"), self.signature(&inner["sig"])),
            "struct_field" => self.items.insert(path.to_owned(), self.render(inner)),
            _ => inner.get("type").and_then(|ty| self.items.insert(path.to_owned(), self.render(ty))),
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
        let is_public = matches!(text(&member["visibility"]), "public" | "default");
        if !is_public || member["attrs"].to_string().contains("doc(hidden)") {
            return;
        }
        if let Some(import) = member["inner"].get("use") {
            let target = self.item(&import["id"]);
            if import["is_glob"] == true && !target.is_null() {
                self.visit(target, parent);
            } else {
                self.visit(target, &format!("{parent}::{}", text(&import["name"])));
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

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::process::{Command, Stdio};

    const RELEASED: &str = "
        pub use std::sync::Arc;
        pub use inner::*;
        mod inner {
            pub struct Log { pub len: u32, private: i8 }
            impl Log { pub fn open(name: &str) -> Option<Self> { None } fn helper(_: i8) {} }
            impl std::ops::Neg for Log { type Output = u16; fn neg(self) -> u16 { 0 } }
            pub enum Error { Full(u16) }
            pub trait Store { fn put(&self, bytes: &[u8]); }
        }";

    /// Runs the real rustdoc, so that a toolchain with another JSON format fails these tests.
    fn document(source: &str) -> Value {
        let mut command = Command::new("rustdoc");
        command.args("- --edition 2024 --crate-name a -o -".split(' ')).args(crate::rustdoc::FLAGS.split(' '));
        let mut child =
            command.env("RUSTC_BOOTSTRAP", "1").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(source.as_bytes()).unwrap();
        serde_json::from_slice(&child.wait_with_output().unwrap().stdout).unwrap()
    }

    #[test]
    fn changed_types_and_removed_re_exports_are_reported() {
        let new = RELEASED.replace("u32", "u64").replace("u16", "u64").replace("&str", "String");
        let new = new.replace("&[", "&mut [").replace("pub use std", "use std");
        let expected = [
            "a::Arc was removed",
            "a::Error::Full::0 changed from `u16` to `u64`",
            "a::Log: <Log as Neg>::Output changed from `u16` to `u64`",
            "a::Log::len changed from `u32` to `u64`",
            "a::Log::open() changed from `fn(&str) -> Option<Log>` to `fn(String) -> Option<Log>`",
            "a::Store::put() changed from `fn(&Store, &[u8]) -> ()` to `fn(&Store, &mut [u8]) -> ()`",
        ];
        assert_eq!(changes(&document(RELEASED), &document(&new)), expected);
    }

    #[test]
    fn additions_and_private_changes_are_accepted() {
        let new = RELEASED.replace("inner", "moved").replace("i8", "i64").replace("name", "path");
        let new = new.replace("Self", "crate::Log") + "pub fn added() {}";
        assert_eq!(changes(&document(RELEASED), &document(&new)), [""; 0]);
    }
}

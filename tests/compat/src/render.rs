//! Writes rustdoc's types and generics as text: common ones as Rust does, and the others in rustdoc's terms.
//!
//! A type is written without its module, so it may move. Lifetimes other than `'static` are left out.

use crate::rustdoc::kind;
use crate::{list, text};
use serde_json::Value;
use std::collections::BTreeSet;

pub struct Renderer<'a> {
    pub doc: &'a Value,
    /// What `Self` stands for.
    pub self_type: String,
}

impl Renderer<'_> {
    pub fn render(&self, ty: &Value) -> String {
        match ty {
            Value::String(name) if name == "Self" => self.self_type.clone(),
            Value::String(name) if name.starts_with('\'') && name != "'static" => String::new(),
            Value::String(name) => name.split_whitespace().collect::<Vec<_>>().join(" "),
            Value::Array(types) => join(types.iter().map(|ty| self.render(ty)), ", "),
            Value::Object(path) if path.contains_key("id") => {
                // Rustdoc expands an alias only while it is private.
                let alias = &self.doc["index"][ty["id"].to_string()]["inner"]["type_alias"];
                if !alias.is_null() && list(&alias["generics"]["params"]).is_empty() {
                    return self.render(&alias["type"]);
                }
                let name = list(&self.doc["paths"][ty["id"].to_string()]["path"]).last().unwrap_or(&ty["path"]);
                format!("{}<{}>", text(name), self.render(&ty["args"])).replace("<>", "")
            }
            Value::Object(parts) => {
                // A feature of serde_json changes the order of keys.
                let keys: BTreeSet<&String> = parts.keys().collect();
                join(keys.into_iter().map(|key| self.part(key, &parts[key])), ", ")
            }
            Value::Null | Value::Bool(false) => String::new(),
            other => other.to_string(),
        }
    }

    fn part(&self, key: &str, part: &Value) -> String {
        match key {
            "sig" => self.signature(part),
            "borrowed_ref" => {
                let lifetime = if part["lifetime"] == "'static" { "'static " } else { "" };
                let mutable = if part["is_mutable"] == true { "mut " } else { "" };
                format!("&{lifetime}{mutable}{}", self.render(&part["type"]))
            }
            "slice" => format!("[{}]", self.render(part)),
            "array" => format!("[{}; {}]", self.render(&part["type"]), self.render(&part["len"])),
            "tuple" => format!("({})", self.render(part)),
            "qualified_path" => self.projection(part),
            "impl_trait" => format!("impl {}", self.sum(list(part))),
            "dyn_trait" => format!("dyn {}", self.sum(list(&part["traits"]))),
            "trait_bound" if part["modifier"] == "maybe" => format!("?{}", self.render(&part["trait"])),
            "trait_bound" => self.render(&part["trait"]),
            "generic_params" => String::new(),
            "resolved_path" | "primitive" | "generic" | "angle_bracketed" | "parenthesized" | "args"
            | "constraints" | "type" | "trait" | "lifetime" | "outlives" => self.render(part),
            _ => format!("{key}({})", self.render(part)),
        }
    }

    /// Writes `<Type as Trait>::Name` as the type that it stands for, if the library has that impl.
    fn projection(&self, path: &Value) -> String {
        let item = |id: &Value| &self.doc["index"][id.to_string()];
        let self_type = self.render(&path["self_type"]);
        let (_, declared) = kind(item(&path["self_type"]["resolved_path"]["id"]));
        for id in list(&declared["impls"]) {
            let block = &item(id)["inner"]["impl"];
            if list(&block["generics"]["params"]).is_empty()
                && path["args"].is_null()
                && self.render(&block["for"]) == self_type
                && self.render(&block["trait"]) == self.render(&path["trait"])
                && let Some(member) = list(&block["items"]).iter().map(item).find(|it| it["name"] == path["name"])
            {
                return Renderer { doc: self.doc, self_type }.render(&member["inner"]["assoc_type"]["type"]);
            }
        }
        format!("{self_type}::{}<{}>", text(&path["name"]), self.render(&path["args"])).replace("<>", "")
    }

    /// Bounds in alphabetical order.
    fn sum(&self, bounds: &[Value]) -> String {
        let sorted: BTreeSet<String> = bounds.iter().map(|bound| self.render(bound)).collect();
        join(sorted, " + ")
    }

    /// The parameters and the result of a function.
    pub fn signature(&self, signature: &Value) -> String {
        let inputs = join(list(&signature["inputs"]).iter().map(|input| self.render(&input[1])), ", ");
        let output = &signature["output"];
        format!("({inputs}) -> {}", if output.is_null() { "()".to_owned() } else { self.render(output) })
    }

    /// The type and const parameters in angle brackets, with their defaults.
    pub fn parameters(&self, generics: &Value) -> String {
        let mut parameters = Vec::new();
        for parameter in list(&generics["params"]) {
            let (name, kind) = (text(&parameter["name"]), &parameter["kind"]);
            if let Some(constant) = kind.get("const") {
                let declared = format!("const {name}: {}", self.render(&constant["type"]));
                parameters.push(join([declared, self.render(&constant["default"])], " = "));
            } else if kind["type"]["is_synthetic"] == false {
                parameters.push(join([name.to_owned(), self.render(&kind["type"]["default"])], " = "));
            }
        }
        format!("<{}>", parameters.join(", ")).replace("<>", "")
    }

    /// Each bound as `T: Trait`, whether it is written at the parameter or after `where`.
    pub fn bounds(&self, generics: &Value) -> BTreeSet<String> {
        let mut bounds = BTreeSet::new();
        for parameter in list(&generics["params"]) {
            // A synthetic parameter is an `impl Trait`, whose bounds are in the signature.
            if parameter["kind"]["type"]["is_synthetic"] == false {
                bounds.extend(self.bounds_on(text(&parameter["name"]), &parameter["kind"]["type"]["bounds"]));
            }
        }
        for predicate in list(&generics["where_predicates"]) {
            let predicate = &predicate["bound_predicate"];
            bounds.extend(self.bounds_on(&self.render(&predicate["type"]), &predicate["bounds"]));
        }
        bounds
    }

    /// Each of `bounds` as `subject: Trait`.
    pub fn bounds_on(&self, subject: &str, bounds: &Value) -> Vec<String> {
        let rendered = list(bounds).iter().map(|bound| self.render(bound));
        rendered.filter(|bound| !bound.is_empty()).map(|bound| format!("{subject}: {bound}")).collect()
    }
}

/// Joins the parts that are not empty.
pub fn join(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(separator)
}

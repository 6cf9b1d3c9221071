//! Describes one item of rustdoc's JSON by its signature, guarantees and requirements.
//!
//! The description errs on the strict side: a renamed type parameter counts as a change, and no trait as sealed.

use crate::interface::Item;
use crate::render::{Renderer, join};
use crate::rustdoc::{fields, is_public, kind};
use crate::{list, text};
use serde_json::Value;

/// `parent` is the module, type, variant, trait or impl that contains `item`.
pub fn describe(item: &Value, parent: &Value, types: &Renderer) -> Item {
    let (kind, inner) = kind(item);
    let mut description = Description { types, item: Item::default() };
    description.item.signature = signature(kind, inner, types);
    // Callers and implementations both depend on what a trait declares, so it can change in neither direction.
    let is_fixed = kind == "trait" || parent["inner"].get("trait").is_some();
    description.add_bounds(types.bounds(&inner["generics"]), is_fixed);
    description.add_bounds(types.bounds(&parent["inner"]["impl"]["generics"]), is_fixed);
    description.add_bounds(types.bounds_on(text(&item["name"]), &inner["bounds"]), is_fixed);
    if inner["is_unsafe"] == true || inner["header"]["is_unsafe"] == true {
        description.add_bounds(["unsafe".to_owned()], is_fixed);
    }
    let is_exhaustive = !list(&item["attrs"]).iter().any(|attribute| attribute == "non_exhaustive");
    match kind {
        "function" => description.add_function(inner),
        "trait" => description.add_trait(inner),
        "enum" if is_exhaustive => description.add_variants(inner),
        "struct" | "variant" if is_exhaustive => description.add_fields(inner),
        _ => {}
    }
    description.item
}

fn signature(kind: &str, inner: &Value, types: &Renderer) -> String {
    let parameters = types.parameters(&inner["generics"]);
    match kind {
        "function" => {
            let prefix = if inner["header"]["is_async"] == true { "async " } else { "" };
            format!("{prefix}fn{parameters}{}", types.signature(&inner["sig"]))
        }
        "struct_field" => types.render(inner),
        "static" if inner["is_mutable"] == true => format!("static mut {}", types.render(&inner["type"])),
        "static" => format!("static {}", types.render(&inner["type"])),
        _ => {
            let lifetimes = list(&inner["generics"]["params"]).iter().filter(|it| it["kind"].get("lifetime").is_some());
            let what = if inner["type"].is_null() { kind.to_owned() } else { types.render(&inner["type"]) };
            join([what, join(lifetimes.map(|_| "'_".to_owned()), " "), parameters], " ")
        }
    }
}

struct Description<'a> {
    types: &'a Renderer<'a>,
    item: Item,
}

impl<'a> Description<'a> {
    fn member(&self, id: &Value) -> &'a Value {
        &self.types.doc["index"][id.to_string()]
    }

    fn add_bounds(&mut self, bounds: impl IntoIterator<Item = String>, is_fixed: bool) {
        for bound in bounds {
            let is_relaxation = bound.ends_with("?Sized");
            if is_fixed || is_relaxation {
                self.item.guarantees.insert(format!("declares `{bound}`"));
            }
            if is_fixed || !is_relaxation {
                self.item.requirements.insert(bound);
            }
        }
    }

    fn add_function(&mut self, function: &Value) {
        if function["header"]["is_const"] == true {
            self.item.guarantees.insert("is const".to_owned());
        }
        if function["sig"]["inputs"][0][0] == "self" {
            self.item.guarantees.insert("takes self".to_owned());
        }
    }

    fn add_trait(&mut self, declared: &Value) {
        if declared["is_dyn_compatible"] == true {
            self.item.guarantees.insert("is dyn compatible".to_owned());
        }
        for id in list(&declared["items"]) {
            let member = self.member(id);
            let keyword = match kind(member) {
                ("function", function) if function["has_body"] == false => "fn",
                ("assoc_const", constant) if constant["value"].is_null() => "const",
                ("assoc_type", ty) if ty["type"].is_null() => "type",
                _ => continue,
            };
            self.item.requirements.insert(format!("{keyword} {}", text(&member["name"])));
        }
    }

    /// The order counts, because casts and derived comparisons depend on it.
    fn add_variants(&mut self, declared: &Value) {
        let mut variants = Vec::new();
        for id in list(&declared["variants"]) {
            let variant = self.member(id);
            let discriminant = &variant["inner"]["variant"]["discriminant"]["value"];
            variants.push(join([text(&variant["name"]).to_owned(), text(discriminant).to_owned()], " = "));
        }
        self.item.guarantees.insert(format!("is exhaustive with {{{}}}", variants.join(", ")));
    }

    fn add_fields(&mut self, declared: &Value) {
        let mut names = Vec::new();
        for id in fields(declared) {
            let field = self.member(id);
            if !is_public(field) {
                return;
            }
            names.push(text(&field["name"]));
        }
        names.sort_unstable();
        let shape = match &declared["kind"] {
            Value::String(_) => "no fields".to_owned(),
            shape if shape.get("tuple").is_some() => format!("({})", names.join(", ")),
            _ => format!("{{{}}}", names.join(", ")),
        };
        self.item.guarantees.insert(format!("is exhaustive with {shape}"));
    }
}

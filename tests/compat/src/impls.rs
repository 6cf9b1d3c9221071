//! Decides which impls are part of the interface, and of which item.
//!
//! Only the library that has an impl can tell, so impls are marked before they are copied to other libraries.

use crate::list;
use crate::rustdoc::{is_public, kind};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Marks the impls in a library's JSON for [`belongs_to`].
pub fn mark(doc: &mut Value) {
    let mut private = BTreeSet::new();
    for item in doc["index"].as_object().into_iter().flat_map(|index| index.values()) {
        if item["crate_id"] == 0 && matches!(kind(item).0, "struct" | "enum" | "union" | "trait") {
            private.extend(item["id"].as_u64());
        }
    }
    let local = private.clone();
    for id in nameable(doc) {
        private.remove(&id);
    }
    for item in doc["index"].as_object_mut().into_iter().flat_map(|index| index.values_mut()) {
        if let ("impl", block) = kind(item) {
            let is_private = mentions(&block["trait"], &private) || mentions(&block["for"], &private);
            let is_for_own_type = block["for"]["resolved_path"]["id"].as_u64().is_some_and(|id| local.contains(&id));
            item["is_private"] = json!(is_private);
            item["is_for_own_type"] = json!(is_for_own_type);
        }
    }
}

/// Rustdoc lists an impl under its trait and under each type that it mentions. If it is for one of the library's own
/// types, it belongs to that type alone: the others may move to a crate that cannot see the impl.
pub fn belongs_to(item: &Value, owner: &Value) -> bool {
    let block = &item["inner"]["impl"];
    let is_elsewhere = item["is_for_own_type"] == true && block["for"]["resolved_path"]["id"] != owner["id"];
    block["blanket_impl"].is_null() && item["is_private"] != true && !is_elsewhere
}

/// The ids of the items that have a public path.
fn nameable(doc: &Value) -> BTreeSet<u64> {
    let mut found = BTreeSet::new();
    let mut pending = vec![&doc["root"]];
    while let Some(id) = pending.pop() {
        if id.as_u64().is_some_and(|id| found.insert(id)) {
            let inner = &doc["index"][id.to_string()]["inner"];
            pending.push(&inner["use"]["id"]);
            pending
                .extend(list(&inner["module"]["items"]).iter().filter(|id| is_public(&doc["index"][id.to_string()])));
        }
    }
    found
}

fn mentions(ty: &Value, ids: &BTreeSet<u64>) -> bool {
    match ty {
        Value::Number(id) => id.as_u64().is_some_and(|id| ids.contains(&id)),
        Value::Array(parts) => parts.iter().any(|part| mentions(part, ids)),
        Value::Object(parts) => parts.values().any(|part| mentions(part, ids)),
        _ => false,
    }
}

//! Builds and loads the rustdoc JSON of a whole workspace.

use crate::{Result, artifacts, list, output, text};
use serde_json::Value;
use std::fs;
use std::path::Path;

/// The flags that cargo-semver-checks uses itself.
pub const FLAGS: &str =
    "-Z unstable-options --output-format json --document-private-items --document-hidden-items --cap-lints allow";

/// Fills `folder` with the JSON and the features of each library. `messages` is the output of cargo's check of `workspace`.
pub fn document(workspace: &Path, messages: &str, folder: &Path) -> Result<()> {
    let libraries = artifacts::libraries(workspace, messages)?;
    // A stale file would hide the removal of a library.
    recreate(folder)?;
    for mut library in libraries {
        // JSON output is unstable, and the toolchain is a stable one.
        output(library.rustdoc.env("RUSTC_BOOTSTRAP", "1").args(FLAGS.split(' ')).arg("-o").arg(folder))?;
        fs::write(folder.join(format!("{}.features", library.name)), library.features.to_string())?;
    }
    Ok(())
}

/// Leaves an empty folder.
pub fn recreate(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    Ok(fs::create_dir_all(folder)?)
}

/// The sorted names of the libraries that have a JSON file in a folder.
pub fn libraries(folder: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        names.extend(entry?.file_name().to_string_lossy().strip_suffix(".json").map(str::to_owned));
    }
    if names.is_empty() {
        return Err(format!("{} has no rustdoc JSON; remove the folder and try again", folder.display()).into());
    }
    names.sort();
    Ok(names)
}

/// Loads a whole file.
pub fn read(file: &Path) -> Result<Value> {
    let doc = serde_json::from_slice(&fs::read(file)?);
    Ok(doc.map_err(|error| format!("{}: {error}; remove its folder and try again", file.display()))?)
}

/// Loads a file without its comments, line numbers and artifact paths, none of which affects the API.
pub fn load(file: &Path) -> Result<Value> {
    let mut doc = read(file)?;
    doc["external_crates"].take();
    for item in doc["index"].as_object_mut().ok_or("rustdoc JSON has no index")?.values_mut() {
        item["docs"].take();
        item["span"].take();
    }
    Ok(doc)
}

/// The kind of an item, such as `struct`, and the data of that kind.
pub fn kind(item: &Value) -> (&str, &Value) {
    let only = item["inner"].as_object().and_then(|inner| inner.iter().next());
    only.map_or(("", &Value::Null), |(kind, inner)| (kind, inner))
}

/// Variants, their fields, impls and the items of traits have "default" visibility.
pub fn is_public(item: &Value) -> bool {
    matches!(text(&item["visibility"]), "public" | "default")
}

/// The ids of the fields in the data of a struct, union or variant.
pub fn fields(inner: &Value) -> impl Iterator<Item = &Value> {
    let shape = &inner["kind"];
    [&inner["fields"], &shape["tuple"], &shape["plain"]["fields"], &shape["struct"]["fields"]]
        .into_iter()
        .flat_map(list)
}

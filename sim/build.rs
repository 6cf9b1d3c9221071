//! Prepares what the program of the feature `cli` embeds: its commit, its examples, and the framework for `stormproof new`.

// Build scripts run on the build machine.
#![allow(clippy::disallowed_methods)]

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    #[cfg(feature = "cli")]
    {
        use std::env::var;
        sources::embed_commit(sources::FACADE_FOLDER);
        sources::embed_framework(var("CARGO_MANIFEST_DIR")?.as_ref(), var("OUT_DIR")?.as_ref())?;
        // The folder has symbolic links, which `cargo package` replaces with the files.
        let mut examples = std::collections::BTreeMap::new();
        sources::read_tree("src/cli/programs".as_ref(), "programs".to_owned(), &mut examples)?;
        std::fs::write(var("OUT_DIR")? + "/examples.rs", format!("&{:?}", Vec::from_iter(examples)))?;
    }
    Ok(())
}

//! Keeps the tools on the typed model: only `compat` modules name the released types that it replaces.

use super::demand;
use super::source::Source;
use super::tree::{self, TextFile};

const TOOLS: [&str; 5] =
    ["sim/scenario/src/", "sim/explain/src/", "sim/search/src/", "sim/cover/src/", "sim/runner/src/"];
const RELEASED: [&str; 7] = ["Scenario", "FaultAsk", "Switches", "Finished", "Recipe", "Shrunk", "Watcher"];
/// These files declare `Key` and `RealJob`, whose released fields have those types.
const EXCEPTIONS: [&str; 2] = ["sim/scenario/src/file/keys.rs", "sim/runner/src/real.rs"];

fn uses_of_released_types(file: &TextFile) -> Vec<String> {
    let is_exempt = file.path.contains("/src/compat") || EXCEPTIONS.contains(&&*file.path);
    if is_exempt || !TOOLS.iter().any(|folder| file.under(folder)) {
        return Vec::new();
    }
    let mut complaints = Vec::new();
    for (index, line) in Source::read(&file.text).code.iter().enumerate() {
        if !line.starts_with("pub use ") && line.split(|c: char| !c.is_alphanumeric()).any(|it| RELEASED.contains(&it))
        {
            complaints.push(format!("{}:{}", file.path, index + 1));
        }
    }
    complaints
}

#[test]
fn the_tools_use_the_typed_model() {
    let complaints: Vec<String> = tree::sources().iter().flat_map(uses_of_released_types).collect();
    demand("use the types of `scenario::internal`, or move this adapter to `compat`:", &complaints);
}

#[test]
fn a_released_type_outside_an_adapter_is_seen() {
    let seen = |path| uses_of_released_types(&TextFile::made_up(path, "use scenario::{Exit, Scenario};")).len();
    assert_eq!(["sim/search/src/new.rs", "sim/search/src/compat/new.rs"].map(seen), [1, 0]);
}

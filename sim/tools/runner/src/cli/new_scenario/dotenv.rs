//! Reads a file such as `.env`, and gives its variables invented values where they may be secrets.

use super::draft::Draft;
use crate::cli::Error;
use std::path::Path;
use textio::input;

pub(super) const FILE: &str = ".env";
/// Projects commit these, with the values that are no secrets.
const EXAMPLES: [&str; 4] = [".env.example", ".env.sample", ".env.template", ".env.dist"];

/// Takes the words of the folder's examples as public.
pub(super) fn read_examples(draft: &mut Draft, folder: &Path) {
    for text in EXAMPLES.iter().filter_map(|name| input::read(folder.join(name)).ok()) {
        draft.secrets.add_public(&text);
    }
}

/// The real variables. The draft learns their secrets.
pub(super) fn read(draft: &mut Draft, path: &Path) -> Result<Vec<(String, String)>, Error> {
    let text = input::read(path).map_err(Error::usage)?;
    let mut variables = Vec::new();
    for entry in dotenvy::from_read_iter(text.as_bytes()) {
        match entry {
            Ok((name, value)) => {
                draft.secrets.learn_variable(&name, &value);
                variables.retain(|(known, _)| *known != name);
                variables.push((name, value));
            }
            // The error quotes the value, or else a part of it.
            Err(dotenvy::Error::LineParse(part, _)) => {
                let number = text[..text.find(&part).unwrap_or(0)].split('\n').count();
                let remedy = "write it as NAME='value', or add it to the scenario";
                draft.notes.push(format!(
                    "{}:{number} is left out, because it is ambiguous: {remedy}",
                    path.trim_prefix(".").display()
                ));
            }
            Err(error) => return Err(Error::usage(format!("{}: {error}", path.display()))),
        }
    }
    Ok(variables)
}

/// Whether this is the name of such a file.
pub(super) fn is_one(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.is_file() && !EXAMPLES.contains(&&*name) && (name.starts_with(".env.") || name.ends_with(".env"))
}

/// What a node gets in place of a file with these variables.
pub(super) fn stand_in(draft: &mut Draft, variables: &[(String, String)]) -> String {
    let line =
        |(name, value): &(String, String)| scenario::file::dotenv::line(name, &draft.secrets.value_of(name, value));
    variables.iter().map(line).collect()
}

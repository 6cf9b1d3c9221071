//! The key `secrets`: a file with the values of the placeholders `{{secret.NAME}}`.
//!
//! They are filled in only when a plan is built. So no scenario that is written again, such as a shrunk one, has them.

use super::executable::{bases, locate, reject};
use super::reader::Section;
use crate::file::Scenario;
use crate::mask::Mask;
use crate::programs::template;
use contract::program::{Contents, Main, ProgramSpec};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use textio::input;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// For all values together.
const BYTES_MAX: usize = 1 << 20;

/// Reads lines such as `NAME = "text"`. An error quotes none of them.
fn load(path: &Path) -> Result<BTreeMap<String, String>, String> {
    let unreadable = |error: input::Error| format!("cannot read `{}`: {}", path.display(), error.reason());
    let bytes = input::bytes(path, BYTES_MAX).map_err(unreadable)?;
    let wrong = |at: usize| {
        let line = 1 + bytes.iter().take(at).filter(|byte| **byte == b'\n').count();
        format!("{}:{line}: write each secret once, as NAME = \"text\"", path.display())
    };
    toml::from_slice(&bytes).map_err(|error| wrong(error.span().map_or(0, |span| span.start)))
}

pub(super) fn read(top: &Section<'_>, scenario: &mut Scenario) {
    let Some((written, value)) = scenario.options.top.secrets.as_ref().zip(top.get("secrets")) else { return };
    let bases = bases(scenario.path.as_ref(), scenario.expect.signature.is_some(), scenario.expect.origin.as_deref());
    let path = locate(written, &bases).unwrap_or_else(|| bases[0].join(written));
    match load(&path) {
        Ok(values) => {
            scenario.hash = xxh3_64_with_seed(format!("{values:?}").as_bytes(), scenario.hash);
            scenario.names_files = true;
            scenario.secrets = Some(Arc::new(Secrets { values, path }));
        }
        Err(why) => {
            let help =
                "copy it from where this scenario was made, or write NAME = \"text\" into it for each {{secret.NAME}}";
            reject(top, why, value.span(), help);
        }
    }
}

/// The file's contents.
pub(crate) struct Secrets {
    pub values: BTreeMap<String, String>,
    pub path: PathBuf,
}

impl Scenario {
    /// The program with the values in all its texts.
    pub(super) fn with_secrets(&self, spec: &Arc<ProgramSpec>) -> Arc<ProgramSpec> {
        let Some(secrets) = &self.secrets else { return Arc::clone(spec) };
        let mut spec = ProgramSpec::clone(spec);
        spec.secrets = self.mask().forms;
        for text in texts_of(&mut spec) {
            // An unknown name was rejected when the scenario was read.
            if let Ok(filled) = template::fill_secrets(text, &secrets.values) {
                *text = filled;
            }
        }
        Arc::new(spec)
    }

    /// What hides this scenario's secrets in a text.
    pub fn mask(&self) -> Mask {
        let Some(secrets) = &self.secrets else { return Mask::default() };
        let mut public = Vec::from_iter(self.groups.iter().map(|group| group.role.name.to_owned()));
        for program in self.groups.iter().filter_map(|group| group.program.as_ref()) {
            public.extend(texts_of(&mut ProgramSpec::clone(&program.spec)).into_iter().map(std::mem::take));
        }
        Mask::of(secrets.values.values(), |value| public.iter().any(|text| text.contains(value)))
    }
}

/// The texts that may have placeholders.
fn texts_of(spec: &mut ProgramSpec) -> Vec<&mut String> {
    let mut texts = Vec::from_iter(spec.args.iter_mut().chain(spec.env.values_mut()));
    texts.extend(
        spec.files.values_mut().filter_map(|it| if let Contents::Template(text) = it { Some(text) } else { None }),
    );
    if let Some(executable) = spec.executable.as_mut().map(Arc::make_mut) {
        let application = &mut executable.application;
        texts.extend(if let Main::Command(command) = &mut application.main { Some(command) } else { None });
        texts.extend(
            application.step.iter_mut().chain(&mut executable.start.health).chain(&mut executable.other_command),
        );
        texts.extend(&mut executable.start.before_start);
        texts.extend(application.finally.iter_mut().map(|check| &mut check.command));
    }
    texts
}

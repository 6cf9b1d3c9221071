//! Passes the facts of actors to the oracles when the whole node runs in the simulator, as a function or an executable.

use super::StartError;
use contract::Observed;
use host::{FactSink, JsonLines};
use std::fs::File;
use std::path::Path;

/// Only a simulated machine has this device.
const DEVICE: &str = "/dev/facts";
/// The framework's own facts are about single processes, and to the oracles the whole node is one.
const INTERNAL: [&str; 3] = ["system.", "actor.", "operator."];

/// One process's line to the oracles, if there are any.
pub(crate) struct Oracles(Option<JsonLines<File>>);

impl Oracles {
    /// Fails rather than let the oracles judge a history with gaps.
    pub(crate) fn connect() -> Result<Oracles, StartError> {
        let device = Path::new(DEVICE).exists().then(|| File::options().append(true).open(DEVICE)).transpose();
        let device = device.map_err(|error| StartError::System(format!("cannot open {DEVICE}: {error}")))?;
        Ok(Oracles(device.map(JsonLines::new)))
    }

    pub(crate) fn report(&mut self, observed: &Observed) {
        if let Some(device) = &mut self.0
            && !INTERNAL.iter().any(|prefix| observed.mark.kind.starts_with(prefix))
        {
            device.state(observed);
        }
    }
}

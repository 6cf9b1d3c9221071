//! Passes the facts of actors to the oracles when the whole node runs in the simulator, as a function or an executable.

use super::StartError;
use contract::Observed;
use host::{FactSink, JsonLines};
use std::fs::File;
use std::os::unix::fs::FileTypeExt;

/// Only a simulated machine has this device. On a real one, a client that was run as root can leave a file of this name.
const DEVICE: &str = "/dev/facts";
/// The framework's own facts are about single processes, and to the oracles the whole node is one.
const INTERNAL: [&str; 3] = ["system.", "actor.", "operator."];

/// One process's line to the oracles, if there are any.
pub(crate) struct Oracles(Option<JsonLines<File>>);

impl Oracles {
    /// Fails rather than let the oracles judge a history with gaps.
    pub(crate) fn connect() -> Result<Oracles, StartError> {
        let is_simulated = std::fs::metadata(DEVICE).is_ok_and(|it| it.file_type().is_char_device());
        let device = is_simulated.then(|| File::options().append(true).open(DEVICE)).transpose();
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

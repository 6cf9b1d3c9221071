//! Why a command cannot do its work. The variant decides the exit code, and `Session::report` prints it.

use scenario::Exit;
use scenario::diagnostic::FileErrors;
use std::fmt::Display;

pub(crate) enum Error {
    /// The command line, or an input that it names, is wrong.
    Usage(String),
    /// This build leaves out a part that the command needs.
    NotBuilt(String),
    /// The text of a scenario is wrong.
    InvalidFile(FileErrors),
    /// The machine has failed, not the system under test.
    Infrastructure(String),
    NotDeterministic(String),
    /// The reason has been printed already.
    Reported(Exit),
}

impl Error {
    pub fn usage(why: impl Display) -> Error {
        Error::Usage(why.to_string())
    }

    pub fn infrastructure(why: impl Display) -> Error {
        Error::Infrastructure(why.to_string())
    }
}

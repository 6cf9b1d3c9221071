//! Why an operation returns early, in types that work with `?`.

use contract::{DiskError, Duration};
use std::fmt;

/// The turn is over. The operation continues in the next one, after at least this long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Over(pub Duration);

/// Why a function that makes calls returned early. Pass it on with `?`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop<E> {
    /// The turn is over; the function will run again.
    Over(Over),
    /// The function failed.
    Failed(E),
}

/// The result of a function that makes calls. One that cannot fail returns `Result<T, Over>`.
pub type Step<T, E = Failed> = Result<T, Stop<E>>;

/// A call that the disk refused.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Failed {
    /// The call, as a verb.
    pub what: &'static str,
    /// The path, relative to the data directory.
    pub path: String,
    /// The error that the system returned.
    pub error: DiskError,
}

// These are Linux's numbers for errors that have no variant in `DiskError`.
const EPERM: i32 = 1;
const EACCES: i32 = 13;
const EBUSY: i32 = 16;
const EXDEV: i32 = 18;
const ELOOP: i32 = 40;

impl Failed {
    /// Whether this user lacks the permission for the call.
    #[doc(hidden)]
    pub fn is_denied(&self) -> bool {
        matches!(self.error, DiskError::Other(EPERM | EACCES))
    }

    /// Whether `open` found a directory, a symbolic link or a special file.
    #[doc(hidden)]
    pub fn is_not_a_file(&self) -> bool {
        matches!(self.error, DiskError::IsDirectory | DiskError::Invalid | DiskError::Other(ELOOP))
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot {} {}: ", self.what, self.path)?;
        f.write_str(match self.error {
            DiskError::Other(EPERM) => "operation not permitted (EPERM)",
            DiskError::Other(EACCES) => "permission denied (EACCES)",
            DiskError::Other(EBUSY) => "it is in use, or a mount point (EBUSY)",
            DiskError::Other(EXDEV) => "the target is on another file system (EXDEV)",
            DiskError::Other(ELOOP) => "it is a symbolic link (ELOOP)",
            other => return other.fmt(f),
        })
    }
}

impl std::error::Error for Failed {}

/// A component's own error type. `?` converts [`Failed`] into it.
pub trait Failure: From<Failed> {}

impl<E> From<Over> for Stop<E> {
    fn from(over: Over) -> Self {
        Stop::Over(over)
    }
}

impl<E: Failure> From<E> for Stop<E> {
    fn from(error: E) -> Self {
        Stop::Failed(error)
    }
}

impl<E: Failure> From<Stop<Failed>> for Stop<E> {
    fn from(stop: Stop<Failed>) -> Self {
        match stop {
            Stop::Over(over) => Stop::Over(over),
            Stop::Failed(failed) => Stop::Failed(failed.into()),
        }
    }
}

/// For callers that handle failures themselves.
pub trait Tried<T, E> {
    /// Returns success or failure as a value and passes on only the end of the turn.
    ///
    /// # Errors
    /// [`Over`].
    fn tried(self) -> Result<Result<T, E>, Over>;
}

impl<T, E> Tried<T, E> for Step<T, E> {
    fn tried(self) -> Result<Result<T, E>, Over> {
        match self {
            Ok(value) => Ok(Ok(value)),
            Err(Stop::Failed(error)) => Ok(Err(error)),
            Err(Stop::Over(over)) => Err(over),
        }
    }
}

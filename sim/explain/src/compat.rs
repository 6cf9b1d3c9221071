//! The paths under which released programs know the modules of [`crate::locate`].

pub use crate::locate::{self as spots, spectrum, switching as suspects, tracee as twin};

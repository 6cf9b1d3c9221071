//! Lets the runs of one scenario share the work of their executables.

use std::any::Any;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{Arc, OnceLock};

type Store = Box<dyn Any + Send + Sync + UnwindSafe + RefUnwindSafe>;

/// Where the host of executables keeps its checkpoints. Clones share them, and the default keeps none.
///
/// Checkpoints never change a run, so all values are equal.
/// Internal.
#[derive(Clone, Default)]
pub struct Checkpoints(Option<Arc<OnceLock<Store>>>);

impl Checkpoints {
    /// An empty store.
    pub fn enabled() -> Checkpoints {
        Checkpoints(Some(Arc::default()))
    }

    /// Whether it keeps any.
    pub fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// The store, whose type only the host knows.
    pub fn store<T: Any + Default + Send + Sync + UnwindSafe + RefUnwindSafe>(&self) -> Option<&T> {
        let store: &dyn Any = &**self.0.as_ref()?.get_or_init(|| Box::new(T::default()));
        store.downcast_ref()
    }
}

impl PartialEq for Checkpoints {
    fn eq(&self, _: &Checkpoints) -> bool {
        true
    }
}

impl Eq for Checkpoints {}

impl std::fmt::Debug for Checkpoints {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Checkpoints").finish_non_exhaustive()
    }
}

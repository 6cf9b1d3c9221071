//! Turns on the checkpoints of executables, for commands that make similar runs. See decision 0102.

use super::Scenario;
use contract::program::Checkpoints;
use std::any::Any;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{Arc, LazyLock, OnceLock};

/// `STORMPROOF_CHECKPOINTS=0` turns them off, and `1` also tries them in sweeps.
#[allow(clippy::disallowed_methods, reason = "checkpoints change no run")]
static SETTING: LazyLock<Option<String>> = LazyLock::new(|| std::env::var("STORMPROOF_CHECKPOINTS").ok());

/// Refuses a value of `STORMPROOF_CHECKPOINTS` that would otherwise be ignored.
pub fn check_checkpoint_setting() -> Result<(), String> {
    match SETTING.as_deref() {
        None | Some("" | "0" | "1") => Ok(()),
        Some(other) => Err(format!(
            "STORMPROOF_CHECKPOINTS is {other:?}; use 0 to turn checkpoints off, or 1 to test them in sweeps"
        )),
    }
}

type Store = OnceLock<Box<dyn Any + Send + Sync + UnwindSafe + RefUnwindSafe>>;

/// What the host of executables keeps for these checkpoints. Only the host knows its type.
pub fn checkpoint_store<T>(checkpoints: &Checkpoints) -> Option<&T>
where
    T: Any + Default + Send + Sync + UnwindSafe + RefUnwindSafe,
{
    let store: &dyn Any = &**checkpoints.store.as_ref()?;
    let contents: &dyn Any = &**store.downcast_ref::<Store>()?.get_or_init(|| Box::new(T::default()));
    contents.downcast_ref()
}

impl Scenario {
    /// The same scenario, whose runs and those of its clones resume their programs from checkpoints.
    ///
    /// Two such runs cannot show that a program is deterministic, because the second may never start it.
    pub fn with_checkpoints(&self) -> Scenario {
        self.with_store(false)
    }

    /// The same for only the starts that runs with different seeds have in common.
    pub fn with_checkpoints_of_starts(&self) -> Scenario {
        self.with_store(true)
    }

    fn with_store(&self, is_for_starts: bool) -> Scenario {
        let is_there = |it: &Checkpoints| it.store.is_some() && (is_for_starts || !it.is_for_starts);
        if SETTING.as_deref() == Some("0") || self.executables().all(|it| is_there(&it.checkpoints)) {
            return self.clone();
        }
        let checkpoints = Checkpoints { store: Some(Arc::new(Store::new())), is_for_starts };
        let mut model = self.clone();
        for program in model.groups.iter_mut().filter_map(|group| group.program.as_mut()) {
            if let Some(executable) = &mut Arc::make_mut(&mut program.spec).executable {
                Arc::make_mut(executable).checkpoints = checkpoints.clone();
            }
        }
        model
    }

    /// Whether a sweep must resume each of its runs from checkpoints, to show that they change none.
    pub fn tests_checkpoints(&self) -> bool {
        self.kind.has_executables() && SETTING.as_deref() == Some("1")
    }
}

//! Ids of nodes and processes, and typed addresses.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::marker::PhantomData;

/// A machine: one disk, one clock, one process table, one network interface, one zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u32);

/// The encoder recognises ids by this serde name, which differs from that of a user's own `ProcessId`.
pub(crate) const ID_NAME: &str = "StormproofProcessId";

/// A process slot of the cluster plan. The id stays the same when the process restarts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename = "StormproofProcessId")]
pub struct ProcessId(pub u32);

impl ProcessId {
    /// The address of the program around a real process. No plan and no client has it.
    #[doc(hidden)]
    pub const OUTSIDE: ProcessId = ProcessId(u32::MAX >> 1);
}

impl fmt::Debug for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        crate::report::style::tag(f)?;
        f.debug_tuple("ProcessId").field(&self.0).finish()
    }
}

/// A process id on one node. A restart gets a new one, and old ones may be reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Pid(pub u32);

/// The address of a process, or of a child in it, that accepts messages of type `M`.
///
/// An address comes from [`crate::Context::addr`] (checked by the compiler), from [`crate::plan::Directory::addr`]
/// (checked when the plan is built) or from decoding. [`crate::plan::Directory::known`] makes one without a check.
pub struct Addr<M> {
    process: ProcessId,
    /// 0 for the process itself.
    child: u64,
    accepts: PhantomData<fn(M)>,
}

impl<M> Addr<M> {
    pub(crate) fn new(process: ProcessId) -> Self {
        Addr { process, child: 0, accepts: PhantomData }
    }

    /// The process behind this address.
    pub fn process(self) -> ProcessId {
        self.process
    }

    /// The child behind this address; see [`crate::Host::child`].
    pub fn child(self) -> u64 {
        self.child
    }

    /// The address of a child in the same process, without a check. For the layer that runs children.
    #[must_use]
    pub fn of_child(self, child: u64) -> Self {
        Addr { child, ..self }
    }
}

// Derives would require `M: Clone` and so on, which an address does not need.
impl<M> Clone for Addr<M> {
    fn clone(&self) -> Self {
        *self
    }
}
impl<M> Copy for Addr<M> {}
impl<M> PartialEq for Addr<M> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}
impl<M> Eq for Addr<M> {}
impl<M> PartialOrd for Addr<M> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl<M> Ord for Addr<M> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.process, self.child).cmp(&(other.process, other.child))
    }
}
impl<M> fmt::Debug for Addr<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        crate::report::style::tag(f)?;
        match self.child {
            0 => write!(f, "@{}", self.process.0),
            child => write!(f, "@{}/{child:x}", self.process.0),
        }
    }
}
// One number of variable length, so that the address of a process costs no more than its id.
impl<M> Serialize for Addr<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.child {
            0 => self.process.serialize(serializer),
            child => {
                serializer.serialize_newtype_struct(ID_NAME, &(u128::from(child) << 32 | u128::from(self.process.0)))
            }
        }
    }
}
impl<'de, M> Deserialize<'de> for Addr<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let both = u128::deserialize(deserializer)?;
        let child = u64::try_from(both >> 32).map_err(serde::de::Error::custom)?;
        Ok(Addr::new(ProcessId(both as u32)).of_child(child))
    }
}

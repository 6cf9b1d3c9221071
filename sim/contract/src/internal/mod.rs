//! What processes tell reports and disks. Only the framework's crates use this module, and any release may change it.

pub(crate) mod application;
pub(crate) mod checkpoints;
pub(crate) mod disk;
pub(crate) mod event;
pub(crate) mod style;
pub(crate) mod view;

pub use application::{Application, FinalCheck, Main};
pub use checkpoints::Checkpoints;
pub use disk::{Attributes, InodeId, InodeMetadata, LinuxFs, Update};
pub use event::{PacketKind, ProcessEvent, TcpSegment};
pub use style::{Style, TAG, is_story, tag};
pub use view::{Parts, TimerView, View, Wait, Waiter};

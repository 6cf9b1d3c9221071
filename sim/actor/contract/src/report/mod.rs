//! What processes tell reports: typed events, and views of their state.

pub(crate) mod event;
pub(crate) mod style;
pub(crate) mod view;

pub use event::{Input, PacketKind, ProcessEvent, TcpSegment, Turn};
pub use style::{Style, TAG, is_story, tag};
pub use view::{Parts, TimerView, View, Wait, Waiter};

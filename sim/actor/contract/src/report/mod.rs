//! What processes tell reports: typed events, and views of their state.

mod event;
mod style;
mod view;

pub use event::{PacketKind, ProcessEvent, TcpSegment};
pub use style::{Style, TAG, is_story, tag};
pub use view::{Parts, TimerView, View, Wait, Waiter};
